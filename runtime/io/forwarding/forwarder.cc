#include "runtime/io/forwarding/forwarder.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "base/limits.h"
#include "runtime/io/random.h"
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
// A relay has many more clients, and a lost link makes them all join again.
constexpr Millis kRelaySweepInterval{5'000};
constexpr Millis kRelayConnectTimeout{5'000};
constexpr Millis kRelaySilenceTimeout{30'000};
constexpr Millis kRelayResponseTime{3'000};
constexpr Millis kGreetingInterval{500};
constexpr Millis kDeniedLinkRetry{10'000};  // each attempt adds a line to the owner's access log
constexpr std::size_t kMaxRoutes = 2 * limits::kSessions;
constexpr std::size_t kReplyBytesPerTurn = std::size_t{1} << 20;
constexpr std::size_t kUnsentFrameOverhead = 1'024;
// On a link with more unsent bytes, frames go singly, so that each counts against its client.
constexpr std::size_t kBatchedBytesMax = kLinkQueueBytes / 8;
// A full socket looks like a closed one, so the bound in bytes must be reached first. ZeroMQ
// counts sent messages only after each half of this limit.
constexpr int kLinkSendMessages = 2 * (kLinkQueueBytes / kUnsentFrameOverhead + kMaxRoutes);

}  // namespace

Result<Forwarder::Link*> Forwarder::find_or_connect(const std::string& owner) {
  if (const auto found = links_.find(owner); found != links_.end()) return &found->second;
  std::erase_if(denials_, [](const auto& entry) { return entry.second.retry <= monotonic_now(); });
  if (const auto denial = denials_.find(owner); denial != denials_.end())
    return failed(Code::kUnavailable, denial->second.reason);
  const Result<Endpoint> endpoint = parse_dial(owner);
  if (!endpoint) return std::unexpected(endpoint.error());
  Result<Socket> socket =
      Socket::open(context_, zmq::socket_type::dealer,
                   {.send_high_water = kLinkSendMessages,
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes)});
  if (!socket) return std::unexpected(socket.error());
  Link link;
  link.socket = std::move(*socket);
  link.socket.set(zmq::sockopt::immediate, 1);
  if (keys_ != nullptr) link.socket.dial_curve(*keys_);
  if (is_relay()) {
    // Sessions outlast the link, so no other peer must be able to guess where their replies go.
    link.socket.set(zmq::sockopt::routing_id, to_hex(random_seed()));
    // All relays return at nearly the same time after an outage, so that their agents stay.
    link.socket.set(zmq::sockopt::reconnect_ivl_max, 0);
    link.handshake = {context_, link.socket, keys_ != nullptr};
  }
  if (const Status dialled = link.socket.connect(*endpoint); !dialled)
    return std::unexpected(dialled.error());
  if (watch_ != nullptr) watch_->watch(link.socket.fd());
  link.heard = link.used = monotonic_now();
  return &links_.emplace(owner, std::move(link)).first->second;
}

Status Forwarder::greet(const std::string& owner) {
  const Result<Link*> link = find_or_connect(owner);
  if (link) (*link)->used = (*link)->next_greeting = monotonic_now();
  return to_status(link);
}

bool Forwarder::responds(const std::string& owner) const {
  const auto link = links_.find(owner);
  return link != links_.end() && link->second.accepted &&
         monotonic_now() - link->second.heard < kRelayResponseTime;
}

Endpoint Forwarder::address_of(const std::string& owner) const {
  const auto link = links_.find(owner);
  return link != links_.end() ? link->second.socket.dialled() : Endpoint();
}

Status Forwarder::open(const Received& hello, const Frame& frame, const std::string& user_id,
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
  ++route.link->clients;
  route.header = Frame(encode_link_header(header));
  route.last_reply = route.link->used = monotonic_now();
  numbers_[hello.peer] = header.client;
  client_count_ = routes_.size();
  pass_on(route, frame, Periodic::kHello);
  return {};
}

bool Forwarder::forward(const PeerId& peer, std::string_view user_id, const Frame& frame,
                        Periodic periodic) {
  const auto number = numbers_.find(peer);
  if (number == numbers_.end()) return false;
  const auto route = routes_.find(number->second);
  // A client can choose its routing id, and so take the name of one that has disconnected.
  if (user_id != route->second.user_id) {
    close(route);
    return false;
  }
  pass_on(route->second, frame, periodic);
  return true;
}

void Forwarder::pass_on(Route& route, const Frame& frame, Periodic periodic) {
  route.reply_due = !is_relay();  // a relay's clients must notice a silent coordinator
  Link& link = *route.link;
  if (!link.accepted && route.held.size() == 0) route.held = frame;
  // A client's own bytes count twice, so it leaves as much room for the others as it takes.
  if (!link.accepted || !link_has_room(*link.unsent_bytes + *route.unsent_bytes, frame)) return;
  if (is_relay() && frame.size() <= kSmallLinkFrameBytes && *link.unsent_bytes < kBatchedBytesMax) {
    link.batch.add({route.header.bytes(), frame.bytes(), periodic}, link.clients);
    ++message_count_;
    if (link.batch.full()) send_batch(link);
    return;
  }
  const Frame counted = frame.counted_in(route.unsent_bytes, kUnsentFrameOverhead);
  send_up(link, route.header, counted.counted_in(link.unsent_bytes, kUnsentFrameOverhead));
}

void Forwarder::send_batch(Link& link) {
  if (link.batch.bytes() == 0) return;
  Frame batch = link.batch.take().counted_in(link.unsent_bytes, kUnsentFrameOverhead);
  if (link.socket.send(encode_reply_header(kLinkBatch), true) == 0)
    std::ignore = link.socket.send(batch);
}

void Forwarder::send_up(Link& link, Frame header, Frame frame) {
  send_batch(link);
  if (link.socket.send(header, true) == 0 && link.socket.send(frame) == 0) ++message_count_;
}

void Forwarder::on_peer_lost(const PeerId& peer) {
  if (const auto number = numbers_.find(peer); number != numbers_.end())
    close(routes_.find(number->second));
}

Forwarder::Routes::iterator Forwarder::close(Routes::iterator route) {
  Link& link = *route->second.link;
  --link.clients;
  if (link.accepted && !link.failure)
    send_up(link, Frame(encode_link_header({.client = route->first, .gone = true})), Frame());
  numbers_.erase(route->second.peer);
  client_count_ = routes_.size() - 1;
  return routes_.erase(route);
}

void Forwarder::turn(Instant now) {
  for (auto& [owner, link] : links_) {
    if (now >= link.batch.due()) send_batch(link);
    take_replies(owner, link, now);
    deliver_replies(link.replies, now);
    // What an owner has sent before it closed the connection is still delivered.
    if (link.replies.empty()) update_state(link, now);
    if (is_relay()) maintain_relay_link(owner, link, now);
    if (link.failure) next_sweep_ = now;
  }
  if (now >= next_sweep_) sweep(now);
}

// Empties the socket, which has no bound of its own (runtime/io/sockets/frame_inbox.h).
void Forwarder::take_replies(const std::string& owner, Link& link, Instant now) {
  Frame header;
  bool more = false;
  for (std::size_t left = kMaxRoutes;
       left > 0 && link.socket.may_receive() && link.socket.receive(header, more); --left) {
    const std::optional<std::uint64_t> number = decode_reply_header(header.bytes());
    Frame frame;
    if (!more || !number || !link.socket.receive(frame, more) || more) {
      if (more) link.socket.discard_rest();
      link.failure = link.accepted ? Error{Code::kUnavailable, "it has ended the link"}
                                   : Error{Code::kUnsupported,
                                           "this is another kind of port, such as the HTTP port"};
      continue;
    }
    link.heard = now;
    if (*number == kLinkItself && is_relay())
      take_status(owner, link, frame);
    else if (*number == kLinkBatch)
      take_batch(link, frame);
    else if (link_has_room(link.replies.bytes(), frame))
      link.replies.push(*number, std::move(frame));
  }
}

void Forwarder::take_batch(Link& link, const Frame& batch) {
  const auto entries = LinkBatch::decode(batch.bytes());
  if (!entries) link.failure = entries.error();
  if (!entries || link.replies.bytes() >= kLinkQueueBytes) return;
  for (const LinkBatch::Entry& entry : *entries)
    if (const std::optional<std::uint64_t> number = decode_reply_header(entry.header))
      link.replies.push(*number, Frame(entry.frame));
}

void Forwarder::deliver_replies(LinkQueue& replies, Instant now) {
  // Large replies end the turn early, because the socket fills meanwhile.
  const std::size_t deferred = replies.bytes() - std::min(replies.bytes(), kReplyBytesPerTurn);
  for (; replies.bytes() > deferred; replies.pop()) {
    const auto& [number, frame] = replies.front();
    const auto route = routes_.find(number);
    if (route == routes_.end()) continue;
    route->second.reply_due = false;
    route->second.last_reply = now;
    const PeerId peer = route->second.peer;  // outlives the route
    hooks_.on_reply(peer, frame);
    ++message_count_;
  }
}

// The owner ties sessions to the connection, so they do not survive a reconnect.
void Forwarder::update_state(Link& link, Instant now) {
  const bool writable = (link.socket.events() & ZMQ_POLLOUT) != 0;
  const Millis timeout = is_relay() ? kRelayConnectTimeout : kLinkConnectTimeout;
  if (!writable && (link.connected || now - link.heard >= timeout))
    link.failure = {Code::kUnavailable, "there is no connection to it"};
  link.connected = link.connected || writable;
  if (!link.connected) link.socket.check_name(now, link.heard);
  if (writable && !is_relay()) accept(link);
}

void Forwarder::maintain_relay_link(const std::string& owner, Link& link, Instant now) {
  if (!link.connected) {
    std::optional<Error> error = link.handshake.take();
    if (error && error->code == Code::kDenied) link.failure = std::move(error);
  } else if (now - link.heard >= kRelaySilenceTimeout) {
    link.failure = {Code::kUnavailable, "it does not answer"};
  } else if (now >= link.next_greeting) {
    link.next_greeting = now + kGreetingInterval;
    send_greeting(owner, link, link.clients);
  }
  if (!link.failure) return;
  if (link.failure->code == Code::kDenied)
    denials_[owner] = {link.failure->text, now + kDeniedLinkRetry};
  hooks_.on_status(owner, std::unexpected(*link.failure));
}

void Forwarder::send_greeting(const std::string& owner, Link& link, std::uint64_t clients) {
  RelayGreeting greeting = hooks_.greeting(owner);
  greeting.clients = clients;
  send_up(link, Frame(encode_link_header({.greeting = true})),
          Frame(encode_relay_greeting(greeting)));
}

void Forwarder::say_goodbye() {
  for (auto& [owner, link] : links_)
    if (link.accepted) send_greeting(owner, link, 0);
}

void Forwarder::take_status(const std::string& owner, Link& link, const Frame& frame) {
  if (frame.size() == 0) return;
  const Result<RelayStatus> status = decode_relay_status(frame.bytes());
  if (!status || !status->refusal.empty()) {
    link.failure = status ? Error{Code::kDenied, status->refusal} : status.error();
    return;
  }
  if (hooks_.checks_default_address && owner == kDefaultCoordinator) {
    static_cast<void>(link.handshake.take());
    if (Status trusted = link.handshake.check_default_coordinator(); !trusted) {
      link.failure = std::move(trusted.error());
      return;
    }
  }
  accept(link);
  hooks_.on_status(owner, status);
}

void Forwarder::accept(Link& link) {
  if (std::exchange(link.accepted, true)) return;
  for (auto& [number, route] : routes_)
    if (route.link == &link) pass_on(route, std::exchange(route.held, {}), Periodic::kHello);
}

void Forwarder::sweep(Instant now) {
  next_sweep_ = now + (is_relay() ? kRelaySweepInterval : kSweepInterval);
  std::map<std::tuple<SwarmId, std::uint64_t, const Link*>, bool> moved;
  for (auto entry = routes_.begin(); entry != routes_.end();) {
    Route& route = entry->second;
    const Destination& destination = route.destination;
    const auto [known, added] =
        moved.try_emplace({destination.swarm, destination.term, route.link});
    if (added) known->second = hooks_.has_moved(destination);
    if (known->second || route.link->failure) {
      hooks_.on_closed(route.peer, destination);
      entry = close(entry);
      continue;
    }
    route.link->used = now;
    if (now - route.last_reply >= (route.reply_due ? kBusyKeepalive : kIdleKeepalive)) {
      route.last_reply = now;
      hooks_.keep_alive(route.peer);
    }
    ++entry;
  }
  for (auto entry = links_.begin(); entry != links_.end();) {
    Link& link = entry->second;
    if (!link.failure && now - link.used < kLinkIdleTimeout) {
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
    if (!entry.second.replies.empty()) return true;
    const int events = entry.second.socket.events();
    return (events & ZMQ_POLLIN) != 0 || ((events & ZMQ_POLLOUT) != 0) != entry.second.connected;
  });
}

Instant Forwarder::next_retry() const {
  Instant next = routes_.empty() ? Instant::never() : next_sweep_;
  for (const auto& [owner, link] : links_) next = std::min(next, link.batch.due());
  return next;
}

}  // namespace waggle
