# waggle_test() and waggle_fuzz() for the folders below, which mirror the folders of the sources.

# In a unity build GCC takes the test files for headers, whose classes may not hold what is unnamed.
add_compile_options("$<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>")

# Boost.Test's main, compiled once. The dynamic library keeps a test file's compile below a second.
add_library(waggle_test_main OBJECT main.cc)
target_compile_definitions(waggle_test_main PUBLIC BOOST_TEST_DYN_LINK)
target_link_libraries(waggle_test_main PUBLIC Boost::unit_test_framework)

# Most test code runs once, so optimizing it takes longer than it saves.
set(test_options "$<$<BOOL:${WAGGLE_FAST_BUILD}>:-O0>")
waggle_precompile(waggle_test_pch HEADERS <boost/test/unit_test.hpp> LIBS waggle_test_main
  OPTIONS ${test_options})

# What `./dev fast` builds.
add_custom_target(waggle_fast_tests)
# The programs that only `./dev test --all` builds.
add_custom_target(waggle_long_tier)

# Scripts that call python3 find the system's Python through this link.
file(MAKE_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/bin")
file(CREATE_LINK "${WAGGLE_PYTHON3}" "${CMAKE_CURRENT_BINARY_DIR}/bin/python3" SYMBOLIC)
# The interpreter and PYTHONPATH of the tests, with the Python package if it is built.
set(python "${WAGGLE_PYTHON3}")
set(python_path "${CMAKE_CURRENT_SOURCE_DIR}/cli")
if(TARGET waggle_python)
  set(python "${Python_EXECUTABLE}")
  string(APPEND python_path ":${PROJECT_BINARY_DIR}/bindings/python")
  if(WAGGLE_SANITIZE)
    find_package(Python 3.11 REQUIRED COMPONENTS Interpreter Development.Embed)
    add_executable(sanitized_python sanitized_python.cc)
    target_link_libraries(sanitized_python PRIVATE Python::Python)
    # The sanitizers look up __cxa_throw at the start, so libstdc++ must be loaded by then.
    target_link_options(sanitized_python PRIVATE LINKER:--no-as-needed)
    set(python "${CMAKE_CURRENT_BINARY_DIR}/sanitized_python")
  endif()
endif()

if(WAGGLE_SANITIZE)
  file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/sanitizer_reports")
endif()

# waggle_add_test(<name> COMMAND <word>... [LABEL <label>] [ENVIRONMENT <VAR=value>...])
# adds a CTest entry. The label is integration (default), fast, property, sim, long or fuzz.
# Only `./dev test --all` runs the label long.
function(waggle_add_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "LABEL" "COMMAND;ENVIRONMENT")
  if(NOT arg_LABEL)
    set(arg_LABEL integration)
  elseif(NOT arg_LABEL MATCHES "^(fast|property|sim|integration|long|fuzz)$")
    message(FATAL_ERROR "${name}: unknown label '${arg_LABEL}'")
  endif()
  # The timeout only ends a test that hangs.
  set(timeout 900)
  set(changes "PATH=path_list_prepend:${PROJECT_BINARY_DIR}/tests/bin")
  if(WAGGLE_SANITIZE)
    set(timeout 6000)
    # A test may ignore how a process ends, so reports go to files, which .ci/run_ctest.py checks.
    set(log "log_path='${PROJECT_BINARY_DIR}/sanitizer_reports/${name}'")
    set(suppressions "suppressions='${PROJECT_SOURCE_DIR}/tests/runtime/io/tsan.supp'")
    list(APPEND arg_ENVIRONMENT "WAGGLE_SANITIZE=${WAGGLE_SANITIZE}")
    # The caller's options come last, and win. Forked children of the Python tests start threads.
    list(APPEND changes "ASAN_OPTIONS=string_prepend:${log}:"
      "UBSAN_OPTIONS=string_prepend:${log}:print_stacktrace=1:"
      "TSAN_OPTIONS=string_prepend:${log}:${suppressions}:die_after_fork=0:")
  endif()
  # Signals are left to the sanitizers and to CTest, which name them better than Boost.Test.
  list(APPEND arg_ENVIRONMENT BOOST_TEST_CATCH_SYSTEM_ERRORS=no
    "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>"
    "NODE_COMPILE_CACHE=${PROJECT_BINARY_DIR}/tests/node_cache"
    "PYTHONPYCACHEPREFIX=${PROJECT_BINARY_DIR}/tests/pycache" PYTHONDONTWRITEBYTECODE=)
  add_test(NAME ${name} COMMAND ${arg_COMMAND})
  set_tests_properties(${name} PROPERTIES
    LABELS ${arg_LABEL} TIMEOUT ${timeout} ENVIRONMENT "${arg_ENVIRONMENT}"
    ENVIRONMENT_MODIFICATION "${changes}")
  # Some scripts run as copies in the build tree, so only the file name counts.
  foreach(word IN LISTS arg_COMMAND)
    get_filename_component(file "${word}" NAME)
    set_property(GLOBAL APPEND PROPERTY WAGGLE_REGISTERED "${CMAKE_CURRENT_SOURCE_DIR}/${file}")
  endforeach()
endfunction()

# waggle_skipped_test(<name> <reason>) stands in for tests that this build cannot register.
function(waggle_skipped_test name reason)
  waggle_add_test(${name} COMMAND "${CMAKE_COMMAND}" -E echo "skipped: ${reason}")
  set_tests_properties(${name} PROPERTIES SKIP_REGULAR_EXPRESSION "skipped: ")
endfunction()

# waggle_python_tests(<prefix> [<VAR=value>...]) adds <prefix>_foo_test for each foo_test.py of this
# folder, and of its subfolders without a CMakeLists.txt. The variable foo_test_launcher may name a
# program that starts it.
function(waggle_python_tests prefix)
  file(GLOB scripts CONFIGURE_DEPENDS *_test.py */*_test.py)
  foreach(script IN LISTS scripts)
    get_filename_component(folder "${script}" DIRECTORY)
    if(EXISTS "${folder}/CMakeLists.txt" AND NOT folder STREQUAL CMAKE_CURRENT_SOURCE_DIR)
      continue()
    endif()
    set_property(GLOBAL APPEND PROPERTY WAGGLE_REGISTERED "${script}")
    get_filename_component(stem "${script}" NAME_WE)
    waggle_add_test(${prefix}_${stem} COMMAND ${${stem}_launcher} "${python}" "${script}"
      ENVIRONMENT ${ARGN})
  endforeach()
endfunction()

# waggle_set_tests(<regex> <property> <value>...) applies to the matching entries of this folder.
function(waggle_set_tests regex)
  get_directory_property(entries TESTS)
  list(FILTER entries INCLUDE REGEX "${regex}")
  if(NOT entries)
    message(FATAL_ERROR "no test matches '${regex}'")
  endif()
  set_tests_properties(${entries} PROPERTIES ${ARGN})
endfunction()

# Most entries wait, so CTest runs four per core. One that keeps a core busy counts as two.
function(waggle_busy_tests regex)
  waggle_set_tests("${regex}" PROCESSORS 2)
endfunction()

# Entries that wait for long start first, even before CTest has measured them.
function(waggle_early_tests regex)
  waggle_set_tests("${regex}" COST 100)
endfunction()

# Every unit parses the same headers and instantiates the same templates, so a unity build compiles
# a target as one. The edit preset compiles its files one by one.
function(waggle_one_unit)
  set_target_properties(${ARGV} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  if(WAGGLE_EDIT_FOLDER)
    set_target_properties(${ARGV} PROPERTIES UNITY_BUILD OFF)
  endif()
endfunction()

# waggle_test_program(<name> SOURCES <file>... [LIBS <target>...] [OPTIMIZED])
# builds an executable of Boost.Test cases. WAGGLE_TEST_DIR is the folder of its CMakeLists.txt.
# OPTIMIZED is for one that spends its time in its own oracles, or in templates of the product.
function(waggle_test_program name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "OPTIMIZED" "" "SOURCES;LIBS")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_SOURCES)
    message(FATAL_ERROR "${name}: SOURCES are needed; unknown: '${arg_UNPARSED_ARGUMENTS}'")
  endif()
  waggle_check_libs(${name} ${arg_LIBS})
  add_executable(${name} ${arg_SOURCES})
  target_compile_definitions(${name} PRIVATE WAGGLE_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
  target_link_libraries(${name} PRIVATE waggle_test_main ${arg_LIBS})
  waggle_one_unit(${name})
  if(arg_OPTIMIZED)
    waggle_use_precompiled(waggle_pch ${name})
  else()
    target_compile_options(${name} PRIVATE ${test_options})
    waggle_use_precompiled(waggle_test_pch ${name})
  endif()
endfunction()

# waggle_test(NAME <name> <arguments of waggle_test_program>
#             [LABEL <label>]          default: fast
#             [ENVIRONMENT <VAR=value>...]
#             [SPLIT <prefix>])        one entry <prefix>_foo_test for each foo_test.cc
# builds the executable <name> and registers it with CTest under that name.
function(waggle_test)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME;SPLIT;LABEL" "SOURCES;LIBS;ENVIRONMENT")
  waggle_test_program(${arg_NAME} ${arg_UNPARSED_ARGUMENTS} SOURCES ${arg_SOURCES} LIBS ${arg_LIBS})
  if(NOT arg_LABEL)
    set(arg_LABEL fast)
  endif()
  if(arg_LABEL STREQUAL "fast")
    add_dependencies(waggle_fast_tests ${arg_NAME})
  endif()
  set(options LABEL ${arg_LABEL} ENVIRONMENT ${arg_ENVIRONMENT})
  if(NOT arg_SPLIT)
    waggle_add_test(${arg_NAME} COMMAND ${arg_NAME} ${options})
    return()
  endif()
  list(FILTER arg_SOURCES INCLUDE REGEX "_test[.]cc$")
  foreach(file IN LISTS arg_SOURCES)
    get_filename_component(stem "${file}" NAME_WE)
    waggle_add_test(${arg_SPLIT}_${stem} COMMAND ${arg_NAME} -- ${stem}.cc ${options})
  endforeach()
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
  waggle_add_test(${arg_NAME} LABEL fuzz COMMAND ${arg_NAME} -max_total_time=60 -timeout=10
    "-artifact_prefix=${found}/" "${found}" "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${arg_NAME}")
endfunction()

foreach(folder IN ITEMS ${waggle_folders} cpp sim linearizability integration cluster remedies cli python guarantees lifecycle endings dashboard typescript langgraph releases fuzz docs packaging)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()

# Which folder may include what.
set(structure_test "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/structure_test.py")
waggle_add_test(structure_test LABEL fast COMMAND ${structure_test} "${PROJECT_SOURCE_DIR}")
waggle_add_test(structure_test_catches_planted_faults LABEL fast COMMAND ${structure_test} --self-test)
waggle_add_test(new_files_test LABEL fast
  COMMAND "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/new_files_test.py")
waggle_add_test(run_ctest_test COMMAND "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/run_ctest_test.py")
waggle_add_test(lint_test COMMAND "${python}" "${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py")

# Tests without an entry count as skipped.
file(GLOB_RECURSE scripts *_test.py *[._]test.mjs)
list(FILTER scripts EXCLUDE REGEX "/node_modules/")
if(NOT TARGET waggle_python)
  waggle_skipped_test(python_tests
    "the Python package is not built, so its tests in python/, langgraph/ and lifecycle/ did not run")
  list(FILTER scripts EXCLUDE REGEX "/tests/(python|langgraph)/[^/]*[.]py$")
endif()
get_property(registered GLOBAL PROPERTY WAGGLE_REGISTERED)
list(REMOVE_ITEM scripts ${registered})
if(scripts)
  list(JOIN scripts ", " scripts)
  waggle_skipped_test(unregistered_tests "no CTest entry runs ${scripts}")
endif()
