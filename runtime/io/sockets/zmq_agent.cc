#include "runtime/io/sockets/zmq_agent.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/limits.h"
#include "capnp/codec.h"
#include "protocol/messages/compressed_frame.h"
#include "runtime/io/random.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"

namespace waggle {

namespace {

constexpr std::size_t kOwnEventsMax = 1'024;
// On a slow link, a second hello would replace the session that the first one is opening.
constexpr Millis kHelloPatience{3'000};
constexpr Millis kSlowJoin{500};
constexpr Millis kSlowHandshake{2'000};

std::vector<Endpoint> seeds_of(const ZmqAgentTransport::Options& options) {
  std::vector<Endpoint> seeds = options.other_nodes;
  seeds.insert(seeds.begin(), options.coordinator);
  return seeds;
}

std::string encode_forwarded(Hello hello) {
  hello.options.forward = true;
  return encode(std::move(hello));
}

Result<MessagePtr> decode_shared(std::string_view bytes) {
  Result<Message> message = decode(bytes);
  if (!message) return std::unexpected(std::move(message.error()));
  return make_message(std::move(*message));
}

// A repeated hello opens a new session. If both answers arrive together, whatever the reader sent
// in the replaced session would cross the link in vain, however large it is.
void drop_replaced_welcomes(std::vector<Event>& events, std::size_t first) {
  SessionId newest;
  for (std::size_t index = events.size(); index-- > first;) {
    const auto* received = get_if<Received>(&events[index]);
    const auto* welcome = get_if<Welcome>(received != nullptr ? received->message.get() : nullptr);
    if (welcome == nullptr) continue;
    if (!newest) newest = welcome->session;
    if (welcome->session != newest)
      events.erase(events.begin() + static_cast<std::ptrdiff_t>(index));
  }
}

}  // namespace

// ---- opening -----------------------------------------------------------------------------------

// A new connection in place of what there was.
Status ZmqAgentTransport::dial() {
  if (dealer_.is_open()) {
    if (watch_ != nullptr) watch_->forget(dealer_.fd());
    dealer_.close_now();
    answers_.clear();
  }
  handshake_.close();
  connection_ = Connection::kNew;
  down_since_ = monotonic_now();
  hello_sent_at_ = Instant::never();
  Result<Socket> dealer =
      Socket::open(context_, zmq::socket_type::dealer,
                   {.send_high_water = options_.send_messages,
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes)});
  if (!dealer) return std::unexpected(std::move(dealer.error()));
  dealer->set(zmq::sockopt::immediate, 1);
  if (options_.keys != nullptr) dealer->dial_curve(*options_.keys);
  handshake_ =
      options_.explain || checks_coordinator() || (locator_.redirected() && !locator_.forwarded())
          ? HandshakeWatch(context_, *dealer, options_.keys != nullptr)
          : HandshakeWatch();
  if (Status connected = dealer->connect(locator_.target()); !connected) {
    dealer->close();
    handshake_.close();
    return connected;
  }
  dealer_ = std::move(*dealer);
  if (watch_ != nullptr) watch_->watch(dealer_.fd());
  return {};
}

Result<std::unique_ptr<ZmqAgentTransport>> ZmqAgentTransport::open(const ZmqContext& context,
                                                                   const Options& options) {
  std::unique_ptr<ZmqAgentTransport> transport(new ZmqAgentTransport(context, options));
  if (Status dialled = transport->dial(); !dialled)
    return std::unexpected(std::move(dialled.error()));
  return transport;
}

ZmqAgentTransport::ZmqAgentTransport(const ZmqContext& context, const Options& options)
    : context_(context),
      options_(options),
      locator_(seeds_of(options)),
      probes_(context, options.keys, options.explain,
              options.default_address && options.keys == nullptr),
      flow_id_(random_seed()) {}

ZmqAgentTransport::~ZmqAgentTransport() {
  hang_up();
}

void ZmqAgentTransport::hang_up() {
  attach(nullptr);
  dealer_.close();
  handshake_.close();
  leave();
}

// ---- waiting -----------------------------------------------------------------------------------

void ZmqAgentTransport::attach(FdWatch* watch) {
  const auto each_fd = [this](auto&& tell) {
    if (dealer_.is_open()) tell(dealer_.fd());
    if (sub_.is_open()) tell(sub_.fd());
  };
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->forget(fd); });
  watch_ = watch;
  probes_.attach(watch);
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->watch(fd); });
}

void ZmqAgentTransport::spoke(int fd) {
  if (sub_.is_open() && sub_.fd() == fd) sub_.spoke();
  if (dealer_.is_open() && dealer_.fd() == fd) dealer_.spoke();
}

Instant ZmqAgentTransport::next_retry() const {
  if (!dealer_.is_open()) return Instant::never();
  return std::min({locator_.next_probe(), locator_.next_path_check(), locator_.next_silence_check(),
                   probes_.next_retry(),
                   connection_ == Connection::kUp ? Instant::never() : dealer_.next_name_check()});
}

bool ZmqAgentTransport::has_work() {
  if (!own_.empty() || !answers_.empty() || !broadcasts_.empty()) return true;
  if (sub_.is_open() && sub_.may_receive() && (sub_.events() & ZMQ_POLLIN) != 0) return true;
  if (!dealer_.is_open()) return false;
  if (probes_.has_work()) return true;
  if (flow_blocked_ && (dealer_.events() & ZMQ_POLLOUT) != 0) return true;
  if (hello_ != nullptr) return (dealer_.events() & (ZMQ_POLLIN | ZMQ_POLLOUT)) != 0;
  // Checked before each sleep, because any call on the socket can consume a disconnect's signal.
  const int events = dealer_.events();
  if ((events & ZMQ_POLLOUT) != 0) {
    if (note_connected() == Connection::kLost) own_.emplace_back(ConnectionChanged{.up = true});
  } else if (connection_ == Connection::kUp) {
    connection_ = Connection::kLost;
    down_since_ = monotonic_now();
    hello_sent_at_ = Instant::never();
    own_.emplace_back(ConnectionChanged{.up = false});
  }
  if (locator_.enabled() && (events & ZMQ_POLLOUT) == 0) {
    const Instant planned = locator_.next_probe();
    locator_.on_disconnected(monotonic_now());
    if (locator_.next_probe() < planned) return true;
  }
  return !own_.empty() || (events & ZMQ_POLLIN) != 0;
}

ZmqAgentTransport::Connection ZmqAgentTransport::note_connected() {
  if (connection_ != Connection::kUp) connecting_took_ = monotonic_now() - down_since_;
  return std::exchange(connection_, Connection::kUp);
}

void ZmqAgentTransport::check_name() {
  if ((dealer_.events() & ZMQ_POLLOUT) == 0)
    return dealer_.check_name(monotonic_now(), down_since_);
  if (note_connected() == Connection::kLost) own_.emplace_back(ConnectionChanged{.up = true});
}

void ZmqAgentTransport::explain_failures() {
  if (const auto failure = handshake_.take(); failure && options_.explain)
    report(failure->code, failure->text);
}

bool ZmqAgentTransport::checks_coordinator() const {
  return options_.default_address && options_.keys == nullptr &&
         locator_.target() == options_.coordinator;
}

// libzmq reconnects by itself, and another user may have taken the port meanwhile.
bool ZmqAgentTransport::needs_check() {
  if (!checks_coordinator()) return false;
  explain_failures();
  return !handshake_.is_checked();
}

bool ZmqAgentTransport::passes_check() {
  const Status trusted = handshake_.check_default_coordinator();
  if (!trusted) report(trusted.error().code, trusted.error().text);
  return trusted.has_value();
}

// Without a loop nobody says that a descriptor spoke, so every socket is looked at.
bool ZmqAgentTransport::worth_a_look(const Socket& socket) const {
  return socket.is_open() && (watch_ == nullptr || socket.may_receive());
}

// ---- receiving ---------------------------------------------------------------------------------

void ZmqAgentTransport::receive(std::vector<Event>& events, std::size_t max) {
  flush_hello();
  if (connection_ != Connection::kUp && dealer_.next_name_check() != Instant::never()) check_name();
  if (flow_blocked_) flush_flow();
  static_cast<void>(take_in());
  if (options_.explain || checks_coordinator()) explain_failures();
  const std::size_t end = events.size() + max;
  while (!own_.empty() && events.size() < end) {
    events.push_back(std::move(own_.front()));
    own_.pop_front();
  }
  give_from(broadcasts_, true, events, (end - events.size() + 1) / 2);
  give_from(answers_, false, events, end - events.size());
  drop_replaced_welcomes(events, end - max);
  if (locator_.enabled() && dealer_.is_open()) search_for_owner();
}

bool ZmqAgentTransport::take_in() {
  if (worth_a_look(sub_)) take_from(sub_, broadcasts_);
  if (worth_a_look(dealer_)) take_from(dealer_, answers_);
  if (!answers_.empty() && needs_check() && !passes_check()) answers_.clear();
  return watch_ != nullptr && (worth_a_look(sub_) || worth_a_look(dealer_));
}

void ZmqAgentTransport::take_from(Socket& socket, FrameInbox& inbox) {
  Frame frame;
  bool more = false;
  for (std::size_t left = FrameInbox::kAtOnce; left > 0 && socket.receive(frame, more); --left) {
    if (more) {
      const std::uint64_t frames = 1 + socket.discard_rest();
      ++counters_.multipart;
      report(Code::kRejected,
             "received a message of " + std::to_string(frames) + " frames; expected one frame");
    } else if (!inbox.put(std::move(frame), options_.inbox_bytes)) {
      ++counters_.overflowed;
    }
  }
}

void ZmqAgentTransport::give_from(FrameInbox& inbox, bool broadcast, std::vector<Event>& events,
                                  std::size_t max) {
  for (; max > 0 && !inbox.empty(); --max) {
    const Frame frame = inbox.take();
    if (frame.size() == 0 && locator_.forwarded()) {
      locator_.on_keepalive(monotonic_now());
      continue;
    }
    ++(broadcast ? counters_.broadcasts_in : counters_.frames_in);
    (broadcast ? counters_.broadcast_bytes_in : counters_.bytes_in) += frame.size();
    if (!broadcast && is_flow_frame(frame.bytes())) {
      give_flow_frame(frame, events);
    } else {
      give_message(message_of(frame, broadcast), broadcast, events);
    }
  }
}

void ZmqAgentTransport::give_message(Result<MessagePtr> message, bool broadcast,
                                     std::vector<Event>& events) {
  if (!message) {
    ++counters_.malformed;
    events.emplace_back(Malformed{{}, std::move(message.error())});
    return;
  }
  if (broadcast) {
    events.emplace_back(BroadcastReceived{std::move(*message)});
    return;
  }
  const auto* welcome = get_if<Welcome>(message->get());
  const bool answers_hello = welcome != nullptr || holds_alternative<Refused>(**message);
  if (answers_hello && hello_sent_at_ != Instant::never()) {
    const Millis took = monotonic_now() - hello_sent_at_;
    locator_.note_round_trip(took);
    // Joining takes several such round trips.
    if (welcome != nullptr && took >= kSlowJoin) events.emplace_back(SlowTransfer{});
  }
  // NoSession answers what was sent before the hello.
  if (!holds_alternative<NoSession>(**message)) hello_sent_at_ = Instant::never();
  if (welcome != nullptr && welcome->session) {
    flow_.open(welcome->session, flow_id_, std::exchange(upload_was_cut_, false));
    flush_flow();
  }
  if (MessagePtr routed = route(std::move(*message))) {
    give_up_nonce(*routed);
    events.emplace_back(Received{{}, std::move(routed)});
  }
}

void ZmqAgentTransport::give_flow_frame(const Frame& frame, std::vector<Event>& events) {
  Result<FlowFrame> decoded = decode_flow_frame(frame.bytes());
  if (!decoded) return give_message(std::unexpected(std::move(decoded.error())), false, events);
  const Instant now = monotonic_now();
  const Flow::Arrival arrival = flow_.receive(*decoded, now);
  flush_flow();
  locator_.on_keepalive(now);
  if (arrival.transfer) {
    locator_.on_transfer(now);
    events.emplace_back(*arrival.transfer);
  }
  if (arrival.message) give_message(decode_shared(*arrival.message), false, events);
}

Result<MessagePtr> ZmqAgentTransport::message_of(const Frame& frame, bool broadcast) {
  if (frame.size() > limits::kFrameBytes)
    return failed(Code::kRejected, "the frame exceeds the size limit");
  if (broadcast && options_.broadcasts != nullptr) return options_.broadcasts->message_of(frame);
  return decode_shared(frame.bytes());
}

// ---- failover ----------------------------------------------------------------------------------

void ZmqAgentTransport::search_for_owner() {
  const Instant now = monotonic_now();
  if (const std::optional<NodeProbes::Reply> reply = probes_.receive(now)) on_probe(*reply, now);
  if (now >= locator_.next_path_check()) check_path(now);
  if (locator_.check_silence(now)) ping(now);
  for (const Endpoint& node : locator_.take_due_probes(now))
    probes_.send(node, locator_.probe(), now);
}

void ZmqAgentTransport::check_path(Instant now) {
  if (!options_.explain) static_cast<void>(handshake_.take());
  const bool writable = (dealer_.events() & ZMQ_POLLOUT) != 0;
  if (locator_.check_path(writable ? Reach::kConnected : handshake_.reach(), now))
    own_.emplace_back(Received{{}, move_to_owner()});
}

void ZmqAgentTransport::ping(Instant now) {
  pinged_in_ = flow_.sender.session();
  // A peer without flow control cannot be pinged, and counts as alive.
  if (!pinged_in_) return locator_.on_keepalive(now);
  flow_.sender.ping(now, [this](const Frame& frame) { return write(frame); });
}

void ZmqAgentTransport::on_probe(const NodeProbes::Reply& reply, Instant now) {
  const Result<Refused>& refusal = reply.refusal;
  if (!refusal) {
    if (!locator_.reached()) report(refusal.error().code, refusal.error().text);
  } else if (locator_.on_received(reply.node, *refusal, now)) {
    own_.emplace_back(Received{{}, move_to_owner()});
  } else if (refusal->code == Code::kUnavailable && refusal->owner.empty() &&
             now >= next_outage_report_) {
    // A refusal postpones the core's next hello, so leave time for that hello in between.
    next_outage_report_ = now + Millis{2 * std::min(refusal->retry_millis, kLongestWait.count)};
    own_.emplace_back(Received{{}, make_message(*refusal)});
  }
}

// Follows a redirect. Returns what the core should receive in place of `message`, or null.
MessagePtr ZmqAgentTransport::route(MessagePtr message) {
  if (locator_.on_reply(*message, monotonic_now())) return move_to_owner();
  // Safety: NoSession says that the last request was not applied, but this one may answer the ping.
  if (pinged_in_ && holds_alternative<NoSession>(*message) && session_of(*message) == pinged_in_)
    return move_to_owner();
  if (const auto* welcome = get_if<Welcome>(message.get()); welcome && locator_.forwarded()) {
    // The broadcast socket is as unreachable as the shard. The core then asks for a relay at once.
    Welcome without_channel = *welcome;
    without_channel.channel.clear();
    return make_message(std::move(without_channel));
  }
  const auto* refusal = get_if<Refused>(message.get());
  return refusal != nullptr && !refusal->owner.empty() ? nullptr : std::move(message);
}

// Returns the message that tells the core.
MessagePtr ZmqAgentTransport::move_to_owner() {
  probes_.close_all();
  redial();
  const std::string owner = locator_.owner().text();
  std::string text = "reconnecting to the swarm's owner at " + owner;
  if (locator_.forwarded()) text += " through " + locator_.target().text();
  return make_message(Refused{Code::kUnavailable, 1, text, owner});
}

// ---- sending -----------------------------------------------------------------------------------

void ZmqAgentTransport::send(const Send& send) {
  if (const auto* up = get_if<SendUp>(&send)) {
    holds_alternative<Hello>(*up->message) ? send_hello(*up) : send_up(*up);
  } else if (const auto* channel = get_if<JoinChannel>(&send)) {
    join(*channel);
  } else if (holds_alternative<LeaveChannel>(send)) {
    leave();
  } else if (holds_alternative<Redial>(send)) {
    redial();
  } else {
    WAGGLE_CHECK(false, "a coordinator's action at an agent");
  }
}

void ZmqAgentTransport::send_up(const SendUp& up) {
  FlowSender& sender = flow_.sender;
  if (up.order == SendOrder::kIfIdle && sender.busy()) return flush_flow();
  if (locator_.enabled()) locator_.on_sent(*up.message, monotonic_now());
  Frame frame = Frame::adopt(compress_frame(encode(*up.message), up.compression));
  const std::size_t queued = sender.queued_bytes();
  if (frame.size() > limits::kFrameBytes || queued > limits::kPeerInboxBytes) {
    ++counters_.dropped;
    return;
  }
  const std::uint64_t written = counters_.frames_out;
  Outgoing outgoing = classify(*up.message, std::move(frame));
  if (up.order == SendOrder::kAfterWrites) outgoing.lane = Lane::kOrdered;
  sender.push(std::move(outgoing));
  flush_flow();
  if (!flow_blocked_ || queued > 0 || counters_.frames_out > written) {
    pinged_in_ = {};
    return;
  }
  // There is no connection, or it takes nothing.
  sender.drop_queued();
  flow_blocked_ = false;
  ++counters_.dropped;
}

void ZmqAgentTransport::send_hello(const SendUp& up) {
  const Instant now = monotonic_now();
  const auto& hello = get_as<Hello>(*up.message);
  hello_ = nullptr;  // this one is newer
  pinged_in_ = {};
  locator_.on_sent(hello, now);
  const bool awaited = hello_sent_at_ != Instant::never() && now - hello_sent_at_ < kHelloPatience;
  if (awaited && connecting_took_ >= kSlowJoin) return;
  upload_was_cut_ = upload_was_cut_ || flow_.sender.unfinished();
  flow_.sender = {};
  if (write(Frame(locator_.forwarded() ? encode_forwarded(hello) : encode(hello)))) {
    note_connected();
    hello_sent_at_ = now;
  } else {
    hello_ = up.message;
  }
}

bool ZmqAgentTransport::write(const Frame& frame) {
  if (dealer_.is_open() && needs_check()) {
    if ((dealer_.events() & ZMQ_POLLOUT) == 0) return false;
    if (!passes_check()) return true;  // as if it were lost on the way
  }
  Frame copy = frame;
  if (!dealer_.is_open() || dealer_.send(copy) != 0) return false;
  ++counters_.frames_out;
  counters_.bytes_out += frame.size();
  return true;
}

void ZmqAgentTransport::flush_flow() {
  flow_blocked_ =
      !flow_.sender.flush(monotonic_now(), [this](const Frame& frame) { return write(frame); });
}

void ZmqAgentTransport::flush_hello() {
  if (hello_ == nullptr || !dealer_.is_open() || (dealer_.events() & ZMQ_POLLOUT) == 0) return;
  // A first handshake that took long is the start of a slow join.
  if (counters_.frames_out == 0 && monotonic_now() - down_since_ >= kSlowHandshake)
    own_.emplace_back(SlowTransfer{});
  send_hello({std::exchange(hello_, nullptr)});
}

void ZmqAgentTransport::join(const JoinChannel& channel) {
  leave();
  const Result<Endpoint> endpoint = broadcast_endpoint(dealer_.dialled(), channel.channel);
  if (!endpoint) return report(endpoint.error().code, endpoint.error().text);
  Result<Socket> sub =
      Socket::open(context_, zmq::socket_type::sub,
                   {.send_high_water = 16,  // of subscriptions; there are two
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes)});
  if (!sub) return report(sub.error().code, sub.error().text);
  if (options_.keys != nullptr) sub->dial_curve(*options_.keys);
  if (options_.keys == nullptr) sub->dial_with_password_of(channel.channel);
  // Before it connects, so that both go together. libzmq tells each new peer everything first,
  // since it walks the topics from the shortest prefix on.
  sub->subscribe("");
  sub->subscribe(nonce_topic(channel.nonce));
  if (const Status connected = sub->connect(*endpoint); !connected) {
    return report(connected.error().code, connected.error().text);
  }
  sub_ = std::move(*sub);
  nonce_ = channel.nonce;
  if (options_.broadcasts != nullptr) options_.broadcasts->enter();
  if (watch_ != nullptr) watch_->watch(sub_.fd());
}

void ZmqAgentTransport::leave() {
  if (!sub_.is_open()) return;
  if (watch_ != nullptr) watch_->forget(sub_.fd());
  sub_.close_now();
  broadcasts_.clear();
  if (options_.broadcasts != nullptr) options_.broadcasts->leave();
}

// When the coordinator has read it. An answer to an earlier one may come late.
void ZmqAgentTransport::give_up_nonce(const Message& message) {
  if (const auto* welcome = get_if<Welcome>(&message)) {
    welcomed_ = {welcome->session, welcome->nonce};
  } else if (const auto* attached = get_if<Attached>(&message);
             attached != nullptr && nonce_ && sub_.is_open() &&
             std::pair(attached->session, nonce_) == welcomed_) {
    sub_.unsubscribe(nonce_topic(std::exchange(nonce_, {})));
  }
}

void ZmqAgentTransport::redial() {
  ++counters_.redials;
  hello_ = nullptr;
  if (const Status dialled = dial(); !dialled) report(dialled.error().code, dialled.error().text);
}

// What went wrong on this side; the core tries again on its own timer.
void ZmqAgentTransport::report(Code code, std::string text) {
  if (own_.size() < kOwnEventsMax) own_.push_back(Malformed{{}, Error{code, std::move(text)}});
}

}  // namespace waggle
