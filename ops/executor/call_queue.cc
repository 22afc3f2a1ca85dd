#include "ops/executor/call_queue.h"

#include <algorithm>

#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/waits.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

bool is_event(const Json& body, const char* name) {
  const Json* event = body.find("event");
  return event != nullptr && *event->text() == name;
}

}  // namespace

// A release without the checkpoint would discard it.
Json release_call(const Arguments& grant) {
  Json call = Json::object({{"op", "claim_release"},
                            {"pattern", grant.text("pattern")},
                            {"token", grant.natural("token")}});
  if (const Json* checkpoint = grant.find("checkpoint"))
    if (const Json* value = checkpoint->find("value")) call.set("checkpoint", *value);
  return call;
}

Json result_json(const Reply& reply) {
  Json result = is_event(reply.body, "result") ? *reply.body.find("result") : reply.body;
  if (result.object() == nullptr) result = Json::object({{"result", result}});
  result.erase("event");
  if (reply.ok()) return result;
  for (const char* name : {"ok", "code", "text"}) result.erase(name);
  result.add_all(failure_json({reply.code, reply.message}));
  return result;
}

Json failure_json(const Error& error) {
  return Json::object({{"ok", false}, {"code", to_text(error.code)}, {"text", error.text}});
}

Reply failure_reply(const Error& error) {
  return {failure_json(error), error.code, error.text};
}

bool is_failure(const Json& result) {
  const Json* ok = result.find("ok");
  return ok != nullptr && *ok == Json(false);
}

CallQueue::CallId CallQueue::add(Result<Request> request, ReplyHandler on_reply, Options options) {
  Call& call = calls_[++last_id_] = {std::move(on_reply), std::move(options.filter),
                                     std::move(options.kept)};
  call.is_write = request && request->command && is_durable_write(*request->command);
  // The command has a second copy of the values.
  const std::size_t bytes = request ? 2 * json_bytes(request->arguments.json()) : 0;
  Waiting waiting{last_id_, std::move(request), bytes, options.start_by};
  waiting_bytes_ += bytes;
  if (waiting_bytes_ - bytes >= bytes_max_)
    drop(waiting, {Code::kOverloaded, "too many bytes of calls are open; wait for their results"});
  if (options.urgent && !paused_)
    start(std::move(waiting));
  else
    waiting_.push_back(std::move(waiting));
  return last_id_;
}

// The entry stays, because it keeps the reads that were noted after it in order.
void CallQueue::drop(Waiting& waiting, const Error& error) {
  dropped_.add(waiting.request, waiting.id);
  waiting.request = std::unexpected(error);
  waiting_bytes_ -= std::exchange(waiting.bytes, 0);
}

void CallQueue::note_dropped(DroppedCalls& calls, DroppedCalls::Position before) {
  while (const std::optional<Request> call = calls.take_before(before)) note_dropped(*call);
}

void CallQueue::start(Waiting waiting) {
  auto& [id, request, bytes, start_by, received_after] = waiting;
  waiting_bytes_ -= bytes;
  const Status taken = request ? submit(id, *std::move(request)) : std::unexpected(request.error());
  if (!received_after.items.empty()) executor_.note_received(std::move(received_after));
  if (!taken) finish(id, failure_reply(taken.error()));
}

void CallQueue::start() {
  while (executor_.has_capacity()) {
    const CallId next = waiting_.empty() ? DroppedCalls::kEnd : waiting_.front().id;
    if (std::optional<Request> dropped = dropped_.take_before(next)) {
      (void)executor_.submit(*std::move(dropped), {}, [](const Reply&) {});
      continue;
    }
    if (waiting_.empty()) break;
    if (paused_ && waiting_.front().request) {
      if (waiting_.front().start_by > monotonic_now()) break;
      drop(waiting_.front(), *paused_);
    }
    Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    start(std::move(first));
  }
  release_unwanted_claims();
  if (std::exchange(flush_wanted_, false)) executor_.flush();
}

void CallQueue::note_received(ReceivedCommand command) {
  if (waiting_.empty()) return executor_.note_received(std::move(command));
  // Without it, a later write is checked against an older version.
  if (waiting_bytes_ > bytes_max_ / 2) return;
  Waiting& last = waiting_.back();
  const std::size_t bytes = append_without_records(last.received_after, std::move(command));
  last.bytes += bytes;
  waiting_bytes_ += bytes;
}

void CallQueue::expedite(const std::vector<CallId>& ids) {
  for (const CallId id : ids) {
    const auto found = calls_.find(id);
    if (found == calls_.end() || std::exchange(found->second.urgent, true)) continue;
    if (found->second.queued) flush_wanted_ = true;
  }
}

Status CallQueue::submit(CallId id, Request request) {
  if (executor_.failure()) return std::unexpected(*executor_.failure());
  if (request.control && request.control != SessionControl::kStopWaiting)
    return failed(Code::kRejected, "only waggle agent run has this operation");
  Call& call = calls_.at(id);
  call.changes_keys = !request.command && request.operation->effect != Effect::kRead;
  if (auto& command = request.command) {
    const auto* claim = get_if<ClaimCommand>(&*command);
    const bool takes = claim != nullptr && claim->verb == ClaimVerb::kTake;
    if (takes && !takes_claims_) return failed(Code::kUnavailable, "the agent is leaving");
    const auto* sync = get_if<SyncCommand>(&*command);
    call.changes_keys = call.is_write || (sync != nullptr && sync->min_offers == 0);
    if (takes) claiming_[id] = {claim->pattern, claim->caller};
    if (holds_alternative<SyncCommand>(*command))
      request.cancelled = call.abandoned =
          std::make_shared<std::atomic<bool>>(call.on_reply == nullptr);
    const bool waits = claiming_.contains(id) || holds_alternative<AwaitCommand>(*command);
    if (waits && !call.on_reply) return std::unexpected(wait_withdrawn());
  }
  if (call.changes_keys) ++open_writes_;
  const Result<RequestId> taken = executor_.submit(
      std::move(request), {}, [this, id](const Reply& reply) { on_reply(id, reply); },
      [&call](const WriteSettled& settled) { return call.filter && call.filter(settled); });
  if (!taken) return std::unexpected(taken.error());
  // A call that controls the agent has already been answered.
  if (*taken) call.request = *taken;
  return {};
}

void CallQueue::on_reply(CallId id, const Reply& reply) {
  Call& call = calls_.at(id);
  if (!reply.last) {
    call.queued = call.is_write;
    if (call.queued && call.urgent) flush_wanted_ = true;
    for (const char* name : {"task_id", "proposal_id"})
      if (const Json* value = reply.body.find(name)) call.new_ids.set(name, *value);
    return;
  }
  if (reply.observed && !call.on_reply)
    executor_.note_received(received_reads(*reply.observed, {}));
  Json result = reply.body.is_null() ? Json() : result_json(reply);
  if (!call.new_ids.is_null()) result.add_all(call.new_ids);
  finish(id, {std::move(result), reply.code, reply.message, true, reply.observed});
}

void CallQueue::finish(CallId id, Reply reply) {
  const Call call = std::move(calls_.extract(id).mapped());
  if (call.changes_keys) --open_writes_;
  Json& result = reply.body;
  if (const auto asked = claiming_.extract(id); asked && !is_failure(result)) {
    const bool granted =
        note_grant(asked.mapped().second, Arguments(result), call.on_reply != nullptr);
    result.erase("granted");
    if (granted) result.erase("text");
    result.set("granted", granted);
  }
  if (call.on_reply) call.on_reply(reply);
}

bool CallQueue::note_grant(const std::string& caller, const Arguments& grant, bool wanted) {
  const Claimed claim{grant.text("pattern"), caller};
  if (wanted) return unwanted_claims_.erase(claim) > 0 || grant.flag("granted");
  if (grant.flag("granted")) unwanted_claims_[claim] = release_call(grant);
  return false;
}

// A claim is kept while the same caller is asking for it again.
void CallQueue::release_unwanted_claims() {
  std::erase_if(unwanted_claims_, [this](const auto& claim) {
    if (std::ranges::any_of(claiming_, [&](const auto& one) { return one.second == claim.first; }))
      return false;
    ++open_writes_;
    executor_.run(claim.second, [this](const Reply&) { --open_writes_; });
    return true;
  });
}

void CallQueue::abandon(CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  found->second.on_reply = nullptr;
  found->second.filter = nullptr;
  if (const auto waiting = std::ranges::lower_bound(waiting_, id, {}, &Waiting::id);
      paused_ && waiting != waiting_.end() && waiting->id == id)
    return drop(*waiting, *paused_);
  // Its grant may be on the way.
  if (claiming_.contains(id) && !std::exchange(found->second.changes_keys, true)) ++open_writes_;
  if (!found->second.abandoned) return executor_.withdraw(found->second.request);
  *found->second.abandoned = true;
  executor_.release_round(found->second.request);
}

void CallQueue::discard(const Json& result, const std::string& caller) {
  const Arguments grant(result);
  if (grant.flag("granted"))
    unwanted_claims_[{grant.text("pattern"), caller}] = release_call(grant);
}

void CallQueue::end_waits() {
  takes_claims_ = false;
  for (const auto& [id, claimed] : std::map(claiming_)) {
    const ReplyHandler report = std::move(calls_.at(id).on_reply);
    abandon(id);
    if (report) report(failure_reply({Code::kUnavailable, "the agent is leaving"}));
  }
}

CallQueue::CallId CallQueue::queued_through() {
  for (; queued_through_ < last_id_; ++queued_through_)
    if (const auto next = calls_.find(queued_through_ + 1);
        next != calls_.end() && next->second.is_write && !next->second.queued)
      break;
  return queued_through_;
}

AgentExit CallQueue::close() {
  if (!waiting_.empty() && executor_.runtime().keeps_writes())
    for (std::size_t started = 0; Waiting& call : std::exchange(waiting_, {})) {
      if (!calls_.at(call.id).is_write) drop(call, {Code::kUnavailable, "the agent is leaving"});
      start(std::move(call));
      // Lets the agent empty its command queue.
      if (++started % 128 == 0) executor_.runtime().inspect([](const Agent&) {});
    }
  const AgentExit exit = executor_.close();
  waiting_bytes_ = 0;
  for (const Waiting& call : std::exchange(waiting_, {}))
    finish(call.id, failure_reply({Code::kUnavailable, "the agent left before it ran this"}));
  return exit;
}

}  // namespace waggle::cli
