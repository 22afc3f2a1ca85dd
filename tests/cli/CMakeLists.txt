# Unit tests of the program's parts, and tests of the real program with real processes.
waggle_sources(sources EXCEPT protocol_test.cc)
waggle_test(NAME cli_test LIBS waggle_cli_parts SOURCES ${sources})

waggle_test(NAME cli_protocol_test LIBS waggle_cli_parts SOURCES protocol_test.cc
  LABELS integration ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>")
add_dependencies(cli_protocol_test waggle_cli)

# The system's Python first: another one may come before it on PATH.
find_program(WAGGLE_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(WAGGLE_PYTHON3 python3 REQUIRED)
file(GLOB tests CONFIGURE_DEPENDS *_test.py)
foreach(file IN LISTS tests)
  get_filename_component(name "${file}" NAME_WE)
  add_test(NAME cli_${name}
    COMMAND ${WAGGLE_PYTHON3} "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py")
  set_tests_properties(cli_${name} PROPERTIES
    LABELS integration TIMEOUT 180${waggle_tenfold}
    ENVIRONMENT "WAGGLE_PROGRAM=$<TARGET_FILE:waggle_cli>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
