# Real nodes on PostgreSQL servers that the tests start themselves.
waggle_python_tests(cluster "PYTHONPATH=${python_path}:${PROJECT_SOURCE_DIR}/tests/integration"
  "WAGGLE_LINEARIZABLE=$<TARGET_FILE:waggle_linearizable>")
waggle_early_tests("^cluster_")

waggle_sources(sources)
waggle_test(NAME cluster_test SOURCES ${sources} LIBS waggle_cluster LABEL integration)
waggle_set_tests("^cluster_partition_test$" SKIP_RETURN_CODE 77)  # it needs root
# These repeat, under load, what other tests show one fault at a time.
waggle_set_tests("^cluster_(faults|drill)_test$" LABELS long)
waggle_set_tests("^cluster_large_values_test$" LABELS long)
