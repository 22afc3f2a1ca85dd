waggle_sources(sources)
list(FILTER sources INCLUDE REGEX "^mcp/")
add_library(waggle_gateway STATIC ${sources})
target_link_libraries(waggle_gateway PUBLIC waggle_ops)

add_subdirectory(dashboard)
add_subdirectory(http)
