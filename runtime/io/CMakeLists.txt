waggle_sources(sources)
add_library(waggle_io STATIC ${sources})
target_link_libraries(waggle_io
  PUBLIC waggle_capnp cppzmq
  PRIVATE waggle_memory PkgConfig::libsodium Threads::Threads ${CMAKE_DL_LIBS})
waggle_apart(addresses/beacon.cc addresses/beacon_socket.cc)  # czmq.h defines many macros
if(libczmq_FOUND)
  set_source_files_properties(addresses/beacon_socket.cc PROPERTIES
    COMPILE_DEFINITIONS WAGGLE_HAVE_CZMQ)
  # On a source file, CMake would also pass /usr/include, which breaks the standard library.
  target_include_directories(waggle_io SYSTEM PRIVATE ${libczmq_INCLUDE_DIRS})
endif()
