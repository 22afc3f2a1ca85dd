#include "gateway/http/members/member_call.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "base/mutex.h"
#include "base/text.h"
#include "gateway/http/api/operation_call.h"
#include "gateway/http/members/member_stream.h"
#include "ops/executor/call_queue.h"
#include "protocol/calls/claims.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kResultRecheck{10'000};

// Passes a response from the host's thread to the request, which may have given up by then.
class PendingResponse {
 public:
  ~PendingResponse() {
    if (cache_ != nullptr) cache_->release(key_);
  }

  // Takes over the reservation of that key.
  void store_in(ResponseCache& cache, const ChainHash& key) {
    const MutexLock lock(mutex_);
    cache_ = &cache;
    key_ = key;
  }

  void set(Response response, ObservedPtr observed = {}) {
    const bool did_nothing = response.status == status_of(Code::kOverloaded) ||
                             response.status == status_of(Code::kUnavailable);
    const MutexLock lock(mutex_);
    if (ResponseCache* const cache = std::exchange(cache_, nullptr); cache != nullptr) {
      if (did_nothing) {
        cache->release(key_);
      } else {
        cache->store(key_, response, monotonic_now());
        stored_ = true;
      }
    }
    response_ = std::move(response);
    observed_ = std::move(observed);
    arrived_.notify();
  }

  // Keeps the response from being stored. False if it is too late, so that a retry would get it.
  bool give_up() {
    const MutexLock lock(mutex_);
    if (ResponseCache* const cache = std::exchange(cache_, nullptr)) cache->release(key_);
    return !stored_;
  }

  // Returns early if the request is interrupted.
  std::optional<Response> wait(Millis time) {
    arrived_.wait_interruptibly(std::chrono::milliseconds(time.count));
    const MutexLock lock(mutex_);
    return std::exchange(response_, std::nullopt);
  }

  // Call it when the response goes to the application.
  ReceivedCommand received() {
    const MutexLock lock(mutex_);
    return observed_ && !response_ ? received_reads(*observed_, shown_whole) : ReceivedCommand();
  }

 private:
  WakeSignal arrived_;
  Mutex mutex_;
  ResponseCache* cache_ WAGGLE_GUARDED_BY(mutex_) = nullptr;
  ChainHash key_ WAGGLE_GUARDED_BY(mutex_){};
  bool stored_ WAGGLE_GUARDED_BY(mutex_) = false;
  std::optional<Response> response_ WAGGLE_GUARDED_BY(mutex_);
  ObservedPtr observed_ WAGGLE_GUARDED_BY(mutex_);
};

OrResponse<void> reserve_member_key(const Member& member, const Json& call, const std::string& key,
                                    ResponseCache& cache, PendingResponse& pending) {
  if (const Status valid = check_length("Idempotency-Key", key, kIdempotencyKeyBytes); !valid)
    return std::unexpected(error_response(valid.error()));
  const ChainHash scope = chain_hash(member.secret() + ' ' + key);
  OrResponse<void> reserved =
      cache.reserve(scope, chain_hash(call.canonical()), monotonic_now(), member.copy_stamp());
  if (reserved) pending.store_in(cache, scope);
  return reserved;
}

// For work that the host's thread answers at once.
Json await_host(const std::function<void(const Member::ResultHandler&)>& post) {
  struct Shared {
    Json result;
    WakeSignal arrived;
  };
  const auto shared = std::make_shared<Shared>();
  post([shared](Json result) {
    shared->result = std::move(result);
    shared->arrived.notify();
  });
  while (true)
    if (shared->arrived.wait_for(std::chrono::milliseconds(kResultRecheck.count)))
      return std::move(shared->result);
}

Response plain_response(const Json& result) {
  return json_response(result, status_of(code_of_result(result)));
}

// Claims, waits and rounds end by their own timeouts. Anything else waits only while connected.
Response await_response(const Caller& caller, Member& member, const Request& request,
                        Member::CallId id, PendingResponse& pending) {
  const Command* const command = request.command ? &*request.command : nullptr;
  const auto* claim = get_if<ClaimCommand>(command);
  const bool waits = get_if<AwaitCommand>(command) != nullptr;
  const bool has_timeout = claim != nullptr || waits || get_if<SyncCommand>(command) != nullptr;
  // A call that never started fails a little earlier, with a more definite answer.
  const Millis patience{caller.options.timeout_millis + 1'000};
  const Instant deadline = monotonic_now() + patience;
  while (true) {
    std::optional<Response> response = pending.wait(has_timeout ? kResultRecheck : patience);
    const bool takes = claim != nullptr && claim->verb == ClaimVerb::kTake;
    // Nobody would receive a grant, and the member would renew it for ever.
    if (response && !(takes && caller.is_gone(Millis{0}))) return *std::move(response);
    if (caller.is_gone(Millis{0})) {
      if ((waits || takes) && pending.give_up()) member.abandon(id);
      return error_response({Code::kUnknown, "the request was interrupted, and may still apply"});
    }
    if (!has_timeout && monotonic_now() >= deadline && !member.state().connected)
      return error_response({Code::kTimeout,
                             "the member lost its connection to the coordinator; a write may "
                             "still apply, so retry only with the same Idempotency-Key"});
  }
}

}  // namespace

Json member_gone_json(const std::string& text) {
  return Json::object({{"code", to_text(Code::kStale)}, {"text", text}, {"member_gone", true}});
}

Response call_as_member(const Caller& caller, Member& member, const Operation& operation,
                        Json arguments, const std::optional<std::string>& idempotency_key,
                        ResponseCache& cache) {
  Result<Request> request = make_request(operation, arguments, member.agent());
  if (!request) return error_response(request.error());
  if (request->arguments.has("at_least")) {
    // Waiting here occupies no thread.
    if (const Status room = caller.begin_wait(); !room) return error_response(room.error());
    Response reached = call_operation(caller, operation, request->arguments.json());
    if (reached.status != 200 && reached.status != status_of(Code::kNotFound)) return reached;
    arguments.erase("at_least");
    request = make_request(operation, arguments, member.agent());
  } else if (request->arguments.millis("wait") > 0) {
    if (const Status room = caller.begin_wait(); !room) return error_response(room.error());
  }
  Result<MemberCall> call = check_member_call(*request, member.options().observer);
  if (!call) return error_response(call.error());
  const auto pending = std::make_shared<PendingResponse>();
  if (idempotency_key && operation.effect != Effect::kRead)
    if (auto reserved = reserve_member_key(member, arguments.set("op", operation.name),
                                           *idempotency_key, cache, *pending);
        !reserved)
      return std::move(reserved.error());
  const Member::CallId id = member.call(
      *std::move(call), [pending, subject = WriteSubject(*request)](const Reply& answer) {
        pending->set(reply_response(member_reply(answer, subject)), answer.observed);
      });
  Response response = await_response(caller, member, *request, id, *pending);
  const std::optional<Error> ending = member.state().ending;
  if (ending && (response.status == status_of(Code::kStale) ||
                 response.status == status_of(Code::kUnavailable)))
    return plain_response(member_gone_json(ending->text));
  if (!caller.is_gone(Millis{0})) member.note_received(pending->received());
  return response;
}

Response answer_as_member(Member& member, StateAnswer answer) {
  return plain_response(
      await_host([&](const auto& on_result) { member.answer(std::move(answer), on_result); }));
}

Response submit_as_member(const Caller& caller, Member& member, CallBatch batch) {
  const std::optional<std::uint64_t> last = batch.events_after;
  if (last > member.events().last_id())
    return error_response(400, R"("events_after" is not the id of an event of this membership)");
  // Without room for a wait, the calls still run.
  const Millis wait = batch.wait > Millis{0} && caller.begin_wait() ? batch.wait : Millis{0};
  Json accepted =
      await_host([&](const auto& on_result) { member.submit(std::move(batch), on_result); });
  if (is_failure(accepted)) {
    const std::optional<Error> ending = member.state().ending;
    return plain_response(ending ? member_gone_json(ending->text) : accepted);
  }
  const std::string events = last ? poll_member_events(caller, member, *last, wait) : "[]";
  // The events are text already, so they go in before the closing brace.
  std::string fields = accepted.set("last_event", member.events().last_id()).dump();
  fields.pop_back();
  return {200, "application/json", fmt::format("{},\"events\":{}}}\n", fields, events)};
}

}  // namespace waggle::gateway::http
