waggle_sources(sources)
waggle_test(NAME ops_test SOURCES ${sources} LIBS waggle fmt::fmt)
