waggle_sources(sources)
add_library(waggle_memory STATIC ${sources})
target_link_libraries(waggle_memory
  PUBLIC waggle_resolver waggle_capnp
  PRIVATE PkgConfig::libsodium waggle_rocksdb)
waggle_apart(parent_only.cc)  # runtime/io/ uses it without the stores

set(WAGGLE_ROCKSDB_ARCHIVE "" CACHE FILEPATH "The result of packaging/build-rocksdb.sh, if any")
add_library(waggle_rocksdb INTERFACE)
if(WAGGLE_ROCKSDB_ARCHIVE)
  # libwaggle does not export its symbols.
  target_link_libraries(waggle_rocksdb INTERFACE "${WAGGLE_ROCKSDB_ARCHIVE}" Snappy::snappy
    PkgConfig::liblz4 PkgConfig::libzstd -Wl,--exclude-libs,librocksdb.a)
else()
  # The property is that of the final executable or library.
  target_link_libraries(waggle_rocksdb INTERFACE
    "RocksDB::rocksdb$<$<NOT:$<BOOL:$<TARGET_PROPERTY:LINKS_STATIC_ROCKSDB>>>:-shared>")
endif()
