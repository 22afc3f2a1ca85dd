set(zones "${CMAKE_CURRENT_BINARY_DIR}/time_zone_data.cc")
add_custom_command(OUTPUT "${zones}"
  COMMAND ${CMAKE_COMMAND} "-DZIC=${WAGGLE_ZIC}" "-DTZDATA=${WAGGLE_TZDATA}" "-DOUTPUT=${zones}"
          -P "${CMAKE_CURRENT_SOURCE_DIR}/time_zones/time_zone_data.cmake"
  DEPENDS "${WAGGLE_TZDATA}" time_zones/time_zone_data.cmake time_zones/time_zone_data.cc.in
  VERBATIM)
waggle_apart("${zones}")

waggle_sources(sources)
add_library(waggle_features STATIC ${sources} "${zones}")
target_link_libraries(waggle_features
  PUBLIC waggle_resolver
  PRIVATE PkgConfig::geographiclib)
