#include "cluster/shard_outages.h"

#include <algorithm>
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
  std::optional<Millis> critical_after{};  // nothing if other nodes would do no better
};

std::optional<ShardOutage> find_outage(const ClusterView& view, const ShardRow& shard,
                                       std::string_view self) {
  const bool owned = shard.node == self;
  const auto is_available = [&](const ShardRow& one) { return view.is_available(one); };
  if (!is_available(shard)) {
    std::optional<Millis> grace;
    if (std::ranges::none_of(view.shards, is_available)) grace = kTakeoverGrace;
    if (shard.served())
      return ShardOutage{unreachable_text(shard.address), owned ? Millis{} : grace};
    if (shard.owner == 0 || shard.expired) return ShardOutage{"it has no owner", grace};
    return ShardOutage{fmt::format("node '{}' is loading it", shard.node)};
  }
  const NodeRow* const node = view.find_node(self);
  if (owned || node == nullptr || !node->fails_to_reach(shard.address)) return std::nullopt;
  return ShardOutage{fmt::format("this node cannot reach {}", shard.address), kTakeoverGrace};
}

}  // namespace

void ShardOutages::update(const ClusterView& view, std::string_view self, Instant now) {
  const std::map<std::int64_t, Instant> earlier = std::exchange(since_, {});
  checks_.clear();
  const bool needed = std::ranges::any_of(view.shards, [&](const ShardRow& shard) {
    return shard.node == self && view.is_available(shard);
  });
  for (const ShardRow& shard : view.shards) {
    const std::optional<ShardOutage> outage = find_outage(view, shard, self);
    CheckStatus status = CheckStatus::kOk;
    if (outage) {
      const Instant since = earlier.contains(shard.id) ? earlier.at(shard.id) : now;
      since_[shard.id] = since;
      const bool critical =
          !needed && outage->critical_after && now - since >= *outage->critical_after;
      status = critical ? CheckStatus::kCritical : CheckStatus::kWarning;
    }
    checks_.push_back(
        {"cluster_shard", "availability", status,
         fmt::format("shard {}: {}", shard.id, outage ? outage->evidence : "it is served"),
         "Run `waggle cluster status`, and check that the nodes reach each other's shard ports."});
  }
}

}  // namespace waggle::cluster
