#pragma once

// Validation that agents and the coordinator share.

#include <string_view>

#include <waggle/realtime_types.h>

#include "base/status.h"

namespace waggle::realtime {

struct Call;

[[nodiscard]] Status check_category(std::string_view category);
[[nodiscard]] Status check_entry(std::string_view key, std::string_view data);
[[nodiscard]] Status check_update(const Update& update);
[[nodiscard]] Status check_timing(const Timing& timing);
[[nodiscard]] Status check_call(const Call& call);
// Fails with kRejected for a tick from the future, and with kStale for one that is too old.
[[nodiscard]] Status check_ticks(const Update& update, std::uint64_t now, const Timing& timing);

// False for NaN.
[[nodiscard]] inline bool is_confidence(double value) {
  return value >= 0 && value <= 1;
}

[[nodiscard]] inline Answer refusal(const Error& error) {
  return {static_cast<StatusCode>(error.code), error.text};
}

}  // namespace waggle::realtime
