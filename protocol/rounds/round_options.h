#pragma once

// How a sync round runs. Requests, commands, schedules and the coordinator's rounds derive from
// this, so a new option needs only a field here, its codec, its parser and its use.

#include <cstdint>
#include <string>

#include "protocol/message.h"

namespace waggle {

struct RoundOptions {
  std::int64_t timeout_millis = 0;  // 0: by priority
  bool priority_given = false;
  Priority priority = Priority::kNormal;
  bool dry_run = false;   // report the outcome, but commit nothing and consume no offer
  std::string area = {};  // ask only the agents in this region (features/presence/region.h)
  // Wait until this many members have offered, and commit nothing otherwise.
  std::uint32_t min_offers = 0;

  void set_options(const RoundOptions& options) { *this = options; }
};

}  // namespace waggle
