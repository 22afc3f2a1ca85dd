waggle_sources(sources)
add_library(waggle_memory STATIC ${sources})
target_link_libraries(waggle_memory
  PUBLIC waggle_resolver waggle_capnp
  PRIVATE RocksDB::rocksdb-shared PkgConfig::libsodium)
