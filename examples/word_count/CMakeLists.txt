# The word-count job, run by `./dev demo`.
# As sources of the executable, these would compile only after the program is linked.
add_library(waggle_demo_parts OBJECT main.cc rounds.cc story.cc worker.cc text.cc process.cc)
target_compile_definitions(waggle_demo_parts PRIVATE WAGGLE_PROGRAM="$<TARGET_FILE:waggle_cli>")
target_link_libraries(waggle_demo_parts PUBLIC waggle Threads::Threads)
waggle_use_precompiled(waggle_pch waggle_demo_parts)
add_executable(waggle_demo)
target_link_libraries(waggle_demo PRIVATE waggle_demo_parts)
set_target_properties(waggle_demo PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")
add_dependencies(waggle_demo waggle_cli)

if(WAGGLE_BUILD_TESTS)
  # The whole story, faster: the pace is for people.
  waggle_add_test(word_count_demo COMMAND waggle_demo --seconds 8 --json)
  waggle_add_test(word_count_demo_relay COMMAND waggle_demo --relay --agents 5 --seconds 4 --json)
endif()
