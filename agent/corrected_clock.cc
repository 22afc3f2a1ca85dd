#include "agent/corrected_clock.h"

#include <cstdlib>
#include <string>
#include <utility>

#include "base/clock_offset.h"
#include "base/hlc.h"

namespace waggle::agent_core {
namespace {

constexpr const char* kOffsetRow = "offset";
// The two clocks are not read at the same moment.
constexpr std::int64_t kStepMillis = 500;
constexpr std::int64_t kClockMillisMax = HlcClock::kMillisMax / 2;

}  // namespace

CorrectedClock::CorrectedClock(SideTables& tables, std::uint64_t boot)
    : tables_(tables), boot_(boot) {
  tables_.restore<State>(AuxTable::kClockOffset, [this](const std::string&, const State& state) {
    const auto fits = [](std::int64_t millis) {
      return millis > -kClockMillisMax && millis < kClockMillisMax;
    };
    if (!fits(state.offset) || !fits(state.wall_at_boot)) return false;
    state_ = state;
    return true;
  });
}

void CorrectedClock::check_step(const Now& now) {
  if (state_.offset == 0) return;
  const std::int64_t wall_at_boot = now.wall_millis - now.monotonic.millis;
  // A reboot hides any step, but a hardware clock keeps its error.
  const bool rebooted = state_.boot != boot_;
  if (!rebooted && std::abs(wall_at_boot - state_.wall_at_boot) <= kStepMillis) return;
  state_ = {rebooted ? state_.offset : 0, wall_at_boot, boot_};
  store();
}

void CorrectedClock::measure(std::int64_t there, Instant asked, const Now& now) {
  const std::int64_t offset =
      clock_offset(state_.offset, std::clamp<std::int64_t>(there, 0, kClockMillisMax), asked, now);
  if (offset == state_.offset) return;
  state_ = {offset, now.wall_millis - now.monotonic.millis, boot_};
  store();
}

void CorrectedClock::store() {
  if (state_.offset == 0)
    tables_.erase(AuxTable::kClockOffset, kOffsetRow);
  else
    tables_.put(AuxTable::kClockOffset, kOffsetRow, encode_fields(state_));
}

}  // namespace waggle::agent_core
