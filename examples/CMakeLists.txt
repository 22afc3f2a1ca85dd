add_subdirectory(arena)
add_subdirectory(word_count)

# The small ones: each shows one thing and is run by the tests.
foreach(name IN ITEMS hello_swarm reconnect periodic_sync shared_plan vote_tally notes agent_team
    mirror)
  add_executable(waggle_${name} ${name}.cc)
  target_link_libraries(waggle_${name} PRIVATE waggle)
  waggle_use_precompiled(waggle_pch waggle_${name})
  set_target_properties(waggle_${name} PROPERTIES
    OUTPUT_NAME ${name}
    RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/examples")
endforeach()

if(WAGGLE_BUILD_TESTS)
  waggle_add_test(example_hello_swarm COMMAND waggle_hello_swarm)
  waggle_add_test(example_reconnect COMMAND waggle_reconnect)
  waggle_add_test(example_shared_plan COMMAND waggle_shared_plan)
  waggle_add_test(example_vote_tally COMMAND waggle_vote_tally)
  waggle_add_test(example_notes COMMAND waggle_notes)
  waggle_add_test(example_agent_team COMMAND waggle_agent_team)
  waggle_add_test(example_periodic_sync COMMAND waggle_periodic_sync 3 50)
  waggle_add_test(example_periodic_sync_script
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/periodic_sync.sh 2 1)
  waggle_add_test(example_parked_conflict
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/parked_conflict.sh)
  waggle_add_test(example_receipts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/receipts.sh)
  waggle_add_test(example_notes_python COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/notes.py)
  set_tests_properties(example_hello_swarm PROPERTIES
    PASS_REGULAR_EXPRESSION "found: 6.*the swarm moves to the (hollow oak|old barn)")
  set_tests_properties(example_reconnect PROPERTIES
    PASS_REGULAR_EXPRESSION "[56] changes.*counts 7 flowers.*both hold the same state")
  set_tests_properties(example_shared_plan PROPERTIES
    PASS_REGULAR_EXPRESSION "cyd comes back: helpers: ada, bob, cyd.*all hold the same plan")
  set_tests_properties(example_vote_tally PROPERTIES
    PASS_REGULAR_EXPRESSION "dan reads a turnout of 200.*every vote counts once")
  set_tests_properties(example_notes PROPERTIES
    PASS_REGULAR_EXPRESSION "dan is back: The old oak is damp.*all read the same")
  set_tests_properties(example_agent_team PROPERTIES
    PASS_REGULAR_EXPRESSION "alone:   no_quorum.*approved, and the plan is there.*, as counted by one")
  set_tests_properties(example_periodic_sync PROPERTIES PASS_REGULAR_EXPRESSION "nest: oak")
  set_tests_properties(example_periodic_sync_script PROPERTIES
    PASS_REGULAR_EXPRESSION "settled:.*alarm/level.*nest")
  set_tests_properties(example_parked_conflict PROPERTIES
    PASS_REGULAR_EXPRESSION "/where +\"the oak\" +\"the barn\".*ada and bob know it")
  set_tests_properties(example_receipts PROPERTIES
    PASS_REGULAR_EXPRESSION "plan/move .* merge .*holds.*the same policy chooses the same")
  set_tests_properties(example_notes_python PROPERTIES
    PASS_REGULAR_EXPRESSION "bob hears: the oak is damp.*ada counts: 2")
  set_property(TEST example_periodic_sync_script example_parked_conflict example_receipts
    example_notes_python APPEND PROPERTY ENVIRONMENT "WAGGLE=$<TARGET_FILE:waggle_cli>")
endif()
