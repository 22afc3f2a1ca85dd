#include "agent/presence/presence_client.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/limits.h"
#include "features/presence/blocking.h"
#include "features/presence/checks.h"
#include "features/presence/limits.h"

namespace waggle::presence {
namespace {

constexpr Millis kFirstResend{500};
constexpr Millis kLongestResend{4'000};
constexpr Millis kTimeoutCheckInterval{500};
constexpr Millis kAcknowledgeDelay{100};
constexpr std::size_t kAcknowledgeBytes = std::size_t{128} << 10;
// Merged moves share a timestamp.
constexpr Millis kMergeSpread{2};
// Fewer moves are not worth a round trip of their own while other calls wait.
constexpr std::size_t kFewestMerged = 32;

}  // namespace

void Client::submit(const PresenceCommand& command, Instant now, Actions& actions) {
  CallPtr call = command.call;
  if (const auto* pause = std::get_if<PauseCall>(&call->what)) {
    paused_ = pause->paused;
    return;
  }
  const std::uint64_t number = ++calls_made_;
  Status valid = check_call(*call);
  if (valid && is_full())
    valid = failed(Code::kOverloaded,
                   "too many presence calls are pending; wait for replies and retry");
  if (!valid) {
    // The coordinator must know too, because the next update may come from another process.
    if (std::optional<BlockCall> blocked = block(*call, number); blocked && !is_full())
      queue_.push_back({make_call(*std::move(blocked)), {}, now, number});
    if (command.request)
      actions.deliver.emplace_back(CommandFailed{command.request, valid.error()});
    return;
  }
  if (std::holds_alternative<BlockCall>(call->what)) block(*call, number);
  if (const auto* watch = std::get_if<WatchCall>(&call->what);
      watch != nullptr && watch->name.empty())
    call = make_call(
        WatchCall{fmt::format("~{}", ++unnamed_watches_), watch->selector, watch->delivery});
  if (command.request) pending_writes_ += writes_in(*call);
  queue_.push_back({std::move(call), command.request, now, number});
  timeout_at_ = std::min(timeout_at_, now + kCallTimeout);
}

bool Client::is_full() const {
  return queue_.size() >= limits::kWaitingRequests || pending_writes_ >= limits::kEntities;
}

std::optional<BlockCall> Client::block(const Call& call, std::uint64_t number) {
  if (const auto* all = std::get_if<BlockCall>(&call.what); all != nullptr && all->space.empty())
    blocked_.add_all();
  std::optional<BlockCall> blocked = block_on_failure(call);
  const std::deque<Pending>& oldest = in_flight_.empty() ? queue_ : in_flight_;
  if (blocked) blocked_.add(*blocked, number, oldest.empty() ? number : oldest.front().number);
  return blocked;
}

void Client::flush(SessionId session, Instant now, Actions& actions) {
  if (session != session_) change_session(session, now);
  if (now >= timeout_at_) time_out(now, actions);
  if (session_ && !paused_ && now >= acknowledge_at_) {
    actions.send.emplace_back(SendUp{make_message(PresenceAck{session_, received_})});
    acknowledge_at_ = Instant::never();
    unacknowledged_bytes_ = 0;
  }
  while (session_ && in_flight_.empty() && (!queue_.empty() || entities_.next_due() <= now))
    send_next(now, actions);
  if (now >= resend_at_) {
    actions.send.emplace_back(SendUp{message_});
    resend_at_ = now + patience_;
    patience_ = std::min(patience_ + patience_, kLongestResend);
  }
  deliver_events(actions);
}

Instant Client::next_wake() const {
  return std::min({timeout_at_, resend_at_, paused_ ? Instant::never() : acknowledge_at_,
                   session_ && in_flight_.empty() ? entities_.next_due() : Instant::never()});
}

void Client::change_session(SessionId session, Instant now) {
  session_ = session;
  throttled_.clear();
  received_ = 0;
  acknowledge_at_ = Instant::never();
  requeue_in_flight();
  std::erase_if(queue_, [](const Pending& pending) { return pending.internal; });
  if (!session_) return;
  entities_.begin_session(now);
  for (WatchCall& watch : watches_.resumptions(now))
    queue_.push_front({.call = make_call(std::move(watch)), .internal = true});
}

void Client::requeue_in_flight() {
  for (; !in_flight_.empty(); in_flight_.pop_back())
    queue_.push_front(std::move(in_flight_.back()));
  resend_at_ = Instant::never();
  message_.reset();
}

// These go first, because they are older than any queued call.
void Client::queue_due_entities(Instant now) {
  if (!queue_.empty() && queue_.front().internal && writes_in(*queue_.front().call) > 0) return;
  const auto next = std::ranges::find(queue_, false, &Pending::internal);
  const std::uint64_t number = next != queue_.end() ? next->number : calls_made_ + 1;
  const auto is_blocked = [&](const OwnEntities::Name& name) {
    return blocked_.contains(name.first, name.second, number);
  };
  for (std::size_t i = 0; i < limits::kPresenceCalls; ++i) {
    std::vector<SetCall> calls = entities_.take_due(now, is_blocked);
    if (calls.empty()) return;
    for (; !calls.empty(); calls.pop_back())
      queue_.push_front({.call = make_call(std::move(calls.back())), .internal = true});
  }
}

void Client::send_next(Instant now, Actions& actions) {
  entities_.begin_request(now);
  queue_due_entities(now);
  PresenceRequest request{session_, request_.next(), 0, {}};
  merged_ = add_merged_moves(request, now, actions);
  if (!merged_) add_calls(request, now, actions);
  if (in_flight_.empty()) return;
  request_ = request.request;
  message_ = make_message(std::move(request));
  resend_at_ = now;
  patience_ = kFirstResend;
}

// The calls at the front of the queue that each move one entity in the same space.
std::vector<const SetCall*> Client::mergeable_moves() const {
  std::vector<const SetCall*> moves;
  for (const Pending& pending : queue_) {
    const auto* set = std::get_if<SetCall>(&pending.call->what);
    const bool plain = set != nullptr && set->updates.size() == 1 && !set->settings &&
                       !set->prediction && set->mode == SetMode::kCreateOrUpdate &&
                       !pending.internal && !pending.separate &&
                       blocked_.find(*set, pending.number) == nullptr;
    if (!plain || moves.size() == limits::kPresenceCalls ||
        pending.made - queue_.front().made > kMergeSpread)
      break;
    if (!moves.empty() && set->space != moves.front()->space) break;
    moves.push_back(set);
  }
  return moves;
}

// One call for many entities is much cheaper than many calls. If it is refused, nothing has
// changed, and the moves are sent separately.
bool Client::add_merged_moves(PresenceRequest& request, Instant now, Actions& actions) {
  const std::vector<const SetCall*> moves = mergeable_moves();
  if (moves.size() < std::clamp<std::size_t>(queue_.size(), 2, kFewestMerged) ||
      entities_.restoring())
    return false;
  entities_.prefetch(moves);
  SetCall wire;
  wire.updates.reserve(moves.size());
  std::size_t worst_bytes = 0;
  for (const SetCall* move : moves) {
    Pending& next = queue_.front();
    next.plan = entities_.plan(*move, next.made, now, wire);
    if (!next.plan) break;
    if (next.plan->items.front().held) {
      complete(next, {}, now, actions);
    } else {
      worst_bytes += wire.updates.back().remembered ? limits::kEntitySettingsBytes : 0;
      next.sent = true;
      in_flight_.push_back(std::move(next));
    }
    queue_.pop_front();
    if (worst_bytes >= kItemBytes) break;
  }
  request.writes = wire.updates.size();
  request.payload = encode(Call{std::move(wire)});
  return true;
}

void Client::complete_merged(const Response& response, Actions& actions) {
  if (response.code != Code::kCommitted) {
    for (Pending& pending : in_flight_) pending.separate = true;
    return requeue_in_flight();
  }
  deliver_events(actions);
  const auto one_updated = std::make_shared<const Response>(Response{.count = 1});
  actions.deliver.reserve(actions.deliver.size() + in_flight_.size());
  for (const Pending& pending : in_flight_) {
    const auto& move = std::get<SetCall>(pending.call->what);
    entities_.confirm(move, *pending.plan, response);
    if (!pending.request) continue;
    --pending_writes_;
    const std::string& entity = move.updates.front().move.entity;
    actions.deliver.emplace_back(PresenceDelivery{
        pending.request,
        std::ranges::binary_search(response.withheld, entity)
            ? std::make_shared<const Response>(Response{.count = 1, .withheld = {entity}})
            : one_updated});
  }
  in_flight_.clear();
  resend_at_ = Instant::never();
}

void Client::add_calls(PresenceRequest& request, Instant now, Actions& actions) {
  while (!queue_.empty() && in_flight_.size() < limits::kPresenceCalls &&
         request.payload.size() < kPayloadBytes && request.writes < limits::kEntitiesPerCall) {
    Pending& next = queue_.front();
    if (!in_flight_.empty() && next.call->what.index() != in_flight_.front().call->what.index())
      break;
    if (!next.internal && entities_.restoring()) break;
    if (!add_call(next, request, now, actions)) break;
    queue_.pop_front();
  }
}

bool Client::add_call(Pending& next, PresenceRequest& request, Instant now, Actions& actions) {
  std::optional<Call> planned;
  if (const auto* set = std::get_if<SetCall>(&next.call->what); set != nullptr && !next.internal) {
    const std::string* blocked = blocked_.find(*set, next.number);
    if (blocked != nullptr && !gives_privacy(*set)) {
      if (!in_flight_.empty()) return false;  // one of those calls may unblock it
      const Error error = update_blocked(set->space, *blocked).error();
      complete(next, {error.code, error.text}, now, actions);
      return true;
    }
    SetCall wire;
    // Only a call that is sent unblocks its entities at the coordinator.
    next.plan = entities_.plan(*set, next.made, now, wire, /*may_hold=*/blocked == nullptr);
    if (!next.plan) return false;
    planned = Call{std::move(wire)};
  }
  const Call& call = planned ? *planned : *next.call;
  if (planned && writes_in(call) == 0) {
    complete(next, {}, now, actions);
  } else if (const std::string bytes = encode(call); bytes.size() > kItemBytes) {
    complete(next, {Code::kRejected, "the call is too large; set fewer entities at once"}, now,
             actions);
  } else {
    request.payload += bytes;
    request.writes += writes_in(call);
    next.sent = true;
    in_flight_.push_back(std::move(next));
  }
  return true;
}

void Client::on_reply(const PresenceReply& reply, Instant now, Actions& actions) {
  if (reply.session != session_) return;
  unacknowledged_bytes_ += sizeof(Message) + reply.payload.size();
  if (unacknowledged_bytes_ >= kAcknowledgeBytes) acknowledge_at_ = now;
  acknowledge_at_ = std::min(acknowledge_at_, now + kAcknowledgeDelay);
  if (reply.number != received_ + 1) return;
  if (!reply.request) {
    Result<std::vector<WatchEvent>> events = decode_events(reply.payload);
    if (!events) return;
    ++received_;
    if (events_.empty()) events_.reserve(events->size());
    watches_.prefetch(*events);
    for (WatchEvent& event : *events) watches_.apply(std::move(event), events_);
    return;
  }
  ++received_;
  if (reply.request != request_) return;
  throttled_.clear();
  Result<std::vector<Response>> responses = decode_responses(reply.payload);
  if (!responses) return fail_in_flight(responses.error(), now, actions);
  if (merged_) return complete_merged(responses->front(), actions);
  for (Response& response : *responses) {
    if (in_flight_.empty()) break;
    complete(in_flight_.front(), std::move(response), now, actions);
    in_flight_.pop_front();
  }
  // The coordinator stops early if the reply is large.
  requeue_in_flight();
}

bool Client::on_error(const ErrorReply& error, Instant now, Actions& actions) {
  if (error.request != request_ || in_flight_.empty()) return false;
  if (error.code == Code::kOverloaded && error.retry_millis > 0) {
    throttled_ = error.text;
    resend_at_ = now + std::min(Millis{error.retry_millis}, kLongestWait);
  } else {
    fail_in_flight({error.code == Code::kCommitted ? Code::kInternal : error.code, error.text}, now,
                   actions);
  }
  return true;
}

void Client::complete(const Pending& pending, Response response, Instant now, Actions& actions) {
  const auto& what = pending.call->what;
  if (response.code == Code::kCommitted) blocked_.on_success(*pending.call, pending.number);
  if (response.code != Code::kCommitted) {
    block(*pending.call, pending.number);
    if (pending.internal) report_internal_failure(*pending.call, response.text);
  } else if (pending.plan) {
    entities_.confirm(std::get<SetCall>(what), *pending.plan, response);
    response.coalesced = static_cast<std::uint64_t>(
        std::ranges::count(pending.plan->items, true, &OwnEntities::Plan::Item::held));
  } else if (const auto* remove = std::get_if<RemoveCall>(&what)) {
    entities_.forget(*remove);
  } else if (const auto* watch = std::get_if<WatchCall>(&what)) {
    watches_.start(*watch, now, events_);
    response.watch = watch->name;
  } else if (const auto* unwatch = std::get_if<UnwatchCall>(&what)) {
    watches_.erase(unwatch->name);
    response.watch = unwatch->name;
  }
  if (!pending.request) return;
  pending_writes_ -= writes_in(*pending.call);
  deliver_events(actions);
  if (response.code == Code::kCommitted) {
    actions.deliver.emplace_back(
        PresenceDelivery{pending.request, std::make_shared<const Response>(std::move(response))});
  } else {
    actions.deliver.emplace_back(
        CommandFailed{pending.request, {response.code, std::move(response.text)}});
  }
}

void Client::report_internal_failure(const Call& call, const std::string& text) {
  if (const auto* set = std::get_if<SetCall>(&call.what)) {
    entities_.disown({set->space, set->updates.front().move.entity});
    events_.push_back({EventKind::kLost, {}, set->space, {set->updates.front().move.entity}, text});
  } else {
    watches_.apply(
        {.kind = EventKind::kEnded, .watch = std::get<WatchCall>(call.what).name, .text = text},
        events_);
  }
}

void Client::fail_in_flight(const Error& error, Instant now, Actions& actions) {
  for (const Pending& pending : std::exchange(in_flight_, {}))
    complete(pending, {error.code, error.text}, now, actions);
  resend_at_ = Instant::never();
}

void Client::fail_all(const Error& error, Instant now, Actions& actions) {
  change_session({}, now);
  in_flight_ = std::exchange(queue_, {});
  fail_in_flight(error, now, actions);
  timeout_at_ = Instant::never();
}

// A call that was sent stays queued without a caller, so that agent and coordinator end up
// agreeing.
void Client::time_out(Instant now, Actions& actions) {
  timeout_at_ = Instant::never();
  const auto check = [&](Pending& pending) {
    if (!pending.request) return;
    if (const Instant deadline = pending.made + kCallTimeout; deadline > now) {
      timeout_at_ = std::min(timeout_at_, std::max(deadline, now + kTimeoutCheckInterval));
      return;
    }
    complete(pending, timeout_response(pending.sent), now, actions);
    pending.request = {};
    if (!pending.sent) pending.call.reset();
  };
  std::ranges::for_each(in_flight_, check);
  std::ranges::for_each(queue_, check);
  std::erase_if(queue_, [](const Pending& pending) { return !pending.call; });
}

Response Client::timeout_response(bool sent) const {
  const std::string cause =
      throttled_.empty() ? "the coordinator did not answer in time" : throttled_;
  if (sent) return {Code::kTimeout, cause + "; the call may still take effect"};
  return {throttled_.empty() ? Code::kUnavailable : Code::kOverloaded,
          cause + "; the call was not sent"};
}

void Client::deliver_events(Actions& actions) {
  if (events_.empty()) return;
  actions.deliver.emplace_back(PresenceDelivery{
      {}, std::make_shared<const Response>(Response{.events = std::exchange(events_, {})})});
}

}  // namespace waggle::presence
