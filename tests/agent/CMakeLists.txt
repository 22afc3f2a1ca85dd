waggle_sources(sources)
waggle_test(NAME agent_test SOURCES ${sources} LIBS waggle_agent
  APART bounds_test.cc ephemeral_test.cc update_test.cc TIMEOUT 180${waggle_tenfold})
