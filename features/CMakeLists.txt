pkg_check_modules(geographiclib REQUIRED IMPORTED_TARGET GLOBAL geographiclib)

waggle_sources(sources)
add_library(waggle_features STATIC ${sources})
target_link_libraries(waggle_features
  PUBLIC waggle_resolver
  PRIVATE PkgConfig::geographiclib)
# Distances, the order of their ties and interpolated states must not depend on the processor.
target_compile_options(waggle_features PRIVATE -ffp-contract=off)
