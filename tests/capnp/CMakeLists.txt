waggle_sources(sources)
if(WAGGLE_SANITIZE MATCHES "thread")
  list(REMOVE_ITEM sources no_memory_test.cc)
  waggle_skipped_test(capnp_no_memory_test "ThreadSanitizer does not let a program replace operator new")
endif()
waggle_test(NAME capnp_test SOURCES ${sources} LIBS waggle_capnp CapnProto::capnp)
if(CapnProto_VERSION VERSION_LESS 1.0)
  # An -include would come before the precompiled header, and disable it.
  target_compile_definitions(capnp_test PRIVATE WAGGLE_KJ_COMPARE)
endif()
target_compile_options(capnp_test PRIVATE -U_REENTRANT)  # as for waggle_capnp
