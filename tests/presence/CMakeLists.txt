waggle_sources(sources)
waggle_test(NAME presence_test SOURCES ${sources} LIBS waggle_presence PkgConfig::geographiclib)
