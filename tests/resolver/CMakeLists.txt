file(GLOB sources CONFIGURE_DEPENDS *.cc)
waggle_test(NAME resolver_test SOURCES ${sources} LIBS waggle_resolver)
waggle_apart(concurrent_test.cc law_check_test.cc replay_test.cc round_strategies_test.cc
  round_test.cc three_way_test.cc)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which.
waggle_test(NAME document_merge_test SOURCES json/json_merge_options_test.cc
  APART json/json_merge_test.cc json/json_patch_test.cc LIBS waggle_resolver LABELS property)
file(GLOB sources CONFIGURE_DEPENDS text/*.cc)
waggle_test(NAME text_merge_test SOURCES ${sources} LIBS waggle_resolver LABELS property)

waggle_test(NAME schema_test SOURCES schema/json_schema_test.cc schema/validation_test.cc
  LIBS waggle_resolver)
# Runs the JSON Schema Test Suite, which is not part of the project: see docs/features/validation.md.
add_executable(schema_suite schema/schema_suite.cc)
target_link_libraries(schema_suite PRIVATE waggle_resolver)
