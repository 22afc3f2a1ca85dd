# WAGGLE_FAST_BUILD shortens builds with precompiled headers, fewer optimization passes and the mold
# linker. Only the check and edit presets enable it, so the other presets still find missing includes.

# waggle_precompile(<name> [HEADERS <header>...] [LIBS <target>...] [OPTIONS <flag>...])
# precompiles the standard library, fmt and HEADERS. Project headers change too often to gain.
function(waggle_precompile name)
  if(NOT WAGGLE_FAST_BUILD)
    return()
  endif()
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "HEADERS;LIBS;OPTIONS")
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT "${CMAKE_CURRENT_BINARY_DIR}/${name}.cc")
  target_link_libraries(${name} PRIVATE fmt::fmt ${arg_LIBS})
  target_compile_options(${name} PRIVATE ${arg_OPTIONS})
  target_precompile_headers(${name} PRIVATE
    <algorithm> <array> <atomic> <charconv> <chrono> <cmath> <condition_variable> <cstdint>
    <cstring> <deque> <expected> <filesystem> <flat_map> <fstream> <functional> <limits> <map>
    <memory> <mutex> <optional> <ranges> <set> <span> <sstream> <string> <string_view> <thread>
    <tuple> <unordered_map> <unordered_set> <utility> <variant> <vector> <fmt/format.h>
    ${arg_HEADERS})
endfunction()

# waggle_use_precompiled(<name> <target>...); the targets need the LIBS and OPTIONS of <name>.
function(waggle_use_precompiled name)
  if(NOT WAGGLE_FAST_BUILD)
    return()
  endif()
  foreach(target IN LISTS ARGN)
    target_precompile_headers(${target} REUSE_FROM ${name})
    target_link_libraries(${target} PRIVATE fmt::fmt)
    # An executable would get -fPIE, which cannot use a header compiled with -fPIC.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC)
  endforeach()
endfunction()

if(WAGGLE_FAST_BUILD)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold WAGGLE_HAVE_MOLD)
  if(WAGGLE_HAVE_MOLD)
    add_link_options(-fuse-ld=mold)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # GCC does not collect garbage until its heap reaches 1 GiB.
    add_compile_options(--param=ggc-min-heapsize=1048576)
    # Huge pages save a twentieth of its time.
    list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
    # Most of what -O1 gains comes from inlining. These passes take a quarter of its compile time.
    add_compile_options(
      -fno-inline-functions-called-once -fno-ipa-modref -fno-ipa-profile -fno-ipa-reference
      -fno-tree-pta -fno-tree-dominator-opts -fno-thread-jumps -fno-tree-fre -fno-tree-dse
      -fno-tree-loop-optimize -fno-tree-ch -fno-tree-reassoc -fno-tree-sink -fno-tree-bit-ccp
      -fno-tree-slsr -fno-tree-coalesce-vars -fno-move-loop-invariants -fno-dse -fno-if-conversion
      -fno-if-conversion2 -fno-forward-propagate -fno-cprop-registers -fno-shrink-wrap
      -fno-split-wide-types -fno-compare-elim -fno-combine-stack-adjustments -fno-reorder-blocks
      -fira-region=one --param=ira-max-conflict-table-size=0)
    # Without those passes, these warnings are false. The release preset has them.
    add_compile_options(-Wno-maybe-uninitialized -Wno-stringop-overflow -Wno-stringop-overread
      -Wno-array-bounds -Wno-free-nonheap-object)
    if(WAGGLE_CCACHE)
      # Without both settings ccache skips every source that uses a precompiled header.
      add_compile_options(-fpch-preprocess)
      list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_SLOPPINESS=pch_defines,time_macros
        CCACHE_DEPEND=1)  # a miss does not run the preprocessor twice
    endif()
  endif()
endif()
