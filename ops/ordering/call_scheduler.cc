#include "ops/ordering/call_scheduler.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include <fmt/format.h>

#include "protocol/calls/rounds.h"

namespace waggle::cli {
namespace {

// Precedes the id of every call.
constexpr RequestId kRecoveredWrites{1};
// While connected, a round waits this much longer for the writes before it.
constexpr Millis kConnectedPatience{60'000};

// The agent core then does not repeat the request after reconnecting.
SyncCommand withdrawn_round(RequestId request) {
  SyncCommand withdrawal;
  withdrawal.request = request;
  withdrawal.withdrawn = true;
  return withdrawal;
}

}  // namespace

// ---- who waits for whom ------------------------------------------------------------------------

bool CallScheduler::waits_for(const Call& later, const Call& earlier) const {
  using enum Footprint::Route;
  const Footprint& first = earlier.touched;
  const Footprint& second = later.touched;
  if (earlier.yields || first.hold == Footprint::Hold::kNever) return false;
  const bool pipelined = earlier.started && !first.needs_outcomes && !second.needs_outcomes;
  if (pipelined && first.route == second.route && !first.needs_coordinator()) return false;
  // The core sees such a call after the started one, whichever way it goes on.
  if (pipelined && first.route == kCore && second.route == kCoreOrDirect) return false;
  if (first.needs_coordinator()) {
    if (second.kind == Footprint::Kind::kLocal) return false;
    const bool passes = first.kind == Footprint::Kind::kWaitingRound ||
                        (first.route == kRound && later.from_handler) ||
                        (offline_ && second.route == kCore);
    if (passes && !second.changes) return false;
    // The coordinator orders the two by priority.
    if (first.kind == Footprint::Kind::kWaitingRound && earlier.started && second.route == kRound)
      return false;
  }
  if (second.needs_coordinator()) {
    if (first.kind == Footprint::Kind::kLocal) return false;
    if (first.has_side_effects && !second.empty()) return true;
  }
  return (first.changes || second.changes) && first.overlaps(second);
}

// An offer takes the place of the first round that waits for it.
RequestId CallScheduler::horizon(RequestId id, const Call& call) const {
  if (call.touched.kind != Footprint::Kind::kOffer) return id;
  for (const RequestId other : outside_) {
    if (other >= id) break;
    const Footprint& round = calls_.at(other).touched;
    if (round.kind == Footprint::Kind::kWaitingRound && round.overlaps(call.touched)) return other;
  }
  return id;
}

// Prefers a blocker that ends late, so that a call is rarely examined again.
std::optional<RequestId> CallScheduler::find_blocker(RequestId id, const Call& call) const {
  const Footprint& touched = call.touched;
  const bool in_core = touched.route == Footprint::Route::kCore;
  if (touched.empty() || (in_core && outside_.empty() && held_.empty())) return std::nullopt;
  if (!in_core) {
    for (auto other = std::make_reverse_iterator(calls_.lower_bound(id)); other != calls_.rend();
         ++other)
      if (waits_for(call, other->second)) return other->first;
    return std::nullopt;
  }
  const RequestId place = horizon(id, call);
  const auto blocks = [&](RequestId other) {
    const Call& earlier = calls_.at(other);
    return (other < place || earlier.touched.kind == Footprint::Kind::kOffer) &&
           waits_for(call, earlier);
  };
  for (auto other = std::make_reverse_iterator(outside_.lower_bound(id)); other != outside_.rend();
       ++other)
    if (blocks(*other)) return *other;
  if (touched.has_globs()) {
    for (auto other = held_.begin(); other != held_.end() && other->first < id; ++other)
      if (blocks(other->first)) return other->first;
    return std::nullopt;
  }
  for (auto other = held_globs_.begin(); other != held_globs_.end() && *other < id; ++other)
    if (blocks(*other)) return *other;
  for (const std::string& key : touched.keys())
    for (auto other = held_keys_.lower_bound({key, RequestId()});
         other != held_keys_.end() && other->first == key && other->second < id; ++other)
      if (blocks(other->second)) return other->second;
  return std::nullopt;
}

// ---- holding and starting ----------------------------------------------------------------------

bool CallScheduler::admit(RequestId id, Footprint touched, bool from_handler) {
  touched.sort_keys();
  Call call{.touched = std::move(touched), .from_handler = from_handler};
  const std::optional<RequestId> blocker = find_blocker(id, call);
  call.started = !blocker;
  if (call.started &&
      (call.touched.empty() || call.touched.hold != Footprint::Hold::kUntilAnswered))
    return true;
  if (call.touched.route != Footprint::Route::kCore) outside_.insert(id);
  const Call& added = calls_.emplace_hint(calls_.end(), id, std::move(call))->second;
  if (!blocker) return true;
  add_held(id, added);
  wait_for(id, added, *blocker);
  return false;
}

void CallScheduler::hold(RequestId id, std::size_t bytes, Turn turn) {
  Held& held = held_.at(id);
  held.bytes = bytes;
  held.turn = std::move(turn);
  held_bytes_ += bytes;
}

void CallScheduler::wait_for(RequestId id, const Call& call, RequestId blocker) {
  held_.at(id).blocker = blocker;
  Call& earlier = calls_.at(blocker);
  earlier.waiters.push_back(id);
  if (earlier.started && earlier.touched.kind == Footprint::Kind::kWrite) hooks_.flush();
  if (call.from_handler) release_rounds_before(id);
}

void CallScheduler::release_rounds_before(RequestId id) {
  for (const RequestId other : outside_)
    if (other < id) release_round(other);
}

void CallScheduler::release_round(RequestId id) {
  const auto round = calls_.find(id);
  if (round == calls_.end() || round->second.touched.route != Footprint::Route::kRound) return;
  round->second.yields = true;
  wake_waiters(round->second);
}

void CallScheduler::add_held(RequestId id, const Call& call) {
  held_.emplace(id, Held{.blocker = {}, .since = Clock::now()});
  if (call.touched.route != Footprint::Route::kCore) return;
  if (call.touched.kind == Footprint::Kind::kWrite) held_writes_.insert(id);
  if (call.touched.has_globs()) held_globs_.insert(id);
  for (const std::string& key : call.touched.keys()) held_keys_.emplace(key, id);
}

CallScheduler::Turn CallScheduler::take_held(RequestId id, const Call& call) {
  auto held = held_.extract(id);
  if (!held) return {};
  held_bytes_ -= held.mapped().bytes;
  due_.erase(id);
  held_writes_.erase(id);
  held_globs_.erase(id);
  for (const std::string& key : call.touched.keys()) held_keys_.erase({key, id});
  return std::move(held.mapped().turn);
}

void CallScheduler::wake_waiters(Call& call) {
  for (const RequestId waiter : std::exchange(call.waiters, {}))
    if (held_.contains(waiter)) due_.insert(waiter);
}

void CallScheduler::finish(RequestId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  Call& call = found->second;
  if (!call.started) take_held(id, call);
  wake_waiters(call);
  if (call.touched.route != Footprint::Route::kCore) outside_.erase(id);
  calls_.erase(found);
}

void CallScheduler::start(Calls::iterator call) {
  const RequestId id = call->first;
  Turn turn = take_held(id, call->second);
  call->second.started = true;
  wake_waiters(call->second);
  if (call->second.touched.hold != Footprint::Hold::kUntilAnswered) finish(id);
  turn({});
}

bool CallScheduler::advance(std::size_t most, Clock::time_point now) {
  bool wrote = false;
  do {
    while (!due_.empty() && most > 0) {
      const auto call = calls_.find(due_.extract(due_.begin()).value());
      if (const std::optional<RequestId> blocker = find_blocker(call->first, call->second)) {
        wait_for(call->first, call->second, *blocker);
        continue;
      }
      if (stopped_ && call->second.touched.needs_coordinator()) {
        give_up(call->first, Code::kUnavailable);
        continue;
      }
      wrote = wrote || call->second.touched.kind == Footprint::Kind::kWrite;
      --most;
      start(call);
    }
  } while (due_.empty() && give_up_one(now));
  // Their callers may have asked for a sync while they were held.
  if (wrote) hooks_.flush();
  return !due_.empty();
}

void CallScheduler::retry_directly(RequestId id, Turn turn) {
  Call& call = calls_.at(id);
  call.touched.route = Footprint::Route::kDirect;
  call.started = false;
  outside_.insert(id);
  add_held(id, call);
  hold(id, 0, std::move(turn));
  due_.insert(id);
}

void CallScheduler::note_received(ReceivedCommand command) {
  // Each item waits alone, so that other keys are not delayed.
  const auto fetches = [this](RequestId id) { return calls_.at(id).touched.needs_outcomes; };
  const auto has_note = [](const ReceivedCommand::Item& item) { return item.note != nullptr; };
  if (!held_.empty() || std::ranges::any_of(outside_, fetches) ||
      (!outside_.empty() && std::ranges::any_of(command.items, has_note)))
    std::erase_if(command.items, [this](const ReceivedCommand::Item& item) {
      Command one = ReceivedCommand{{item}};
      const RequestId id = hooks_.next_request();
      if (admit(id, footprint_of(one))) return false;
      // Without it, a later write is checked against an older version.
      if (held_.size() > kHeldCallsMax / 4 || held_bytes_ > kHeldBytesMax / 4) {
        finish(id);
        return true;
      }
      hold(id, item.record ? wire_size(item.key, *item.record) : item.key.value().size(),
           [this, one = std::move(one)](const Status& turn) mutable {
             if (turn) hooks_.post(std::move(one));
           });
      return true;
    });
  if (!command.items.empty()) hooks_.post(std::move(command));
}

void CallScheduler::set_recovered_writes(std::size_t count) {
  recovered_writes_ = count;
  if (count == 0) return;
  Footprint touched;
  touched.add_glob("*").changes = true;
  touched.kind = Footprint::Kind::kWrite;
  calls_.emplace(kRecoveredWrites, Call{.touched = std::move(touched), .started = true});
}

void CallScheduler::on_recovered_write_settled() {
  if (recovered_writes_ == 0) return;
  if (--recovered_writes_ == 0) finish(kRecoveredWrites);
}

void CallScheduler::fail_held(const Error& error) {
  while (!held_.empty()) {
    const RequestId id = held_.begin()->first;
    Turn turn = take_held(id, calls_.at(id));
    finish(id);
    turn(std::unexpected(error));
  }
}

// ---- offline -----------------------------------------------------------------------------------

void CallScheduler::set_offline(std::optional<std::string> reason) {
  if (stopped_) return;
  if (reason && !offline_) {
    offline_since_ = Clock::now();
    for (const RequestId id : std::views::keys(held_)) due_.insert(id);
  }
  offline_ = std::move(reason);
}

void CallScheduler::stop() {
  set_offline("the agent is leaving");
  stopped_ = true;
}

// Only a call that waits for the agent core expires. The others wait for calls that have timeouts.
std::optional<CallScheduler::Clock::time_point> CallScheduler::expiry(RequestId id) const {
  const auto held = held_.find(id);
  const Footprint& touched = calls_.at(id).touched;
  if (held == held_.end() || !touched.needs_coordinator()) return std::nullopt;
  const auto blocker = calls_.find(held->second.blocker);
  if (blocker == calls_.end() || !blocker->second.started ||
      blocker->second.touched.needs_coordinator())
    return std::nullopt;
  const std::chrono::milliseconds patience(std::min(touched.patience, kLongestWait).count);
  if (!offline_) {
    if (touched.route != Footprint::Route::kRound) return std::nullopt;
    return held->second.since + patience + std::chrono::milliseconds(kConnectedPatience.count);
  }
  if (stopped_ || patience.count() == 0) return Clock::time_point();
  return std::max(held->second.since, offline_since_) + patience;
}

std::optional<CallScheduler::Clock::time_point> CallScheduler::next_expiry() const {
  std::optional<Clock::time_point> next;
  if (held_.empty()) return next;
  for (const RequestId id : outside_)
    if (const auto at = expiry(id)) next = std::min(*at, next.value_or(*at));
  return next;
}

bool CallScheduler::give_up_one(Clock::time_point now) {
  if (held_.empty()) return false;
  if (offline_ && !held_writes_.empty()) {
    RequestId id = *held_writes_.begin();
    while (!calls_.at(id).touched.needs_coordinator() && held_.contains(id))
      id = held_.at(id).blocker;
    if (calls_.at(id).touched.needs_coordinator()) {
      give_up(id, Code::kUnavailable);
      return true;
    }
  }
  const auto expired = std::ranges::find_if(
      outside_, [&](RequestId id) { return expiry(id).value_or(Clock::time_point::max()) <= now; });
  if (expired == outside_.end()) return false;
  const bool waited = !stopped_ && calls_.at(*expired).touched.patience.count > 0;
  give_up(*expired, waited ? Code::kTimeout : Code::kUnavailable);
  return true;
}

void CallScheduler::give_up(RequestId id, Code code) {
  const Call& call = calls_.at(id);
  const std::string text = offline_ ? "not connected: " + *offline_
                                    : "earlier writes of its keys were not answered in time";
  if (!call.started) {
    Turn turn = take_held(id, call);
    finish(id);
    return turn(failed(code, text));
  }
  const bool is_round = call.touched.route == Footprint::Route::kRound;
  const bool may_apply = call.touched.changes;
  finish(id);
  hooks_.interrupt(
      id, {may_apply && !is_round ? Code::kUnknown : code,
           fmt::format("{}; this call was given up so that a later write could be queued{}", text,
                       may_apply ? ", and may have taken effect" : "")});
  if (is_round) hooks_.post(withdrawn_round(id));
}

}  // namespace waggle::cli
