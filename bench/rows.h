#pragma once

// The measurements, one file each. Every function asks `wanted` before it does anything costly.

#include <string>

#include "bench/report.h"

namespace waggle::bench {

struct Run {
  Report& report;
  bool quick = false;
  std::string only;        // whole parts of a name, such as "round" or "conflict.100"; empty: all
  std::string trace = {};  // a file for resolver.text; empty: a generated one

  // True iff the row is asked for, or one of the group whose name is given.
  [[nodiscard]] bool wanted(const std::string& name) const {
    return only.empty() || ("." + name + ".").find("." + only + ".") != std::string::npos ||
           only.starts_with(name + ".");
  }
};

void measure_disk(Run& run);            // disk.*
void measure_legs(Run& run);            // round.*, visible.*
void measure_counter_rounds(Run& run);  // counters.*
void measure_crowd(Run& run);           // crowd.*
void measure_throughput(Run& run);      // writes.*
void measure_delta(Run& run);           // delta.*
void measure_resolution(Run& run);      // resolution.*
void measure_resolver(Run& run);        // resolver.*
void measure_typed(Run& run);           // typed.*
void measure_trees(Run& run);           // tree.*
void measure_decisions(Run& run);       // claims.*, tasks.*, proposals.*
void measure_team(Run& run);            // team.*
void measure_locks(Run& run);           // locks.*
void measure_presence(Run& run);        // presence.memory, presence.update.*, presence.query
void measure_hops(Run& run);            // presence.hops
void measure_watches(Run& run);         // presence.watch
void measure_realtime(Run& run);        // realtime.*
void measure_flood(Run& run);           // flood.*
void measure_stalls(Run& run);          // stall.*
void measure_footprint(Run& run);       // idle.*, memory.*, ready.*
void measure_restart(Run& run);         // restart.*

void measure_subscriptions(Run& run);  // subscribe.*
// Hidden role: joins with this subscription, if any, and prints the time and memory it took.
int join_once(const std::string& endpoint, const std::string& pattern);
// Hidden role: runs `count` agents, and says when all are attached or have seen a change.
int run_crowd(const std::string& endpoint, std::size_t number, std::size_t count);
// Hidden role: runs a share of the players, and saves their delays in files that begin so.
int run_players(const std::string& endpoint, const std::string& results, const std::string& plan);
// Hidden role for cluster.py: puts the load of writes.0 on a running server, "waggle" or "etcd".
int load_server(const std::string& kind, int port, int pid);

}  // namespace waggle::bench
