# One program replays the corpus of any target, with any compiler.
waggle_sources(sources EXCEPT libfuzzer_entry.cc)
waggle_test_program(fuzz_replay SOURCES ${sources} LIBS waggle_cli_parts)

# Adds a target and its replay. TESTS are further test files that run with the replay.
function(waggle_fuzz_target name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;LIBS;TESTS")
  waggle_fuzz(NAME ${name} SOURCES ${name}.cc libfuzzer_entry.cc ${arg_SOURCES} LIBS ${arg_LIBS})
  waggle_add_test(${name}_replay COMMAND fuzz_replay -- replay_test.cc ${arg_TESTS}
    LABEL property ENVIRONMENT WAGGLE_FUZZ_TARGET=${name})
endfunction()

waggle_fuzz_target(fuzz_codec LIBS waggle_capnp)
waggle_fuzz_target(fuzz_records LIBS waggle_capnp)
waggle_fuzz_target(fuzz_values LIBS waggle_protocol)
waggle_fuzz_target(fuzz_deltas LIBS waggle_features)
waggle_fuzz_target(fuzz_join LIBS waggle_resolver)
waggle_fuzz_target(fuzz_schema LIBS waggle_resolver)
waggle_fuzz_target(fuzz_receipts LIBS waggle_resolver)
waggle_fuzz_target(fuzz_parts LIBS waggle_resolver)
waggle_fuzz_target(fuzz_tree LIBS waggle_features)
waggle_fuzz_target(fuzz_json LIBS waggle_features)
waggle_fuzz_target(fuzz_documents LIBS waggle_features)
waggle_fuzz_target(fuzz_tasks LIBS waggle_ops)
waggle_fuzz_target(fuzz_proposals LIBS waggle_coordinator)
waggle_fuzz_target(fuzz_members LIBS waggle_agent waggle_coordinator waggle_memory)
waggle_fuzz_target(fuzz_resume LIBS waggle_agent)
waggle_fuzz_target(fuzz_round_rows LIBS waggle_coordinator)
waggle_fuzz_target(fuzz_detached LIBS waggle_runtime)
waggle_fuzz_target(fuzz_content LIBS waggle_runtime)
waggle_fuzz_target(fuzz_keys LIBS waggle_io)
waggle_fuzz_target(fuzz_flow LIBS waggle_io)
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
waggle_busy_tests("^fuzz_(coordinator|agent)_replay")
