waggle_sources(sources)
add_library(waggle_ops STATIC ${sources})
target_link_libraries(waggle_ops PUBLIC waggle_runtime PRIVATE tomlplusplus::tomlplusplus)
