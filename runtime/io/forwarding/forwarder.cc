#include "runtime/io/forwarding/forwarder.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "capnp/codec.h"
#include "runtime/io/limits.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kSweepInterval{50};
constexpr Millis kLinkConnectTimeout{1'000};
constexpr Millis kLinkIdleTimeout{60'000};
// A keepalive shows a waiting client that this node is alive. It also reveals a client that has
// left, because a ROUTER socket reports that only when it sends.
constexpr Millis kBusyKeepalive{500};
constexpr Millis kIdleKeepalive{30'000};
constexpr int kLinkSendMessages = 16'384;
constexpr std::size_t kMaxRoutes = 2 * limits::kSessions;

}  // namespace

Forwarder::Forwarder(const ZmqContext& context, ZmqCoordinatorTransport& clients,
                     const SecretKeyPtr& key, HasMoved has_moved, OnClosed on_closed)
    : context_(context),
      clients_(clients),
      keys_(key ? std::make_shared<const LinkKeys>(LinkKeys{key, key->pub()}) : nullptr),
      has_moved_(std::move(has_moved)),
      on_closed_(std::move(on_closed)) {}

Result<Forwarder::Link*> Forwarder::find_or_connect(const std::string& owner) {
  if (const auto found = links_.find(owner); found != links_.end()) return &found->second;
  const Result<Endpoint> endpoint = parse_dial(owner);
  if (!endpoint) return std::unexpected(endpoint.error());
  Result<Socket> socket =
      Socket::open(context_, zmq::socket_type::dealer,
                   {.send_high_water = kLinkSendMessages,
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes)});
  if (!socket) return std::unexpected(socket.error());
  socket->set(zmq::sockopt::immediate, 1);
  if (keys_ != nullptr) socket->dial_curve(*keys_);
  if (const Status dialled = socket->connect(*endpoint); !dialled)
    return std::unexpected(dialled.error());
  if (watch_ != nullptr) watch_->watch(socket->fd());
  Link& link = links_[owner];
  link.socket = std::move(*socket);
  link.opened = link.used = monotonic_now();
  return &link;
}

Status Forwarder::open(const Received& hello, const std::string& user_id,
                       const Destination& destination) {
  if (routes_.size() >= kMaxRoutes)
    return failed(Code::kOverloaded, "this node forwards as many clients as it can");
  const Result<Link*> link = find_or_connect(destination.owner);
  if (!link) return std::unexpected(link.error());
  on_peer_lost(hello.peer);
  const LinkHeader header{++last_number_, user_id, user_id.empty() ? hello.who : nullptr};
  Route& route = routes_[header.client];
  route.peer = hello.peer;
  route.user_id = user_id;
  route.destination = destination;
  route.link = *link;
  route.header = Frame(encode_link_header(header));
  route.last_reply = route.link->used = monotonic_now();
  numbers_[hello.peer] = header.client;
  client_count_ = routes_.size();
  pass_on(route, Frame(encode(*hello.message)));
  return {};
}

bool Forwarder::forward(const PeerId& peer, const Frame& frame) {
  const auto number = numbers_.find(peer);
  if (number == numbers_.end()) return false;
  const auto route = routes_.find(number->second);
  // A client can choose its routing id, and so take the name of one that has disconnected.
  if (frame.user_id() != route->second.user_id) {
    close(route);
    return false;
  }
  pass_on(route->second, frame);
  return true;
}

void Forwarder::pass_on(Route& route, const Frame& frame) {
  route.reply_due = true;
  if (route.link->connected)
    send_up(*route.link, route.header, frame);
  else if (route.held.size() == 0)
    route.held = frame;
}

// What the link cannot take is dropped, and the client sends it again.
void Forwarder::send_up(Link& link, Frame header, Frame frame) {
  if (link.socket.send(header, true) == 0 && link.socket.send(frame) == 0) ++message_count_;
}

void Forwarder::on_peer_lost(const PeerId& peer) {
  if (const auto number = numbers_.find(peer); number != numbers_.end())
    close(routes_.find(number->second));
}

Forwarder::Routes::iterator Forwarder::close(Routes::iterator route) {
  send_up(*route->second.link, Frame(encode_link_header({.client = route->first, .gone = true})),
          Frame());
  numbers_.erase(route->second.peer);
  client_count_ = routes_.size() - 1;
  return routes_.erase(route);
}

void Forwarder::turn(Instant now) {
  for (auto& [owner, link] : links_) {
    deliver_replies(link, now);
    update_state(link, now);
    if (link.failed) next_sweep_ = now;
  }
  if (now >= next_sweep_) sweep(now);
}

void Forwarder::deliver_replies(Link& link, Instant now) {
  Frame header;
  bool more = false;
  for (std::size_t left = limits::kEventsPerTurn;
       left > 0 && link.socket.may_receive() && link.socket.receive(header, more); --left) {
    const std::optional<std::uint64_t> number = decode_reply_header(header.bytes());
    Frame frame;
    if (!more || !number || !link.socket.receive(frame, more) || more) {
      // An owner of an earlier version rejects what it receives on a link.
      if (more) link.socket.discard_rest();
      link.failed = true;
      continue;
    }
    const auto route = routes_.find(*number);
    if (route == routes_.end()) continue;
    route->second.reply_due = false;
    route->second.last_reply = now;
    clients_.send_encoded(route->second.peer, frame);
    ++message_count_;
  }
}

// The owner ties sessions to the connection, so they do not survive a reconnect.
void Forwarder::update_state(Link& link, Instant now) {
  const bool writable = (link.socket.events() & ZMQ_POLLOUT) != 0;
  if (!writable && (link.connected || now - link.opened >= kLinkConnectTimeout)) link.failed = true;
  if (!writable || std::exchange(link.connected, true)) return;
  for (auto& [number, route] : routes_)
    if (route.link == &link) send_up(link, route.header, std::exchange(route.held, {}));
}

void Forwarder::sweep(Instant now) {
  next_sweep_ = now + kSweepInterval;
  std::map<std::pair<SwarmId, std::uint64_t>, bool> moved;
  for (auto entry = routes_.begin(); entry != routes_.end();) {
    Route& route = entry->second;
    const Destination& destination = route.destination;
    const auto [known, added] = moved.try_emplace({destination.swarm, destination.term});
    if (added) known->second = has_moved_(destination);
    if (known->second || route.link->failed) {
      on_closed_(route.peer, destination);
      entry = close(entry);
      continue;
    }
    route.link->used = now;
    if (now - route.last_reply >= (route.reply_due ? kBusyKeepalive : kIdleKeepalive)) {
      route.last_reply = now;
      clients_.send_encoded(route.peer, Frame());
    }
    ++entry;
  }
  for (auto entry = links_.begin(); entry != links_.end();) {
    Link& link = entry->second;
    if (!link.failed && now - link.used < kLinkIdleTimeout) {
      ++entry;
      continue;
    }
    if (watch_ != nullptr) watch_->forget(link.socket.fd());
    link.socket.close_now();
    entry = links_.erase(entry);
  }
}

void Forwarder::attach(FdWatch* watch) {
  for (const auto& [owner, link] : links_) {
    if (watch_ != nullptr) watch_->forget(link.socket.fd());
    if (watch != nullptr) watch->watch(link.socket.fd());
  }
  watch_ = watch;
}

void Forwarder::spoke(int fd) {
  for (auto& [owner, link] : links_)
    if (link.socket.fd() == fd) link.socket.spoke();
}

bool Forwarder::has_work() {
  return std::ranges::any_of(links_, [](auto& entry) {
    const int events = entry.second.socket.events();
    return (events & ZMQ_POLLIN) != 0 || ((events & ZMQ_POLLOUT) != 0) != entry.second.connected;
  });
}

Instant Forwarder::next_retry() const {
  return routes_.empty() ? Instant::never() : next_sweep_;
}

}  // namespace waggle
