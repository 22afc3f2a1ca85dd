# The npm packages are installed in the build tree, so the tests run from there.
file(GLOB files CONFIGURE_DEPENDS *.mjs *.json)
file(GLOB modules CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/gateway/dashboard/web/core/*.js")
foreach(file IN LISTS files modules)
  configure_file("${file}" . COPYONLY)
endforeach()

waggle_add_test(dashboard_install
  COMMAND npm ci --ignore-scripts --prefer-offline --no-audit --no-fund)
waggle_add_test(dashboard_browser_test COMMAND node browser_test.mjs
  ENVIRONMENT "WAGGLE_SOURCE=${PROJECT_SOURCE_DIR}"
  "NODE_COMPILE_CACHE=${PROJECT_BINARY_DIR}/tests/node_cache")
waggle_add_test(dashboard_core_test COMMAND node core_test.mjs)
set_tests_properties(dashboard_install PROPERTIES FIXTURES_SETUP dashboard)
set_tests_properties(dashboard_browser_test PROPERTIES FIXTURES_REQUIRED dashboard)
waggle_busy_tests(dashboard_browser_test)
