# Each test causes a reported condition, applies the remedy that the report names, and sees it end.
set(helpers "${PROJECT_SOURCE_DIR}/tests/cluster:${PROJECT_SOURCE_DIR}/tests/integration")
waggle_python_tests(remedies "PYTHONPATH=${python_path}:${helpers}")
waggle_long_tests("^remedies_(cluster|last_minute)_test$")
