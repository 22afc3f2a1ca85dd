# The hook managers are installed in the build tree.
configure_file(package.json . COPYONLY)
configure_file(package-lock.json . COPYONLY)
waggle_add_test(cli_guard_install
  COMMAND npm ci --ignore-scripts --prefer-offline --no-audit --no-fund)

waggle_python_tests(cli_guard "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/cli"
  "HOOK_MANAGERS=${CMAKE_CURRENT_BINARY_DIR}/node_modules")
set_tests_properties(cli_guard_install PROPERTIES FIXTURES_SETUP hook_managers)
set_tests_properties(cli_guard_managers_test PROPERTIES FIXTURES_REQUIRED hook_managers)
