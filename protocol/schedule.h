#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/round_options.h"

namespace waggle {

// A periodic round that the coordinator runs by itself.
// Of its options, a ScheduleInfo reports only `priority` and `min_offers`.
struct Schedule : RoundOptions {
  std::string name;
  SwarmId swarm;
  std::vector<Key> keys;  // keys or globs
  std::int64_t every_millis = 0;
};
struct ScheduleInfo {
  Schedule schedule;
  bool running = false;
  std::uint64_t runs = 0;  // completed
  std::int64_t next_wall_millis = 0;
  std::int64_t last_wall_millis = 0;  // this and the rest describe the last completed run
  std::string last_outcome = {};
  std::string last_text = {};
};

}  // namespace waggle
