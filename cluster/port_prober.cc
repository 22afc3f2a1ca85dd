#include "cluster/port_prober.h"

#include <algorithm>
#include <set>
#include <utility>

#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kPortProbeTime{1'500};  // allows for one lost SYN
constexpr Millis kPortProbePoll{100};
constexpr int kFailuresToReport = 3;
constexpr int kMaxDiscardedFrames = 100'000;

// An outdated view may list the ports of terms that have ended.
std::set<std::string> addresses_to_probe(const ClusterView& view, bool current) {
  std::set<std::string> addresses;
  for (const ShardRow& shard : view.shards)
    if (current && view.owner_state(shard) != nullptr) addresses.insert(shard.address);
  for (const NodeRow& node : view.nodes) {
    if (!node.alive) continue;
    addresses.insert(node.address);
    if (!node.ports.blocked.empty()) addresses.insert(node.ports.blocked);
  }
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
  const MutexLock lock(mutex_);
  return findings_;
}

void PortProber::run(const std::stop_token& stop) {
  while (sleep_for(kPortProbePoll, stop)) {
    const std::shared_ptr<const ClusterView> view = node_.directory->view();
    PortFindings next{probe_all(*view), find_blocked(*view)};
    const bool in_use = std::ranges::any_of(view->shards, [&](const ShardRow& shard) {
      return shard.address == next.blocked && view->owner_state(shard) != nullptr;
    });
    keep_open(in_use ? std::string() : next.blocked);
    if (next.blocked != findings().blocked)
      next.blocked.empty() ? node_.inform("this node's shard port is reachable again")
                           : node_.alarm(unreachable_text(next.blocked));
    const MutexLock lock(mutex_);
    findings_ = std::move(next);
  }
}

std::map<std::string, bool> PortProber::probe_all(const ClusterView& view) {
  const std::set<std::string> addresses =
      addresses_to_probe(view, node_.directory->check_database().has_value());
  std::erase_if(probes_, [&](const auto& probe) { return !addresses.contains(probe.first); });
  std::map<std::string, bool> reached;
  for (const std::string& address : addresses) {
    Probe& probe = probes_[address];
    advance(address, probe);
    if (probe.reached.has_value()) reached[address] = *probe.reached;
  }
  return reached;
}

// A success is reported at once, because drains and rebalancing wait for it.
void PortProber::advance(const std::string& address, Probe& probe) const {
  if (probe.attempt.is_open() && (probe.attempt.events() & ZMQ_POLLIN) != 0) {
    probe.attempt.close();
    probe.failures = 0;
    probe.reached = true;
  }
  probe.attempt.check_name(monotonic_now(), Instant());
  if (monotonic_now() < probe.next) return;
  // This attempt counts as failed until it connects.
  if (probe.failures == kFailuresToReport)
    probe.reached = false;
  else
    ++probe.failures;
  probe.attempt.close();
  probe.next = monotonic_now() + kPortProbeTime;
  const Result<Endpoint> endpoint = parse_dial(address);
  if (!endpoint) return;
  Result<Socket> socket = open_plain_socket(context_, *endpoint);
  if (socket && socket->connect(*endpoint)) probe.attempt = *std::move(socket);
}

std::string PortProber::find_blocked(const ClusterView& view) const {
  const std::string& self = node_.cluster.node;
  if (const std::string blocked = findings().blocked; !blocked.empty())
    return view.is_reachable(self, blocked).value_or(false) ? std::string() : blocked;
  for (const ShardRow& shard : view.shards)
    if (shard.node == self && view.owner_state(shard) != nullptr && view.is_cut_off(shard))
      return shard.address;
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
    // Binding fails until the shard has closed the port.
    Result<Socket> socket = open_plain_socket(context_, local);
    if (socket && socket->bind(local)) placeholder_ = *std::move(socket);
  }
}

}  // namespace waggle::cluster
