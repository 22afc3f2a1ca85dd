waggle_sources(sources)
add_library(waggle_memory STATIC ${sources})
target_link_libraries(waggle_memory
  PUBLIC waggle_resolver waggle_capnp
  PRIVATE PkgConfig::libsodium
          # The property is that of the final executable or library.
          "RocksDB::rocksdb$<$<NOT:$<BOOL:$<TARGET_PROPERTY:LINKS_STATIC_ROCKSDB>>>:-shared>")
waggle_apart(parent_only.cc)  # runtime/io/ uses it without the stores
