#include "runtime/io/failover/owner_locator.h"

#include <algorithm>
#include <utility>

#include "protocol/messages/admin.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/values.h"
#include "protocol/messages/writes.h"

namespace waggle {
namespace {

constexpr Millis kOwnerGrace{250};
constexpr Millis kMinProbeInterval{50};
constexpr Millis kRelayProbeInterval{500};
constexpr Millis kMaxProbeInterval{1'000};
constexpr int kProbeBackoffDivisor = 20;  // probing lengthens an outage by at most a twentieth
constexpr std::size_t kNodesPerProbe = 3;
// Behind a load balancer the nodes' own addresses are usually unreachable, so they are asked late.
constexpr Millis kProxyGrace{500};
// Together with a probe, these take about 3 s. A claim of 10 s leaves twice that after a renewal.
constexpr Millis kPingDelay{500};
constexpr Millis kPingPatience{1'000};
constexpr int kPingRoundTrips = 4;
// A relay with a silent link still echoes pings, and a claim can end before it gives up the link.
constexpr Millis kRenewalGrace{3'000};
// Terms go back when a database is restored, so a long-silent owner's term stops counting.
constexpr Millis kTermExpiry{10'000};

bool expects_prompt_reply(const Message& message) {
  if (const auto* packet = get_if<RealtimePacket>(&message)) return packet->writes > 0;
  return is_one_of<Hello, AgentHeartbeat, Submit, Query, DeltaRequest, ClaimRequest, SyncRequest,
                   EphemeralWrite, PresenceRequest, CompactRequest, DeleteSwarmRequest,
                   UploadRequest, ValueRequest>(message);
}

}  // namespace

OwnerLocator::OwnerLocator(std::vector<Endpoint> seeds)
    : nodes_(std::move(seeds)), seed_count_(nodes_.size()), owner_(nodes_.front()) {}

void OwnerLocator::on_sent(const Message& message, Instant now) {
  if (const auto* hello = get_if<Hello>(&message)) {
    swarm_ = hello->swarm;
    silence_ = {};
    joining_ = true;
  }
  if (redirected_ && expects_prompt_reply(message)) {
    start_waiting(now, kOwnerGrace + path_.round_trips(1));
    if (!holds_alternative<RealtimePacket>(message)) awaits_commit_ = true;
  }
  if (!redirected_ && joining_) start_waiting(now, min_probe_interval());
  // Idle agents are in no hurry, and must not all leave a relay that stalls briefly.
  if (!clustered_ && !joining_ && silence_.stage == Silence::Stage::kNone &&
      expects_prompt_reply(message) && !holds_alternative<AgentHeartbeat>(message))
    silence_ = {Silence::Stage::kRequested, now + kPingDelay + path_.round_trips(1)};
  const auto* claim = get_if<ClaimRequest>(&message);
  if (!clustered_ && claim != nullptr && claim->verb == ClaimVerb::kRenew)
    start_waiting(now, kRenewalGrace + path_.round_trips(1));
}

bool OwnerLocator::check_silence(Instant now) {
  if (now < silence_.next_check) return false;
  if (silence_.stage == Silence::Stage::kRequested) {
    silence_ = {Silence::Stage::kPinged, now + kPingPatience + path_.round_trips(kPingRoundTrips)};
    return true;
  }
  silence_ = {Silence::Stage::kSearching};
  start_waiting(now, Millis{});
  next_probe_ = now;  // even during a renewal's grace time
  return false;
}

void OwnerLocator::on_keepalive(Instant now) {
  path_.reset_silence(now);
  if (std::exchange(silence_, {}).stage == Silence::Stage::kSearching) stop_waiting();
}

void OwnerLocator::on_transfer(Instant now) {
  next_probe_ = std::max(next_probe_, now + kMaxProbeInterval);
}

void OwnerLocator::on_disconnected(Instant now) {
  if (!reached_ || joining_) return;
  path_.on_disconnected();
  start_waiting(now, Millis{});
  if (!has_waited(kOwnerGrace, now))
    next_probe_ = std::min(next_probe_, now + min_probe_interval());
}

bool OwnerLocator::on_received(const Endpoint& from, const Message& message, Instant now) {
  reached_ = true;
  const auto* refusal = get_if<Refused>(&message);
  if (refusal != nullptr && (!refusal->nodes.empty() || !refusal->owner.empty())) {
    clustered_ = true;
    learn_nodes(*refusal);
    return follow(from, *refusal, now);
  }
  const bool unavailable = refusal != nullptr && refusal->code == Code::kUnavailable;
  if (unavailable && (clustered_ || from != target())) return false;
  // A full relay attracts no client, and those that it refuses look for another after its delay.
  if (refusal != nullptr && refusal->code == Code::kOverloaded && !clustered_) {
    const Millis delay = std::clamp(Millis{refusal->retry_millis}, Millis{}, kLongestWait);
    if (from == target() && has_waited({}, now))
      next_probe_ = std::max(next_probe_, waiting_since_ + delay);
    return false;
  }
  if (from == target()) {
    // Real-time packets keep flowing from an owner that has lost the database.
    if (awaits_commit_ && holds_alternative<RealtimePacket>(message)) return false;
    if (holds_alternative<Welcome>(message)) {
      joining_ = false;
      if (redirected_) path_.on_welcome();
    }
    if (!joining_ || refusal != nullptr) stop_waiting();
    return false;
  }
  // A relay or a standalone coordinator answered: at another seed, or in place of a lost cluster.
  if (!has_waited(clustered_ ? kTermExpiry : Millis{}, now)) return false;
  owner_ = from;
  path_ = {};
  clustered_ = redirected_ = false;
  stop_waiting();
  return true;
}

bool OwnerLocator::on_reply(const Message& message, Instant now) {
  const auto* refusal = get_if<Refused>(&message);
  // A node that has lost the database keeps refusing, which must not keep the client with it.
  if (refusal == nullptr || refusal->nodes.empty()) path_.reset_silence(now);
  if (on_received(target(), message, now)) return true;
  if (!forwarded() || refusal == nullptr || refusal->owner.empty()) return false;
  // The node has not forwarded the hello, or has stopped forwarding the session.
  path_.on_turned_away(now);
  start_joining();
  return true;
}

bool OwnerLocator::check_path(Reach reach, Instant now) {
  if (!path_.check(reach, now)) return false;
  start_joining();
  return true;
}

bool OwnerLocator::follow(const Endpoint& node, const Refused& redirect, Instant now) {
  const Result<Endpoint> owner = parse_dial(redirect.owner);
  // A peer must not be able to point this process at local socket files.
  if (!owner || owner->kind != Endpoint::Kind::kTcp) return false;
  const bool expired = has_waited(kTermExpiry, now);
  if (redirected_ && redirect.term <= term_ && (!expired || *owner == owner_)) {
    if (*owner != owner_ || !has_waited({}, now) || !path_.on_same_owner(node, now)) return false;
  } else {
    path_.on_new_owner(node, has_waited({}, now) ? now - waiting_since_ : Millis{}, now);
    owner_ = *owner;
    term_ = redirect.term;
    redirected_ = true;
  }
  start_joining();
  return true;
}

void OwnerLocator::start_joining() {
  joining_ = true;
  stop_waiting();
}

void OwnerLocator::learn_nodes(const Refused& redirect) {
  const Result<std::vector<Endpoint>> listed = parse_dial_list(redirect.nodes);
  if (!listed) return;
  const auto add = [this](const Endpoint& node) {
    if (node.kind == Endpoint::Kind::kTcp && std::ranges::find(nodes_, node) == nodes_.end())
      nodes_.push_back(node);
  };
  const std::vector<Endpoint> previous = nodes_;
  nodes_.resize(seed_count_);
  std::ranges::for_each(*listed, add);
  // After a database outage, a redirect omits the nodes that have not reported back yet.
  const std::size_t limit = nodes_.size() + kNodesPerProbe;
  for (const Endpoint& node : previous)
    if (nodes_.size() < limit) add(node);
  // Each node lists the others in its own order, which would disturb the rotation of probes.
  if (std::ranges::is_permutation(nodes_, previous)) nodes_ = previous;
}

std::vector<Endpoint> OwnerLocator::take_due_probes(Instant now) {
  std::vector<Endpoint> due;
  if (now < next_probe()) return due;
  const Millis backoff{(now - waiting_since_).count / kProbeBackoffDivisor};
  next_probe_ =
      now + std::clamp(backoff, min_probe_interval(), kMaxProbeInterval) + path_.round_trips(1);
  if (path_.behind_proxy()) due.push_back(path_.via());
  const bool only_via = path_.behind_proxy() && !has_waited(kProxyGrace, now);
  for (std::size_t i = 0; i < std::min(kNodesPerProbe, nodes_.size()) && !only_via; ++i) {
    const Endpoint& node = nodes_[next_node_++ % nodes_.size()];
    if ((clustered_ || node != owner_) && std::ranges::count(due, node) == 0) due.push_back(node);
  }
  return due;
}

Hello OwnerLocator::probe() const {
  Hello hello;
  hello.swarm = swarm_;
  hello.agent = AgentId(kProbeAgent);
  return hello;
}

// Relays answer late on purpose, and thousands of agents ask them at once.
Millis OwnerLocator::min_probe_interval() const {
  return reached_ && !clustered_ ? kRelayProbeInterval : kMinProbeInterval;
}

bool OwnerLocator::has_waited(Millis duration, Instant now) const {
  return waiting_since_ != Instant::never() && now - waiting_since_ >= duration;
}

void OwnerLocator::start_waiting(Instant now, Millis grace) {
  if (waiting_since_ != Instant::never()) return;
  waiting_since_ = now;
  path_.reset_silence(now);
  next_probe_ = now + grace;
}

void OwnerLocator::stop_waiting() {
  waiting_since_ = next_probe_ = Instant::never();
  awaits_commit_ = false;
  silence_ = {};
}

}  // namespace waggle
