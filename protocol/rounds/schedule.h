#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/rounds/round_options.h"

namespace waggle {

// The outcomes of a schedule that adds tasks.
inline constexpr const char* kTaskAdded = "added";
inline constexpr const char* kTaskSkipped = "skipped";
inline constexpr const char* kTaskRefused = "refused";  // the due time is tried again
// Shown instead of the last outcome while the wall clock is far behind a schedule's last due time,
// or the system lacks its time zone.
inline constexpr const char* kScheduleSuspended = "suspended";

// A round that the coordinator runs periodically, or a task that it adds.
// A ScheduleInfo omits `task`, and the round's options other than `priority` and `min_offers`.
struct Schedule : RoundOptions {
  std::string name;
  SwarmId swarm;
  std::vector<Key> keys;          // keys or globs
  std::int64_t every_millis = 0;  // 0 with `cron`
  std::string cron = {};
  std::string time_zone = "UTC";
  std::string task = {};  // a JSON document; empty for a round
  bool overlap = false;   // adds a task even while an earlier one is open
};
struct ScheduleInfo {
  Schedule schedule;
  bool running = false;
  std::uint64_t runs = 0;             // completed
  std::int64_t next_wall_millis = 0;  // 0 if the system lacks the time zone
  std::int64_t last_wall_millis = 0;  // this and the rest describe the last completed run
  std::string last_outcome = {};
  std::string last_text = {};
  std::string task_title = {};         // empty for a round
  std::string time_zone_version = {};  // of the coordinator's database; empty without `cron`
  bool added = false;                  // at run time, instead of in the configuration
  bool paused = false;
  bool stalled = false;         // it skips its due times for a task that has been open for long
  bool partly_decided = false;  // the last round left some keys open, and had no other problem

  [[nodiscard]] bool adds_tasks() const { return !task_title.empty(); }
};

}  // namespace waggle
