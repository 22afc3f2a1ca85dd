#include "cluster/port_prober.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/sleep.h"

namespace waggle::cluster {
namespace {

constexpr Millis kPortProbeTime{1'500};  // allows for one lost SYN
constexpr int kFailuresToReport = 3;
constexpr int kMaxDiscardedFrames = 100'000;

// An outdated view may list the ports of terms that have ended.
std::set<std::string> addresses_to_probe(const ClusterView& view, bool current) {
  std::set<std::string> addresses;
  for (const ShardRow& shard : view.shards)
    if (current && view.owner_state(shard) != nullptr) addresses.insert(shard.address);
  for (const NodeRow& node : view.nodes)
    if (node.alive && !node.ports.blocked.empty()) addresses.insert(node.ports.blocked);
  return addresses;
}

// Plain TCP, so that the result depends neither on keys nor on how busy the shard is. Such a socket
// receives a message as soon as it is connected.
Result<Socket> open_plain_socket(const ZmqContext& context, const Endpoint& endpoint) {
  Result<Socket> socket = Socket::open(context, zmq::socket_type::stream,
                                       {.frame_bytes_max = -1, .ipv6 = is_ipv6(endpoint)});
  if (socket) socket->set(zmq::sockopt::linger, 0);
  return socket;
}

}  // namespace

void PortProber::start(const Endpoint& listen) {
  listen_ = listen;
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

PortFindings PortProber::findings() const {
  const std::lock_guard lock(mutex_);
  return findings_;
}

void PortProber::run(const std::stop_token& stop) {
  const Directory& directory = *node_.directory;
  while (!stop.stop_requested()) {
    PortFindings next{probe(*directory.view(), stop), find_blocked(*directory.view())};
    keep_open(next.blocked);
    if (next.blocked != findings().blocked)
      next.blocked.empty() ? node_.inform("this node's shard port is reachable again")
                           : node_.alarm(unreachable_text(next.blocked));
    const std::lock_guard lock(mutex_);
    findings_ = std::move(next);
  }
}

std::map<std::string, bool> PortProber::probe(const ClusterView& view,
                                              const std::stop_token& stop) {
  std::map<std::string, Socket> attempts;
  const bool current = node_.directory->check_database().has_value();
  for (const std::string& address : addresses_to_probe(view, current)) {
    const Result<Endpoint> endpoint = parse_dial(address);
    if (!endpoint) continue;
    Result<Socket> socket = open_plain_socket(context_, *endpoint);
    if (socket && socket->connect(*endpoint)) attempts.emplace(address, *std::move(socket));
  }
  sleep_for(kPortProbeTime, stop);
  std::map<std::string, int> earlier = std::exchange(failures_, {});
  std::map<std::string, bool> reached;
  for (auto& [address, socket] : attempts) {
    const bool connected = (socket.events() & ZMQ_POLLIN) != 0;
    const int failures = connected ? 0 : std::min(earlier[address] + 1, kFailuresToReport);
    failures_[address] = failures;
    if (connected || failures == kFailuresToReport) reached[address] = connected;
  }
  return reached;
}

std::string PortProber::find_blocked(const ClusterView& view) const {
  const std::string& self = node_.cluster.node;
  if (const std::string blocked = findings().blocked; !blocked.empty())
    return view.is_reachable(self, blocked).value_or(false) ? std::string() : blocked;
  for (const ShardRow& shard : view.shards)
    if (shard.node == self && view.is_cut_off(shard)) return shard.address;
  return {};
}

void PortProber::keep_open(const std::string& address) {
  const Result<Endpoint> advertised = parse_dial(address);
  if (!advertised) {
    placeholder_.close();
  } else if (placeholder_.is_open()) {
    Frame frame;
    bool more = false;
    for (int left = kMaxDiscardedFrames; left > 0 && placeholder_.receive(frame, more);) --left;
  } else {
    Endpoint local = listen_;
    local.port = advertised->port;
    // Binding fails for as long as the shard itself has the port.
    Result<Socket> socket = open_plain_socket(context_, local);
    if (socket && socket->bind(local)) placeholder_ = *std::move(socket);
  }
}

}  // namespace waggle::cluster
