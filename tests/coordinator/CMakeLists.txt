waggle_sources(sources)
waggle_test(NAME coordinator_test SOURCES ${sources} LIBS waggle_coordinator waggle_io
  APART claims_test.cc earlier_states_test.cc ephemeral_test.cc proposals_test.cc tasks_test.cc
  TIMEOUT 180${waggle_tenfold})
