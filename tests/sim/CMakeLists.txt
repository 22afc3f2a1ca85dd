# The simulator: real cores and the real host loop over simulated ports.

option(WAGGLE_SIM_CODEC "Let the frames of some simulated worlds pass through the codec" ON)

waggle_sources(sources EXCEPT main.cc mutants_main.cc)
list(FILTER sources EXCLUDE REGEX "_test[.]cc$")
add_library(waggle_sim_world STATIC ${sources}
  "${PROJECT_SOURCE_DIR}/tests/linearizability/register_history.cc")
target_link_libraries(waggle_sim_world PUBLIC waggle_coordinator waggle_agent waggle_io waggle_memory)
if(WAGGLE_SIM_CODEC)
  target_compile_definitions(waggle_sim_world PRIVATE WAGGLE_SIM_CODEC)
endif()

add_executable(waggle_sim main.cc)
target_link_libraries(waggle_sim PRIVATE waggle_sim_world)

# A longer run: ./dev sim --seeds 100000
waggle_add_test(sim_seeds LABEL sim COMMAND waggle_sim --seeds 60 --from 1 --jobs 1)
waggle_add_test(sim_seeds_long LABEL long COMMAND waggle_sim --seeds 340 --from 61 --jobs 1)

file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
waggle_test(NAME sim_test SPLIT sim SOURCES ${tests} LIBS waggle_sim_world LABEL sim)

# Bugs in the cores themselves: copies of these sources with the mutations of mutants.py, linked before
# the libraries that hold the originals. A longer run: ./dev mutants
set(mutated_sources
  agent/agent.cc agent/following/full_follower.cc agent/writing/outbox.cc coordinator/reads.cc
  coordinator/claims/claim_service.cc coordinator/writes/key_writer.cc
  coordinator/proposals/proposal_service.cc coordinator/writes/write_pipeline.cc
  coordinator/state/ledger.cc coordinator/state/step_context.cc coordinator/state/swarm_state.cc
  coordinator/state/writers.cc
  coordinator/swarm_map.cc crdt/rules/author.cc crdt/rules/merge_small.cc crdt/rules/merge_type.cc
  crdt/value_parts.cc runtime/io/host.cc resolver/concurrent.cc resolver/round.cc
  agent/claims/claim_client.cc agent/following/interval_schedule.cc agent/presence/watch_views.cc
  agent/reading/received_basis.cc agent/writing/submitter.cc
  coordinator/realtime/peer_stream.cc coordinator/services/subscription_service.cc features/tree/rules.cc
  agent/following/partial_follower.cc features/realtime/store.cc
  coordinator/rounds/round_settler.cc
  coordinator/rounds/round_settlement.cc coordinator/offers/spent_offers.cc
  agent/rounds/offer_bases.cc agent/rounds/round_responder.cc)
set(mutated_dir "${CMAKE_CURRENT_BINARY_DIR}/mutated")
file(MAKE_DIRECTORY "${mutated_dir}")
set(mutated_copies "")
set(mutated_originals "")
foreach(source IN LISTS mutated_sources)
  string(REPLACE "/" "_" flat "${source}")
  list(APPEND mutated_copies "${mutated_dir}/${flat}")
  list(APPEND mutated_originals "${PROJECT_SOURCE_DIR}/${source}")
endforeach()
add_custom_command(
  OUTPUT ${mutated_copies} "${mutated_dir}/mutants.inc"
  COMMAND ${WAGGLE_PYTHON3} "${CMAKE_CURRENT_SOURCE_DIR}/mutants.py" "${PROJECT_SOURCE_DIR}"
          "${mutated_dir}" ${mutated_sources}
  DEPENDS mutants.py ${mutated_originals}
  VERBATIM)
# Every build checks that the mutations still match the sources, but only the long tier compiles them.
add_custom_target(waggle_mutated_sources ALL DEPENDS "${mutated_dir}/mutants.inc")
add_executable(waggle_sim_mutants EXCLUDE_FROM_ALL mutants_main.cc ${mutated_copies})
add_dependencies(waggle_sim_mutants waggle_mutated_sources)
target_include_directories(waggle_sim_mutants PRIVATE "${mutated_dir}")
target_link_libraries(waggle_sim_mutants PRIVATE waggle_sim_world)
# An original may share its object with sources that have no copy. What is linked first counts, and
# position-independent code calls it from there too.
target_link_options(waggle_sim_mutants PRIVATE -Wl,--allow-multiple-definition)
# That holds only for GCC. Clang inlines the original into callers in the same object.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  waggle_add_test(sim_finds_planted_mutants LABEL long COMMAND waggle_sim_mutants)
  add_dependencies(waggle_long_tier waggle_sim_mutants)
else()
  set_target_properties(waggle_sim_mutants PROPERTIES EXPORT_COMPILE_COMMANDS OFF)
  waggle_skipped_test(sim_mutants "planting the mutants needs GCC")
endif()

waggle_use_precompiled(waggle_pch waggle_sim_world waggle_sim waggle_sim_mutants)
waggle_one_unit(waggle_sim_world waggle_sim_mutants)
waggle_busy_tests("^sim_(seeds|finds|checkers|orders|frame|persist)")
