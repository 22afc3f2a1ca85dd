waggle_sources(sources EXCEPT schema/schema_suite.cc)
waggle_test(OPTIMIZED NAME resolver_test SPLIT resolver SOURCES ${sources} LIBS waggle_resolver)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which.
waggle_set_tests("json_merge|json_patch|character_merge|diff3|text_diff" LABELS property)

# Runs the JSON Schema Test Suite, which is not part of the project: see docs/internals/reliability.md.
add_executable(schema_suite EXCLUDE_FROM_ALL schema/schema_suite.cc)
add_dependencies(waggle_long_tier schema_suite)
target_link_libraries(schema_suite PRIVATE waggle_resolver)
waggle_use_precompiled(waggle_pch schema_suite)
