# Builds the native module and links the Python sources next to it, so that this folder of the
# build tree can go on PYTHONPATH. setup.py takes the binaries from there.
option(WAGGLE_BUILD_PYTHON "Build the Python package if pybind11 is found" ${PROJECT_IS_TOP_LEVEL})
if(NOT WAGGLE_BUILD_PYTHON OR WAGGLE_FUZZ)
  return()
endif()

find_program(Python_EXECUTABLE python3 HINTS /usr/bin)
find_package(Python 3.11 COMPONENTS Interpreter Development.Module)
find_path(WAGGLE_PYBIND11_INCLUDE pybind11/pybind11.h)
if(NOT Python_FOUND OR NOT WAGGLE_PYBIND11_INCLUDE)
  message(STATUS "Skipping the Python package: install python3-dev and pybind11-dev")
  return()
endif()

set(package "${CMAKE_CURRENT_BINARY_DIR}/waggle")
waggle_sources(sources)
Python_add_library(waggle_python MODULE WITH_SOABI ${sources})
target_include_directories(waggle_python SYSTEM PRIVATE "${WAGGLE_PYBIND11_INCLUDE}")
target_link_libraries(waggle_python PRIVATE waggle fmt::fmt)
target_compile_definitions(waggle_python PRIVATE WAGGLE_VERSION="${PROJECT_VERSION}")
# Modules of the same compiler type share pybind11's C++ objects and exception translators. In the
# wheel, this one has a C++ runtime of its own.
target_compile_definitions(waggle_python PRIVATE PYBIND11_COMPILER_TYPE="_waggle")
set_target_properties(waggle_python PROPERTIES
  OUTPUT_NAME _native
  LIBRARY_OUTPUT_DIRECTORY "${package}"
  CXX_VISIBILITY_PRESET hidden
  UNITY_BUILD_MODE GROUP
  BUILD_WITH_INSTALL_RPATH ON
  INSTALL_RPATH "$ORIGIN")
add_custom_command(TARGET waggle_python POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E create_symlink
    $<TARGET_FILE:waggle> "${package}/$<TARGET_SONAME_FILE_NAME:waggle>"
  VERBATIM)

file(MAKE_DIRECTORY "${package}/langgraph")
file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}/waggle" waggle/*.py)
foreach(module IN LISTS modules)
  file(CREATE_LINK "${CMAKE_CURRENT_SOURCE_DIR}/waggle/${module}" "${package}/${module}" SYMBOLIC)
endforeach()
