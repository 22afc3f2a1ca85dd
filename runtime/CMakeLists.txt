add_subdirectory(io)

waggle_sources(sources)
list(FILTER sources EXCLUDE REGEX "^io/")
add_library(waggle_runtime STATIC ${sources})
target_link_libraries(waggle_runtime
  PUBLIC waggle_agent waggle_client waggle_coordinator waggle_io waggle_memory)
target_compile_definitions(waggle_runtime PRIVATE WAGGLE_VERSION="${PROJECT_VERSION}")
