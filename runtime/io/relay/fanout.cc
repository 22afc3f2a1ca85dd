#include "runtime/io/relay/fanout.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "capnp/codec.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/updates.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kFirstBroadcastPatience{2'000};
constexpr Millis kUnusedFeedKept{10'000};
// So that requests do not wait long behind broadcasts.
constexpr std::size_t kDeliveriesPerTurn = 65'536;

template <typename... Kinds>
bool is_broadcast_of(const Message& message, const SwarmId& swarm, StartId start) {
  const auto matches = [&](const auto* broadcast) {
    return broadcast != nullptr && broadcast->swarm == swarm && broadcast->start == start;
  };
  return (matches(get_if<Kinds>(&message)) || ...);
}

}  // namespace

std::string Fanout::join(const PeerId& peer, const SwarmId& swarm, const Endpoint& owner,
                         const Welcome& welcome) {
  Feed& feed = feeds_[swarm];
  if (!feed.socket.is_open() || feed.start != welcome.start || feed.channel != welcome.channel) {
    subscribe(feed, owner, welcome);
    agents_.send(OpenChannel{swarm, {}});
  }
  feed.sessions[peer] = welcome.nonce;
  feed.copied_to.erase(peer);
  return agents_.channel_of(swarm);
}

// If this fails, the agents ask the coordinator for copies of their own.
void Fanout::subscribe(Feed& feed, const Endpoint& owner, const Welcome& welcome) {
  unsubscribe(feed);
  const Result<Endpoint> source = broadcast_endpoint(owner, welcome.channel);
  Result<Socket> socket =
      Socket::open(context_, zmq::socket_type::xsub,
                   {.send_high_water = static_cast<int>(limits::kSessions),
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes)});
  if (!source || !socket) return;
  if (options_.keys != nullptr) socket->dial_curve(*options_.keys);
  if (options_.keys == nullptr) socket->dial_with_password_of(welcome.channel);
  if (socket->send(kSubscribeToAll, false) != 0 || !socket->connect(*source)) return;
  feed.socket = std::move(*socket);
  feed.channel = welcome.channel;
  feed.start = welcome.start;
  feed.heartbeat = std::clamp(Millis{welcome.heartbeat_millis}, Millis{}, kLongestWait);
  feed.works_until = monotonic_now() + kFirstBroadcastPatience;
  watch_->watch(feed.socket.fd());
}

void Fanout::unsubscribe(Feed& feed) {
  if (feed.socket.is_open()) watch_->forget(feed.socket.fd());
  feed.socket.close_now();
  feed.inbox.clear();
  feed.works_until = {};
}

void Fanout::leave(const PeerId& peer, const SwarmId& swarm) {
  const auto feed = feeds_.find(swarm);
  if (feed == feeds_.end()) return;
  feed->second.sessions.erase(peer);
  feed->second.copied_to.erase(peer);
}

void Fanout::on_subscribed(const Subscribed& subscribed) {
  const auto feed = feeds_.find(subscribed.swarm);
  if (feed != feeds_.end() && feed->second.socket.is_open())
    std::ignore = feed->second.socket.send(encode_relayed_nonce(subscribed.nonce), false);
}

bool Fanout::set_copies(const PeerId& peer, const SwarmId& swarm, bool wanted) {
  const auto found = feeds_.find(swarm);
  if (found == feeds_.end() || !found->second.sessions.contains(peer)) return false;
  Feed& feed = found->second;
  if (!wanted || monotonic_now() >= feed.works_until) {
    if (wanted && !std::exchange(feed.warned, true))
      options_.on_warning(fmt::format(
          "no broadcasts of swarm '{}' arrive, so the coordinator sends a copy per agent; check "
          "that this relay can reach the coordinator's broadcast_ports",
          swarm.value()));
    feed.copied_to.erase(peer);
    return false;
  }
  if (feed.copied_to.insert(peer).second) on_subscribed({swarm, feed.sessions.at(peer)});
  return true;
}

void Fanout::turn(Instant now) {
  for (auto entry = feeds_.begin(); entry != feeds_.end();) {
    auto& [swarm, feed] = *entry;
    if (feed.socket.is_open()) pump(swarm, feed, now);
    if (!feed.sessions.empty()) feed.used = now;
    if (now - feed.used < kUnusedFeedKept) {
      ++entry;
      continue;
    }
    unsubscribe(feed);
    agents_.send(CloseChannel{swarm});
    entry = feeds_.erase(entry);
  }
}

// What the inbox cannot hold is dropped. The agents see the gap and fetch a delta.
void Fanout::pump(const SwarmId& swarm, Feed& feed, Instant now) {
  bool more = false;
  for (Frame frame; feed.socket.may_receive() && feed.socket.receive(frame, more);)
    std::ignore = feed.inbox.put(std::exchange(frame, {}), limits::kPeerInboxBytes);
  for (std::size_t sent = 0; sent < kDeliveriesPerTurn && !feed.inbox.empty();
       sent += feed.sessions.size()) {
    const Frame frame = feed.inbox.take();
    const Result<Message> message = decode(frame.bytes());
    // Safety: the socket reconnects by itself, and the port may belong to another swarm by then.
    if (!message || !is_broadcast_of<StateUpdate, EphemeralUpdate, Heartbeat, StateRequest>(
                        *message, swarm, feed.start))
      continue;
    feed.works_until = now + feed.heartbeat + feed.heartbeat;
    feed.warned = false;
    agents_.broadcast_encoded(swarm, frame);
    for (const PeerId& peer : feed.copied_to) agents_.send_encoded(peer, *message, frame);
  }
}

void Fanout::spoke(int fd) {
  for (auto& [swarm, feed] : feeds_)
    if (feed.socket.fd() == fd) feed.socket.spoke();
}

bool Fanout::has_work() {
  return std::ranges::any_of(feeds_, [](const auto& entry) {
    const Feed& feed = entry.second;
    return !feed.inbox.empty() || (feed.socket.is_open() && feed.socket.may_receive());
  });
}

}  // namespace waggle
