# A process of its own that opens a store: to be refused by, to be killed, to hit a limit.
add_executable(memory_store_process store_process.cc)
target_link_libraries(memory_store_process PRIVATE waggle_memory)
waggle_use_precompiled(waggle_pch memory_store_process)

waggle_test(NAME memory_test
            SOURCES head_marker_test.cc state_digest_test.cc namespace_store_test.cc
                    row_table_test.cc store_keys_test.cc
            LIBS waggle_memory)
waggle_test(NAME memory_store_test
            SOURCES store_contract_test.cc rocksdb_store_test.cc rocksdb_damage_test.cc
                    rocksdb_process_test.cc snapshot_test.cc operation_log_test.cc
                    compact_forms_test.cc logged_commits_test.cc log_files_test.cc
            APART rocksdb_doctor_test.cc encryption_test.cc FILES
            LIBS waggle_memory waggle_coordinator RocksDB::rocksdb-shared
            LABELS integration TIMEOUT 300${waggle_tenfold}
            ENVIRONMENT "WAGGLE_STORE_PROCESS=$<TARGET_FILE:memory_store_process>")
add_dependencies(memory_store_test memory_store_process)

# Has the calls that change files in its own hands, and RocksDB's with them.
waggle_test(NAME memory_faults_test
            SOURCES disk_faults_test.cc
            APART faulty_files.cc faulty_runs.cc
            LIBS waggle_memory RocksDB::rocksdb-shared
            LABELS integration TIMEOUT 300${waggle_tenfold})
set_target_properties(memory_faults_test PROPERTIES ENABLE_EXPORTS ON)
# It hashes whole disks.
set_source_files_properties(faulty_files.cc PROPERTIES COMPILE_OPTIONS -O1 SKIP_PRECOMPILE_HEADERS ON)
