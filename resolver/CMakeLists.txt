waggle_sources(sources)
add_library(waggle_resolver STATIC ${sources})
target_link_libraries(waggle_resolver
  PUBLIC waggle_consensus)
