waggle_sources(sources)
waggle_test(NAME base_test SOURCES ${sources} LIBS waggle_protocol PkgConfig::libsodium)
