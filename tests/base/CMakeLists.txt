waggle_sources(sources)
waggle_test(OPTIMIZED NAME base_test SOURCES ${sources} LIBS waggle_protocol PkgConfig::libsodium)
