waggle_sources(sources)
add_library(waggle_protocol STATIC ${sources})
target_link_libraries(waggle_protocol
  PUBLIC waggle_crdt
  PRIVATE PkgConfig::libsodium)
