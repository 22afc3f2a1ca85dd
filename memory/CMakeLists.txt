add_library(waggle_memory STATIC)
target_sources(waggle_memory PRIVATE
  encrypted_snapshot.cc file_cipher.cc head_marker.cc key_values.cc rocksdb_manifest_check.cc
  namespace_store.cc memory_store.cc
  rocksdb_database.cc rocksdb_doctor.cc rocksdb_encryption.cc
  rocksdb_key_values.cc rocksdb_rows.cc rocksdb_snapshot.cc rocksdb_store.cc
  row_audit.cc row_table.cc snapshot_file.cc snapshot_format.cc state_digest.cc store_directory.cc
  store_keys.cc stored_rows.cc)
target_link_libraries(waggle_memory
  PUBLIC waggle_base waggle_resolver waggle_capnp
  PRIVATE RocksDB::rocksdb-shared PkgConfig::libsodium)
