waggle_sources(sources)
add_library(waggle_io STATIC ${sources})
target_link_libraries(waggle_io
  PUBLIC waggle_capnp cppzmq
  PRIVATE PkgConfig::libczmq PkgConfig::libsodium Threads::Threads)
waggle_apart(beacon.cc)  # czmq.h defines many macros
