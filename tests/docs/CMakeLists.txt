# Compiles and runs the manual's C++ examples, as one translation unit.

file(GLOB_RECURSE pages CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/docs/*.md")
set(extract "${CMAKE_CURRENT_SOURCE_DIR}/extract_examples.py")
set(examples "${CMAKE_CURRENT_BINARY_DIR}/examples.cc")
add_custom_command(OUTPUT "${examples}"
  COMMAND ${WAGGLE_PYTHON3} "${extract}" "${examples}" ${pages}
  DEPENDS "${extract}" ${pages}
  COMMENT "Extracting the manual's C++ examples"
  VERBATIM)
# For the linter. As a source of the test alone, the file would wait for the whole library.
add_custom_target(waggle_docs_examples DEPENDS "${examples}")

waggle_test(NAME docs_examples_test LIBS waggle SOURCES "${examples}" LABEL integration)
add_dependencies(docs_examples_test waggle_docs_examples)
