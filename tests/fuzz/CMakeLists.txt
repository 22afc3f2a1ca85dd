# The driver of all replays, compiled once.
add_library(waggle_fuzz_replay OBJECT replay_test.cc)
target_link_libraries(waggle_fuzz_replay PRIVATE waggle_test_main)
target_compile_definitions(waggle_fuzz_replay PRIVATE WAGGLE_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
waggle_use_precompiled(waggle_test_pch waggle_fuzz_replay)

# Each target and its replay: the same code over the corpus, with any compiler.
function(waggle_fuzz_target name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;LIBS;TESTS")
  set(sources ${name}.cc ${arg_SOURCES})
  waggle_fuzz(NAME ${name} SOURCES ${sources} LIBS ${arg_LIBS})
  waggle_test(NAME ${name}_replay SOURCES ${sources} ${arg_TESTS} FILES
    LIBS waggle_fuzz_replay ${arg_LIBS} LABELS property)
  target_compile_definitions(${name}_replay PRIVATE WAGGLE_CORPUS="${name}")
endfunction()

waggle_fuzz_target(fuzz_codec LIBS waggle_capnp TESTS old_messages_test.cc)
waggle_fuzz_target(fuzz_records LIBS waggle_capnp)
waggle_fuzz_target(fuzz_values LIBS waggle_protocol)
waggle_fuzz_target(fuzz_deltas LIBS waggle_features)
waggle_fuzz_target(fuzz_join LIBS waggle_resolver)
waggle_fuzz_target(fuzz_schema LIBS waggle_resolver)
waggle_fuzz_target(fuzz_tree LIBS waggle_features)
waggle_fuzz_target(fuzz_json LIBS waggle_features)
waggle_fuzz_target(fuzz_documents LIBS waggle_features)
waggle_fuzz_target(fuzz_proposals LIBS waggle_coordinator)
waggle_fuzz_target(fuzz_keys LIBS waggle_io)
waggle_fuzz_target(fuzz_presence LIBS waggle_coordinator)
waggle_fuzz_target(fuzz_realtime LIBS waggle_coordinator waggle_agent)
waggle_fuzz_target(fuzz_snapshot LIBS waggle_memory)
waggle_fuzz_target(fuzz_log LIBS waggle_memory)
waggle_fuzz_target(fuzz_cluster_log LIBS waggle_memory)
waggle_fuzz_target(fuzz_coordinator
  SOURCES coordinator_place.cc crowd.cc saying.cc
  LIBS waggle_coordinator waggle_agent waggle_io waggle_memory TESTS reach_test.cc)
waggle_fuzz_target(fuzz_agent
  SOURCES agent_place.cc coordinator_place.cc
  LIBS waggle_coordinator waggle_agent waggle_io waggle_memory TESTS reach_test.cc)
waggle_fuzz_target(fuzz_cli LIBS waggle_cli_parts)
waggle_fuzz_target(fuzz_http LIBS waggle_cli_parts)
waggle_fuzz_target(fuzz_mcp LIBS waggle_cli_parts)
waggle_fuzz_target(fuzz_settings LIBS waggle_cli_parts)
set_tests_properties(fuzz_coordinator_replay fuzz_agent_replay PROPERTIES TIMEOUT 180${waggle_tenfold})
