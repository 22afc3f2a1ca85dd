waggle_sources(sources EXCEPT sequence/sequence_oracle_test.cc sequence/sequence_exhaustive_test.cc
  rules/merge_laws_test.cc rules/merge_oracle.cc rules/merge_world.cc)
waggle_test(NAME crdt_test SOURCES ${sources} LIBS waggle_protocol
  APART value_delta_test.cc rules/merge_type_test.cc)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which.
waggle_test(NAME sequence_laws_test SOURCES sequence/sequence_oracle_test.cc LIBS waggle_crdt TIMEOUT 300${waggle_tenfold})
waggle_test(NAME sequence_exhaustive_test SOURCES sequence/sequence_exhaustive_test.cc LIBS waggle_crdt
  LABELS integration TIMEOUT 600${waggle_tenfold})
# The longest of all: it begins first.
set_tests_properties(sequence_exhaustive_test PROPERTIES COST 100)
waggle_test(NAME merge_laws_test SOURCES rules/merge_laws_test.cc rules/merge_oracle.cc rules/merge_world.cc
  LIBS waggle_protocol TIMEOUT 300${waggle_tenfold})
