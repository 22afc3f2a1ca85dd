# Each shared library delays the start of every command, so executables contain RE2. Debian's archive
# is not position-independent, so libwaggle.so and the Python module load the shared one.
set(re2 PkgConfig::re2)
find_library(WAGGLE_RE2_ARCHIVE libre2.a HINTS ${re2_LIBRARY_DIRS})
if(WAGGLE_RE2_ARCHIVE AND re2_LIBRARIES STREQUAL "re2")
  set(re2 "$<IF:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>,${WAGGLE_RE2_ARCHIVE},${re2}>")
endif()

waggle_sources(sources)
add_library(waggle_resolver STATIC ${sources})
target_link_libraries(waggle_resolver
  PUBLIC waggle_consensus
  # RE2's -pthread would keep the precompiled header from being used.
  PRIVATE "$<LINK_ONLY:${re2}>")
target_include_directories(waggle_resolver SYSTEM PRIVATE ${re2_INCLUDE_DIRS})
