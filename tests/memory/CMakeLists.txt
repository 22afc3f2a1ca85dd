# A process of its own that opens a store: to be refused by, to be killed, to hit a limit.
add_executable(memory_store_process store_process.cc)
target_link_libraries(memory_store_process PRIVATE waggle_memory)
waggle_use_precompiled(waggle_pch memory_store_process)

set(fault_sources disk_faults_test.cc faulty_files.cc faulty_runs.cc)
waggle_sources(sources EXCEPT store_process.cc ${fault_sources})
waggle_test(NAME memory_test SPLIT memory SOURCES ${sources}
            LIBS waggle_memory waggle_coordinator RocksDB::rocksdb-shared
            ENVIRONMENT "WAGGLE_STORE_PROCESS=$<TARGET_FILE:memory_store_process>")
add_dependencies(memory_test memory_store_process)
# These write real stores.
waggle_set_tests("rocksdb|log|snapshot|encryption|store_contract|compact_forms|detached" LABELS integration)

# Has the calls that change files in its own hands, and RocksDB's with them.
waggle_test(NAME memory_faults_test SOURCES ${fault_sources}
            LIBS waggle_memory RocksDB::rocksdb-shared LABEL integration)
set_target_properties(memory_faults_test PROPERTIES ENABLE_EXPORTS ON)
waggle_busy_tests(memory_faults_test)
