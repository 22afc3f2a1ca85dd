waggle_sources(sources)
add_library(waggle_client STATIC ${sources})
target_link_libraries(waggle_client PUBLIC waggle_features waggle_io waggle_resolver)
