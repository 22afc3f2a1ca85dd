# The package and playwright-core are in the build tree, so the tests run from there.
file(GLOB scripts CONFIGURE_DEPENDS *.mjs)
foreach(file IN LISTS scripts)
  configure_file("${file}" . COPYONLY)
endforeach()
foreach(page IN ITEMS checklist shared_text)
  configure_file("${PROJECT_SOURCE_DIR}/examples/${page}/index.html" ${page}.html COPYONLY)
endforeach()

set(package "${PROJECT_BINARY_DIR}/bindings/typescript")
set(environment "WAGGLE_TYPESCRIPT=${package}" "PYTHONPATH=${python_path}"
  "NODE_COMPILE_CACHE=${PROJECT_BINARY_DIR}/tests/node_cache")

waggle_add_test(typescript_pack
  COMMAND "${PROJECT_SOURCE_DIR}/bindings/typescript/pack.sh" "${package}")
waggle_python_tests(typescript ${environment})
foreach(name IN ITEMS agent_test browser_test callers_test encoding_test faults_test
    large_values_test local_copy_test network_test offline_test page_end_test rejoin_test
    returning_test shared_text_test slow_link_test tabs_test task_trees_test typing_test work_test)
  waggle_add_test(typescript_${name} COMMAND node ${name}.mjs ENVIRONMENT ${environment})
endforeach()

waggle_add_test(typescript_reloads_test COMMAND node tabs_test.mjs 200
  ENVIRONMENT ${environment} LABEL long)

set_tests_properties(typescript_pack PROPERTIES FIXTURES_SETUP typescript)
waggle_set_tests("_test$" FIXTURES_REQUIRED typescript)
set_property(TEST typescript_browser_test typescript_page_end_test typescript_tabs_test
  typescript_reloads_test typescript_typing_test APPEND PROPERTY FIXTURES_REQUIRED dashboard)
set_tests_properties(typescript_runtimes_test PROPERTIES LABELS long)
waggle_busy_tests("_(browser|package|page_end|tabs|typing)_test")
# Chromium gives a closing page little time for its handlers, however busy the machine is.
set_tests_properties(typescript_page_end_test PROPERTIES RUN_SERIAL ON)
