waggle_sources(sources)
add_library(waggle_io STATIC ${sources})
target_link_libraries(waggle_io
  PUBLIC waggle_capnp
  PRIVATE PkgConfig::libzmq PkgConfig::libsodium Threads::Threads)
