waggle_sources(sources)
add_library(waggle_gateway STATIC ${sources})
target_link_libraries(waggle_gateway PUBLIC waggle_ops)
