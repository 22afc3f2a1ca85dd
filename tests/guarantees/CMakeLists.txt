# What applications observe through each front end, under faults. See docs/internals/reliability.md.
add_executable(waggle_guarantee_agent drivers/cpp_agent.cc)
target_link_libraries(waggle_guarantee_agent PRIVATE waggle)
add_custom_target(waggle_guarantees)
add_dependencies(waggle_guarantees waggle_cli waggle_guarantee_agent)

find_program(WAGGLE_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WAGGLE_PYTHON3 python3 REQUIRED)
set(python "${WAGGLE_PYTHON3}")
set(tests "${PROJECT_SOURCE_DIR}/tests")
set(path "${tests}/cli:${tests}/integration:${tests}/cluster")
if(TARGET waggle_python)
  set(python "${Python_EXECUTABLE}")
  string(APPEND path ":${PROJECT_BINARY_DIR}/bindings/python")
  add_dependencies(waggle_guarantees waggle_python)
endif()
set(environment "PYTHONPATH=${path}" "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>"
  "WAGGLE_GUARANTEE_AGENT=$<TARGET_FILE:waggle_guarantee_agent>"
  "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript")

# Writes a script that starts SOURCE with this build's programs, for CTest and `./dev soak NAME`.
list(JOIN environment "' '" assignments)
function(waggle_guarantee_script name source)
  file(GENERATE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/run_${name}" CONTENT
    "#!/bin/sh\nexec env '${assignments}' '${python}' -B '${CMAKE_CURRENT_SOURCE_DIR}/${source}' \"$@\"\n"
    FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
endfunction()
waggle_guarantee_script(guarantees run.py)
waggle_guarantee_script(model run_model.py)
set(run "${CMAKE_CURRENT_BINARY_DIR}/run_guarantees")

# One entry per fault, so that only one of them starts PostgreSQL.
set(entries "")
foreach(fault IN ITEMS none delayed_broadcasts agent_restart coordinator_kill takeover)
  add_test(NAME guarantees_fault_${fault} COMMAND "${run}" --pairwise --fault ${fault})
  list(APPEND entries guarantees_fault_${fault})
endforeach()
set_tests_properties(${entries} PROPERTIES FIXTURES_REQUIRED typescript)
add_test(NAME guarantees_model COMMAND "${CMAKE_CURRENT_BINARY_DIR}/run_model" --seeds 40)
list(APPEND entries guarantees_model)
foreach(name IN ITEMS matrix_test planted_bugs_test model_test)
  add_test(NAME guarantees_${name} COMMAND "${python}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  list(APPEND entries guarantees_${name})
endforeach()
set_tests_properties(${entries} PROPERTIES
  LABELS integration TIMEOUT 600${waggle_tenfold} ENVIRONMENT "${environment}")
# The model's 40 seeds take about seven minutes on two cores that are shared with a build.
set_tests_properties(guarantees_model PROPERTIES TIMEOUT 1800${waggle_tenfold})
# The longest entry starts first.
set_tests_properties(guarantees_fault_takeover PROPERTIES COST 90)
