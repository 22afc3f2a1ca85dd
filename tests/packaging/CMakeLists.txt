waggle_python_tests(packaging "CMAKE=${CMAKE_COMMAND}" "CXX=${CMAKE_CXX_COMPILER}"
  "CMAKE_GENERATOR=${CMAKE_GENERATOR}" "WAGGLE_BUILD=${PROJECT_BINARY_DIR}")
waggle_add_test(packaging_changed_headers_have_a_new_library_name LABEL fast
  COMMAND "${python}" "${PROJECT_SOURCE_DIR}/packaging/last_release.py"
    --check "$<TARGET_SONAME_FILE_NAME:waggle>")

# ./dev package knows the build directories by their presets.
if(PROJECT_BINARY_DIR STREQUAL "${PROJECT_SOURCE_DIR}/build/check")
  waggle_add_test(packaging_packages COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/packages.sh" LABEL long)
  waggle_set_tests("^packaging_packages$" SKIP_RETURN_CODE 77)
  waggle_busy_tests("^packaging_packages$")
  waggle_early_tests("^packaging_packages$")
endif()
