# Language level, warnings, sanitizers and compiler cache for every target of the project.

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
include(CheckSourceCompiles)
check_source_compiles(CXX "#include <version>\nstatic_assert(_GLIBCXX_RELEASE >= 16); int main() {}"
                      WAGGLE_HAVE_GCC_16)
if(NOT WAGGLE_HAVE_GCC_16)
  unset(WAGGLE_HAVE_GCC_16 CACHE)
  message(FATAL_ERROR "Waggle needs GCC 16 or later, or clang with its standard library, but "
    "${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}. "
    "Set CXX, and configure with --fresh.")
endif()
# The inner static libraries end up in libwaggle.so.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()

if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_UNITY_BUILD ON CACHE BOOL "Compile the sources of a target together")
endif()
# Waggle has no modules, and the scan for them preprocesses every source twice.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
# A preset passes this each time, and CMake warns unless something reads it.
set(waggle_toolchain "${CMAKE_TOOLCHAIN_FILE}")

# Merged values, digests and distances must not depend on whether the processor fuses a
# multiplication with an addition, as arm64 does.
add_compile_options(-ffp-contract=off)

# A bad access to a container or an optional stops the process, before its result is committed.
add_compile_definitions(_GLIBCXX_ASSERTIONS)

# Includes from the root are written "folder/file.h" and found by -iquote. Never -I of the root:
# our capnp/ would shadow <capnp/...> of Cap'n Proto.
add_compile_options("-iquote${PROJECT_SOURCE_DIR}")
include_directories("${PROJECT_SOURCE_DIR}/include")

# What a failed check names is a path below the root, wherever that is.
add_compile_options("-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")

# Lets GCC inline calls within libwaggle.so. Only for releases: the mutation tests replace symbols.
add_compile_options("$<$<CONFIG:Release>:-fno-semantic-interposition;-fvisibility-inlines-hidden>")
# Otherwise each process looks up the library's own functions when it starts.
add_link_options("$<$<OR:$<CONFIG:Release>,$<BOOL:${WAGGLE_FAST_BUILD}>>:LINKER:-Bsymbolic-functions>")

add_compile_options(-Wall -Wextra -Wshadow "$<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor>"
                    "$<$<COMPILE_LANG_AND_ID:CXX,Clang>:-Wthread-safety>")
# Debian's Abseil includes <ciso646>, which has a #warning.
add_compile_options(-Wno-cpp)
if(WAGGLE_WERROR)
  add_compile_options(-Werror)
  if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # Several sources in one are no headers, which GCC takes them for.
    add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:-Wno-error=subobject-linkage>")
  endif()
  if(WAGGLE_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # GCC reports these falsely in instrumented code.
    add_compile_options(-Wno-error=maybe-uninitialized)
  endif()
endif()

if(WAGGLE_SANITIZE)
  add_compile_options("-fsanitize=${WAGGLE_SANITIZE}" -fno-sanitize-recover=all
                      -fno-omit-frame-pointer)
  add_link_options("-fsanitize=${WAGGLE_SANITIZE}")
endif()
# For base/sanitizers.h.
set(waggle_sanitizer "")
if("-fsanitize=${WAGGLE_SANITIZE} ${CMAKE_CXX_FLAGS}" MATCHES "-fsanitize=[^ ]*(address|thread)")
  set(waggle_sanitizer ${CMAKE_MATCH_1})
  add_compile_definitions("WAGGLE_$<IF:$<STREQUAL:${waggle_sanitizer},address>,ASAN,TSAN>")
endif()

if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  find_program(WAGGLE_CCACHE ccache)
  if(WAGGLE_CCACHE)
    set(CMAKE_C_COMPILER_LAUNCHER "${WAGGLE_CCACHE}")
    set(CMAKE_CXX_COMPILER_LAUNCHER "${WAGGLE_CCACHE}")
  endif()
endif()

# The compiler needs up to 3 GiB for a unit of a unity build.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_UNITY_BUILD)
  cmake_host_system_information(RESULT mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
  math(EXPR compilers "(${mebibytes} + 2047) / 3072")
  if(compilers EQUAL 0)
    set(compilers 1)
  endif()
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()

# With CMAKE_UNITY_BUILD (the default; it makes a build several times shorter) sources of a
# target are compiled together. waggle_apart(<file>...) names those that can't be, since their
# unnamed namespaces use the same words as others.
function(waggle_apart)
  set_source_files_properties(${ARGV} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# Sets <variable> to every .cc file below the current folder, apart from the files after EXCEPT.
function(waggle_sources variable)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "EXCEPT")
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
  list(REMOVE_ITEM sources ${arg_EXCEPT})
  foreach(source IN LISTS sources)
    # A unit costs about as much before its first line as 2,000 lines do, so a library is one unit.
    # While editing, short rebuilds matter more, and each subfolder is one.
    set(folder "")
    if(WAGGLE_EDIT_FOLDER)
      get_filename_component(folder "${source}" DIRECTORY)
    endif()
    string(MAKE_C_IDENTIFIER "in/${folder}" group)
    set_source_files_properties("${source}" PROPERTIES UNITY_GROUP ${group})
    string(FIND "${CMAKE_CURRENT_SOURCE_DIR}/${source}" "${PROJECT_SOURCE_DIR}/${WAGGLE_EDIT_FOLDER}/" at)
    if(WAGGLE_EDIT_FOLDER AND at EQUAL 0)
      waggle_apart("${source}")
    endif()
  endforeach()
  set(${variable} ${sources} PARENT_SCOPE)
endfunction()
