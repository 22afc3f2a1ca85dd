find_program(WAGGLE_PYTHON3 python3 HINTS /usr/bin REQUIRED)
add_test(NAME gateway_mcp_test COMMAND ${WAGGLE_PYTHON3} -B "${CMAKE_CURRENT_SOURCE_DIR}/mcp_test.py")

# The official clients are installed in the build tree, so their test runs from there.
foreach(file IN ITEMS package.json package-lock.json mcp_clients_test.mjs)
  configure_file(${file} ${file} COPYONLY)
endforeach()
add_test(NAME gateway_mcp_clients_install
  COMMAND npm ci --ignore-scripts --prefer-offline --no-audit --no-fund)
add_test(NAME gateway_mcp_clients_test COMMAND node mcp_clients_test.mjs)
set_tests_properties(gateway_mcp_clients_install PROPERTIES FIXTURES_SETUP mcp_clients)
set_tests_properties(gateway_mcp_clients_test PROPERTIES FIXTURES_REQUIRED mcp_clients)

set_tests_properties(gateway_mcp_test gateway_mcp_clients_install gateway_mcp_clients_test PROPERTIES
  LABELS integration TIMEOUT 180${waggle_tenfold}
  ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/cli")

add_subdirectory(http)
