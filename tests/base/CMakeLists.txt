waggle_sources(sources)
waggle_test(NAME base_test SOURCES ${sources} LIBS waggle_protocol PkgConfig::libsodium
  APART collections/persistent_map_test.cc json/json_document_test.cc)
