file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
waggle_test(NAME api_test SPLIT api SOURCES ${tests} LIBS waggle LABEL integration)

add_executable(waggle_ending_program ending_program.cc)
target_link_libraries(waggle_ending_program PRIVATE waggle)
waggle_python_tests(api "PYTHONPATH=${python_path}"
  "WAGGLE_ENDING_PROGRAM=$<TARGET_FILE:waggle_ending_program>"
  "WAGGLE_MIRROR=${PROJECT_BINARY_DIR}/examples/mirror")

# A project of a user: installed, found and built from outside.
waggle_add_test(api_consumer_test
  COMMAND ${CMAKE_COMMAND}
    -DBUILD_DIR=${PROJECT_BINARY_DIR}
    -DSOURCE_DIR=${CMAKE_CURRENT_SOURCE_DIR}/consumer
    -DSCRATCH_DIR=${CMAKE_CURRENT_BINARY_DIR}/consumer
    -DGENERATOR=${CMAKE_GENERATOR}
    -DCXX_COMPILER=${CMAKE_CXX_COMPILER}
    -DSANITIZE=${WAGGLE_SANITIZE}
    -P ${CMAKE_CURRENT_SOURCE_DIR}/consumer_test.cmake)
# The same project with FetchContent. It is only configured: building would compile Waggle again.
waggle_add_test(api_subproject_test
  COMMAND ${CMAKE_COMMAND} --fresh -G ${CMAKE_GENERATOR}
    -S ${CMAKE_CURRENT_SOURCE_DIR}/consumer -B ${CMAKE_CURRENT_BINARY_DIR}/subproject
    -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} "-DCMAKE_PREFIX_PATH=${CMAKE_PREFIX_PATH}"
    -DFETCHCONTENT_SOURCE_DIR_WAGGLE=${PROJECT_SOURCE_DIR})
waggle_busy_tests("^api_(consumer|subproject)_test")
