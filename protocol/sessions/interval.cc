#include "protocol/sessions/interval.h"

#include <utility>

namespace waggle {

Status check_interval(const IntervalOptions& options) {
  constexpr Millis kDay{86'400'000};
  if (options.flush_count == 0) return failed(Code::kRejected, "the flush count must be above 0");
  if (options.flush_after < Millis{0} || options.flush_after > kDay)
    return failed(Code::kRejected, "the flush delay must be between 0 and one day");
  if (options.sync_every < Millis{10} || options.sync_every > kDay)
    return failed(Code::kRejected, "the sync interval must be between 10 ms and one day");
  return {};
}

std::string_view to_text(RecoveryStep::Stage stage) {
  constexpr std::string_view kStages[] = {"retry", "partial", "reconcile", "manual", "recovered"};
  return kStages[std::to_underlying(stage)];
}

}  // namespace waggle
