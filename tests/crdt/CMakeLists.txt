waggle_sources(sources)
waggle_test(OPTIMIZED NAME crdt_test SPLIT crdt SOURCES ${sources} LIBS waggle_protocol)

# Laws by random schedules: WAGGLE_SCHEDULES and WAGGLE_SEED choose how many and which.
waggle_set_tests("oracle|laws" LABELS property)
waggle_set_tests(exhaustive LABELS long)
waggle_busy_tests("oracle|laws|exhaustive")
