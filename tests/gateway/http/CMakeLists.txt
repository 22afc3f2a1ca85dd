waggle_sources(sources)
waggle_test(NAME gateway_http_test LIBS waggle_cli_parts SOURCES ${sources})

set(promtool_test_launcher "${CMAKE_CURRENT_SOURCE_DIR}/with_promtool.sh")
waggle_python_tests(gateway_http "PYTHONPATH=${python_path}")
waggle_set_tests("^gateway_http_" SKIP_RETURN_CODE 77)
waggle_early_tests("_(limits|members|promtool)_test")
