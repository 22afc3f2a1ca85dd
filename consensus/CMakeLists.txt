waggle_sources(sources)
add_library(waggle_consensus STATIC ${sources})
target_link_libraries(waggle_consensus
  PUBLIC waggle_protocol)
