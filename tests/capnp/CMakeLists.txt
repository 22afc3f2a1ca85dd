waggle_sources(sources EXCEPT no_memory_test.cc)
waggle_test(NAME capnp_test SOURCES ${sources} LIBS waggle_capnp CapnProto::capnp)
if(CapnProto_VERSION VERSION_LESS 1.0)
  # An -include would come before the precompiled header, and disable it.
  target_compile_definitions(capnp_test PRIVATE WAGGLE_KJ_COMPARE)
endif()
# ThreadSanitizer's runtime does not let a program replace operator new.
if(NOT WAGGLE_SANITIZE MATCHES "thread")
  waggle_test(NAME capnp_no_memory_test SOURCES no_memory_test.cc LIBS waggle_capnp)
endif()
