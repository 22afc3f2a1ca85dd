# The real program under kill -9, full disks and restored backups.

add_executable(waggle_many_agents many_agents.cc)
target_link_libraries(waggle_many_agents PRIVATE waggle fmt::fmt)
waggle_use_precompiled(waggle_pch waggle_many_agents)

add_library(waggle_name_server MODULE name_server.cc)
target_link_libraries(waggle_name_server PRIVATE ${CMAKE_DL_LIBS})

waggle_python_tests(integration "WAGGLE_NAME_SERVER=$<TARGET_FILE:waggle_name_server>"
  "WAGGLE_LINEARIZABLE=$<TARGET_FILE:waggle_linearizable>"
  "WAGGLE_MANY_AGENTS=$<TARGET_FILE:waggle_many_agents>" "PYTHONPATH=${python_path}")
waggle_set_tests("^integration_" SKIP_RETURN_CODE 77)

# A few cycles of ./dev soak. The seed is fixed: what differs between two runs is the machine's.
waggle_add_test(integration_soak LABEL long
  COMMAND "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/soak.py" --cycles 12 --seed 5)
waggle_early_tests("^integration_")
waggle_busy_tests("_(flood|memory|storm)_test")
