#include "runtime/io/relay/owner_directory.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "capnp/codec.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/failover/owner_locator.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kOwnerPollInterval{250};
constexpr Millis kHomePatience{1'000};
constexpr Millis kUnusedOwnerKept{30'000};
constexpr std::string_view kLookupPeerPrefix = "lookup:";

PeerId lookup_peer(const SwarmId& swarm) {
  return PeerId(std::string(kLookupPeerPrefix) + swarm.value());
}

}  // namespace

OwnerDirectory::OwnerDirectory(Forwarder& forwarder, std::vector<Endpoint> seeds,
                               std::string user_id)
    : forwarder_(forwarder),
      nodes_(std::move(seeds)),
      seed_count_(nodes_.size()),
      user_id_(std::move(user_id)),
      home_(nodes_.front().text()),
      home_worked_(monotonic_now()) {}

Forwarder::Destination OwnerDirectory::find(const SwarmId& swarm) const {
  const auto owner = owners_.find(swarm);
  return owner != owners_.end() ? owner->second.destination : Forwarder::Destination{swarm, home_};
}

bool OwnerDirectory::is_shard(const std::string& endpoint) const {
  return std::ranges::any_of(
      owners_, [&](const auto& entry) { return entry.second.destination.owner == endpoint; });
}

bool OwnerDirectory::has_moved(const Forwarder::Destination& destination) {
  const auto owner = owners_.find(destination.swarm);
  // A hello that waits for its redirect has no term.
  if (owner == owners_.end() || destination.term == 0) return false;
  owner->second.used = monotonic_now();
  return owner->second.destination != destination;
}

void OwnerDirectory::on_redirect(const SwarmId& swarm, const Refused& redirect) {
  // A peer must not be able to point this process at local socket files.
  const auto is_tcp = [](const Endpoint& node) { return node.kind == Endpoint::Kind::kTcp; };
  for (const Endpoint& node : parse_dial_list(redirect.nodes).value_or(std::vector<Endpoint>())) {
    if (is_tcp(node) && std::ranges::count(nodes_, node) == 0) nodes_.push_back(node);
    if (nodes_.size() > seed_count_ + kMaxEndpoints)
      nodes_.erase(nodes_.begin() + static_cast<std::ptrdiff_t>(seed_count_));
  }
  const Result<Endpoint> named = parse_dial(redirect.owner);
  home_lacks_owner_ = !named || !is_tcp(*named);
  if (home_lacks_owner_) return;
  const Forwarder::Destination held = find(swarm);
  const Forwarder::Destination next{swarm, redirect.owner, redirect.term};
  // Terms go back when a database is restored, so a silent owner's term does not count.
  if (next == held || (next.term < held.term && forwarder_.responds(held.owner))) return;
  owners_[swarm] = {next, monotonic_now()};
  if (held.term != 0) forwarder_.check_routes();
}

void OwnerDirectory::on_reply(const PeerId& peer, const Message& message) {
  if (!peer.value().starts_with(kLookupPeerPrefix)) return;
  const SwarmId swarm(peer.value().substr(kLookupPeerPrefix.size()));
  const auto* refusal = get_if<Refused>(&message);
  if (refusal != nullptr && !refusal->nodes.empty()) return on_redirect(swarm, *refusal);
  // A standalone coordinator has replaced the cluster, and would count this route as an agent.
  forwarder_.on_peer_lost(peer);
  if (!forwarder_.responds(find(swarm).owner)) owners_.erase(swarm);
}

void OwnerDirectory::stay_listed() {
  const SwarmId first_shard(shard_name(0));
  if (owners_.empty()) look_up(first_shard);
  if (owners_.size() == 1 && owners_.contains(first_shard))
    owners_.at(first_shard).used = monotonic_now();
}

Status OwnerDirectory::turn(Instant now) {
  if (now < next_poll_) return {};
  next_poll_ = now + kOwnerPollInterval;
  if (forwarder_.responds(home_) && !home_lacks_owner_) home_worked_ = now;
  const bool changes_home = now - home_worked_ >= kHomePatience;
  if (changes_home) {
    home_ = nodes_[++home_changes_ % nodes_.size()].text();
    home_worked_ = now;
    home_lacks_owner_ = false;
    forwarder_.on_peer_lost(lookup_peer(SwarmId(shard_name(0))));
  }
  std::erase_if(owners_, [&](const auto& entry) {
    const bool unused = now - entry.second.used >= kUnusedOwnerKept;
    if (unused || changes_home) forwarder_.on_peer_lost(lookup_peer(entry.first));
    return unused;
  });
  for (const auto& [swarm, owner] : owners_) {
    look_up(swarm);
    std::ignore = forwarder_.greet(owner.destination.owner);  // probes are answered only if linked
  }
  return forwarder_.greet(home_);
}

void OwnerDirectory::look_up(const SwarmId& swarm) {
  Hello probe;
  probe.swarm = swarm;
  probe.agent = AgentId(kProbeAgent);
  const Received lookup{lookup_peer(swarm), make_message(std::move(probe))};
  const Frame frame(encode(*lookup.message));
  if (!forwarder_.forward(lookup.peer, user_id_, frame))
    std::ignore = forwarder_.open(lookup, frame, user_id_, {swarm, home_});
}

}  // namespace waggle
