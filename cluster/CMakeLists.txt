# Failover and shards. Only the program links this, so libwaggle.so does not depend on libpq.
pkg_check_modules(libpq REQUIRED IMPORTED_TARGET libpq)

waggle_sources(sources)
add_library(waggle_cluster STATIC ${sources})
target_link_libraries(waggle_cluster
  PUBLIC waggle fmt::fmt Threads::Threads
  PRIVATE PkgConfig::libpq cppzmq)
set_target_properties(waggle_cluster PROPERTIES UNITY_BUILD_MODE GROUP)
waggle_use_precompiled(waggle_pch waggle_cluster)
