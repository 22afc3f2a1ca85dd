waggle_sources(sources)
waggle_test(NAME tree_test SOURCES ${sources} LIBS waggle_tree)
