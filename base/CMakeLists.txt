waggle_sources(sources)
add_library(waggle_base STATIC ${sources})
target_link_libraries(waggle_base
  PUBLIC fmt::fmt
  PRIVATE PkgConfig::libsodium PkgConfig::libxxhash PkgConfig::libzstd PkgConfig::liblz4
          PkgConfig::zlib nlohmann_json::nlohmann_json)
