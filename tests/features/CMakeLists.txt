waggle_sources(sources)
waggle_test(NAME features_test SOURCES ${sources} LIBS waggle_features PkgConfig::geographiclib)
waggle_busy_tests(features_test)
