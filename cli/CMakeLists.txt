# The program `waggle`. It links the inner libraries, since resolving libwaggle.so slows every start.
# Everything but main() is a library of its own, so that the tests link the same parts.

# A library of its own, so that a new commit recompiles one short file.
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/source_commit.cc")
add_custom_target(waggle_write_commit BYPRODUCTS "${commit_source}"
  COMMAND ${CMAKE_COMMAND} "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}" "-DOUTPUT=${commit_source}"
          -P "${PROJECT_SOURCE_DIR}/cmake/WriteSourceCommit.cmake"
  COMMENT "Reading the source commit" VERBATIM)
add_library(waggle_commit STATIC "${commit_source}")
add_dependencies(waggle_commit waggle_write_commit)
waggle_apart("${commit_source}")

waggle_sources(sources EXCEPT main.cc)
add_library(waggle_cli_parts STATIC ${sources})
target_compile_definitions(waggle_cli_parts PUBLIC WAGGLE_VERSION="${PROJECT_VERSION}")
target_link_libraries(waggle_cli_parts
  PUBLIC waggle_api waggle_cluster waggle_http fmt::fmt Threads::Threads
  PRIVATE waggle_commit CLI11::CLI11 PkgConfig::libsodium)

add_executable(waggle_cli main.cc)
target_link_libraries(waggle_cli PRIVATE waggle_allocator waggle_cli_parts)

set_target_properties(waggle_cli PROPERTIES OUTPUT_NAME waggle)
waggle_use_precompiled(waggle_pch waggle_cli)
if(WAGGLE_FAST_BUILD)
  # The tests start it thousands of times, and loading takes most of a short command.
  target_link_options(waggle_cli PRIVATE -no-pie)
  if(WAGGLE_HAVE_MOLD)
    # mold prefers an archive to a later shared library, which --as-needed then leaves out.
    foreach(name IN ITEMS ssl crypto capnp kj GeographicLib xxhash zstd lz4 z gflags snappy bz2)
      find_library(library_${name} ${name} NO_CACHE)
      cmake_path(REPLACE_EXTENSION library_${name} .a OUTPUT_VARIABLE archive)
      if(EXISTS "${archive}")
        target_link_options(waggle_cli PRIVATE "${archive}")
      endif()
    endforeach()
    target_link_libraries(waggle_cli PRIVATE -Wl,--as-needed)
  endif()
endif()
if(WAGGLE_STATIC_ROCKSDB AND TARGET RocksDB::rocksdb AND NOT WAGGLE_SANITIZE)
  set_target_properties(waggle_cli PROPERTIES LINKS_STATIC_ROCKSDB ON)  # see memory/CMakeLists.txt
endif()
install(TARGETS waggle_cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
