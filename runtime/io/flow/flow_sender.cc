#include "runtime/io/flow/flow_sender.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "protocol/all_messages.h"

namespace waggle {
namespace {

constexpr std::size_t kControlBytesMax = std::size_t{1} << 10;
constexpr std::size_t kWindowBytesMin = std::size_t{8} << 10;
constexpr std::size_t kWindowBytesMax = std::size_t{2} << 20;
constexpr std::size_t kPartsPerWindow = 8;
// Even if the link has suddenly become slow, a part arrives before its silence ends the session.
constexpr std::size_t kPartBytesMax = std::size_t{64} << 10;
constexpr Millis kQueueingAllowed{500};
constexpr Millis kProbeInterval{2'000};
// Covers the time from a request to its reply, which may wait for the disk.
constexpr Millis kDeliveryRemembered{500};
constexpr std::size_t kRepeatsLookedFor = 64;  // among the first messages of a lane
constexpr std::size_t kMarksMax = 256;
constexpr std::size_t kHeldBlockBytes = 80;  // of memory

// A repeated request is answered from the current state, so the two answers may differ.
std::uint64_t subject_of(const Message& message) {
  if (const auto* chunk = get_if<DeltaChunk>(&message)) return chunk->request.value();
  if (const auto* result = get_if<QueryResult>(&message)) return result->request.value();
  if (const auto* result = get_if<ClaimResult>(&message)) return result->request.value();
  if (is_one_of<UploadRequest, ValueResult>(message)) return request_of(message).value();
  if (const auto* state = get_if<EphemeralState>(&message))
    return state->request.value() + state->piece;
  if (const auto* update = get_if<SubscriptionUpdate>(&message))
    return (update->stream << 32U) + update->sequence;
  return 0;
}

}  // namespace

Outgoing classify(const Message& message, Frame frame) {
  if (is_one_of<StateRequest, StateResponse, OfferResult, SyncReport>(message))
    return {std::move(frame), Lane::kRounds};
  const auto* claim = get_if<ClaimRequest>(&message);
  if (holds_alternative<AgentHeartbeat>(message) || (claim != nullptr && !claim->checkpoint))
    return {std::move(frame), Lane::kControl};
  if (holds_alternative<Submit>(message)) return {std::move(frame), Lane::kOrdered, 0, true};
  const bool small = frame.size() <= kControlBytesMax;
  // These are numbered, so one that overtakes another is sent in vain.
  const bool numbered =
      is_one_of<SubmitResult, StateUpdate, EphemeralUpdate, EphemeralState, PresenceReply>(message);
  if (small) return {std::move(frame), numbered ? Lane::kOrdered : Lane::kControl};
  // A grant is repeated until the replica has caught up, so it must not go before the chunks.
  const bool bulk = is_one_of<DeltaChunk, SubscriptionUpdate, QueryResult, ClaimResult,
                              UploadRequest, ValueResult>(message);
  return {std::move(frame), bulk ? Lane::kBulk : Lane::kOrdered, subject_of(message)};
}

void FlowSender::open(SessionId session, bool await_blocks) {
  session_ = session;
  awaits_blocks_ = await_blocks;
  marked_ = confirmed_ = sent_;
}

void FlowSender::note_held_blocks(std::string_view names) {
  held_blocks_.clear();
  for (std::size_t at = 0; at < names.size(); at += kBlockNameBytes)
    held_blocks_.emplace(names.substr(at, kBlockNameBytes));
}

bool FlowSender::is_repeat(const Outgoing& message) const {
  const auto is_same = [&](const Outgoing& other) {
    return message.subject != 0 ? other.subject == message.subject
                                : other.frame.bytes() == message.frame.bytes();
  };
  const std::list<Queued>& lane = lanes_[std::to_underlying(message.lane)];
  if (message.sequenced) {
    if (!lane.empty()) return is_same(lane.back().message);
    for (const Mark& mark : marks_ | std::views::reverse)
      if (mark.completed.sequenced) return is_same(mark.completed);
    return false;
  }
  return std::ranges::any_of(lane | std::views::take(kRepeatsLookedFor), is_same,
                             &Queued::message) ||
         std::ranges::any_of(marks_, is_same, &Mark::completed);
}

void FlowSender::push(Outgoing message) {
  if (session_ && is_repeat(message)) return;
  queued_bytes_ += message.frame.size();
  lanes_[std::to_underlying(message.lane)].push_back({std::move(message)});
}

bool FlowSender::just_delivered(const Outgoing& reply, Instant now) const {
  return reply.lane == Lane::kBulk && std::ranges::any_of(delivered_, [&](const Delivered& one) {
           return one.subject == reply.subject && now < one.expires_at;
         });
}

void FlowSender::drop_queued() {
  lanes_ = {};
  echo_due_.reset();
  queued_bytes_ = 0;
}

std::size_t FlowSender::queued_messages() const {
  std::size_t count = 0;
  for (const std::list<Queued>& lane : lanes_) count += lane.size();
  return count;
}

std::size_t FlowSender::part_bytes() const {
  return session_ ? std::min(window_ / kPartsPerWindow, kPartBytesMax) : SIZE_MAX;
}

bool FlowSender::flush(Instant now, const Write& write) {
  if (echo_due_) {
    if (!write(Frame(encode_flow_frame(*echo_due_)))) return false;
    echo_due_.reset();
  }
  for (std::list<Queued>& lane : lanes_) {
    while (!lane.empty()) {
      Queued& next = lane.front();
      const std::size_t size = next.message.frame.size();
      const bool control = next.message.lane == Lane::kControl;
      const bool in_parts = !control && (next.offset > 0 || size > part_bytes());
      const bool window_full = session_ && sent_ - confirmed_ >= window_;
      if (!control && (window_full || (in_parts && awaits_blocks_))) break;
      if (in_parts) {
        if (!write_part(next, now, write)) return false;
        if (next.offset < size) continue;
        marks_.back().completed = std::move(next.message);
        marks_.back().began = next.began;
      } else {
        if (!write(next.message.frame)) return false;
        sent_ += size;
      }
      queued_bytes_ -= size;
      lane.pop_front();
      // Light traffic needs few marks, and each costs two frames.
      const std::size_t spacing = session_ && marks_.empty() ? window_ * 3 / 4 : part_bytes();
      if (sent_ - marked_ >= spacing && !write_mark({}, now, write)) return false;
    }
  }
  const bool echo_needed = marks_.empty() && (awaits_blocks_ || queued_bytes_ > 0);
  return !(echo_needed || now >= next_probe()) || write_mark({}, now, write);
}

bool FlowSender::write_part(Queued& next, Instant now, const Write& write) {
  const std::string_view bytes = next.message.frame.bytes();
  if (next.number == 0) {
    next.number = sent_ + 1;
    next.began = now;
    for (Block& block : split_into_blocks(held_blocks_.empty() ? "" : bytes))
      if (const auto held = held_blocks_.find(block.name); held != held_blocks_.end()) {
        held_blocks_.erase(held);
        next.held.push_back(std::move(block));
      }
  }
  FlowFrame frame{.kind = FlowFrame::Kind::kCopy,
                  .session = session_,
                  .lane = next.message.lane,
                  .message = next.number,
                  .offset = next.offset,
                  .total = bytes.size()};
  std::size_t end = next.offset;
  std::string names;
  auto block = next.held.begin();
  for (; block != next.held.end() && block->offset == end && names.size() < part_bytes(); ++block) {
    names += block->name;
    end += block->bytes.size();
  }
  frame.body = names;
  if (names.empty()) {
    end = std::min(end + part_bytes(), block != next.held.end() ? block->offset : bytes.size());
    frame.kind = FlowFrame::Kind::kPart;
    frame.body = bytes.substr(next.offset, end - next.offset);
  }
  if (!write_mark(frame, now, write)) return false;
  next.held.erase(next.held.begin(), block);
  next.offset = end;
  return true;
}

bool FlowSender::write_mark(FlowFrame frame, Instant now, const Write& write) {
  frame.session = session_;
  frame.number = sent_ + frame.body.size() + 1;
  if (!write(Frame::adopt(encode_flow_frame(frame)))) return false;
  marked_ = sent_ = frame.number;
  if (marks_.size() == kMarksMax) marks_.pop_front();  // the peer does not answer
  marks_.push_back({frame.number, sent_ - confirmed_, now});
  return true;
}

void FlowSender::ping(Instant now, const Write& write) {
  std::ignore = write_mark({}, now, write);
}

void FlowSender::echo(std::uint64_t number, Instant now) {
  echo_due_ = {.kind = FlowFrame::Kind::kEcho, .session = session_, .number = number, .time = now};
}

bool FlowSender::on_echo(const FlowFrame& echo, Instant now) {
  const auto mark = std::ranges::find(marks_, echo.number, &Mark::number);
  if (mark == marks_.end()) return false;
  const Millis took = now - mark->sent_at;
  adjust_window(*mark, std::max(took, Millis{1}), echo.time - mark->sent_at);
  confirmed_ = echo.number;
  awaits_blocks_ = false;
  std::erase_if(delivered_, [&](const Delivered& one) { return now >= one.expires_at; });
  for (const auto end = std::next(mark); marks_.begin() != end; marks_.pop_front()) {
    const Mark& answered = marks_.front();
    if (answered.completed.subject != 0 && now - answered.began >= kSlowTransfer)
      delivered_.push_back({answered.completed.subject, now + kDeliveryRemembered});
  }
  // A long round trip alone makes no transfer slow.
  return took >= (queued_bytes_ > 0 ? Millis{} : round_trip_) + kSlowTransfer;
}

// The link has delivered at least the mark's bytes in flight within that time. The window at most
// doubles in a round trip, because a rate limiter lets a first burst through at full speed.
void FlowSender::adjust_window(const Mark& mark, Millis took, Millis outward) {
  round_trip_ = std::min(round_trip_, took);
  // Only the queue on the way there is ours. The lower bound corrects a drift of the clocks.
  outward_ = std::clamp(outward_, outward - (took - round_trip_), outward);
  const Millis queued = outward - outward_;
  const Millis target = took - queued + Millis{round_trip_.count / 2} + kQueueingAllowed;
  const std::size_t deliverable = mark.in_flight * static_cast<std::size_t>(target.count) /
                                  static_cast<std::size_t>(took.count);
  window_ = took > target ? std::clamp(deliverable, window_ / 2, window_)
                          : std::clamp(deliverable, window_, window_ + (mark.number - confirmed_));
  window_ = std::clamp(window_, kWindowBytesMin, kWindowBytesMax);
}

bool FlowSender::unfinished() const {
  const auto has_begun = [](const auto& lane) { return !lane.empty() && lane.front().offset > 0; };
  const auto completes = [](const Mark& mark) { return mark.completed.frame.size() > 0; };
  return awaits_blocks_ || !held_blocks_.empty() || std::ranges::any_of(lanes_, has_begun) ||
         std::ranges::any_of(marks_, completes);
}

bool FlowSender::congested(Instant now) const {
  return queued_bytes_ > 0 && !marks_.empty() && now - marks_.front().sent_at >= kSlowTransfer;
}

std::size_t FlowSender::held_block_bytes() const {
  return held_blocks_.size() * kHeldBlockBytes;
}

Instant FlowSender::next_probe() const {
  return marks_.empty() ? Instant::never() : marks_.back().sent_at + kProbeInterval;
}

}  // namespace waggle
