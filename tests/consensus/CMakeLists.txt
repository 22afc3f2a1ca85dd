waggle_sources(sources)
waggle_test(NAME consensus_test SOURCES ${sources} LIBS waggle_consensus)
