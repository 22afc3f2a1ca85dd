waggle_python_tests(packaging "CMAKE=${CMAKE_COMMAND}" "CXX=${CMAKE_CXX_COMPILER}"
  "CMAKE_GENERATOR=${CMAKE_GENERATOR}")
waggle_add_test(packaging_changed_headers_have_a_new_library_name LABEL fast
  COMMAND "${python}" "${PROJECT_SOURCE_DIR}/packaging/last_release.py"
    --check "$<TARGET_SONAME_FILE_NAME:waggle>")
