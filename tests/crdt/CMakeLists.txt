waggle_sources(sources EXCEPT sequence/sequence_oracle_test.cc sequence/sequence_exhaustive_test.cc
  rules/merge_laws_test.cc rules/merge_oracle.cc rules/merge_world.cc)
waggle_test(NAME crdt_test SOURCES ${sources} LIBS waggle_protocol
  APART value_delta_test.cc rules/merge_type_test.cc)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which. `./dev test`
# runs a sample; `./dev exhaustive` runs 20,000 per type and enumerates all short schedules.
set(sample WAGGLE_SCHEDULES=2000)
if(WAGGLE_SANITIZE)
  set(sample WAGGLE_SCHEDULES=300)
endif()
waggle_test(NAME sequence_laws_test SOURCES sequence/sequence_oracle_test.cc LIBS waggle_crdt
  LABELS property TIMEOUT 300${waggle_tenfold} ENVIRONMENT ${sample})
waggle_test(NAME merge_laws_test SOURCES rules/merge_laws_test.cc rules/merge_oracle.cc rules/merge_world.cc
  LIBS waggle_protocol ARGS "--run_test=!*/every_schedule_*"
  LABELS property TIMEOUT 300${waggle_tenfold} ENVIRONMENT ${sample})

waggle_test(NAME sequence_exhaustive_test SOURCES sequence/sequence_exhaustive_test.cc LIBS waggle_crdt
  LABELS exhaustive TIMEOUT 600${waggle_tenfold})
foreach(name IN ITEMS sequence_laws merge_laws)
  add_test(NAME ${name}_exhaustive_test COMMAND ${name}_test)
  set_tests_properties(${name}_exhaustive_test PROPERTIES LABELS exhaustive TIMEOUT 600${waggle_tenfold})
endforeach()
