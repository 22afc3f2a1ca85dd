#include "runtime/io/sockets/zmq_coordinator.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <iterator>
#include <optional>
#include <utility>

#include <unistd.h>

#include "base/check.h"
#include "capnp/codec.h"
#include "protocol/compressed_frame.h"
#include "runtime/io/limits.h"
#include "runtime/io/system_clock.h"

namespace waggle {

namespace {

constexpr Millis kRetryInterval{5};
constexpr Millis kLinkRetryInterval{1};  // a link carries the replies to many clients
constexpr int kBindTriesMax = 400;
constexpr std::size_t kBulkFrameBytes = std::size_t{2} << 10;
constexpr std::size_t kBulkBytesPerTurn = std::size_t{32} << 10;
constexpr std::size_t kHeardMax = 65'536;    // of what peers cause
constexpr std::uint64_t kFramesInVain = 64;  // thrown away frames that count as one
// What subscribers send is short: a topic, and ZMTP's handshake.
constexpr std::int64_t kSubscriptionBytesMax = 1'024;
constexpr std::size_t kLostMax = limits::kSessions;
constexpr std::string_view kNonceTopic = "\xffwaggle-nonce:";
constexpr std::size_t kNonceDigits = 16;
constexpr std::string_view kRemotePeerPrefix = "zmq:";

std::optional<Nonce> nonce_of(std::string_view topic) {
  if (!topic.starts_with(kNonceTopic)) return std::nullopt;
  const std::string_view digits = topic.substr(kNonceTopic.size());
  if (digits.size() != kNonceDigits) return std::nullopt;
  std::uint64_t value = 0;
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
  if (error != std::errc() || end != digits.data() + digits.size()) return std::nullopt;
  return Nonce(value);
}

// Routing ids are any bytes; in a name they are written in hexadecimal.
PeerId peer_of(std::string_view routing_id) {
  return PeerId(std::string(kRemotePeerPrefix) + hex_of(routing_id));
}

// A forwarded client is named after its link and its number on it.
PeerId peer_of(std::string_view routing_id, std::uint64_t client) {
  return PeerId(peer_of(routing_id).value() + '/' + hex_of(encode_reply_header(client)));
}

// Decodes hexadecimal digits up to the first '/'.
std::string bytes_of_hex(std::string_view hex) {
  const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  std::string bytes;
  for (std::size_t i = 0; i + 1 < hex.size() && hex[i] != '/'; i += 2)
    bytes += static_cast<char>(digit(hex[i]) * 16 + digit(hex[i + 1]));
  return bytes;
}

// Empty: it is no name of a remote peer.
std::string routing_id_of(const PeerId& peer) {
  const std::string_view name = peer.value();
  return name.starts_with(kRemotePeerPrefix) ? bytes_of_hex(name.substr(kRemotePeerPrefix.size()))
                                             : std::string();
}

std::string reply_header_of(const PeerId& peer) {
  const std::string_view name = peer.value();
  const std::size_t slash = name.find('/');
  return slash == std::string_view::npos ? std::string() : bytes_of_hex(name.substr(slash + 1));
}

bool is_ipv6(const Endpoint& endpoint) {
  return endpoint.host.starts_with('[');
}

// What one of several sources may take of `left`: half, so that none starves the others.
std::size_t share(std::size_t left) {
  return (left + 1) / 2;
}

}  // namespace

std::string nonce_topic(Nonce nonce) {
  return std::string(kNonceTopic) + to_hex(nonce.value());
}

// ---- opening -----------------------------------------------------------------------------------

Result<std::unique_ptr<ZmqCoordinatorTransport>> ZmqCoordinatorTransport::open(
    const ZmqContext& context, const Options& options) {
  Result<Socket> router =
      Socket::open(context, zmq::socket_type::router,
                   {.send_high_water = options.peer_send_messages,
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes),
                    .ipv6 = is_ipv6(options.listen)});
  if (!router) return std::unexpected(std::move(router.error()));
  router->set(zmq::sockopt::router_mandatory, 1);
  router->set(zmq::sockopt::router_handover, 0);
  if (options.key != nullptr) router->serve_curve(*options.key, std::string(kZapDomain));
  if (Status bound = router->bind(options.listen); !bound) {
    return std::unexpected(std::move(bound.error()));
  }
  auto guard = std::make_unique<ConnectionGuard>(context, options.key != nullptr);
  if (Status watched = guard->watch(*router); !watched) {
    router->close();
    return std::unexpected(std::move(watched.error()));
  }
  return std::unique_ptr<ZmqCoordinatorTransport>(
      new ZmqCoordinatorTransport(context, options, std::move(guard), std::move(*router)));
}

ZmqCoordinatorTransport::ZmqCoordinatorTransport(const ZmqContext& context, const Options& options,
                                                 std::unique_ptr<ConnectionGuard> guard,
                                                 Socket router)
    : context_(context),
      options_(options),
      guard_(std::move(guard)),
      router_(std::move(router)),
      endpoint_(options.listen) {
  if (endpoint_.kind == Endpoint::Kind::kTcp) endpoint_.port = router_.bound_port();
}

ZmqCoordinatorTransport::~ZmqCoordinatorTransport() {
  attach(nullptr);
}

// ---- waiting -----------------------------------------------------------------------------------

void ZmqCoordinatorTransport::attach(FdWatch* watch) {
  const auto each_fd = [this](auto&& tell) {
    tell(router_.fd());
    for (const auto& [swarm, channel] : channels_) tell(channel.socket.fd());
    if (options_.local != nullptr) tell(options_.local->fd());
  };
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->forget(fd); });
  watch_ = watch;
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->watch(fd); });
}

bool ZmqCoordinatorTransport::has_work() {
  if (!own_.empty() || !in_line_.empty() || !disconnected_.empty()) return true;
  if (options_.local != nullptr && options_.local->has_work()) return true;
  const auto holds_a_message = [](Socket& socket) {
    return socket.may_receive() && (socket.events() & ZMQ_POLLIN) != 0;
  };
  if (holds_a_message(router_)) return true;
  return std::ranges::any_of(channels_,
                             [&](auto& channel) { return holds_a_message(channel.second.socket); });
}

void ZmqCoordinatorTransport::spoke(int fd) {
  if (router_.fd() == fd) router_.spoke();
  for (auto& [swarm, channel] : channels_)
    if (channel.socket.fd() == fd) channel.socket.spoke();
}

// Without a loop nobody says that a descriptor spoke, so every socket is looked at.
bool ZmqCoordinatorTransport::worth_a_look(const Socket& socket) const {
  return watch_ == nullptr || socket.may_receive();
}

// ---- receiving ---------------------------------------------------------------------------------

void ZmqCoordinatorTransport::receive(std::vector<Event>& events, std::size_t max) {
  retry();
  static_cast<void>(take_in());
  report_disconnected();
  const std::size_t end = events.size() + max;
  while (!own_.empty() && events.size() < end) {
    events.push_back(std::move(own_.front()));
    own_.pop_front();
  }
  receive_local(events, share(end - events.size()));
  give(events, end - events.size());
}

bool ZmqCoordinatorTransport::take_in() {
  bool more = false;
  for (auto& [swarm, channel] : channels_) {
    if (worth_a_look(channel.socket)) take_channel(swarm, channel);
    more = more || channel.socket.may_receive();
  }
  if (worth_a_look(router_)) take_router();
  return more || router_.may_receive();
}

void ZmqCoordinatorTransport::receive_local(std::vector<Event>& events, std::size_t max) {
  if (options_.local != nullptr) options_.local->take(events, max);
}

// False: nobody who is let in sent it. Asked for each frame, since a
// connection outlives the end of its key's authorization.
bool ZmqCoordinatorTransport::admits(const Frame& frame, IdentityPtr& who) {
  if (options_.key == nullptr) return true;
  who = options_.admission->find(frame.user_id());
  if (who != nullptr) return true;
  ++counters_.nobody;
  guard_->in_vain(frame.connection());
  return false;
}

void ZmqCoordinatorTransport::take_router() {
  Frame id;
  bool more = false;
  for (std::size_t left = FrameInbox::kAtOnce; left > 0 && router_.receive(id, more); --left) {
    Frame frame;
    PeerId peer = peer_of(id.bytes());
    lost_.erase(peer);
    ++counters_.frames_in;
    if (more && ignores(peer)) {
      if (router_.receive(frame, more) && more) router_.discard_rest();
      // Reading what is thrown away costs the others. Who goes on for long is ended.
      if (++counters_.ignored % kFramesInVain == 0) guard_->in_vain(frame.connection());
      continue;
    }
    if (!more || !router_.receive(frame, more) || more) {
      if (more && take_forwarded(id.bytes(), frame)) continue;
      const std::uint64_t frames = 1 + (more ? router_.discard_rest() : 0);
      ++counters_.multipart;
      if (IdentityPtr who; !admits(frame, who) || own_.size() >= kHeardMax) continue;
      own_.push_back(
          Malformed{std::move(peer),
                    Error{Code::kRejected, "received a message of " + std::to_string(frames) +
                                               " frames; expected one frame"}});
      continue;
    }
    put(std::move(peer), std::move(frame), std::nullopt);
  }
}

// Returns false, and leaves the rest of the message unread, if `header` is not from a node's link.
bool ZmqCoordinatorTransport::take_forwarded(std::string_view routing_id, const Frame& header) {
  if (!options_.accepts_links) return false;
  if (options_.key != nullptr && !options_.admission->is_node(header.user_id())) return false;
  Result<LinkHeader> sender = decode_link_header(header.bytes());
  if (!sender) return false;
  Frame frame;
  bool more = false;
  PeerId peer = peer_of(routing_id, sender->client);
  if (router_.receive(frame, more) && more) {
    router_.discard_rest();
    ++counters_.multipart;
  } else if (sender->gone) {
    if (const auto queue = queues_.find(peer); queue != queues_.end()) forget_queue(queue);
    disconnected_.insert(std::move(peer));
  } else if (ignores(peer)) {
    ++counters_.ignored;
  } else {
    lost_.erase(peer);
    put(std::move(peer), std::move(frame), *std::move(sender));
  }
  return true;
}

void ZmqCoordinatorTransport::put(PeerId peer, Frame frame, std::optional<LinkHeader> forwarded) {
  counters_.bytes_in += frame.size();
  const int connection = frame.connection();
  const auto [entry, added] = inboxes_.try_emplace(peer);
  Inbox& inbox = entry->second;
  if (added) {
    in_line_.push_back(std::move(peer));
    inbox.forwarded = std::move(forwarded);
  }
  if (inbox.frames.put(std::move(frame), options_.peer_inbox_bytes)) return;
  ++counters_.overflowed;
  // An agent never sends so much before it is answered. Whoever goes on is ended, unless other
  // clients share its connection.
  if (++inbox.overflowed % kFramesInVain == 0 && !inbox.forwarded) guard_->in_vain(connection);
}

// Takes a few frames from each peer, longest waiting first. Large frames share a budget per
// turn, so that a small request does not wait for all of them, and replies leave sooner.
void ZmqCoordinatorTransport::give(std::vector<Event>& events, std::size_t max) {
  const std::size_t end = events.size() + max;
  std::size_t bulk_bytes = 0;
  std::vector<PeerId> passed_over;
  for (std::size_t peers = in_line_.size(); peers > 0 && events.size() < end; --peers) {
    PeerId peer = std::move(in_line_.front());
    in_line_.pop_front();
    const auto inbox = inboxes_.find(peer);
    if (inbox == inboxes_.end()) continue;
    FrameInbox& frames = inbox->second.frames;
    std::size_t given = 0;
    for (; given < limits::kFramesOfPeer && !frames.empty() && events.size() < end; ++given) {
      if (const std::size_t size = frames.next_size(); size > kBulkFrameBytes) {
        if (bulk_bytes >= kBulkBytesPerTurn) break;
        bulk_bytes += size;
      }
      give_frame(peer, inbox->second, events);
    }
    if (frames.empty()) {
      inboxes_.erase(inbox);
    } else if (given == 0) {
      passed_over.push_back(std::move(peer));
    } else {
      in_line_.push_back(std::move(peer));
    }
  }
  in_line_.insert(in_line_.begin(), std::make_move_iterator(passed_over.begin()),
                  std::make_move_iterator(passed_over.end()));
}

void ZmqCoordinatorTransport::give_frame(const PeerId& peer, Inbox& inbox,
                                         std::vector<Event>& events) {
  const Frame frame = inbox.frames.take();
  IdentityPtr who;
  if (inbox.forwarded) {
    who = inbox.forwarded->token;
    if (who == nullptr && options_.key != nullptr) {
      who = options_.admission->find(inbox.forwarded->user_id);
      if (who == nullptr) return refuse_forwarded(peer, frame);
    }
  } else if (!admits(frame, who) || (diversion_ && diversion_(peer, frame))) {
    return;
  }
  Result<Message> message = frame.size() > limits::kFrameBytes
                                ? failed(Code::kRejected, "the frame exceeds the size limit")
                                : decode_from_agent(frame.bytes());
  if (message) {
    events.push_back(Received{peer, make_message(std::move(*message)), std::move(who),
                              expanded_size(frame.bytes())});
  } else {
    ++counters_.malformed;
    events.push_back(Malformed{peer, std::move(message.error())});
  }
}

// The forwarding node has admitted the key, so no failed handshake tells the client why it gets no
// answer.
void ZmqCoordinatorTransport::refuse_forwarded(const PeerId& peer, const Frame& frame) {
  ++counters_.nobody;
  const Result<Message> message = decode_from_agent(frame.bytes());
  if (!message || !std::holds_alternative<Hello>(*message)) return;
  send_to({peer, make_message(Refused{
                     Code::kDenied, 0,
                     "this key is not authorized on the node that owns the swarm; give every node "
                     "the same authorized keys, then send them SIGHUP"})});
}

// Bound: one entry a peer that was ignored of late; those whose time is over go with the next one.
void ZmqCoordinatorTransport::ignore(const IgnorePeer& ignore) {
  const Instant now = monotonic_now();
  std::erase_if(ignored_, [&](const auto& entry) { return now >= entry.second; });
  ignored_[ignore.peer] = now + Millis{ignore.millis};
  if (const auto inbox = inboxes_.find(ignore.peer); inbox != inboxes_.end() && ignore.millis > 0) {
    counters_.ignored += inbox->second.frames.size();
    inbox->second.frames.clear();
  }
}

bool ZmqCoordinatorTransport::ignores(const PeerId& peer) {
  if (ignored_.empty()) return false;
  const auto found = ignored_.find(peer);
  if (found == ignored_.end()) return false;
  if (monotonic_now() < found->second) return true;
  ignored_.erase(found);
  return false;
}

void ZmqCoordinatorTransport::take_channel(const SwarmId& swarm, Channel& channel) {
  Frame frame;
  bool more = false;
  const auto came_back = [&] {
    if (std::exchange(channel.nonce_awaited, false)) own_.push_back(Subscribed{swarm, {}});
  };
  std::size_t left = FrameInbox::kAtOnce;
  for (; left > 0 && channel.socket.receive(frame, more); --left) {
    if (more) channel.socket.discard_rest();
    const std::string_view bytes = frame.bytes();
    if (more || bytes.empty() || (bytes.front() != 0 && bytes.front() != 1)) {
      ++counters_.upstream;
      continue;
    }
    if (bytes.front() == 0) continue;  // an unsubscription
    ++counters_.subscriptions;
    guard_->in_vain(frame.connection());
    if (const std::optional<Nonce> nonce = nonce_of(bytes.substr(1))) {
      channel.nonce_awaited = false;
      own_.push_back(Subscribed{swarm, *nonce});
    } else if (bytes.size() == 1) {
      came_back();
      channel.nonce_awaited = true;
    }
  }
  if (left > 0) came_back();  // both come together
}

// ---- sending -----------------------------------------------------------------------------------

void ZmqCoordinatorTransport::send(const Send& send) {
  if (const auto* to = std::get_if<SendTo>(&send)) {
    send_to(*to);
  } else if (const auto* all = std::get_if<Broadcast>(&send)) {
    broadcast(*all);
  } else if (const auto* channel = std::get_if<OpenChannel>(&send)) {
    open_channel(*channel);
  } else if (const auto* closed = std::get_if<CloseChannel>(&send)) {
    close_channel(closed->swarm);
  } else if (const auto* drop = std::get_if<DropPeer>(&send)) {
    drop_peer(drop->peer);
  } else if (const auto* peer = std::get_if<IgnorePeer>(&send)) {
    ignore(*peer);
  } else {
    WAGGLE_CHECK(false, "an agent's action at a coordinator");
  }
}

const Frame* ZmqCoordinatorTransport::encoded(const MessagePtr& message) {
  if (encoded_message_ != message) {
    const std::string bytes = encode(*message);
    encoded_message_ = message;
    encoded_fits_ = bytes.size() <= limits::kFrameBytes;
    encoded_frame_ = encoded_fits_ ? Frame(bytes) : Frame();
    ++counters_.encoded;
  }
  if (encoded_fits_) return &encoded_frame_;
  ++counters_.dropped;
  return nullptr;
}

void ZmqCoordinatorTransport::send_to(const SendTo& send) {
  if (is_local(send.peer)) {
    if (options_.local != nullptr) options_.local->deliver(send.peer, send.message);
    return;
  }
  if (lost_.contains(send.peer) || disconnected_.contains(send.peer)) {
    ++counters_.dropped;
    return;
  }
  const Frame* frame = encoded(send.message);
  if (frame == nullptr) return;
  Frame compressed;
  if (send.compression != Packing::kNone) {
    compressed = Frame(compress_frame(std::string(frame->bytes()), send.compression));
    frame = &compressed;
  }
  send_remote(send.peer, urgency_of(*send.message), *frame);
}

void ZmqCoordinatorTransport::send_encoded(const PeerId& peer, const Frame& frame) {
  if (is_local(peer)) {
    if (Result<Message> message = decode(frame.bytes()))
      send_to({peer, make_message(*std::move(message))});
  } else if (lost_.contains(peer) || disconnected_.contains(peer)) {
    ++counters_.dropped;
  } else {
    send_remote(peer, Urgency::kResult, frame);
  }
}

void ZmqCoordinatorTransport::send_remote(const PeerId& peer, Urgency urgency, const Frame& frame) {
  // What is queued goes first.
  if (queues_.contains(peer)) return enqueue(peer, {}, urgency, frame);
  Address address{routing_id_of(peer), reply_header_of(peer)};
  const int error = send_frame(address, frame);
  if (error == EAGAIN) {
    enqueue(peer, std::move(address), urgency, frame);
  } else if (error != 0) {
    ++counters_.dropped;
    disconnected_.insert(peer);
  }
}

int ZmqCoordinatorTransport::send_frame(const Address& address, Frame frame) {
  if (address.routing_id.empty()) return EHOSTUNREACH;
  // With ROUTER_MANDATORY the id's frame is refused when the peer is full or gone; behind an
  // accepted id the frame is always taken.
  if (const int error = router_.send(address.routing_id, true); error != 0) {
    return error == EAGAIN ? EAGAIN : EHOSTUNREACH;
  }
  if (!address.reply_header.empty() && router_.send(address.reply_header, true) != 0)
    return EHOSTUNREACH;
  const std::size_t size = frame.size();
  if (const int error = router_.send(frame); error != 0) return EHOSTUNREACH;
  ++counters_.frames_out;
  counters_.bytes_out += size;
  return 0;
}

void ZmqCoordinatorTransport::broadcast(const Broadcast& send) {
  const auto channel = channels_.find(send.swarm);
  const Frame* frame = encoded(send.message);
  if (frame == nullptr) return;
  if (channel == channels_.end()) {
    ++counters_.dropped;
    return;
  }
  Frame copy = *frame;
  if (channel->second.socket.send(copy) != 0) {
    ++counters_.dropped;
    return;
  }
  ++counters_.broadcasts;
  counters_.broadcast_bytes += frame->size();
}

// ---- slow peers --------------------------------------------------------------------------------

ZmqCoordinatorTransport::Urgency ZmqCoordinatorTransport::urgency_of(const Message& message) {
  if (std::holds_alternative<DeltaChunk>(message)) return Urgency::kChunk;
  if (std::holds_alternative<SubmitResult>(message) ||
      std::holds_alternative<QueryResult>(message) ||
      std::holds_alternative<CompactResult>(message))
    return Urgency::kResult;
  if (std::holds_alternative<StateRequest>(message) ||
      std::holds_alternative<OfferResult>(message) || std::holds_alternative<SyncReport>(message))
    return Urgency::kRound;
  return Urgency::kControl;
}

std::deque<Frame>* ZmqCoordinatorTransport::Queue::first() {
  const auto found =
      std::ranges::find_if(frames, [](const auto& of_urgency) { return !of_urgency.empty(); });
  return found == frames.end() ? nullptr : &*found;
}

void ZmqCoordinatorTransport::enqueue(const PeerId& peer, Address address, Urgency urgency,
                                      Frame frame) {
  const auto [entry, added] = queues_.try_emplace(peer);
  Queue& queue = entry->second;
  if (added) {
    queue.address = std::move(address);
    ++counters_.peers_queued;
  }
  const std::size_t size = frame.size();
  if (queue.bytes + size > options_.peer_queue_bytes) {
    ++counters_.dropped;
    forget_queue(entry);
    lose(peer);
    return;
  }
  queue.frames[static_cast<std::size_t>(urgency)].push_back(std::move(frame));
  queue.bytes += size;
  counters_.bytes_queued += size;
  ++counters_.queued;
  if (added) {
    const bool link = !queue.address.reply_header.empty();
    const Millis interval = link ? kLinkRetryInterval : kRetryInterval;
    next_retry_ = std::min(next_retry_, monotonic_now() + interval);
  }
  if (counters_.bytes_queued > options_.all_queue_bytes) {
    const auto largest =
        std::ranges::max_element(queues_, {}, [](const auto& each) { return each.second.bytes; });
    const PeerId slowest = largest->first;
    forget_queue(largest);
    lose(slowest);
  }
}

void ZmqCoordinatorTransport::retry() {
  if (next_retry_ == Instant::never() || monotonic_now() < next_retry_) return;
  const bool waits = bind_again();
  Millis interval = kRetryInterval;
  for (auto entry = queues_.begin(); entry != queues_.end();) {
    Queue& queue = entry->second;
    int error = 0;
    while (std::deque<Frame>* frames = error == 0 ? queue.first() : nullptr) {
      const std::size_t size = frames->front().size();
      error = send_frame(queue.address, frames->front());
      if (error == 0) {
        if (!queue.address.reply_header.empty()) interval = kLinkRetryInterval;
        frames->pop_front();
        queue.bytes -= size;
        counters_.bytes_queued -= size;
      }
    }
    const auto here = entry++;
    if (error == EAGAIN) continue;
    const PeerId peer = here->first;
    forget_queue(here);
    if (error != 0) disconnected_.insert(peer);
  }
  next_retry_ = queues_.empty() && !waits ? Instant::never() : monotonic_now() + interval;
}

void ZmqCoordinatorTransport::forget_queue(Queues::iterator queue) {
  for (const auto& of_urgency : queue->second.frames) counters_.dropped += of_urgency.size();
  counters_.bytes_queued -= queue->second.bytes;
  --counters_.peers_queued;
  queues_.erase(queue);
}

// PeerLost ends the session, so it must follow the peer's last messages. One of them may be the
// goodbye that releases its claims.
void ZmqCoordinatorTransport::report_disconnected() {
  std::erase_if(disconnected_, [this](const PeerId& peer) {
    if (inboxes_.contains(peer)) return false;
    lose(peer);
    return true;
  });
}

void ZmqCoordinatorTransport::lose(const PeerId& peer) {
  // Bound: past it a lost peer may be reported twice, which its reader ignores.
  if (lost_.size() >= kLostMax) lost_.clear();
  if (!lost_.insert(peer).second) return;
  ++counters_.peers_lost;
  own_.push_back(PeerLost{peer});
}

void ZmqCoordinatorTransport::drop_peer(const PeerId& peer) {
  if (is_local(peer)) {
    if (options_.local != nullptr) options_.local->drop(peer);
    return;
  }
  if (const auto queue = queues_.find(peer); queue != queues_.end()) forget_queue(queue);
  disconnected_.erase(peer);
  lost_.erase(peer);
}

// ---- channels ----------------------------------------------------------------------------------

void ZmqCoordinatorTransport::open_channel(const OpenChannel& send) {
  const auto [entry, added] = channels_.try_emplace(send.swarm);
  Channel& channel = entry->second;
  if (added) {
    Result<Socket> socket = bind_channel(send.swarm, send.wanted);
    if (!socket) {
      channels_.erase(entry);
      own_.push_back(ChannelFailed{send.swarm, std::move(socket.error().text)});
      return;
    }
    channel.socket = std::move(*socket);
    const bool tcp = endpoint_.kind == Endpoint::Kind::kTcp;
    channel.text = channel_text(
        *channel_endpoint(endpoint_, send.swarm, tcp ? channel.socket.bound_port() : 0));
    if (watch_ != nullptr) watch_->watch(channel.socket.fd());
  }
  own_.push_back(ChannelOpened{send.swarm, channel.text});
}

void ZmqCoordinatorTransport::close_channel(const SwarmId& swarm) {
  const auto channel = channels_.find(swarm);
  if (channel == channels_.end()) return;
  // libzmq closes in the background and leaves the file, which would block an immediate reopening.
  if (endpoint_.kind == Endpoint::Kind::kIpc && !endpoint_.path.starts_with('@') &&
      !channel->second.bind_again)
    ::unlink(channel_endpoint(endpoint_, swarm, 0)->path.c_str());
  const int fd = channel->second.socket.fd();
  if (watch_ != nullptr) watch_->forget(fd);
  channels_.erase(channel);
  guard_->forget(fd);
}

void ZmqCoordinatorTransport::shut_out(const SwarmId& swarm) {
  for (auto& [id, channel] : channels_) {
    if ((!swarm.empty() && id != swarm) || channel.bind_again) continue;
    channel.bind_again = channel.socket.bound_endpoint();
    channel.bind_tries = 0;
    channel.socket.unbind(*channel.bind_again);
    next_retry_ = std::min(next_retry_, monotonic_now() + kRetryInterval);
  }
}

// To the same address, since agents that lost the connection dial that one. libzmq gives it up a
// moment after unbind().
bool ZmqCoordinatorTransport::bind_again() {
  bool waits = false;
  std::vector<SwarmId> moved;
  for (auto& [id, channel] : channels_) {
    if (!channel.bind_again) continue;
    const Result<Endpoint> endpoint = parse_listen(*channel.bind_again, true);
    if (endpoint && channel.socket.bind(*endpoint)) {
      channel.bind_again.reset();
    } else if (++channel.bind_tries < kBindTriesMax) {
      waits = true;
    } else {
      moved.push_back(id);  // somebody else has it
    }
  }
  for (const SwarmId& id : moved) {
    close_channel(id);
    open_channel(OpenChannel{id, {}});
  }
  return waits;
}

Result<Socket> ZmqCoordinatorTransport::bind_channel(const SwarmId& swarm,
                                                     const std::string& wanted) {
  Result<Socket> socket = Socket::open(context_, zmq::socket_type::xpub,
                                       {.send_high_water = options_.channel_messages,
                                        .frame_bytes_max = kSubscriptionBytesMax,
                                        .ipv6 = is_ipv6(endpoint_)});
  if (!socket) return socket;
  // Every subscription is told, also one that another peer has already.
  socket->set(zmq::sockopt::xpub_verbose, 1);
  if (options_.key != nullptr) socket->serve_curve(*options_.key, zap_domain(swarm));

  std::vector<std::uint16_t> ports;
  if (endpoint_.kind == Endpoint::Kind::kTcp) {
    const std::uint16_t low = options_.channel_port_low;
    const std::uint16_t high = std::max(low, options_.channel_port_high);
    const std::uint16_t before = channel_port(wanted);
    if (before != 0 && (low == 0 || (low <= before && before <= high))) ports.push_back(before);
    if (low == 0) {
      ports.push_back(0);
    } else {
      for (std::uint32_t port = low; port <= high; ++port) {
        ports.push_back(static_cast<std::uint16_t>(port));
      }
    }
  } else {
    ports.push_back(0);
  }
  std::string text;
  for (const std::uint16_t port : ports) {
    const Result<Endpoint> endpoint = channel_endpoint(endpoint_, swarm, port);
    if (!endpoint) return std::unexpected(endpoint.error());
    const Status bound = socket->bind(*endpoint);
    if (bound) {
      if (Status watched = guard_->watch(*socket); !watched)
        return std::unexpected(std::move(watched.error()));
      return socket;
    }
    text = bound.error().text;
  }
  if (ports.size() > 2) {
    text = "no free port from " + std::to_string(ports.front()) + " to " +
           std::to_string(ports.back()) + " for the broadcasts of swarm '" + swarm.value() +
           "'; widen coordinator.broadcast_ports. Last error: " + text;
  }
  return failed(Code::kUnavailable, std::move(text));
}

}  // namespace waggle
