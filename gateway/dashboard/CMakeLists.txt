# Browsers load the modules as they are written, so the build needs no JavaScript tools.
file(GLOB_RECURSE files CONFIGURE_DEPENDS web/*.html web/*.css web/*.js web/*.svg)
set(embedded "${CMAKE_CURRENT_BINARY_DIR}/assets.cc")
add_custom_command(OUTPUT "${embedded}"
  COMMAND ${CMAKE_COMMAND} "-DFILES=${files}" "-DOUTPUT=${embedded}"
          -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
  DEPENDS ${files} embed.cmake assets.cc.in
  VERBATIM)
add_library(waggle_dashboard STATIC EXCLUDE_FROM_ALL "${embedded}")
