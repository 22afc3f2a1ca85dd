add_subdirectory(io)

file(GLOB sources CONFIGURE_DEPENDS *.cc)
waggle_test(NAME runtime_test SOURCES ${sources} LIBS waggle fmt::fmt
  LABELS integration TIMEOUT 240${waggle_tenfold}
  ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/runtime/io/tsan.supp")
