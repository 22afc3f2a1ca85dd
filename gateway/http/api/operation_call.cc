#include "gateway/http/api/operation_call.h"

#include <exception>
#include <initializer_list>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "gateway/http/api/request_journal.h"
#include "gateway/http/auth/permissions.h"
#include "ops/executor/listed_records.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"
#include "protocol/rounds/round_time.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

ChainHash hash_of(std::initializer_list<std::string_view> parts) {
  CanonicalBytes bytes;
  for (const std::string_view part : parts) bytes.text(part);
  return chain_hash(bytes.bytes());
}

std::string hex_prefix(const ChainHash& hash, std::size_t bytes) {
  return hex_of(std::span(hash).first(bytes));
}

bool may_wait(const Request& request) {
  return request.arguments.has("wait") || request.arguments.has("at_least");
}

// A retry must report the same id as the first attempt, so the id cannot be random.
void set_generated_id(const Operation& operation, Json& arguments, const std::string& id) {
  const std::string name(operation.generated_id);
  if (name.empty() || arguments.object() == nullptr) return;
  if (const Json* given = arguments.find(name); given != nullptr && !given->is_null()) return;
  arguments.erase(name);
  arguments.set(name, id);
}

// With a `writer`, the request goes through the journal.
Response run_request(const Caller& caller, const Request& request, StableWriter* writer = nullptr) {
  std::optional<Error> over_budget;
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  if (request.operation->effect == Effect::kRead)
    port = std::make_unique<BudgetedPort>(*std::move(port), caller.read_budget, over_budget);
  if (writer != nullptr) port = with_stable_writer(*std::move(port), *writer);
  const auto client =
      RequestClient::over(*std::move(port), caller.swarm(), caller.options.timeout_millis);
  if (!client) return error_response(client.error());
  ClientExecutor executor(**client, caller.options);
  const auto* sync = request.command ? get_if<SyncCommand>(&*request.command) : nullptr;
  const auto run = [&] {
    // Other requests run to their end, so that a disconnection leaves no half-done work.
    if (may_wait(request)) (*client)->stop_when([&] { return caller.is_gone(Millis{0}); });
    // The caller of a round gets time to reconnect and retry, as it does at the coordinator.
    if (sync != nullptr)
      (*client)->stop_when([&caller, present = monotonic_now()]() mutable {
        if (!caller.is_gone(Millis{0})) present = monotonic_now();
        return monotonic_now() - present > kRoundCallerGoneAfter;
      });
    Result<Reply> reply = executor.execute(request);
    (*client)->stop_when({});
    // kUnavailable invites a retry, whose round could find the offers spent.
    if (sync != nullptr && !sync->dry_run && !reply && reply.error().code == Code::kUnavailable)
      reply.error().code = Code::kUnknown;
    return reply ? reply_response(*std::move(reply))
                 : error_response(over_budget.value_or(reply.error()));
  };
  return writer != nullptr ? RequestJournal(executor, *writer).run_once(request, run) : run();
}

// An Idempotency-Key belongs to one caller in one swarm.
Result<ChainHash> scope_of(const Caller& caller, const std::string& key) {
  return check_length("Idempotency-Key", key, kIdempotencyKeyBytes).transform([&] {
    return hash_of({principal(caller.who).value(), caller.options.swarm, key});
  });
}

}  // namespace

Response call_operation(const Caller& caller, const Operation& operation, Json arguments) {
  Result<Request> request = make_request(operation, std::move(arguments));
  if (!request) return error_response(request.error());
  const ListedRecords records(*request);
  Response response = run_request(caller, *request);
  if (response.status == 200) records.complete(response.body);
  return response;
}

Response call_operation_once(const Caller& caller, const Operation& operation, Json arguments,
                             const std::string& key, ResponseCache& cache) {
  const Result<ChainHash> scoped = scope_of(caller, key);
  if (!scoped) return error_response(scoped.error());
  const ChainHash& scope = *scoped;
  const std::string agent = principal(caller.who).value();
  const ChainHash fingerprint =
      hash_of({agent, caller.options.swarm, key, operation.name, arguments.canonical()});
  set_generated_id(operation, arguments, hex_prefix(fingerprint, 8));
  Result<Request> request = make_request(operation, std::move(arguments));
  if (!request) return error_response(request.error());
  StableWriter writer = journal_writer(hex_prefix(scope, 8), hex_prefix(fingerprint, 16));
  if (auto* claim = request->command ? get_if<ClaimCommand>(&*request->command) : nullptr)
    claim->request = RequestId(writer.process.value());
  // A round can commit before its swarm has a journal. A retry then gets its stored report.
  if (auto* sync = request->command ? get_if<SyncCommand>(&*request->command) : nullptr)
    sync->request = RequestId(writer.process.value());

  const CopyStamp stamp = caller.stamps.current(caller.swarm(), principal(caller.who));
  if (const auto reserved = cache.reserve(scope, fingerprint, monotonic_now(), stamp); !reserved)
    return reserved.error();
  const bool durable = is_single_commit(*request);
  Response response;
  try {
    response = run_request(caller, *request, needs_journal(*request) ? &writer : nullptr);
  } catch (const std::exception& error) {  // the reservation must end
    response = error_response({Code::kUnknown, error.what()});
  }
  // After a timeout, only the coordinator's own deduplication makes another attempt safe.
  if (response.status == kKeyReusedStatus || response.status == status_of(Code::kOverloaded) ||
      response.status == status_of(Code::kUnavailable) ||
      (durable && response.status == status_of(Code::kTimeout)) ||
      (needs_journal(*request) && is_result_unknown(response))) {
    cache.release(scope);
  } else {
    cache.store(scope, response, monotonic_now());
  }
  return response;
}

Response abandon_request(const Caller& caller, const std::string& key, ResponseCache& cache) {
  const Result<ChainHash> scoped = scope_of(caller, key);
  if (!scoped) return error_response(scoped.error());
  const ChainHash& scope = *scoped;
  StableWriter writer = journal_writer(hex_prefix(scope, 8), hex_prefix(scope, 16));
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  const auto client = RequestClient::over(with_stable_writer(*std::move(port), writer),
                                          caller.swarm(), caller.options.timeout_millis);
  if (!client) return error_response(client.error());
  if (const auto reserved = cache.reserve(scope, ResponseCache::kAbandoned, monotonic_now());
      !reserved)
    return reserved.error().status == kKeyReusedStatus ? ok_response() : reserved.error();
  Response response;
  try {
    ClientExecutor executor(**client, caller.options);
    response = RequestJournal(executor, writer).use_up_key();
  } catch (const std::exception& error) {  // the reservation must end
    response = error_response({Code::kUnavailable, error.what()});
  }
  if (response.status == 200)
    cache.store(scope, response, monotonic_now());
  else
    cache.release(scope);
  return response;
}

}  // namespace waggle::gateway::http
