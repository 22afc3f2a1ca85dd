#include "gateway/http/api/operation_call.h"

#include <exception>
#include <initializer_list>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "gateway/http/api/stable_writer.h"
#include "gateway/http/auth/permissions.h"
#include "io/system_clock.h"

namespace waggle::cli::http {
namespace {

ChainHash hash_of(std::initializer_list<std::string_view> parts) {
  CanonicalBytes bytes;
  for (const std::string_view part : parts) bytes.text(part);
  return chain_hash(bytes.bytes());
}

// Bulk operations are excluded: a retry may split its work differently, and would then take an
// earlier batch's outcome for its own.
bool is_single_commit(const Request& request) {
  return request.command && (std::holds_alternative<WriteCommand>(*request.command) ||
                             std::holds_alternative<UpdateCommand>(*request.command));
}

bool may_wait(const Request& request) {
  return request.arguments.has("wait") || request.arguments.has("at_least");
}

// A retry must report the same id as the first attempt, so the id cannot be random.
void set_generated_id(const Operation& operation, Json& arguments, const std::string& id) {
  const char* name = operation.name == "task_add"  ? "task_id"
                     : operation.name == "propose" ? "proposal_id"
                                                   : nullptr;
  if (name != nullptr && arguments.object() != nullptr && arguments.find(name) == nullptr)
    arguments.set(name, id);
}

Response run_request(const Caller& caller, const Request& request, const std::string& writer = {}) {
  std::optional<Error> over_budget;
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  if (request.operation->effect == Effect::kRead)
    port = std::make_unique<BudgetedPort>(*std::move(port), caller.read_budget, over_budget);
  if (!writer.empty()) port = with_stable_writer(*std::move(port), writer);
  const auto client =
      RequestClient::over(*std::move(port), caller.swarm(), caller.options.timeout_millis);
  if (!client) return error_response(client.error());
  // Other requests run to their end, so that a disconnection leaves no half-done work.
  if (may_wait(request)) (*client)->stop_when([&] { return caller.is_gone(Millis{0}); });
  Result<Reply> reply = ClientExecutor(**client, caller.options).execute(request);
  return reply ? reply_response(*std::move(reply))
               : error_response(over_budget.value_or(reply.error()));
}

}  // namespace

Response call_operation(const Caller& caller, const Operation& operation, Json arguments) {
  const Result<Request> request = make_request(operation, std::move(arguments));
  return request ? run_request(caller, *request) : error_response(request.error());
}

Response call_operation_once(const Caller& caller, const Operation& operation, Json arguments,
                             const std::string& key, ResponseCache& cache) {
  if (const Status valid = check_length("Idempotency-Key", key, kIdempotencyKeyBytes); !valid)
    return error_response(valid.error());
  const std::string agent = principal(caller.who).value();
  const ChainHash scope = hash_of({agent, caller.options.swarm, key});
  const ChainHash fingerprint =
      hash_of({agent, caller.options.swarm, key, operation.name, arguments.canonical()});
  const std::string writer = fmt::format("{:02x}", fmt::join(std::span(fingerprint).first(16), ""));
  set_generated_id(operation, arguments, writer.substr(0, 16));
  const Result<Request> request = make_request(operation, std::move(arguments));
  if (!request) return error_response(request.error());

  if (const auto reserved = cache.reserve(scope, fingerprint, monotonic_now()); !reserved)
    return reserved.error();
  const bool durable = is_single_commit(*request);
  Response response;
  try {
    response = run_request(caller, *request, durable ? writer : std::string());
  } catch (const std::exception& error) {  // the reservation must end
    response = error_response({Code::kUnknown, error.what()});
  }
  // After a timeout, only the coordinator's own deduplication makes another attempt safe.
  if (response.status == status_of(Code::kOverloaded) ||
      response.status == status_of(Code::kUnavailable) ||
      (durable && response.status == status_of(Code::kTimeout))) {
    cache.release(scope);
  } else {
    cache.store(scope, response, monotonic_now());
  }
  return response;
}

}  // namespace waggle::cli::http
