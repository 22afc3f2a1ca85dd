waggle_sources(sources)
waggle_test(NAME realtime_test SOURCES ${sources} LIBS waggle_realtime)
