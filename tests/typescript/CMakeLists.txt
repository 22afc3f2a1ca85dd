# The package and playwright-core are in the build tree, so the tests run from there.
file(GLOB scripts CONFIGURE_DEPENDS *.mjs)
foreach(file IN LISTS scripts)
  configure_file("${file}" . COPYONLY)
endforeach()

set(package "${PROJECT_BINARY_DIR}/bindings/typescript")
set(python "${WAGGLE_PYTHON3}")
set(path "${PROJECT_SOURCE_DIR}/tests/cli")
if(TARGET waggle_python)
  set(python "${Python_EXECUTABLE}")
  string(APPEND path ":${PROJECT_BINARY_DIR}/bindings/python")
endif()

add_test(NAME typescript_pack
  COMMAND "${PROJECT_SOURCE_DIR}/bindings/typescript/pack.sh" "${package}")
add_test(NAME typescript_package_test
  COMMAND "${python}" -B "${CMAKE_CURRENT_SOURCE_DIR}/package_test.py")
set(tests typescript_package_test)
foreach(name IN ITEMS agent_test browser_test encoding_test faults_test)
  add_test(NAME typescript_${name} COMMAND node ${name}.mjs)
  list(APPEND tests typescript_${name})
endforeach()

set_tests_properties(typescript_pack PROPERTIES FIXTURES_SETUP typescript)
set_tests_properties(${tests} PROPERTIES FIXTURES_REQUIRED typescript)
set_property(TEST typescript_browser_test APPEND PROPERTY FIXTURES_REQUIRED dashboard)
set_tests_properties(typescript_pack ${tests} PROPERTIES
  LABELS integration TIMEOUT 300${waggle_tenfold} ENVIRONMENT
  "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;WAGGLE_TYPESCRIPT=${package};PYTHONPATH=${path}")
