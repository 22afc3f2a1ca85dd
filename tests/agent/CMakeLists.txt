waggle_sources(sources)
waggle_test(NAME agent_test SOURCES ${sources} LIBS waggle_agent)
waggle_busy_tests(agent_test)
