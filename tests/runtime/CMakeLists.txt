add_subdirectory(io)

file(GLOB sources CONFIGURE_DEPENDS *.cc)
waggle_test(NAME runtime_test SOURCES ${sources} LIBS waggle fmt::fmt LABEL integration)
