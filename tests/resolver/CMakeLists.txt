set(sources
  apply_oracle_test.cc apply_test.cc merge_type_test.cc own_view_test.cc policy_test.cc
  receipt_test.cc
  update_test.cc)
waggle_test(NAME resolver_test SOURCES ${sources}
            APART concurrent_test.cc law_check_test.cc replay_test.cc round_strategies_test.cc round_test.cc three_way_test.cc
            LIBS waggle_resolver waggle_consensus waggle_base)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which.
waggle_test(NAME merge_laws_test SOURCES merge_laws_test.cc merge_oracle.cc merge_world.cc
            TIMEOUT 300${waggle_tenfold} LIBS waggle_resolver waggle_consensus waggle_base)

set(sources
  json_document_test.cc json_merge_options_test.cc)
waggle_test(NAME document_merge_test SOURCES ${sources} APART json_merge_test.cc json_patch_test.cc
            LIBS waggle_resolver waggle_consensus waggle_base)

waggle_test(NAME text_merge_test SOURCES diff3_test.cc text_diff_test.cc
            LIBS waggle_resolver waggle_consensus waggle_base)
