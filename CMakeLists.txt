cmake_minimum_required(VERSION 4.4)

# C is needed by Debian's Cap'n Proto configuration, which looks for libatomic with the C compiler.
project(waggle VERSION 0.7.0 LANGUAGES C CXX
        DESCRIPTION "Coordinator daemon and library for swarms of agents")
# The library is libwaggle.so.<this>: the last release that changed its binary interface.
set(WAGGLE_SOVERSION 0.7)

option(WAGGLE_WERROR "Treat warnings as errors" OFF)
option(WAGGLE_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(WAGGLE_BUILD_EXAMPLES "Build the examples and the benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(WAGGLE_BUILD_PROGRAM "Build and install the waggle program" ${PROJECT_IS_TOP_LEVEL})
option(WAGGLE_FAST_BUILD "Use precompiled headers and the mold linker" OFF)
option(WAGGLE_FUZZ "Build the fuzz targets (needs clang)" OFF)
option(WAGGLE_STATIC_ROCKSDB "Link RocksDB into the program, which then starts 5 ms sooner" ON)
set(WAGGLE_EDIT_FOLDER "" CACHE STRING "Folder whose sources stay out of the unity build")
set(WAGGLE_SANITIZE "" CACHE STRING "Value for -fsanitize=, empty for none")

include(GNUInstallDirs)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME waggle_program)
list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(WaggleBuild)
include(WaggleFastBuild)
include(WaggleProfile)
include(WaggleDependencies)

# Allocation is a large part of a write's cost with glibc's malloc.
# Only our programs use jemalloc; the library leaves the choice to its users.
add_library(waggle_allocator INTERFACE)
if(jemalloc_FOUND AND NOT WAGGLE_SANITIZE)
  target_link_libraries(waggle_allocator INTERFACE PkgConfig::jemalloc)
  target_link_options(waggle_allocator INTERFACE LINKER:--no-as-needed)
endif()

if(WAGGLE_BUILD_TESTS)
  enable_testing()
endif()

waggle_precompile(waggle_pch)

# In the order of the includes: a folder uses only folders that stand before it.
set(waggle_folders base crdt protocol consensus resolver features capnp memory coordinator agent
  client runtime ops gateway)
set(waggle_layers ${waggle_folders} io)  # the libraries waggle_<name>; runtime/io is one of its own
foreach(folder IN ITEMS ${waggle_folders} bindings/cpp)
  add_subdirectory(${folder})
endforeach()
add_subdirectory(cluster EXCLUDE_FROM_ALL)
if(WAGGLE_BUILD_PROGRAM)
  add_subdirectory(cli)
  add_subdirectory(packaging)
else()
  add_subdirectory(cli EXCLUDE_FROM_ALL)
endif()
add_subdirectory(bindings/python)
if(WAGGLE_BUILD_TESTS)
  add_subdirectory(tests)
endif()
if(WAGGLE_BUILD_EXAMPLES)
  add_subdirectory(examples)
  add_subdirectory(bench)
endif()

# A unity build compiles each product folder as one unit, so shared headers are parsed once.
list(TRANSFORM waggle_layers PREPEND waggle_ OUTPUT_VARIABLE waggle_libraries)
set_target_properties(${waggle_libraries} waggle_api waggle_cli_parts PROPERTIES UNITY_BUILD_MODE GROUP)
waggle_use_precompiled(waggle_pch ${waggle_libraries} waggle_api waggle_cli_parts)
list(REMOVE_ITEM waggle_libraries waggle_gateway)  # which the training does not run
waggle_use_profile(${waggle_libraries})
