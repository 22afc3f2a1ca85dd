pkg_check_modules(geographiclib REQUIRED IMPORTED_TARGET GLOBAL geographiclib)

waggle_sources(sources)
add_library(waggle_presence STATIC ${sources})
target_link_libraries(waggle_presence
  PUBLIC waggle_protocol
  PRIVATE PkgConfig::geographiclib)
# Distances, and so the order of ties, must not depend on the processor.
target_compile_options(waggle_presence PRIVATE -ffp-contract=off)
