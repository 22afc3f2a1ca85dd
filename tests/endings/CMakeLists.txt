# What becomes of everything that an agent holds, for each ending and language.
if(NOT TARGET waggle_python)
  return()
endif()

add_executable(waggle_endings_holder holder.cc)
target_link_libraries(waggle_endings_holder PRIVATE waggle)
waggle_use_precompiled(waggle_pch waggle_endings_holder)

set(tests "${PROJECT_SOURCE_DIR}/tests")
waggle_python_tests(endings
  "PYTHONPATH=${python_path}:${tests}/integration:${tests}/cluster:${tests}/guarantees"
  "WAGGLE_ENDINGS_HOLDER=$<TARGET_FILE:waggle_endings_holder>"
  "WAGGLE_TYPESCRIPT=${PROJECT_BINARY_DIR}/bindings/typescript")
waggle_set_tests("^endings_" FIXTURES_REQUIRED typescript)
waggle_early_tests("^endings_")
