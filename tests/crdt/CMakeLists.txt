waggle_sources(sources)
waggle_test(NAME crdt_test SPLIT crdt SOURCES ${sources} LIBS waggle_protocol)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which. `./dev test`
# runs a sample; `./dev exhaustive` runs 20,000 per type and enumerates all short schedules.
set(sample WAGGLE_SCHEDULES=2000)
if(WAGGLE_SANITIZE)
  set(sample WAGGLE_SCHEDULES=300)
endif()
foreach(name IN ITEMS sequence_oracle merge_laws)
  set_tests_properties(crdt_${name}_test PROPERTIES LABELS property)
  set_property(TEST crdt_${name}_test APPEND PROPERTY ENVIRONMENT ${sample})
  waggle_add_test(crdt_${name}_exhaustive_test COMMAND crdt_test -- ${name}_test.cc)
endforeach()
set_property(TEST crdt_merge_laws_test APPEND PROPERTY
  ENVIRONMENT "BOOST_TEST_RUN_FILTERS=!*/every_schedule_*")
waggle_set_tests(_exhaustive_test LABELS exhaustive)
waggle_busy_tests("oracle|laws|exhaustive")
