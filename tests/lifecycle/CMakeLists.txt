# The life-cycle table of docs/features/workers.md, against every kind of worker.
add_executable(waggle_lifecycle_worker workers/cpp_worker.cc)
target_link_libraries(waggle_lifecycle_worker PRIVATE waggle)
waggle_use_precompiled(waggle_pch waggle_lifecycle_worker)

set(front_ends TaskRun TypeScript Cpp)
if(TARGET waggle_python)
  list(APPEND front_ends Blocking Asyncio)
endif()
foreach(front_end IN LISTS front_ends)
  string(TOLOWER "${front_end}" name)
  waggle_add_test(lifecycle_${name}
    COMMAND "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/table_test.py" ${front_end}
    ENVIRONMENT "PYTHONPATH=${python_path}"
      "WAGGLE_LIFECYCLE_WORKER=$<TARGET_FILE:waggle_lifecycle_worker>"
      "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript")
endforeach()
set_tests_properties(lifecycle_typescript PROPERTIES FIXTURES_REQUIRED typescript)
