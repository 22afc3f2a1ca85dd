waggle_sources(sources)
add_library(waggle_agent STATIC ${sources})
target_link_libraries(waggle_agent
  PUBLIC waggle_features)
