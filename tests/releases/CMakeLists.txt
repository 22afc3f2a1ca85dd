# The data that each release wrote; see README.md.
waggle_python_tests(releases "PYTHONPATH=${python_path}:${PROJECT_SOURCE_DIR}/tests/cluster"
  "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript")
waggle_set_tests("^releases_typescript_test$" FIXTURES_REQUIRED typescript)
