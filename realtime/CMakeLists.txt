waggle_sources(sources)
add_library(waggle_realtime STATIC ${sources})
target_link_libraries(waggle_realtime
  PUBLIC waggle_resolver)
# Players and the authority must interpolate to the same state on any processor.
target_compile_options(waggle_realtime PRIVATE -ffp-contract=off)
