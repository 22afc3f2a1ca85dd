waggle_sources(sources)
add_library(waggle_tree STATIC ${sources})
target_link_libraries(waggle_tree
  PUBLIC waggle_resolver)
