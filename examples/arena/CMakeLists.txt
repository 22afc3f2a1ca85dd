# Bots on a slow link, run by `./dev demo arena`.
add_executable(waggle_arena main.cc bot.cc delay_proxy.cc game.cc)
target_link_libraries(waggle_arena PRIVATE waggle Threads::Threads)
waggle_use_precompiled(waggle_pch waggle_arena)
set_target_properties(waggle_arena PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")

if(WAGGLE_BUILD_TESTS)
  waggle_add_test(arena_demo COMMAND waggle_arena --bots 2 --seconds 1 --delay 20 --jitter 5)
endif()
