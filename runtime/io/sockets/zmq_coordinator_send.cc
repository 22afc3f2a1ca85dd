// Sends messages to single peers, queues them for slow ones, and reports peers that are lost.

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "capnp/codec.h"
#include "protocol/messages/compressed_frame.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/updates.h"
#include "runtime/io/sockets/peer_names.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr std::uint64_t kNoticeSubject = UINT64_MAX;
constexpr std::size_t kLostMax = limits::kSessions;

}  // namespace

void ZmqCoordinatorTransport::send(const Send& send) {
  if (const auto* to = get_if<SendTo>(&send)) {
    send_to(*to);
  } else if (const auto* all = get_if<Broadcast>(&send)) {
    broadcast(*all);
  } else if (const auto* channel = get_if<OpenChannel>(&send)) {
    open_channel(*channel);
  } else if (const auto* closed = get_if<CloseChannel>(&send)) {
    close_channel(closed->swarm);
  } else if (const auto* drop = get_if<DropPeer>(&send)) {
    drop_peer(drop->peer);
  } else if (const auto* peer = get_if<IgnorePeer>(&send)) {
    ignore(*peer);
  } else {
    WAGGLE_CHECK(false, "an agent's action at a coordinator");
  }
}

const Frame* ZmqCoordinatorTransport::encoded(const MessagePtr& message) {
  if (encoded_message_ != message) {
    std::string bytes = encode(*message);
    encoded_message_ = message;
    encoded_fits_ = bytes.size() <= limits::kFrameBytes;
    encoded_frame_ = encoded_fits_ ? Frame::adopt(std::move(bytes)) : Frame();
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
  if (const auto relayed = send.probe ? RelayedPeer::of(send.peer) : std::nullopt;
      relayed && !relays_.probe(relayed->relay))
    disconnected_.insert(send.peer);
  const Frame* frame = encoded(with_channel_password(send.message));
  if (frame == nullptr) return;
  Frame compressed;
  if (send.compression != Packing::kNone) {
    compressed = Frame(compress_frame(std::string(frame->bytes()), send.compression));
    frame = &compressed;
  }
  send_encoded(send.peer, *send.message, *frame);
}

void ZmqCoordinatorTransport::send_encoded(const PeerId& peer, const Message& message,
                                           const Frame& frame) {
  if (lost_.contains(peer) || disconnected_.contains(peer)) {
    ++counters_.dropped;
    return;
  }
  const Instant now = monotonic_now();
  // Relayed broadcasts do not wait for a slow link. The agent fetches what it has missed.
  const bool relayed = is_one_of<StateUpdate, EphemeralUpdate>(message);
  if (const FlowSender* sender = relayed ? flows_.sender_of(peer) : nullptr) {
    const auto* update = get_if<StateUpdate>(&message);
    if (update != nullptr && !sender->keeps_up_with(frame.size()))
      return send_notice(peer, *update);
    if (update == nullptr && sender->congested(now)) return;
  }
  flows_.send(peer, classify(message, frame), now);
}

// An update of no revisions, which shows the agent that it is behind.
void ZmqCoordinatorTransport::send_notice(const PeerId& peer, const StateUpdate& update) {
  StateUpdate notice;
  notice.swarm = update.swarm;
  notice.start = update.start;
  notice.broadcast = update.broadcast;
  notice.epoch = update.epoch;
  notice.from = notice.to = update.to;
  flows_.send(peer, {Frame(encode(std::move(notice))), Lane::kOrdered, kNoticeSubject},
              monotonic_now());
}

void ZmqCoordinatorTransport::send_encoded(const PeerId& peer, const Frame& frame) {
  if (is_local(peer)) {
    if (Result<Message> message = decode(frame.bytes()))
      send_to({peer, make_message(*std::move(message))});
  } else if (lost_.contains(peer) || disconnected_.contains(peer)) {
    ++counters_.dropped;
  } else {
    flows_.send(peer, {frame}, monotonic_now());
  }
}

int ZmqCoordinatorTransport::send_frame(const PeerId& peer, Frame frame) {
  const std::size_t size = frame.size();
  if (const std::optional<RelayedPeer> relayed = RelayedPeer::of(peer)) {
    // A lost relay does not mean a lost peer, which keeps its session while it moves to another.
    const bool taken = relays_.send(*relayed, std::move(frame));
    ++(taken ? counters_.frames_out : counters_.dropped);
    if (taken) counters_.bytes_out += size;
    return 0;
  }
  const std::string routing_id = routing_id_of(peer);
  const std::string reply_header = reply_header_of(peer);
  if (routing_id.empty()) return EHOSTUNREACH;
  // With ROUTER_MANDATORY the id's frame is refused when the peer is full or gone; behind an
  // accepted id the frame is always taken.
  if (const int error = router_.send(routing_id, true); error != 0) {
    return error == EAGAIN ? EAGAIN : EHOSTUNREACH;
  }
  if (!reply_header.empty() && router_.send(reply_header, true) != 0) return EHOSTUNREACH;
  if (const int error = router_.send(frame); error != 0) return EHOSTUNREACH;
  ++counters_.frames_out;
  counters_.bytes_out += size;
  return 0;
}

void ZmqCoordinatorTransport::retry() {
  if (next_retry() == Instant::never()) return;
  const Instant now = monotonic_now();
  flows_.retry(now);
  if (now >= next_retry_) next_retry_ = bind_again() ? now + kRetryInterval : Instant::never();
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
  flows_.forget(peer);
  disconnected_.erase(peer);
  lost_.erase(peer);
}

}  // namespace waggle
