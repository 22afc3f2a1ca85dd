waggle_sources(sources)
waggle_test(NAME gateway_http_test LIBS waggle_cli_parts SOURCES ${sources})

set(promtool_launcher "${CMAKE_CURRENT_SOURCE_DIR}/with_promtool.sh")
file(GLOB scripts CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *_test.py)
foreach(script IN LISTS scripts)
  string(REPLACE "_test.py" "" name "${script}")
  add_test(NAME gateway_http_${name}_test COMMAND
    ${${name}_launcher} ${WAGGLE_PYTHON3} -B "${CMAKE_CURRENT_SOURCE_DIR}/${script}")
  set_tests_properties(gateway_http_${name}_test PROPERTIES
    LABELS integration TIMEOUT 180${waggle_tenfold} SKIP_RETURN_CODE 77
    ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/cli")
endforeach()
