#include "ops/queries/rounds.h"

namespace waggle::cli {

Result<SyncReport> run_round(RequestClient& client, const SyncCommand& sync) {
  // Without a timeout, the coordinator sets the round's duration by priority or policy.
  constexpr std::int64_t kLongestRoundMillis = 65'000;
  // A round over many keys is still being committed after its timeout.
  constexpr std::int64_t kGraceMillis = 15'000;
  SyncRequest request;
  request.keys = sync.keys;
  request.all = sync.all;
  request.dry_run = sync.dry_run;
  request.area = sync.area;
  request.min_offers = sync.min_offers;
  request.timeout_millis = sync.timeout_millis;
  request.priority_given = sync.priority_given;
  request.priority = sync.priority;
  return client.synchronise(
      request, sync.timeout_millis > 0 ? sync.timeout_millis + kGraceMillis : kLongestRoundMillis);
}

}  // namespace waggle::cli
