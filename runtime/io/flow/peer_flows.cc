#include "runtime/io/flow/peer_flows.h"

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/limits.h"

namespace waggle {
namespace {

constexpr Millis kFullSocketRetry{2};
constexpr Millis kAliveReportInterval{1'000};
constexpr Millis kUnusedFlowKept{300'000};
constexpr Millis kFlowSweepInterval{30'000};
constexpr std::size_t kFlowsMax = 2 * limits::kSessions;

}  // namespace

void PeerFlows::send(const PeerId& peer, Outgoing message, Instant now) {
  auto found = entries_.find(peer);
  if (found == entries_.end()) {
    const int error = hooks_.write(peer, message.frame);
    if (error == 0) return;
    if (error != EAGAIN) {
      ++counters_.dropped;
      return hooks_.on_disconnected(peer);
    }
    found = entries_.try_emplace(peer).first;
  }
  Entry& entry = found->second;
  FlowSender& sender = entry.flow.sender;
  entry.used = now;
  if (sender.just_delivered(message, now)) return;
  if (sender.queued_bytes() + message.frame.size() > limits_.peer_bytes) {
    ++counters_.dropped;
    // With flow control, a burst fills the queue of a healthy peer too. It asks again for the rest.
    if (sender.session()) return;
    close(peer);
    return hooks_.on_overflow(peer);
  }
  sender.push(std::move(message));
  flush(peer, entry, now);
  if (entry.queued_bytes > 0) ++counters_.queued;
  enforce_limits(now);
}

PeerFlows::Arrival PeerFlows::receive(const PeerId& peer, const FlowFrame& frame, Instant now) {
  // To a client, NoSession means that its last request was not taken, so an echo must not cause it.
  if (frame.kind == FlowFrame::Kind::kEcho && sender_of(peer) == nullptr) return {};
  Entry& entry = entries_[peer];
  entry.used = now;
  const bool opens = frame.kind == FlowFrame::Kind::kOpen;
  if (opens) open(peer, entry, frame);
  Arrival arrival{entry.flow.receive(frame, now).message, !opens && now >= entry.report_at};
  if (arrival.report_alive) entry.report_at = now + kAliveReportInterval;
  // Its entry was dropped. More often it has a new connection, and the report ends its session.
  if (!entry.flow.sender.session()) entry.flow.sender.open(frame.session, false);
  flush(peer, entry, now);
  enforce_limits(now);
  return arrival;
}

void PeerFlows::open(const PeerId& peer, Entry& entry, const FlowFrame& frame) {
  by_id_.erase(entry.id);
  if (const auto earlier = by_id_.find(frame.number); earlier != by_id_.end()) {
    const PeerId previous = earlier->second;
    entry.flow.receiver = std::exchange(entries_.at(previous).flow.receiver, {});
    forget(previous);
  }
  entry.id = frame.number;
  if (entry.id != 0) by_id_.emplace(entry.id, peer);
  entry.flow.open(frame.session, 0, false);
}

const FlowSender* PeerFlows::sender_of(const PeerId& peer) const {
  const auto found = entries_.find(peer);
  const bool open = found != entries_.end() && found->second.flow.sender.session();
  return open ? &found->second.flow.sender : nullptr;
}

void PeerFlows::flush(const PeerId& peer, Entry& entry, Instant now) {
  FlowSender& sender = entry.flow.sender;
  int error = 0;
  sender.flush(now, [&](const Frame& frame) { return (error = hooks_.write(peer, frame)) == 0; });
  if (error != 0 && error != EAGAIN) {
    counters_.dropped += sender.queued_messages();
    sender = {};
    hooks_.on_disconnected(peer);
  }
  recount(entry);
  if (error != EAGAIN && entry.queued_bytes == 0 && !sender.unfinished()) return;
  busy_.insert(peer);
  next_retry_ =
      std::min(next_retry_, error == EAGAIN ? now + kFullSocketRetry : sender.next_probe());
}

void PeerFlows::retry(Instant now) {
  if (now < next_retry_) return;
  next_retry_ = Instant::never();
  for (const PeerId& peer : std::exchange(busy_, {})) {
    Entry& entry = entries_.at(peer);
    flush(peer, entry, now);
    if (!entry.flow.sender.session() && entry.queued_bytes + entry.received_bytes == 0)
      forget(peer);
  }
}

void PeerFlows::recount(Entry& entry) {
  const std::size_t queued = entry.flow.sender.queued_bytes();
  const std::size_t received = entry.flow.receiver.bytes() + entry.flow.sender.held_block_bytes();
  if (entry.queued_bytes > 0) --counters_.peers_queued;
  if (queued > 0) ++counters_.peers_queued;
  counters_.bytes_queued += queued - std::exchange(entry.queued_bytes, queued);
  received_bytes_ += received - std::exchange(entry.received_bytes, received);
}

void PeerFlows::close(const PeerId& peer) {
  const auto found = entries_.find(peer);
  if (found == entries_.end()) return;
  counters_.dropped += found->second.flow.sender.queued_messages();
  found->second.flow.sender = {};
  recount(found->second);
  if (found->second.received_bytes == 0) forget(peer);
}

void PeerFlows::forget(const PeerId& peer) {
  auto node = entries_.extract(peer);
  if (!node) return;
  counters_.dropped += node.mapped().flow.sender.queued_messages();
  node.mapped().flow = {};
  recount(node.mapped());
  by_id_.erase(node.mapped().id);
  busy_.erase(node.key());
}

void PeerFlows::enforce_limits(Instant now) {
  const auto with_most = [this](auto measure) {
    return std::ranges::max_element(entries_, {},
                                    [&](const auto& one) { return measure(one.second); })
        ->first;
  };
  const auto idle_time = [&](const Entry& entry) { return now - entry.used; };
  if (counters_.bytes_queued > limits_.all_bytes) {
    const PeerId slowest = with_most(std::mem_fn(&Entry::queued_bytes));
    close(slowest);
    hooks_.on_overflow(slowest);
  }
  while (received_bytes_ > limits_.all_bytes)
    forget(with_most(
        [&](const Entry& entry) { return std::pair(entry.received_bytes > 0, idle_time(entry)); }));
  if (entries_.size() > kFlowsMax) forget(with_most(idle_time));
  if (now < next_sweep_) return;
  next_sweep_ = now + kFlowSweepInterval;
  std::vector<PeerId> unused;
  for (const auto& [peer, entry] : entries_)
    if (idle_time(entry) > kUnusedFlowKept) unused.push_back(peer);
  for (const PeerId& peer : unused) forget(peer);
}

}  // namespace waggle
