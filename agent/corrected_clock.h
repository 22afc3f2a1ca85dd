#pragma once

// The agent's wall clock, corrected by its offset from the coordinator's. The offset also holds
// offline and after a restart, until the clock is stepped.

#include <cstdint>

#include "base/time.h"
#include "protocol/storage/side_tables.h"

namespace waggle::agent_core {

class CorrectedClock {
 public:
  CorrectedClock(SideTables& tables, std::uint64_t boot);

  [[nodiscard]] std::int64_t offset() const { return state_.offset; }
  // Drops the offset if the wall clock has jumped since it was measured.
  void check_step(const Now& now);
  // The coordinator read `there` after `asked`.
  void measure(std::int64_t there, Instant asked, const Now& now);

 private:
  struct State {
    std::int64_t offset = 0;
    std::int64_t wall_at_boot = 0;  // the wall clock minus the monotonic one
    std::uint64_t boot = 0;
    friend void layout(Fields& fields, State& state) {
      fields.signed_number(state.offset);
      fields.signed_number(state.wall_at_boot);
      fields.fixed(state.boot);
    }
  };

  void store();

  SideTables& tables_;
  const std::uint64_t boot_;
  State state_;
};

}  // namespace waggle::agent_core
