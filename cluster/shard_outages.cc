#include "cluster/shard_outages.h"

#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>

namespace waggle::cluster {
namespace {

// An ordinary takeover must not take every node out of a load balancer.
constexpr Millis kTakeoverGrace{10'000};

struct ShardOutage {
  std::string evidence;
  std::optional<Millis> critical_after{};  // nothing if the cause is on another node
};

std::optional<ShardOutage> find_outage(const ClusterView& view, const ShardRow& shard,
                                       std::string_view self) {
  if (!shard.served()) {
    if (shard.owner == 0 || shard.expired) return ShardOutage{"it has no owner", kTakeoverGrace};
    return ShardOutage{fmt::format("node '{}' is loading it", shard.node)};
  }
  const bool owned = shard.node == self;
  if (view.is_cut_off(shard))
    return ShardOutage{unreachable_text(shard.address),
                       owned ? std::optional(Millis{}) : std::nullopt};
  const NodeRow* const node = view.find_node(self);
  if (owned || node == nullptr || !node->fails_to_reach(shard.address)) return std::nullopt;
  return ShardOutage{fmt::format("this node cannot reach {}", shard.address), kTakeoverGrace};
}

}  // namespace

void ShardOutages::update(const ClusterView& view, std::string_view self, Instant now) {
  const std::map<std::int64_t, Instant> earlier = std::exchange(since_, {});
  checks_.clear();
  for (const ShardRow& shard : view.shards) {
    const std::optional<ShardOutage> outage = find_outage(view, shard, self);
    CheckStatus status = CheckStatus::kOk;
    if (outage) {
      const Instant since = earlier.contains(shard.id) ? earlier.at(shard.id) : now;
      // A dead owner is unreachable until its lease ends, and only then can a takeover begin.
      if (!view.is_cut_off(shard)) since_[shard.id] = since;
      const bool critical = outage->critical_after && now - since >= *outage->critical_after;
      status = critical ? CheckStatus::kCritical : CheckStatus::kWarning;
    }
    checks_.push_back(
        {"cluster_shard", "availability", status,
         fmt::format("shard {}: {}", shard.id, outage ? outage->evidence : "it is served"),
         "Run `waggle cluster status`, and check that the nodes reach each other's shard ports."});
  }
}

}  // namespace waggle::cluster
