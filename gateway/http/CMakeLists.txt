# Only the program links this, so that the library and the Python module do not need OpenSSL.
waggle_sources(sources)
add_library(waggle_http STATIC EXCLUDE_FROM_ALL ${sources})
target_compile_definitions(waggle_http PRIVATE WAGGLE_VERSION="${PROJECT_VERSION}")
target_link_libraries(waggle_http
  PUBLIC waggle_api fmt::fmt Threads::Threads
  PRIVATE waggle_dashboard Boost::context Boost::headers OpenSSL::SSL)
set_target_properties(waggle_http PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
waggle_apart(transport/fiber_context.cc transport/request_parser.cc)
# See the comment on sanitizers in this source.
if(waggle_sanitizer)
  set_source_files_properties(transport/fiber_context.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
    COMPILE_OPTIONS -fno-sanitize=all)
endif()
waggle_use_precompiled(waggle_pch waggle_http)
