# Only the program links this, so that the library and the Python module do not need OpenSSL.
find_package(Boost 1.74 REQUIRED)
find_package(OpenSSL 3 REQUIRED)

waggle_sources(sources)
add_library(waggle_http STATIC EXCLUDE_FROM_ALL ${sources})
target_compile_definitions(waggle_http PRIVATE WAGGLE_VERSION="${PROJECT_VERSION}")
target_link_libraries(waggle_http
  PUBLIC waggle fmt::fmt Threads::Threads
  PRIVATE waggle_dashboard Boost::headers OpenSSL::SSL)
set_target_properties(waggle_http PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
waggle_apart(transport/request_parser.cc)
waggle_use_precompiled(waggle_pch waggle_http)
