# Each test causes a reported condition, applies the remedy that the report names, and sees it end.
set(helpers "${PROJECT_SOURCE_DIR}/tests/cluster:${PROJECT_SOURCE_DIR}/tests/integration")
add_library(waggle_faulty_disk MODULE faulty_disk.cc)
target_compile_options(waggle_faulty_disk PRIVATE -fno-sanitize=all)
add_library(waggle_shifted_clock MODULE shifted_clock.cc)
target_compile_options(waggle_shifted_clock PRIVATE -fno-sanitize=all)
waggle_python_tests(remedies "PYTHONPATH=${python_path}:${helpers}"
  "WAGGLE_FAULTY_DISK=$<TARGET_FILE:waggle_faulty_disk>"
  "WAGGLE_SHIFTED_CLOCK=$<TARGET_FILE:waggle_shifted_clock>")
waggle_early_tests("^remedies_(cluster|last_minute|resources)_test$")
