// Sends messages to single peers, queues them for slow ones, and reports peers that are lost.

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "capnp/codec.h"
#include "protocol/compressed_frame.h"
#include "protocol/messages/admin.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "runtime/io/sockets/peer_names.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kLinkRetryInterval{1};  // a link carries the replies to many clients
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

ZmqCoordinatorTransport::Urgency ZmqCoordinatorTransport::urgency_of(const Message& message) {
  if (holds_alternative<DeltaChunk>(message)) return Urgency::kChunk;
  if (is_one_of<SubmitResult, QueryResult, CompactResult>(message)) return Urgency::kResult;
  if (is_one_of<StateRequest, OfferResult, SyncReport>(message)) return Urgency::kRound;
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

}  // namespace waggle
