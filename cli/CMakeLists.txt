# The program `waggle`. It takes the inner folders from libwaggle.so (see api/CMakeLists.txt).
# Everything but main() is a library of its own, so that the tests link the same parts.
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)

waggle_sources(sources EXCEPT main.cc)
add_library(waggle_cli_parts STATIC ${sources})
target_compile_definitions(waggle_cli_parts PUBLIC WAGGLE_VERSION="${PROJECT_VERSION}")
target_link_libraries(waggle_cli_parts
  PUBLIC waggle waggle_cluster waggle_http fmt::fmt Threads::Threads
  PRIVATE CLI11::CLI11 nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus PkgConfig::libsodium)

add_executable(waggle_cli main.cc)
target_link_libraries(waggle_cli PRIVATE waggle_allocator waggle_cli_parts)

file(RELATIVE_PATH lib_from_bin
  "${CMAKE_INSTALL_FULL_BINDIR}" "${CMAKE_INSTALL_FULL_LIBDIR}")
set_target_properties(waggle_cli PROPERTIES
  OUTPUT_NAME waggle
  INSTALL_RPATH "$ORIGIN/${lib_from_bin}")
install(TARGETS waggle_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
