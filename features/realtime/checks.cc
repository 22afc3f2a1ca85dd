#include "features/realtime/checks.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "base/text.h"
#include "features/realtime/calls.h"
#include "features/realtime/limits.h"
#include "features/realtime/ticks.h"
#include "protocol/rounds/offer.h"

namespace waggle::realtime {
namespace {

// Allows for rounding and drift in a client's estimate of the coordinator's clock.
constexpr std::uint64_t kFutureTicks = 2;

Status check_name(std::string_view what, std::string_view name) {
  if (Status sized = check_length(what, name, kNameBytes); !sized) return sized;
  if (is_utf8(name)) return {};
  return failed(Code::kRejected, fmt::format("the {} is not UTF-8", what));
}

Status check_clock(const VectorClock& clock) {
  if (clock.size() > kClockWriters)
    return failed(Code::kRejected,
                  fmt::format("a vector clock holds at most {} agents", kClockWriters));
  for (const auto& [agent, count] : clock)
    if (Status valid = check_agent_id(agent); !valid) return valid;
  return {};
}

Status check_duration(std::string_view name, Duration value, int least, int most) {
  if (value.count() >= least && value.count() <= most) return {};
  return failed(Code::kRejected,
                fmt::format("{} must be {} to {} ms, not {}", name, least, most, value.count()));
}

Status check_predicted(const Update& update) {
  if (update.kind != UpdateKind::kSet)
    return failed(Code::kRejected, "only a set can be predicted");
  if (update.expected_version || update.clock)
    return failed(Code::kRejected,
                  "a predicted update cannot conflict, so it takes no expected version or clock");
  if (!is_confidence(update.predicted->confidence))
    return failed(Code::kRejected, fmt::format("the confidence must be 0 to 1, not {}",
                                               update.predicted->confidence));
  return check_duration("the lifetime of a prediction", update.predicted->expires_in, 1,
                        static_cast<int>(kLongestPrediction.count));
}

}  // namespace

Status check_category(std::string_view category) {
  if (category.find_first_of("/*?\\") == std::string_view::npos)
    return check_name("category", category);
  return failed(Code::kRejected, "a category cannot contain '/', '*', '?' or '\\'");
}

Status check_entry(std::string_view key, std::string_view data) {
  if (data.size() <= kStateBytes) return check_name("key", key);
  return failed(Code::kRejected, fmt::format("the value has {} bytes; the real-time limit is {}",
                                             data.size(), kStateBytes));
}

Status check_update(const Update& update) {
  if (Status valid = update.clock ? check_clock(*update.clock) : Status(); !valid) return valid;
  if (Status valid = update.predicted ? check_predicted(update) : Status(); !valid) return valid;
  if (!std::isfinite(update.view_tick) || update.view_tick < 0)
    return failed(Code::kRejected, "the view tick must be finite and not negative");
  if (update.kind > UpdateKind::kRemove && (update.expected_version || update.clock))
    return failed(Code::kRejected, "only a set or a removal takes an expected version or a clock");
  if (update.kind == UpdateKind::kResolve && update.strategy == Strategy::kManual)
    return failed(Code::kRejected, "resolve a conflict with last_write_wins, merge or keep_old");
  if (update.kind == UpdateKind::kSnapshot && update.key.empty() && update.data.empty()) return {};
  return check_entry(update.key, update.data);
}

Status check_timing(const Timing& timing) {
  Status valid = check_duration("interpolation_delay", timing.interpolation_delay, 0, 1'000);
  if (valid) valid = check_duration("max_rewind", timing.max_rewind, 0, 1'000);
  if (valid) valid = check_duration("max_input_age", timing.max_input_age, 50, 60'000);
  return valid;
}

Status check_call(const Call& call) {
  if (Status valid = check_category(call.category); !valid) return valid;
  if (const auto* update = std::get_if<Update>(&call.what)) return check_update(*update);
  const auto* join = std::get_if<JoinCall>(&call.what);
  if (join == nullptr) return {};
  if (join->rate == 0 || join->rate > kTicksPerSecond)
    return failed(Code::kRejected, fmt::format("the rate must be 1 to {} frames a second, not {}",
                                               kTicksPerSecond, join->rate));
  return check_timing(join->simulation->timing);
}

Status check_ticks(const Update& update, std::uint64_t now, const Timing& timing) {
  const double latest = std::max(static_cast<double>(update.tick), std::floor(update.view_tick));
  if (latest > static_cast<double>(now + kFutureTicks))
    return failed(Code::kRejected,
                  fmt::format("tick {} is in the future; the server is at tick {}", latest, now));
  const Duration age = to_duration(static_cast<double>(now - std::min(now, update.tick)));
  if (age <= timing.max_input_age) return {};
  return failed(Code::kStale,
                fmt::format("tick {} is too old: {} ms before server tick {}; the limit is {} ms",
                            update.tick, age.count(), now, timing.max_input_age.count()));
}

}  // namespace waggle::realtime
