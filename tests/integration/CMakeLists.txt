# The real program under kill -9, full disks and restored backups.

# The system's Python first: another one may come before it on PATH.
find_program(WAGGLE_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WAGGLE_PYTHON3 python3 REQUIRED)

add_executable(waggle_many_agents many_agents.cc)
target_link_libraries(waggle_many_agents PRIVATE waggle fmt::fmt)

foreach(name IN ITEMS beacon one_port disk flood identity kill linearizable memory network proxy rollback signals slow_reader storm)
  add_test(NAME integration_${name}_test
    COMMAND ${WAGGLE_PYTHON3} "${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py")
  set_tests_properties(integration_${name}_test PROPERTIES
    LABELS integration TIMEOUT 180${waggle_tenfold} SKIP_RETURN_CODE 77
    ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;WAGGLE_LINEARIZABLE=$<TARGET_FILE:waggle_linearizable>;WAGGLE_MANY_AGENTS=$<TARGET_FILE:waggle_many_agents>;PYTHONDONTWRITEBYTECODE=1")
endforeach()

# A few cycles of ./dev soak. The seed is fixed: what differs between two runs is the machine's.
add_test(NAME integration_soak
  COMMAND ${WAGGLE_PYTHON3} "${CMAKE_CURRENT_SOURCE_DIR}/soak.py" --cycles 12 --seed 5 --seconds 40)
set_tests_properties(integration_soak PROPERTIES
  LABELS integration TIMEOUT 180${waggle_tenfold}
  ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;PYTHONDONTWRITEBYTECODE=1")
