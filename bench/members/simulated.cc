// Plays a relay and all its agents on one link. The members have sessions, but no replicas.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <unistd.h>

#include "base/limits.h"
#include "bench/members/members.h"
#include "capnp/codec.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"
#include "protocol/messages/updates.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/sockets/zmq_socket.h"
#include "runtime/io/system_clock.h"

namespace waggle::bench {
namespace {

constexpr Millis kGreetEvery{500};
constexpr Millis kRepeatJoinAfter{12'000};
constexpr std::chrono::milliseconds kHeartbeatTick{5};

void send_frame(Socket& socket, std::string_view bytes, bool more = false) {
  if (socket.send(bytes, more) != 0) throw std::runtime_error("cannot send on the link");
}

class SimulatedMembers final : public MemberHost {
 public:
  explicit SimulatedMembers(const MemberGroup& group)
      : group_(group),
        coordinator_(value_or_throw(parse_dial(group.endpoint))),
        members_(group.count),
        progress_(group.count) {
    connect();
  }

  void begin_step(const Key& key) override {
    key_ = key;
    for (MemberProgress& member : progress_) member.begin_step();
  }

  void offer(std::size_t index, Offer offer) override {
    offer.hlc = Hlc::of(SystemClock().now().wall_millis, 0);
    members_[index].offer = std::move(offer);
    progress_[index].offered = true;
  }

  void request_task(std::size_t index, ClaimRequest request) override {
    request.session = members_[index].session;
    request.request = RequestId(1);
    send(index, request);
  }

  std::vector<MemberProgress> progress() override { return progress_; }

  void run_until_input() override {
    std::vector<zmq::pollitem_t> items;
    do {
      if (link_->disconnects.next_event()) connect();
      items = {{nullptr, STDIN_FILENO, ZMQ_POLLIN, 0},
               link_->requests.poll_item(),
               link_->broadcasts.poll_item()};
      zmq::poll(items, kHeartbeatTick);
      receive();
      if (monotonic_now() >= link_->greet_at) greet();
      send_heartbeats();
      if (monotonic_now() >= link_->batch.due()) send_batch();
    } while (items.front().revents == 0);
  }

 private:
  struct Member {
    SessionId session;
    Instant join_at{};  // unless it is attached
    Offer offer;
  };
  struct Uplink {
    Socket disconnects;  // must outlive `requests`
    Socket requests;
    Socket broadcasts;
    LinkBatch batch;
    bool accepted = false;
    BroadcastNo heard{};
    Instant greet_at{};
    std::int64_t heartbeat_millis = 0;  // 0: no member has been welcomed yet
    Instant welcomed_at{};
    std::uint64_t heartbeats = 0;
  };

  void connect() {
    const Socket::Options options{.send_high_water = 0, .frame_bytes_max = limits::kFrameBytes};
    if (link_ != nullptr) {
      link_->requests.close_now();
      link_->broadcasts.close_now();
    }
    link_ = std::make_unique<Uplink>();
    link_->requests = value_or_throw(Socket::open(context_, zmq::socket_type::dealer, options));
    link_->broadcasts = value_or_throw(Socket::open(context_, zmq::socket_type::xsub, options));
    link_->disconnects =
        value_or_throw(link_->requests.monitor(context_, ZMQ_EVENT_DISCONNECTED, false));
    value_or_throw(link_->requests.connect(coordinator_));
    for (std::size_t i = 0; i < group_.count; ++i) end_session(i);
  }

  void end_session(std::size_t index) {
    members_[index].session = {};
    members_[index].join_at = {};
    progress_[index].attached = progress_[index].waiting = false;
  }

  void send(std::size_t index, const Message& message) {
    link_->batch.add(
        {encode_link_header({.client = index + 1}), encode(message), periodic_kind(message)},
        group_.count);
    if (link_->batch.full()) send_batch();
  }

  void send_batch() {
    if (link_->batch.bytes() == 0) return;
    send_frame(link_->requests, encode_reply_header(kLinkBatch), true);
    send_frame(link_->requests, link_->batch.take().bytes());
  }

  [[nodiscard]] Incarnation process_of(std::size_t index) const {
    return Incarnation(group_.first + index + 1);
  }

  void greet() {
    const Instant now = monotonic_now();
    link_->greet_at = now + kGreetEvery;
    send_batch();
    const std::string address = "simulated-" + std::to_string(group_.first);
    send_frame(link_->requests, encode_link_header({.greeting = true}), true);
    send_frame(link_->requests, encode_relay_greeting({"relay", address, group_.count}));
    if (!link_->accepted) return;
    // One member goes first, because few hellos can wait for the broadcast socket to open.
    const std::size_t joining = link_->heartbeat_millis == 0 ? 1 : group_.count;
    for (std::size_t i = 0; i < joining; ++i)
      if (!progress_[i].attached && now >= members_[i].join_at) join(i, now);
  }

  void join(std::size_t index, Instant now) {
    Hello hello;
    hello.options.broadcast_results = true;
    hello.swarm = SwarmId("default");
    hello.agent = group_.id(index);
    hello.cursor = cursor_;
    hello.token.fill(1);
    hello.incarnations = {process_of(index)};
    send(index, hello);
    members_[index].join_at = now + kRepeatJoinAfter;
  }

  // Spreads the members' heartbeats evenly over the interval.
  void send_heartbeats() {
    if (link_->heartbeat_millis == 0) return;
    const std::uint64_t due =
        (monotonic_now() - link_->welcomed_at).count * group_.count / link_->heartbeat_millis;
    while (link_->heartbeats < due) {
      const std::size_t i = link_->heartbeats++ % group_.count;
      if (!progress_[i].attached) continue;
      AgentHeartbeat beat{members_[i].session, link_->heartbeats, cursor_, link_->heard, {}, {}};
      beat.incarnations = {process_of(i)};
      beat.oldest_offer = members_[i].offer.hlc;
      if (!has_offer(i)) ++beat.oldest_offer.bits;  // confirms its outcome
      send(i, beat);
    }
  }

  [[nodiscard]] bool has_offer(std::size_t index) const {
    return progress_[index].offered && !progress_[index].settled;
  }

  void receive() {
    Frame header;
    Frame frame;
    bool more = false;
    while (link_->broadcasts.receive(frame, more))
      on_broadcast(value_or_throw(decode(frame.bytes())));
    while (link_->requests.receive(header, more)) {
      const std::optional<std::uint64_t> client = decode_reply_header(header.bytes());
      if (!client || !more || !link_->requests.receive(frame, more))
        throw std::runtime_error("the coordinator does not speak the link protocol");
      if (frame.size() == 0) continue;
      if (*client != kLinkBatch) {
        on_frame(*client, frame.bytes());
        continue;
      }
      for (const LinkBatch::Entry& entry : value_or_throw(LinkBatch::decode(frame.bytes())))
        on_frame(decode_reply_header(entry.header).value_or(kLinkBatch), entry.frame);
    }
  }

  void on_frame(std::uint64_t client, std::string_view frame) {
    if (client > group_.count) throw std::runtime_error("a reply names an unknown client");
    if (client != kLinkItself) return on_reply(client - 1, value_or_throw(decode(frame)));
    const RelayStatus status = value_or_throw(decode_relay_status(frame));
    if (!status.refusal.empty()) throw std::runtime_error(status.refusal);
    link_->accepted = true;
  }

  void on_reply(std::size_t index, const Message& message) {
    if (const auto* refusal = get_if<Refused>(&message)) throw std::runtime_error(refusal->text);
    if (const auto* error = get_if<ErrorReply>(&message)) throw std::runtime_error(error->text);
    if (const auto* welcome = get_if<Welcome>(&message)) return on_welcome(index, *welcome);
    if (const auto* request = get_if<StateRequest>(&message)) return answer(index, *request);
    if (session_of(message) != members_[index].session) return;
    MemberProgress& member = progress_[index];
    if (holds_alternative<NoSession>(message)) end_session(index);
    if (const auto* attached = get_if<Attached>(&message)) {
      member.attached = member.joined = true;
      link_->heard = std::max(link_->heard, attached->broadcast);
    }
    if (const auto* ack = get_if<HeartbeatAck>(&message)) member.waiting = !ack->waiting.empty();
    if (const auto* result = get_if<OfferResult>(&message))
      member.settled |= std::ranges::count(result->outcomes, key_, &OfferOutcome::key) > 0;
  }

  void on_welcome(std::size_t index, const Welcome& welcome) {
    if (std::exchange(link_->heartbeat_millis, welcome.heartbeat_millis) == 0) {
      link_->welcomed_at = monotonic_now();
      cursor_ = {welcome.epoch, welcome.head};
      const Endpoint channel = value_or_throw(broadcast_endpoint(coordinator_, welcome.channel));
      send_frame(link_->broadcasts, kSubscribeToAll);
      link_->broadcasts.dial_with_password_of(welcome.channel);
      value_or_throw(link_->broadcasts.connect(channel));
    }
    members_[index].session = welcome.session;
    members_[index].join_at = monotonic_now() + kRepeatJoinAfter;
    progress_[index].attached = false;
    send_frame(link_->broadcasts, encode_relayed_nonce(welcome.nonce));
  }

  void on_broadcast(const Message& message) {
    if (const auto* beat = get_if<Heartbeat>(&message)) link_->heard = beat->broadcast;
    if (const auto* update = get_if<StateUpdate>(&message)) on_update(*update);
    if (const auto* request = get_if<StateRequest>(&message)) {
      link_->heard = request->broadcast;
      for (std::size_t i = 0; i < group_.count; ++i) answer(i, *request);
    }
  }

  void on_update(const StateUpdate& update) {
    link_->heard = update.broadcast;
    cursor_ = {update.epoch, update.to};
    if (std::ranges::count(update.changes, key_, &Change::key) == 0) return;
    for (std::size_t i = 0; i < group_.count; ++i) {
      progress_[i].changed = progress_[i].attached;
      if (!has_offer(i) || update.settled_offers.empty()) continue;
      progress_[i].settled = std::ranges::binary_search(
          update.settled_offers, offer_tag(group_.id(i), key_, members_[i].offer.hlc), {},
          [](std::uint64_t tag) { return tag & ~kOfferTagOutcome; });
    }
  }

  void answer(std::size_t index, const StateRequest& request) {
    StateResponse response{members_[index].session, request.round, AnswerKind::kSame, {}};
    if (has_offer(index) && request.keys.at(0).key == key_)
      response.answers.push_back({key_, AnswerKind::kOffer, members_[index].offer});
    if (response.session) send(index, response);
  }

  const MemberGroup group_;
  const Endpoint coordinator_;
  const ZmqContext context_;
  std::unique_ptr<Uplink> link_;
  std::vector<Member> members_;
  std::vector<MemberProgress> progress_;
  Cursor cursor_;
  Key key_;
};

}  // namespace

std::unique_ptr<MemberHost> start_simulated_members(const MemberGroup& group) {
  return std::make_unique<SimulatedMembers>(group);
}

}  // namespace waggle::bench
