# waggle_test() and waggle_fuzz() for the folders below, which mirror the folders of the sources.

find_package(Boost 1.74 REQUIRED COMPONENTS unit_test_framework)

# In a unity build GCC takes the test files for headers, whose classes may not hold what is unnamed.
add_compile_options("$<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>")

# Boost.Test's main, compiled once. The dynamic library keeps a test file's compile below a second.
add_library(waggle_test_main OBJECT main.cc)
target_compile_definitions(waggle_test_main PUBLIC BOOST_TEST_DYN_LINK)
target_link_libraries(waggle_test_main PUBLIC Boost::unit_test_framework)

set(waggle_unoptimized "$<$<CONFIG:RelWithDebInfo,Debug>:-O0>")
waggle_precompile(waggle_test_pch HEADERS <boost/test/unit_test.hpp> LIBS waggle_test_main)
waggle_precompile(waggle_unoptimized_test_pch HEADERS <boost/test/unit_test.hpp>
  LIBS waggle_test_main OPTIONS ${waggle_unoptimized})

# What `./dev fast` builds.
add_custom_target(waggle_fast_tests)

# A test has so many seconds, and ten times as many under a sanitizer: TIMEOUT 180${waggle_tenfold}.
set(waggle_tenfold "")
if(WAGGLE_SANITIZE)
  set(waggle_tenfold 0)
endif()

# A test that needs a program of ours passes its path: ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>".
#
# waggle_test(NAME <name> SOURCES <file>...
#             [APART <file>...]        more sources, whose helpers are named as those of others
#             [LIBS <target>...]       default: none
#             [LABELS <label>...]      fast (default), property, sim, integration, exhaustive, bench
#                                      or fuzz
#             [TIMEOUT <seconds>]      default: 60
#             [ENVIRONMENT <VAR=value>...]
#             [ARGS <argument>...]
#             [SPLIT <prefix>]         one CTest entry <prefix>_foo_test for each foo_test.cc
#             [FILES])                 it reads files below WAGGLE_TEST_DIR, the folder of its CMakeLists.txt
# makes the executable <name> of Boost.Test cases and registers it with CTest under that name.
#
# The macros of Boost.Test cost most of what a test takes to compile, and a test that mostly waits for
# the library gains nothing from an optimiser: of these folders only the library is optimised.
set(waggle_plain_tests agent capnp cli consensus coordinator cpp docs io memory ops protocol runtime)
function(waggle_test)
  cmake_parse_arguments(PARSE_ARGV 0 arg "FILES" "NAME;SPLIT;TIMEOUT"
    "ARGS;SOURCES;APART;LIBS;LABELS;ENVIRONMENT")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_SOURCES)
    message(FATAL_ERROR "waggle_test: NAME and SOURCES are needed; unknown: '${arg_UNPARSED_ARGUMENTS}'")
  endif()
  waggle_check_libs(${arg_NAME} ${arg_LIBS})
  if(NOT arg_LABELS)
    set(arg_LABELS fast)
  endif()
  foreach(label IN LISTS arg_LABELS)
    if(NOT label MATCHES "^(fast|property|sim|integration|exhaustive|bench|fuzz)$")
      message(FATAL_ERROR "waggle_test ${arg_NAME}: unknown label '${label}'")
    endif()
  endforeach()
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 60${waggle_tenfold})
  endif()

  add_executable(${arg_NAME} ${arg_SOURCES} ${arg_APART})
  waggle_apart(${arg_APART})
  if(arg_FILES)
    target_compile_definitions(${arg_NAME} PRIVATE WAGGLE_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
  endif()
  target_link_libraries(${arg_NAME} PRIVATE waggle_test_main ${arg_LIBS})
  get_filename_component(folder "${CMAKE_CURRENT_SOURCE_DIR}" NAME)
  if(folder IN_LIST waggle_plain_tests)
    target_compile_options(${arg_NAME} PRIVATE ${waggle_unoptimized})
    waggle_use_precompiled(waggle_unoptimized_test_pch ${arg_NAME})
  else()
    waggle_use_precompiled(waggle_test_pch ${arg_NAME})
  endif()
  if(fast IN_LIST arg_LABELS)
    add_dependencies(waggle_fast_tests ${arg_NAME})
  endif()

  set(entries "")
  if(arg_SPLIT)
    set_target_properties(${arg_NAME} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
    set(files ${arg_SOURCES} ${arg_APART})
    list(REMOVE_DUPLICATES files)
    list(FILTER files INCLUDE REGEX "_test[.]cc$")
    foreach(file IN LISTS files)
      get_filename_component(stem "${file}" NAME_WE)
      add_test(NAME ${arg_SPLIT}_${stem} COMMAND ${arg_NAME} ${arg_ARGS} -- ${stem}.cc)
      list(APPEND entries ${arg_SPLIT}_${stem})
    endforeach()
  else()
    add_test(NAME ${arg_NAME} COMMAND ${arg_NAME} ${arg_ARGS})
    set(entries ${arg_NAME})
  endif()
  # Signals are left to the sanitizers and to CTest, which name them better than Boost.Test.
  set_tests_properties(${entries} PROPERTIES
    LABELS "${arg_LABELS}"
    TIMEOUT ${arg_TIMEOUT}
    ENVIRONMENT "BOOST_TEST_CATCH_SYSTEM_ERRORS=no;${arg_ENVIRONMENT}")
endfunction()

# `waggle` holds the inner libraries whole: beside one of them there would be two copies.
function(waggle_check_libs name)
  set(inner ${ARGN})
  list(JOIN waggle_layers "|" layers)
  list(FILTER inner INCLUDE REGEX "^waggle_(${layers})$")
  if(inner AND ("waggle" IN_LIST ARGN OR "waggle::waggle" IN_LIST ARGN))
    message(FATAL_ERROR "${name}: link `waggle` or inner libraries (${inner}), not both")
  endif()
endfunction()

# waggle_fuzz(NAME <name> SOURCES <file>... [LIBS <target>...])
# makes a libFuzzer target when WAGGLE_FUZZ is on, and a test labelled fuzz that runs it for a minute:
# ctest --test-dir build/fuzz -L fuzz. Its corpus is tests/fuzz/corpus/<name>/; what it finds stays in
# the build directory.
add_custom_target(waggle_fuzz_targets)
function(waggle_fuzz)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME" "SOURCES;LIBS")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_SOURCES)
    message(FATAL_ERROR "waggle_fuzz: NAME and SOURCES are needed; unknown: '${arg_UNPARSED_ARGUMENTS}'")
  endif()
  waggle_check_libs(${arg_NAME} ${arg_LIBS})
  if(NOT WAGGLE_FUZZ)
    return()
  endif()
  add_executable(${arg_NAME} ${arg_SOURCES})
  target_link_libraries(${arg_NAME} PRIVATE ${arg_LIBS})
  target_link_options(${arg_NAME} PRIVATE -fsanitize=fuzzer)
  add_dependencies(waggle_fuzz_targets ${arg_NAME})
  set(found "${CMAKE_CURRENT_BINARY_DIR}/found_${arg_NAME}")
  file(MAKE_DIRECTORY "${found}")
  add_test(NAME ${arg_NAME} COMMAND ${arg_NAME} -max_total_time=60 -timeout=10
    "-artifact_prefix=${found}/" "${found}" "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${arg_NAME}")
  set_tests_properties(${arg_NAME} PROPERTIES LABELS fuzz TIMEOUT 180${waggle_tenfold})
endfunction()

foreach(folder IN ITEMS ${waggle_folders} cpp sim linearizability integration cluster cli python guarantees dashboard typescript fuzz docs)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()

# Which folder may include what. The system's Python first: another one may come before it on PATH.
find_program(WAGGLE_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WAGGLE_PYTHON3 python3 REQUIRED)
set(structure_test "${CMAKE_CURRENT_SOURCE_DIR}/structure_test.py")
add_test(NAME structure_test COMMAND ${WAGGLE_PYTHON3} ${structure_test} ${PROJECT_SOURCE_DIR})
add_test(NAME structure_test_catches_planted_faults
  COMMAND ${WAGGLE_PYTHON3} ${structure_test} --self-test)
add_test(NAME new_files_test
  COMMAND ${WAGGLE_PYTHON3} -B "${CMAKE_CURRENT_SOURCE_DIR}/new_files_test.py")
set_tests_properties(new_files_test structure_test structure_test_catches_planted_faults PROPERTIES
  LABELS fast TIMEOUT 60${waggle_tenfold})
