set(install "${PROJECT_SOURCE_DIR}/packaging/langgraph/install.sh" "${PROJECT_BINARY_DIR}")
set(project "${PROJECT_BINARY_DIR}/langgraph/typescript")
file(MAKE_DIRECTORY "${project}")

waggle_add_test(langgraph_typescript_install COMMAND ${install} typescript)
waggle_add_test(langgraph_typescript_validation LABEL long
  COMMAND node node_modules/vitest/vitest.mjs run --globals --testTimeout 60000 --hookTimeout 60000
    validation.test.mjs)
waggle_add_test(langgraph_typescript_saver COMMAND node saver_test.mjs)
waggle_set_tests("_(validation|saver)$"
  FIXTURES_REQUIRED langgraph_typescript WORKING_DIRECTORY "${project}")
set_tests_properties(langgraph_typescript_install PROPERTIES FIXTURES_SETUP langgraph_typescript)

set(demo "${python}" "${PROJECT_SOURCE_DIR}/examples/langgraph/langgraph_demo.py"
  "${PROJECT_BINARY_DIR}")
waggle_add_test(langgraph_typescript_demo COMMAND ${demo} --language typescript)
set_tests_properties(langgraph_typescript_demo PROPERTIES FIXTURES_REQUIRED langgraph_typescript)

if(TARGET waggle_python)
  set(launcher "${CMAKE_CURRENT_SOURCE_DIR}/with_langgraph.sh" "${PROJECT_BINARY_DIR}")
  set(tests "${PROJECT_SOURCE_DIR}/tests")
  set(imports "PYTHONPATH=${python_path}:${tests}/cluster:${tests}/integration:${tests}/releases")
  # One interpreter runs them all, because importing LangGraph costs more than most of the tests.
  waggle_add_test(langgraph_python_saver ENVIRONMENT "${imports}"
    COMMAND ${launcher} -m unittest --verbose equivalence_test.py failover_test.py releases_test.py
      runs_test.py saver_test.py store_test.py)
  set_tests_properties(langgraph_python_saver PROPERTIES
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  waggle_add_test(langgraph_python_release_generator LABEL long
    ENVIRONMENT "${imports}" "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript"
    COMMAND ${launcher} "${tests}/releases/generate.py" trial --folder "${CMAKE_CURRENT_BINARY_DIR}")
  set_tests_properties(langgraph_python_release_generator PROPERTIES FIXTURES_REQUIRED typescript)
  waggle_add_test(langgraph_python_demo LABEL long COMMAND ${launcher}
    "${PROJECT_SOURCE_DIR}/examples/langgraph/langgraph_demo.py" "${PROJECT_BINARY_DIR}"
    --language python)
  waggle_set_tests("_python_" SKIP_RETURN_CODE 77)
endif()
waggle_early_tests(".")
