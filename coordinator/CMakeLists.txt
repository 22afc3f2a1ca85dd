waggle_sources(sources)
add_library(waggle_coordinator STATIC ${sources})
target_link_libraries(waggle_coordinator
  PUBLIC waggle_features)
