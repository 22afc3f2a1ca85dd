// Runs the broadcast socket of each swarm: binding, subscriptions and broadcasts.

#include <algorithm>
#include <optional>
#include <utility>

#include <unistd.h>

#include "base/parse_number.h"
#include "protocol/messages/compressed_frame.h"
#include "protocol/messages/updates.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/limits.h"
#include "runtime/io/random.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr std::size_t kSmallBroadcastBytes = std::size_t{8} << 10;
constexpr int kBindTriesMax = 400;
// What subscribers send is short: a topic, and ZMTP's handshake.
constexpr std::int64_t kSubscriptionBytesMax = 1'024;
constexpr std::string_view kNonceTopic = "\xffwaggle-nonce:";
constexpr std::size_t kNonceDigits = 16;

std::optional<Nonce> nonce_of(std::string_view topic) {
  if (!topic.starts_with(kNonceTopic)) return std::nullopt;
  const std::string_view digits = topic.substr(kNonceTopic.size());
  if (digits.size() != kNonceDigits) return std::nullopt;
  const auto value = parse_number<std::uint64_t>(digits, 16);
  return value ? std::optional(Nonce(*value)) : std::nullopt;
}

// Headers and padding take half of a small update. Larger values are compressed one by one.
bool is_worth_compressing(const Message& message, const Frame& frame) {
  const auto* update = get_if<StateUpdate>(&message);
  return update != nullptr && frame.size() >= kPackLeast && frame.size() <= kSmallBroadcastBytes &&
         std::ranges::count(update->changes, Packing::kNone, &Change::packing) == 0;
}

}  // namespace

std::string nonce_topic(Nonce nonce) {
  return std::string(kNonceTopic) + to_hex(nonce.value());
}

void ZmqCoordinatorTransport::take_channel(const SwarmId& swarm, Channel& channel) {
  Frame frame;
  bool more = false;
  const auto came_back = [&] {
    if (std::exchange(channel.nonce_awaited, false)) own_.push_back(Subscribed{swarm, {}});
  };
  // Relays can fill a turn with hellos, and the attachments must keep up with those.
  std::size_t left =
      options_.relays.accepted.empty() ? FrameInbox::kAtOnce : limits::kEventsPerTurn / 2;
  for (; left > 0 && channel.socket.receive(frame, more); --left) {
    if (more) channel.socket.discard_rest();
    const std::string_view bytes = frame.bytes();
    if (const std::optional<Nonce> relayed = decode_relayed_nonce(bytes);
        relayed && !options_.relays.accepted.empty() && own_.size() < limits::kSessions) {
      own_.emplace_back(Subscribed{swarm, *relayed});
      continue;
    }
    if (more || bytes.empty() || (bytes.front() != 0 && bytes.front() != 1)) {
      ++counters_.upstream;
      continue;
    }
    if (bytes.front() == 0) continue;  // an unsubscription
    ++counters_.subscriptions;
    guard_->in_vain(channel.socket.fd(), frame.connection());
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

void ZmqCoordinatorTransport::broadcast(const Broadcast& send) {
  const Frame* frame = encoded(send.message);
  if (frame == nullptr) return;
  if (send.compression == Packing::kNone || !is_worth_compressing(*send.message, *frame))
    return broadcast_encoded(send.swarm, *frame);
  broadcast_encoded(send.swarm,
                    Frame(compress_frame(std::string(frame->bytes()), send.compression)));
}

void ZmqCoordinatorTransport::broadcast_encoded(const SwarmId& swarm, const Frame& frame) {
  const auto channel = channels_.find(swarm);
  if (channel == channels_.end()) {
    ++counters_.dropped;
    return;
  }
  awake_channels_.insert(channel->second.socket.fd());
  // ZeroMQ limits a subscriber's queue in messages, which bounds the bytes only of small ones.
  const auto& unsent = channel->second.unsent_bytes;
  if (*unsent > options_.peer_queue_bytes) guard_->end_stalled(channel->second.socket.fd());
  Frame copy = frame.size() > kSmallBroadcastBytes ? frame.counted_in(unsent) : frame;
  const std::size_t size = copy.size();
  if (channel->second.socket.send(copy) != 0) {
    ++counters_.dropped;
    return;
  }
  ++counters_.broadcasts;
  counters_.broadcast_bytes += size;
}

void ZmqCoordinatorTransport::open_channel(const OpenChannel& send) {
  const auto [entry, added] = channels_.try_emplace(send.swarm);
  Channel& channel = entry->second;
  if (added) {
    if (checks_users_) channel.password = to_hex(random_seed()) + to_hex(random_seed());
    Result<Socket> socket = bind_channel(send.swarm, send.wanted, channel.password);
    if (!socket) {
      channels_.erase(entry);
      channel_errors_[send.swarm] = socket.error().text;
      own_.push_back(ChannelFailed{send.swarm, std::move(socket.error().text)});
      return;
    }
    channel_errors_.erase(send.swarm);
    channel.socket = std::move(*socket);
    channel_fds_[channel.socket.fd()] = entry;
    awake_channels_.insert(channel.socket.fd());
    const bool tcp = endpoint_.kind == Endpoint::Kind::kTcp;
    channel.text = channel_text(
        *channel_endpoint(endpoint_, send.swarm, tcp ? channel.socket.bound_port() : 0));
    if (watch_ != nullptr) watch_->watch(channel.socket.fd());
  }
  own_.push_back(ChannelOpened{send.swarm, channel.text});
}

std::string ZmqCoordinatorTransport::channel_of(const SwarmId& swarm) const {
  const auto channel = channels_.find(swarm);
  return channel == channels_.end() ? std::string() : channel->second.text;
}

// The core never sees the password, because it stores the channel and shows it in its status.
MessagePtr ZmqCoordinatorTransport::with_channel_password(const MessagePtr& message) const {
  const auto* welcome = get_if<Welcome>(message.get());
  if (!checks_users_ || welcome == nullptr) return message;
  for (const auto& [swarm, channel] : channels_) {
    if (channel.text != welcome->channel) continue;
    Welcome complete = *welcome;
    complete.channel = channel.password + '@' + channel.text;
    return make_message(std::move(complete));
  }
  return message;
}

void ZmqCoordinatorTransport::close_channel(const SwarmId& swarm) {
  channel_errors_.erase(swarm);
  const auto channel = channels_.find(swarm);
  if (channel == channels_.end()) return;
  // libzmq closes in the background and leaves the file, which would block an immediate reopening.
  if (endpoint_.kind == Endpoint::Kind::kIpc && !endpoint_.path.starts_with('@') &&
      !channel->second.bind_again)
    ::unlink(channel_endpoint(endpoint_, swarm, 0)->path.c_str());
  const int fd = channel->second.socket.fd();
  if (watch_ != nullptr) watch_->forget(fd);
  channel_fds_.erase(fd);
  awake_channels_.erase(fd);
  channels_.erase(channel);
  guard_->forget(fd);
}

void ZmqCoordinatorTransport::shut_out(const SwarmId& swarm) {
  relays_.drop_revoked();
  for (auto& [id, channel] : channels_) {
    if ((!swarm.empty() && id != swarm) || channel.bind_again) continue;
    channel.bind_again = channel.socket.bound_endpoint();
    channel.bind_tries = 0;
    awake_channels_.insert(channel.socket.fd());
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
    awake_channels_.insert(channel.socket.fd());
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
                                                     const std::string& wanted,
                                                     const std::string& password) {
  Result<Socket> socket = Socket::open(context_, zmq::socket_type::xpub,
                                       {.send_high_water = options_.channel_messages,
                                        .frame_bytes_max = kSubscriptionBytesMax,
                                        .ipv6 = is_ipv6(endpoint_)});
  if (!socket) return socket;
  // Every subscription is told, also one that another peer has already.
  socket->set(zmq::sockopt::xpub_verbose, 1);
  if (options_.key != nullptr) socket->serve_curve(*options_.key, zap_domain(swarm));
  if (!password.empty()) socket->serve_with_password(password);
  // In this order, so that the guard sees the first connection too.
  if (Status watched = guard_->watch(*socket); !watched)
    return std::unexpected(std::move(watched.error()));
  Status bound = bind_to_free_port(*socket, swarm, wanted);
  if (bound) return socket;
  const int fd = socket->fd();
  socket->close();
  guard_->forget(fd);
  return std::unexpected(std::move(bound.error()));
}

Status ZmqCoordinatorTransport::bind_to_free_port(Socket& socket, const SwarmId& swarm,
                                                  const std::string& wanted) const {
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
    const Status bound = socket.bind(*endpoint);
    if (bound) return {};
    text = bound.error().text;
  }
  if (ports.back() != 0) {
    text = "no free port from " + std::to_string(options_.channel_port_low) + " to " +
           std::to_string(ports.back()) + " for the broadcasts of swarm '" + swarm.value() +
           "'; widen coordinator.broadcast_ports. Last error: " + text;
  }
  return failed(Code::kUnavailable, std::move(text));
}

}  // namespace waggle
