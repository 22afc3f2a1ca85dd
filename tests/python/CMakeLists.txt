if(TARGET waggle_python)
  set(environment "PYTHONPATH=${python_path}:${PROJECT_SOURCE_DIR}/tests/integration")
  if(WAGGLE_SANITIZE MATCHES "address")
    list(APPEND environment PYTHONMALLOC=malloc)  # so that the use of a freed object is seen
  endif()
  waggle_python_tests(python ${environment})
  waggle_set_tests("^python_large_values_test$" LABELS long)
endif()
