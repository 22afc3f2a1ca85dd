# What applications observe through each front end, under faults. See docs/internals/reliability.md.
add_executable(waggle_guarantee_agent drivers/cpp_agent.cc)
target_link_libraries(waggle_guarantee_agent PRIVATE waggle)
waggle_use_precompiled(waggle_pch waggle_guarantee_agent)
add_executable(waggle_parity_agent parity/cpp_side.cc)
target_link_libraries(waggle_parity_agent PRIVATE waggle)
add_custom_target(waggle_guarantees)
add_dependencies(waggle_guarantees waggle_cli waggle_guarantee_agent waggle_parity_agent)

set(tests "${PROJECT_SOURCE_DIR}/tests")
set(path "${python_path}:${tests}/integration:${tests}/cluster")
if(TARGET waggle_python)
  add_dependencies(waggle_guarantees waggle_python)
endif()
set(environment "PYTHONPATH=${path}" "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>"
  "PYTHONPYCACHEPREFIX=${PROJECT_BINARY_DIR}/tests/pycache"
  "WAGGLE_GUARANTEE_AGENT=$<TARGET_FILE:waggle_guarantee_agent>"
  "WAGGLE_PARITY_AGENT=$<TARGET_FILE:waggle_parity_agent>"
  "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript")

# Writes a script that starts SOURCE with this build's programs, for CTest and `./dev soak NAME`.
list(JOIN environment "' '" assignments)
function(waggle_guarantee_script name source)
  file(GENERATE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/run_${name}" CONTENT
    "#!/bin/sh\nexec env '${assignments}' '${python}' '${CMAKE_CURRENT_SOURCE_DIR}/${source}' \"$@\"\n"
    FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
endfunction()
waggle_guarantee_script(guarantees run.py)
waggle_guarantee_script(model run_model.py)
waggle_guarantee_script(invariance run_invariance.py)
set(run "${CMAKE_CURRENT_BINARY_DIR}/run_guarantees")

# One entry per fault, so that only one of them starts PostgreSQL.
foreach(fault IN ITEMS none delayed_broadcasts agent_restart coordinator_kill takeover)
  waggle_add_test(guarantees_fault_${fault} COMMAND "${run}" --sample --fault ${fault})
endforeach()
waggle_python_tests(guarantees ${environment})
waggle_early_tests("^guarantees_")

# waggle_seeded_test(<name> <script> <first seed> <seeds> <further seeds> <argument>...)
# The further seeds belong to the long tier. Shortening a failure could outlast the timeout.
function(waggle_seeded_test name script first seeds further)
  set(command COMMAND "${CMAKE_CURRENT_BINARY_DIR}/run_${script}" --no-shorten ${ARGN})
  waggle_add_test(guarantees_${name} ${command} --seed ${first} --seeds ${seeds})
  if(further)
    math(EXPR next "${first} + ${seeds}")
    waggle_add_test(guarantees_${name}_long ${command} --seed ${next} --seeds ${further} LABEL long)
  endif()
endfunction()

foreach(part RANGE 3)
  math(EXPR from "${part} * 10 + 1")
  waggle_seeded_test(model_${part} model ${from} 1 9 --front-end json_lines python commands)
endforeach()
# These run behind a faulty proxy, and mostly wait.
waggle_seeded_test(model_typescript model 1 1 2 --front-end typescript)
waggle_seeded_test(model_storage model 1 2 6 --front-end typescript_storage --no-proxy)
waggle_seeded_test(model_remote model 4 1 2 --front-end mcp typescript mcp_http)
waggle_seeded_test(invariance invariance 1 1 2
  --variation restart partial interval no_replica agent_restart)
# Every fourth seed has puts that ask to be detached.
waggle_seeded_test(invariance_detached invariance 4 1 0 --variation detached restart)
waggle_add_test(guarantees_invariance_detached_long LABEL long
  COMMAND "${CMAKE_CURRENT_BINARY_DIR}/run_invariance" --seed 4
    --variation partial no_replica agent_restart)
waggle_seeded_test(invariance_front_ends invariance 1 1 2 --variation front_ends)
waggle_seeded_test(invariance_links invariance 1 1 1 --variation links)
waggle_seeded_test(invariance_relay invariance 3 1 1 --variation relay)
waggle_seeded_test(invariance_during_rounds invariance 1 2 2 --variation during_rounds)
waggle_seeded_test(invariance_rejoins invariance 1 1 1 --variation rejoins)
# Six seeds take each library and the commands in turn.
waggle_seeded_test(invariance_sizes invariance 1 2 4 --variation sizes)
waggle_seeded_test(invariance_takeover invariance 1 1 1 --variation takeover)
waggle_set_tests("^guarantees_(fault_|model_[a-z]|(offline_)?parity|invariance_(front|rejoins|sizes))"
  FIXTURES_REQUIRED typescript)
waggle_busy_tests("^guarantees_model_[0-9]")
