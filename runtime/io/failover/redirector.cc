#include "runtime/io/failover/redirector.h"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "capnp/codec.h"
#include "protocol/messages/session.h"
#include "protocol/sessions/relays.h"
#include "runtime/io/limits.h"
#include "runtime/io/local_peers.h"
#include "runtime/io/polling/poll_set.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kLookupPollInterval{2};
constexpr Millis kLookupTimeout{1'000};
constexpr Millis kStopPollInterval{100};
constexpr std::int64_t kRedirectRetryMillis = 1'000;
// A client in this process does not probe for the owner, so it must repeat its hello sooner.
constexpr std::int64_t kInProcessRetryMillis = 100;

Refused redirect(const SwarmId& swarm, const SwarmLocation& location) {
  Refused refusal{Code::kUnavailable, kRedirectRetryMillis, location.reason, location.owner,
                  location.term};
  const std::span nodes(location.nodes.data(), std::min(location.nodes.size(), kMaxEndpoints));
  refusal.nodes = fmt::format("{}", fmt::join(nodes, ","));
  if (!location.owner.empty()) {
    // Only agents that cannot follow a redirect show this text.
    refusal.text = fmt::format("swarm '{}' is served at {}; upgrade Waggle to follow redirects",
                               swarm.value(), location.owner);
  } else if (location.reason.empty()) {
    refusal.text = fmt::format("no node serves swarm '{}' yet", swarm.value());
  }
  return refusal;
}

}  // namespace

Redirector::Redirector(const ZmqContext& context,
                       std::unique_ptr<ZmqCoordinatorTransport> transport, const SecretKeyPtr& key,
                       Locate locate)
    : transport_(std::move(transport)),
      locate_(std::move(locate)),
      forwarder_(
          context, key ? std::make_shared<const LinkKeys>(LinkKeys{key, key->pub()}) : nullptr,
          {.has_moved = std::bind_front(&Redirector::has_moved, this),
           .on_closed = std::bind_front(&Redirector::turn_away, this),
           .on_reply = [this](const PeerId& peer,
                              const Frame& frame) { transport_->send_encoded(peer, frame); },
           .keep_alive = [this](const PeerId& peer) { transport_->send_encoded(peer, Frame()); }}),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void Redirector::run(const std::stop_token& stop) {
  transport_->set_diversion([this](const PeerId& peer, const Frame& frame) {
    if (forwarder_.forward(peer, frame.user_id(), frame)) return true;
    // If the peer's key changes within one turn, the later frames are dropped and sent again.
    return user_ids_.try_emplace(peer, frame.user_id()).first->second != frame.user_id();
  });
  PollSet poll_set({transport_.get(), &forwarder_});
  while (!stop.stop_requested()) {
    std::vector<Event> events;
    transport_->receive(events, limits::kEventsPerTurn);
    for (const Event& event : events) {
      if (const auto* received = std::get_if<Received>(&event)) handle(*received);
      if (const auto* malformed = std::get_if<Malformed>(&event))
        reply(malformed->peer, Refused{malformed->error.code, 0, malformed->error.text});
      if (const auto* lost = std::get_if<PeerLost>(&event)) {
        pending_.erase(lost->peer);
        forwarder_.on_peer_lost(lost->peer);
      }
    }
    user_ids_.clear();
    std::erase_if(pending_, [&](const auto& entry) { return answer(entry.second); });
    forwarder_.turn(monotonic_now());
    poll_set.wait(monotonic_now() + (pending_.empty() ? kStopPollInterval : kLookupPollInterval));
  }
}

void Redirector::handle(const Received& received) {
  if (is_local(received.peer) &&
      forwarder_.forward(received.peer, {}, Frame(encode(*received.message))))
    return;
  const auto* hello = get_if<Hello>(received.message.get());
  if (hello == nullptr) {
    // The peer's session was forwarded, or is with a coordinator that used to listen here.
    reply(received.peer, NoSession{session_of(*received.message)});
  } else if (received.who != nullptr && !received.who->enters(hello->swarm)) {
    reply(received.peer, Refused{Code::kDenied, 0,
                                 fmt::format("the key {} is not authorized for swarm '{}'",
                                             received.who->key, hello->swarm.value())});
  } else if (pending_.size() < limits::kSessions) {
    pending_.try_emplace(received.peer, Lookup{received, user_ids_[received.peer],
                                               monotonic_now() + kLookupTimeout});
  }
}

bool Redirector::answer(const Lookup& lookup) {
  const PeerId& peer = lookup.hello.peer;
  const auto& hello = get_as<Hello>(*lookup.hello.message);
  std::optional<SwarmLocation> location = locate_(hello.swarm);
  if (!location) {
    if (monotonic_now() < lookup.deadline) return false;
    location.emplace().reason =
        "the database is slow to look up the swarm's shard; see the node's log";
  }
  const bool forward = is_local(peer) || hello.options.forward;
  // A relay has a link of its own to the owner.
  if (forward && !RelayedPeer::of(peer) && !location->owner.empty()) {
    const Status opened = forwarder_.open(lookup.hello, Frame(encode(hello)), lookup.user_id,
                                          {hello.swarm, location->owner, location->term});
    if (opened) return true;
    location->owner.clear();
    location->reason = opened.error().text;
  }
  Refused refusal = redirect(hello.swarm, *location);
  if (is_local(peer)) refusal.retry_millis = kInProcessRetryMillis;
  reply(peer, std::move(refusal));
  return true;
}

// A session outlasts a time without a known owner, as it does on a direct connection.
bool Redirector::has_moved(const Forwarder::Destination& destination) const {
  const std::optional<SwarmLocation> location = locate_(destination.swarm);
  return location && !location->owner.empty() &&
         (location->owner != destination.owner || location->term != destination.term);
}

// Only a redirect that names an owner ends the client's session.
void Redirector::turn_away(const PeerId& peer, const Forwarder::Destination& destination) {
  SwarmLocation location = locate_(destination.swarm).value_or(SwarmLocation{});
  if (location.owner.empty()) {
    location.owner = destination.owner;
    location.term = destination.term;
  }
  Refused refusal = redirect(destination.swarm, location);
  refusal.text = fmt::format("the connection to the owner of swarm '{}' at {} has ended",
                             destination.swarm.value(), destination.owner);
  reply(peer, std::move(refusal));
}

void Redirector::reply(const PeerId& peer, Message message) {
  transport_->send(SendTo{peer, make_message(std::move(message))});
}

}  // namespace waggle
