// Reads the peers' frames into their inboxes, and turns them into events in a fair order.

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "capnp/codec.h"
#include "protocol/messages/compressed_frame.h"
#include "protocol/messages/session.h"
#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/limits.h"
#include "runtime/io/sockets/peer_names.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr std::size_t kBulkFrameBytes = std::size_t{2} << 10;
constexpr std::size_t kBulkBytesPerTurn = std::size_t{32} << 10;
// Each turn visits all waiting peers, so the budget grows with their number.
constexpr std::size_t kBulkBytesPerPeer = 256;
constexpr std::size_t kHeardMax = 65'536;    // of what peers cause
constexpr std::uint64_t kFramesInVain = 64;  // thrown away frames that count as one
constexpr std::int64_t kUnknownUserRetryMillis = 100;

// What one of several sources may take of `left`: half, so that none starves the others.
std::size_t share(std::size_t left) {
  return (left + 1) / 2;
}

}  // namespace

void ZmqCoordinatorTransport::receive(std::vector<Event>& events, std::size_t max) {
  retry();
  static_cast<void>(take_in());
  report_disconnected();
  const std::size_t end = events.size() + max;
  while (!own_.empty() && events.size() < end) {
    events.push_back(std::move(own_.front()));
    own_.pop_front();
  }
  if (options_.local != nullptr) options_.local->take(events, share(end - events.size()));
  give(events, end - events.size());
}

bool ZmqCoordinatorTransport::take_in() {
  std::erase_if(awake_channels_, [this](int fd) {
    auto& [swarm, channel] = *channel_fds_.at(fd);
    if (worth_a_look(channel.socket)) take_channel(swarm, channel);
    return !worth_a_look(channel.socket);
  });
  relays_.retry();
  if (worth_a_look(router_)) take_router();
  return router_.may_receive() || std::ranges::any_of(awake_channels_, [this](int fd) {
           return channel_fds_.at(fd)->second.socket.may_receive();
         });
}

// False: nobody who is let in sent it. Asked for each frame, since a
// connection outlives the end of its key's authorization.
bool ZmqCoordinatorTransport::admits(const Frame& frame, IdentityPtr& who) {
  if (options_.key == nullptr) return true;
  who = options_.admission->find(frame.user_id());
  if (who != nullptr) return true;
  ++counters_.nobody;
  guard_->in_vain(router_.fd(), frame.connection());
  return false;
}

// Otherwise it drops the message that begins with `frame`, and tells a client or relay why.
bool ZmqCoordinatorTransport::admits_user(std::string_view routing_id, const Frame& frame,
                                          bool more) {
  const std::uint64_t handshake = frame.handshake();
  if (admitted_.contains(handshake)) return true;
  const Status allowed = options_.users->admit(guard_->user_of(frame));
  if (allowed) {
    if (admitted_.size() >= ConnectionGuard::kConnections) admitted_.clear();
    admitted_.insert(handshake);
    return true;
  }
  ++counters_.nobody;
  guard_->in_vain(router_.fd(), frame.connection());
  const Error& error = allowed.error();
  const bool denied = error.code == Code::kDenied;
  if (!more) {
    refuse(peer_of(routing_id), frame,
           {error.code, denied ? 0 : kUnknownUserRetryMillis, error.text});
  } else {
    router_.discard_rest();
    if (denied) relays_.refuse(routing_id, error);
  }
  return false;
}

void ZmqCoordinatorTransport::take_router() {
  Frame id;
  bool more = false;
  for (std::size_t left = FrameInbox::kAtOnce; left > 0 && router_.receive(id, more); --left) {
    Frame frame;
    ++counters_.frames_in;
    const bool has_body = more && router_.receive(frame, more);
    if (checks_users_ && !admits_user(id.bytes(), frame, more)) continue;
    if (has_body && more && take_forwarded(id.bytes(), frame)) continue;
    PeerId peer = peer_of(id.bytes());
    lost_.erase(peer);
    if (has_body && ignores(peer)) {
      if (more) router_.discard_rest();
      // Reading what is thrown away costs the others. Who goes on for long is ended.
      if (++counters_.ignored % kFramesInVain == 0)
        guard_->in_vain(router_.fd(), frame.connection());
      continue;
    }
    if (!has_body || more) {
      const std::uint64_t frames = 1 + (more ? router_.discard_rest() : 0);
      ++counters_.multipart;
      if (IdentityPtr who; !admits(frame, who) || own_.size() >= kHeardMax) continue;
      own_.push_back(
          Malformed{std::move(peer),
                    Error{Code::kRejected, "received a message of " + std::to_string(frames) +
                                               " frames; expected one frame"}});
      continue;
    }
    put(std::move(peer), std::move(frame), std::nullopt, Periodic::kNo);
  }
}

void ZmqCoordinatorTransport::put(PeerId peer, Frame frame, std::optional<LinkHeader> forwarded,
                                  Periodic periodic) {
  counters_.bytes_in += frame.size();
  const auto [entry, added] = inboxes_.try_emplace(peer);
  Inbox& inbox = entry->second;
  const bool has_relays = !options_.relays.accepted.empty();
  if (added) {
    // An operator's command does not wait behind all the agents of the relays.
    if (has_relays && !forwarded && in_line_.size() > limits::kEventsPerTurn)
      in_line_.push_front(std::move(peer));
    else
      in_line_.push_back(std::move(peer));
    inbox.forwarded = std::move(forwarded);
  }
  FrameInbox& frames = inbox.frames;
  // Finding the connection is costly, and only an inbox that has frames overflows.
  const int connection = frames.empty() ? -1 : frame.connection();
  inbox_bytes_ -= frames.footprint();
  if (periodic != Periodic::kNo && periodic == inbox.last && !frames.empty()) frames.drop_last();
  // Relays bring too many peers for a full inbox each. One small frame keeps a session alive.
  const bool crowded = has_relays && inbox.forwarded && inbox_bytes_ > options_.all_queue_bytes;
  const bool taken = (!crowded || (frames.empty() && frame.size() <= kBulkFrameBytes)) &&
                     frames.put(std::move(frame), options_.peer_inbox_bytes);
  inbox_bytes_ += frames.footprint();
  inbox.last = taken ? periodic : Periodic::kNo;
  if (taken) return;
  ++counters_.overflowed;
  // An agent never sends so much before it is answered. Whoever goes on is ended, unless other
  // clients share its connection.
  if (++inbox.overflowed % kFramesInVain == 0 && !inbox.forwarded)
    guard_->in_vain(router_.fd(), connection);
}

// Takes a few frames from each peer, longest waiting first. Large frames share a budget per
// turn, so that a small request does not wait for all of them, and replies leave sooner.
void ZmqCoordinatorTransport::give(std::vector<Event>& events, std::size_t max) {
  const std::size_t end = events.size() + max;
  const std::size_t bulk_budget = std::max(kBulkBytesPerTurn, in_line_.size() * kBulkBytesPerPeer);
  std::size_t bulk_bytes = 0;
  std::vector<PeerId> passed_over;
  if (!sink_) events.reserve(std::min(end, events.size() + in_line_.size()));
  for (std::size_t peers = in_line_.size(); peers > 0 && events.size() < end; --peers) {
    PeerId peer = std::move(in_line_.front());
    in_line_.pop_front();
    const auto inbox = inboxes_.find(peer);
    if (inbox == inboxes_.end()) continue;
    FrameInbox& frames = inbox->second.frames;
    std::size_t given = 0;
    for (; given < limits::kFramesOfPeer && !frames.empty() && events.size() < end; ++given) {
      if (frames.next_size() > kBulkFrameBytes && bulk_bytes >= bulk_budget) break;
      if (const std::size_t size = give_frame(peer, inbox->second, events); size > kBulkFrameBytes)
        bulk_bytes += size;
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

std::size_t ZmqCoordinatorTransport::give_frame(const PeerId& peer, Inbox& inbox,
                                                std::vector<Event>& events) {
  inbox_bytes_ -= inbox.frames.footprint();
  const Frame frame = inbox.frames.take();
  inbox_bytes_ += inbox.frames.footprint();
  if (guard_->has_refused() && guard_->is_refused(frame.connection())) {
    refuse(peer, frame,
           {Code::kOverloaded, 1'000,
            std::string(options_.relays.is_relay ? "the relay" : "the coordinator") +
                " has no room for more connections; raise its open file limit "
                "(LimitNOFILE), or stop some agents"});
    return 0;
  }
  IdentityPtr who;
  if (inbox.forwarded) {
    who = inbox.forwarded->token;
    if (who == nullptr && options_.key != nullptr) {
      who = options_.admission->find(inbox.forwarded->user_id);
      if (who == nullptr) {
        ++counters_.nobody;
        // The forwarding node has admitted the key, so no failed handshake tells the client.
        refuse(peer, frame,
               {Code::kDenied, 0,
                "this key is not authorized on the node that owns the swarm; give every node the "
                "same authorized keys"});
        return 0;
      }
    }
  } else if (!admits(frame, who) || (diversion_ && diversion_(peer, frame))) {
    return 0;
  }
  return is_flow_frame(frame.bytes())
             ? give_flow_frame(peer, frame, std::move(who), events)
             : give_message(peer, frame, frame.bytes(), std::move(who), events);
}

void ZmqCoordinatorTransport::refuse(const PeerId& peer, const Frame& frame, Refused refusal) {
  const Result<Message> message = decode_from_agent(frame.bytes());
  if (message && holds_alternative<Hello>(*message))
    send_to({peer, make_message(std::move(refusal))});
}

// `frame` holds the message, or its last part.
std::size_t ZmqCoordinatorTransport::give_message(const PeerId& peer, const Frame& frame,
                                                  std::string_view bytes, IdentityPtr who,
                                                  std::vector<Event>& events) {
  Result<Message> message = bytes.size() > limits::kFrameBytes
                                ? failed(Code::kRejected, "the frame exceeds the size limit")
                                : decode_from_agent(bytes);
  if (message) {
    if (holds_alternative<Hello>(*message)) flows_.close(peer);
    if (holds_alternative<Bye>(*message)) flows_.forget(peer);
    Received received{peer, make_message(std::move(*message)), std::move(who),
                      expanded_size(bytes)};
    if (sink_)
      sink_(received, frame.user_id(), bytes);
    else
      events.emplace_back(std::move(received));
  } else {
    ++counters_.malformed;
    events.push_back(Malformed{peer, std::move(message.error())});
  }
  return bytes.size();
}

std::size_t ZmqCoordinatorTransport::give_flow_frame(const PeerId& peer, const Frame& frame,
                                                     IdentityPtr who, std::vector<Event>& events) {
  Result<FlowFrame> decoded = decode_flow_frame(frame.bytes());
  if (!decoded) {
    ++counters_.malformed;
    events.emplace_back(Malformed{peer, std::move(decoded.error())});
    return 0;
  }
  const PeerFlows::Arrival arrival = flows_.receive(peer, *decoded, monotonic_now());
  if (arrival.message) return give_message(peer, frame, *arrival.message, std::move(who), events);
  // An empty withdrawal keeps the session alive, or is answered with NoSession.
  if (!arrival.report_alive) return 0;
  Received alive{peer, make_message(Withdraw{decoded->session, {}}), std::move(who)};
  if (sink_)
    sink_(alive, frame.user_id(), encode(*alive.message));
  else
    events.emplace_back(std::move(alive));
  return 0;
}

// Bound: one entry a peer that was ignored of late; those whose time is over go with the next one.
void ZmqCoordinatorTransport::ignore(const IgnorePeer& ignore) {
  const Instant now = monotonic_now();
  std::erase_if(ignored_, [&](const auto& entry) { return now >= entry.second; });
  ignored_[ignore.peer] = now + Millis{ignore.millis};
  if (const auto inbox = inboxes_.find(ignore.peer); inbox != inboxes_.end() && ignore.millis > 0) {
    counters_.ignored += inbox->second.frames.size();
    inbox_bytes_ -= inbox->second.frames.footprint();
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

}  // namespace waggle
