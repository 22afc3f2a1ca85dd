# `waggle_bench`: what the README of this folder explains. It takes Waggle from libwaggle.so like any
# program, and beside it ZeroMQ and RocksDB themselves for the bare baselines.
add_executable(waggle_bench EXCLUDE_FROM_ALL)
target_sources(waggle_bench PRIVATE
  measure_hops.cc measure_stalls.cc
  measure_presence.cc measure_realtime.cc measure_watches.cc presence_agent.cc redis.cc
  other_servers.cc write_clients.cc measure_counter_rounds.cc measure_crowd.cc measure_team.cc
  bare.cc disk.cc main.cc measure_decisions.cc measure_delta.cc measure_disk.cc measure_flood.cc measure_footprint.cc measure_legs.cc measure_locks.cc
  measure_restart.cc
  measure_resolution.cc measure_resolver.cc measure_throughput.cc measure_typed.cc peer.cc
  measure_subscriptions.cc measure_trees.cc process.cc report.cc summary.cc swarm.cc trace.cc)
waggle_apart(measure_restart.cc)
waggle_apart(measure_stalls.cc measure_counter_rounds.cc measure_crowd.cc measure_team.cc measure_realtime.cc other_servers.cc measure_flood.cc measure_footprint.cc measure_locks.cc measure_resolver.cc measure_throughput.cc measure_typed.cc)
set_source_files_properties(report.cc PROPERTIES COMPILE_DEFINITIONS
  "WAGGLE_BUILD=\"$<CONFIG>, $<IF:$<STREQUAL:${WAGGLE_PROFILE},use>,with,without> a profile\"")
set_source_files_properties(measure_team.cc PROPERTIES COMPILE_DEFINITIONS
  "WAGGLE_REDIS_QUEUE=\"${CMAKE_CURRENT_SOURCE_DIR}/redis_queue.lua\"")
target_link_libraries(waggle_bench PRIVATE waggle_allocator
  waggle fmt::fmt PkgConfig::libzmq PkgConfig::libzstd PkgConfig::zlib waggle_rocksdb Threads::Threads)

# The agents of `./dev bench swarm`.
add_executable(waggle_members EXCLUDE_FROM_ALL members/main.cc members/real.cc members/simulated.cc)
target_link_libraries(waggle_members PRIVATE waggle_allocator
  waggle fmt::fmt PkgConfig::libzmq Threads::Threads)
waggle_use_precompiled(waggle_pch waggle_members)
add_dependencies(waggle_members waggle_cli)

# The C++ readers of `./dev bench catch-up`, which installs hiredis.
pkg_check_modules(hiredis QUIET IMPORTED_TARGET hiredis)
if(hiredis_FOUND)
  add_executable(waggle_catch_up EXCLUDE_FROM_ALL catch_up/reader.cc)
  target_link_libraries(waggle_catch_up PRIVATE waggle PkgConfig::hiredis)
endif()

# Speed is measured by `./dev bench`; this only shows that the program works.
if(WAGGLE_BUILD_TESTS AND NOT WAGGLE_SANITIZE)
  add_dependencies(waggle_long_tier waggle_bench waggle_members)
  add_test(NAME bench_smoke COMMAND waggle_bench --quick --only resolution --json -)
  add_test(NAME bench_swarm_smoke COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/large_swarm.py"
    $<TARGET_FILE:waggle_members> --program $<TARGET_FILE:waggle_cli>
    --size 20 --no-tenth --repeat 1 --rows agree differ quorum counter rejoin)
  set_tests_properties(bench_smoke bench_swarm_smoke PROPERTIES LABELS long TIMEOUT 120)
endif()
