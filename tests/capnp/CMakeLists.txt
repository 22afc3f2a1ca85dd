set(sources
  codec_test.cc hostile_test.cc records_test.cc shape_test.cc)
waggle_test(NAME capnp_test SOURCES ${sources} LIBS waggle_capnp CapnProto::capnp)
if(CapnProto_VERSION VERSION_LESS 1.0)
  set_source_files_properties(hostile_test.cc PROPERTIES
    COMPILE_OPTIONS "-include;${PROJECT_SOURCE_DIR}/capnp/kj_compare.h")
endif()
# ThreadSanitizer's runtime does not let a program replace operator new.
if(NOT WAGGLE_SANITIZE MATCHES "thread")
  waggle_test(NAME capnp_no_memory_test SOURCES no_memory_test.cc LIBS waggle_capnp)
endif()
