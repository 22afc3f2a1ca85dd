# Real nodes on PostgreSQL servers that the tests start themselves.
find_program(WAGGLE_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WAGGLE_PYTHON3 python3 REQUIRED)
set(python "${WAGGLE_PYTHON3}")
set(path "${PROJECT_SOURCE_DIR}/tests/cli:${PROJECT_SOURCE_DIR}/tests/integration")
if(TARGET waggle_python)
  set(python "${Python_EXECUTABLE}")
  string(APPEND path ":${PROJECT_BINARY_DIR}/bindings/python")
endif()
set(environment "PYTHONPATH=${path}" "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>"
  "WAGGLE_LINEARIZABLE=$<TARGET_FILE:waggle_linearizable>")

file(GLOB tests CONFIGURE_DEPENDS *_test.py)
foreach(file IN LISTS tests)
  get_filename_component(name "${file}" NAME_WE)
  add_test(NAME cluster_${name} COMMAND "${python}" -B "${file}")
  set_tests_properties(cluster_${name} PROPERTIES
    LABELS integration TIMEOUT 400${waggle_tenfold} ENVIRONMENT "${environment}")
endforeach()

waggle_test(NAME cluster_test
  SOURCES balancer_test.cc purge_pacer_test.cc shard_copy_test.cc shard_gate_test.cc
  LIBS waggle_cluster LABELS integration TIMEOUT 180${waggle_tenfold})
