#include "gateway/http/members/member_call.h"

#include <chrono>
#include <mutex>
#include <utility>

#include "base/text.h"
#include "gateway/http/api/operation_call.h"
#include "ops/call_queue.h"
#include "protocol/calls/claims.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kResultRecheck{10'000};

Code code_of_result(const Json& result) {
  if (const Json* name = result.find("code"))
    for (int code = 0; code <= static_cast<int>(Code::kInternal); ++code)
      if (*name == Json(to_text(static_cast<Code>(code)))) return static_cast<Code>(code);
  return is_failure(result) ? Code::kInternal : Code::kCommitted;
}

// What a client adds to the outcome of a write, and an agent does not.
struct WriteSubject {
  explicit WriteSubject(const Request& request)
      : is_write(request.command && (is_durable_write(*request.command) ||
                                     holds_alternative<EphemeralCommand>(*request.command))),
        key(request.arguments.text("key")),
        not_found(request.not_found) {}

  bool is_write;
  std::string key;
  std::string not_found;
};

Response result_response(Json result, const WriteSubject& subject) {
  Reply reply{{}, code_of_result(result)};
  const Json* const text = result.find("text");
  if (!reply.ok() && text != nullptr && *text == Json("")) result.erase("text");
  reply.message = to_text(reply.code);
  if (subject.is_write) {
    if (!subject.key.empty() && result.find("key") == nullptr) reply.body.set("key", subject.key);
    for (const char* name : {"task_id", "proposal_id"})
      if (const Json* id = result.find(name)) reply.body.set("id", *id);
    const Json* const changed = result.find("changed");
    if (reply.code == Code::kCommitted && changed != nullptr && *changed == Json(false) &&
        !subject.not_found.empty()) {
      reply.code = Code::kNotFound;
      reply.message = subject.not_found;
    }
  }
  reply.body.add_all(std::move(result));
  return reply_response(std::move(reply));
}

// Passes a response from the host's thread to the request, which may have given up by then.
class PendingResponse {
 public:
  ~PendingResponse() {
    if (cache_ != nullptr) cache_->release(key_);
  }

  // Takes over the reservation of that key.
  void store_in(ResponseCache& cache, const ChainHash& key) {
    cache_ = &cache;
    key_ = key;
  }

  void set(Response response, ObservedPtr observed = {}) {
    const bool did_nothing = response.status == status_of(Code::kOverloaded) ||
                             response.status == status_of(Code::kUnavailable);
    const std::lock_guard lock(mutex_);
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
    const std::lock_guard lock(mutex_);
    if (ResponseCache* const cache = std::exchange(cache_, nullptr)) cache->release(key_);
    return !stored_;
  }

  // Returns early if the request is interrupted.
  std::optional<Response> wait(Millis time) {
    arrived_.wait_interruptibly(std::chrono::milliseconds(time.count));
    const std::lock_guard lock(mutex_);
    return std::exchange(response_, std::nullopt);
  }

  // Call it when the response goes to the application.
  ReceivedCommand received() {
    const std::lock_guard lock(mutex_);
    return observed_ && !response_ ? received_reads(*observed_, shown_whole) : ReceivedCommand();
  }

 private:
  ResponseCache* cache_ = nullptr;
  ChainHash key_{};
  bool stored_ = false;
  WakeSignal arrived_;
  std::mutex mutex_;
  std::optional<Response> response_;
  ObservedPtr observed_;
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

// A client looks up the task or proposal that it changes, which an agent does not.
OrResponse<void> check_document_exists(const Caller& caller, const Request& request) {
  if (request.operation->call == nullptr || !WriteSubject(request).is_write) return {};
  for (const auto& [name, show] :
       {std::pair("task_id", "task_show"), std::pair("proposal_id", "proposal_show")}) {
    const Json* const id = request.arguments.find(name);
    if (id == nullptr) continue;
    Response found = call_operation(caller, *find_operation(show), Json::object({{name, *id}}));
    if (found.status == status_of(Code::kNotFound)) return std::unexpected(std::move(found));
  }
  return {};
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
  const Result<Request> request = make_request(operation, arguments, member.agent());
  if (!request) return error_response(request.error());
  if (member.options().observer && operation.effect != Effect::kRead)
    return error_response(
        {Code::kDenied, R"(an observer can only read and watch; join without "observer")"});
  if (request->arguments.has("at_least")) {
    // Waiting here occupies no thread.
    if (const Status room = caller.begin_wait(); !room) return error_response(room.error());
    Response reached = call_operation(caller, operation, arguments);
    if (reached.status != 200 && reached.status != status_of(Code::kNotFound)) return reached;
    arguments.erase("at_least");
  } else if (request->arguments.millis("wait") > 0) {
    if (const Status room = caller.begin_wait(); !room) return error_response(room.error());
  }
  if (auto exists = check_document_exists(caller, *request); !exists)
    return std::move(exists.error());
  arguments.set("op", operation.name);
  const auto pending = std::make_shared<PendingResponse>();
  if (idempotency_key && operation.effect != Effect::kRead)
    if (auto reserved = reserve_member_key(member, arguments, *idempotency_key, cache, *pending);
        !reserved)
      return std::move(reserved.error());
  const Member::CallId id = member.call(
      std::move(arguments),
      [pending, subject = WriteSubject(*request)](Json result, const ObservedPtr& observed) {
        pending->set(result_response(std::move(result), subject), observed);
      });
  Response response = await_response(caller, member, *request, id, *pending);
  const std::optional<Error> ending = member.state().ending;
  if (ending && (response.status == status_of(Code::kStale) ||
                 response.status == status_of(Code::kUnavailable)))
    return json_response(member_gone_json(ending->text), status_of(Code::kStale));
  if (!caller.is_gone(Millis{0})) member.note_received(pending->received());
  return response;
}

Response answer_as_member(Member& member, std::uint64_t request_id,
                          std::vector<OfferCommand> offers) {
  const auto pending = std::make_shared<PendingResponse>();
  member.answer(request_id, std::move(offers), [pending](const Json& result) {
    pending->set(json_response(result, status_of(code_of_result(result))));
  });
  while (true)
    if (auto response = pending->wait(kResultRecheck)) return *std::move(response);
}

}  // namespace waggle::gateway::http
