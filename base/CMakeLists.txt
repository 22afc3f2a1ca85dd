# Executables contain Abseil, as they do RE2 (resolver/CMakeLists.txt), unless RE2 loads it anyway.
set(abseil PkgConfig::absl_time)
find_library(WAGGLE_ABSEIL_ARCHIVE libabsl_time.a HINTS ${absl_time_LIBRARY_DIRS})
if(WAGGLE_ABSEIL_ARCHIVE AND re2_LIBRARIES STREQUAL "re2")
  cmake_path(GET WAGGLE_ABSEIL_ARCHIVE PARENT_PATH folder)
  set(archives ${absl_time_LIBRARIES})
  list(FILTER archives INCLUDE REGEX "^absl_")
  list(TRANSFORM archives REPLACE ".+" "${folder}/lib\\0.a")
  string(JOIN "$<COMMA>" group -Wl --start-group ${archives} --end-group)
  set(abseil "$<IF:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>,${group},${abseil}>")
endif()

waggle_sources(sources)
add_library(waggle_base STATIC ${sources})
target_link_libraries(waggle_base
  PUBLIC fmt::fmt
  PRIVATE PkgConfig::libsodium PkgConfig::libxxhash PkgConfig::libzstd PkgConfig::liblz4
          PkgConfig::zlib nlohmann_json::nlohmann_json
          # Their compiler flags could keep the precompiled header from being used.
          "$<LINK_ONLY:${abseil}>" "$<LINK_ONLY:CapnProto::kj>"
          # Stack traces need arithmetic helpers that Debian 12's libgcc_s lacks and libgcc.a has.
          stdc++exp gcc)
# A failed assertion of the standard library names no caller, so check.cc reports it with the stack.
target_link_options(waggle_base INTERFACE LINKER:--wrap=_ZSt21__glibcxx_assert_failPKciS0_S0_)
target_include_directories(waggle_base SYSTEM
  PUBLIC ${absl_time_INCLUDE_DIRS}
  PRIVATE "$<TARGET_PROPERTY:CapnProto::kj,INTERFACE_INCLUDE_DIRECTORIES>"
          "$<TARGET_PROPERTY:Boost::headers,INTERFACE_INCLUDE_DIRECTORIES>")
