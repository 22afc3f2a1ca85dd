#include "runtime/io/failover/node_probes.h"

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>

#include "capnp/codec.h"

namespace waggle {
namespace {

// A connection is closed this long after it last named an owner. Through a load balancer, the next
// one may reach a healthier node. A slow owner must not cost a new handshake with each request.
constexpr Millis kProbeIdleTimeout{10'000};
constexpr std::int64_t kMaxRedirectBytes = 65'536;

}  // namespace

NodeProbes::NodeProbes(const ZmqContext& context, LinkKeysPtr keys, bool explain,
                       bool checks_default_address)
    : context_(context),
      keys_(std::move(keys)),
      explain_(explain),
      checks_default_address_(checks_default_address) {}

void NodeProbes::send(const Endpoint& node, const Hello& probe, Instant now) {
  Connection* connection = find_or_connect(node, now);
  if (connection == nullptr) return;
  connection->socket.check_name(now, connection->expires + Millis{-kProbeIdleTimeout.count});
  std::ignore = connection->socket.send(encode(probe), false);
}

NodeProbes::Connection* NodeProbes::find_or_connect(const Endpoint& node, Instant now) {
  const auto found = std::ranges::find(connections_, node, &Connection::node);
  if (found != connections_.end()) return &*found;
  Result<Socket> socket =
      Socket::open(context_, zmq::socket_type::dealer,
                   {.send_high_water = 1, .frame_bytes_max = kMaxRedirectBytes});
  if (!socket) return nullptr;
  Connection connection{node, {}, std::move(*socket), now + kProbeIdleTimeout};
  connection.socket.set(zmq::sockopt::linger, 0);
  if (keys_ != nullptr) connection.socket.dial_curve(*keys_);
  if (explain_ || checks_default_address_)
    connection.handshake = {context_, connection.socket, keys_ != nullptr};
  if (!connection.socket.connect(node)) return nullptr;
  if (watch_ != nullptr) watch_->watch(connection.socket.fd());
  return &connections_.emplace_back(std::move(connection));
}

std::optional<NodeProbes::Reply> NodeProbes::receive(Instant now) {
  close_expired(now);
  for (Connection& connection : connections_) {
    Frame frame;
    bool more = false;
    const bool received = connection.socket.receive(frame, more);
    if (const auto failure = connection.handshake.take();
        explain_ && failure && failure->code == Code::kDenied)
      return Reply{connection.node, std::unexpected(*failure)};
    // Whoever has taken the default port since must not redirect the client.
    if (!received || (checks_default_address_ && connection.node.text() == kDefaultCoordinator &&
                      !connection.handshake.check_default_coordinator()))
      continue;
    const Result<Message> message = decode(frame.bytes());
    const auto* refusal = message ? get_if<Refused>(&*message) : nullptr;
    if (refusal == nullptr) continue;
    if (!refusal->owner.empty()) connection.expires = now + kProbeIdleTimeout;
    return Reply{connection.node, *refusal};
  }
  return std::nullopt;
}

void NodeProbes::close_expired(Instant now) {
  connections_.remove_if([&](const Connection& connection) {
    if (now < connection.expires) return false;
    if (watch_ != nullptr) watch_->forget(connection.socket.fd());
    return true;
  });
}

void NodeProbes::attach(FdWatch* watch) {
  close_all();
  watch_ = watch;
}

bool NodeProbes::has_work() {
  return std::ranges::any_of(connections_, [](Connection& connection) {
    return (connection.socket.events() & ZMQ_POLLIN) != 0;
  });
}

Instant NodeProbes::next_retry() const {
  Instant next = Instant::never();
  for (const Connection& connection : connections_) next = std::min(next, connection.expires);
  return next;
}

}  // namespace waggle
