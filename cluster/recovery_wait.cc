#include "cluster/recovery_wait.h"

#include <algorithm>

#include "cluster/postgres/catalog.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kRecoveryTime{10'000};
constexpr Millis kRecoveryPoll{100};

bool has_recovered(const ClusterView& view) {
  return std::ranges::all_of(view.shards, [&](const ShardRow& shard) {
    return shard.served() && view.standbys(shard) + 1 == view.nodes.size();
  });
}

}  // namespace

Status await_recovery(Connection& database, const Dialer& dialer, Instant deadline) {
  deadline = std::min(deadline, monotonic_now() + kRecoveryTime);
  while (dialer.has_waited() && monotonic_now() < deadline) {
    const Result<ClusterView> view = Catalog(database).read_view();
    if (!view || has_recovered(*view)) return to_status(view);
    database.await_notification(kRecoveryPoll);
  }
  return {};
}

}  // namespace waggle::cluster
