# Unit tests of the program's parts, and tests of the real program with real processes.
waggle_sources(sources)
waggle_test(NAME cli_test SPLIT cli LIBS waggle_cli_parts SOURCES ${sources})
set_tests_properties(cli_protocol_test PROPERTIES LABELS integration)

waggle_python_tests(cli "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}")
waggle_set_tests("^cli_large_transfer_test$" LABELS long)
waggle_early_tests("^cli_(readme|snapshot|whole_objects|long_task|.*_demo)_test")

add_subdirectory(guard)
