if(TARGET waggle_python)
  waggle_python_tests(python "PYTHONPATH=${python_path}:${PROJECT_SOURCE_DIR}/tests/integration")
endif()
