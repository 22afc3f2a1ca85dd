waggle_sources(sources)
waggle_test(NAME coordinator_test SOURCES ${sources} LIBS waggle_coordinator waggle_io)
waggle_busy_tests(coordinator_test)
