# libzmq is not instrumented; only the reports of what happens inside it are left out.
set(tsan "TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_SOURCE_DIR}/tsan.supp")

waggle_sources(sources)
waggle_test(NAME io_test SPLIT io SOURCES ${sources} LIBS waggle_io waggle_memory ENVIRONMENT ${tsan})

# These wait for real sockets and timers.
waggle_set_tests("^io_(connection_guard|handshake_watch|loop|zmq)_" LABELS integration)
