waggle_sources(sources)
waggle_test(NAME protocol_test SOURCES ${sources} LIBS waggle_protocol PkgConfig::libsodium)
