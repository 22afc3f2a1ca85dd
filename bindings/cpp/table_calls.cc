// Runs any row of the operation table, with JSON text in and out.

#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>
#include <waggle/state_synchronizer.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/synchronizer/synchronizer_parts.h"
#include "ops/executor/call_queue.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/writes.h"

namespace waggle {
namespace {

Result<Json> parse_call(std::string_view operation, std::string_view arguments_json) {
  Result<Json> call = parse_json(arguments_json);
  if (!call) return failed(Code::kRejected, "the arguments are not JSON: " + call.error().text);
  if (call->object() == nullptr || call->find("op") != nullptr)
    return failed(Code::kRejected, R"(the arguments must be a JSON object without "op")");
  return call->set("op", operation);
}

Expected<std::string> reply_or_failure(const cli::Reply& reply) {
  std::string text = cli::result_json(reply).dump();
  if (reply.ok()) return text;
  Failure refusal = to_failure({reply.code, reply.message});
  refusal.reply_json = std::move(text);
  return std::unexpected(std::move(refusal));
}

}  // namespace

Expected<std::string> StateSynchronizer::call(const std::string& swarm, std::string_view operation,
                                              std::string_view arguments_json) {
  const Result<Json> call = parse_call(operation, arguments_json);
  if (!call) return failure_of(call);
  const auto run = [&](RequestClient& client) {
    cli::Reply last;
    cli::ClientExecutor(client, parts_->clients->options_for(swarm))
        .run(*call, [&](const cli::Reply& reply) { last = reply; });
    return last;
  };
  return parts_->with_client<cli::Reply>(swarm, "call()", run).and_then(reply_or_failure);
}

Expected<std::vector<ScheduleStatus>> StateSynchronizer::schedules(const std::string& swarm) {
  const Expected<std::string> reply = call(swarm.empty() ? "default" : swarm, "schedule_list");
  if (!reply) return std::unexpected(reply.error());
  const cli::Arguments listed(parse_json(*reply).value_or(Json()));
  if (listed.has("text")) return failure(StatusCode::kDenied, listed.text("text"));
  std::vector<ScheduleStatus> all;
  for (const Json& item : *listed.find("schedules")->array())
    if (const cli::Arguments one(item); swarm.empty() || one.text("swarm") == swarm)
      all.push_back({one.text("name"), one.text("swarm"), one.flag("paused"), one.flag("running"),
                     one.natural("runs"), one.text("last_run"), one.text("last_outcome"),
                     one.text("text"), one.text("next_run")});
  return all;
}

Expected<cli::Reply> SwarmAgent::Parts::call_core(cli::Request& request,
                                                  std::chrono::milliseconds timeout) {
  Command command = *std::exchange(request.command, std::nullopt);
  if (request.attempt) set_attempt(command, *request.attempt);
  cli::set_timeout(command, Millis{bounded(timeout).count()}, claim_timeout);
  auto* const claim = get_if<ClaimCommand>(&command);
  if (claim != nullptr && claim->verb == ClaimVerb::kTake && claim->caller.empty())
    claim->caller = this_thread_name();
  if (!is_durable_write(command) && !holds_alternative<EphemeralCommand>(command))
    return ask(std::move(command), "call()").transform(std::bind_front(cli::last_reply, request));

  const auto outcome = std::make_shared<std::optional<Delivery>>();
  const RequestId write = runtime->next_request();
  Expected<void> posted = desk->expect_write(write, outcome);
  if (posted) posted = desk->post(write, std::move(command));
  if (!posted) return std::unexpected(posted.error());
  send_waiting_writes();
  // With `write` or a result, the outcome has arrived.
  if (const auto result = desk->wait_write(write, deadline_after(timeout));
      !result && !result.error().write)
    return std::unexpected(result.error());
  cli::Reply reply = cli::last_reply(request, outcome->value());
  for (const char* name : {"task_id", "proposal_id"})
    if (const Json* value = request.arguments.find(name)) reply.body.set(name, *value);
  return reply;
}

Expected<cli::Reply> SwarmAgent::Parts::call_directly(const cli::Request& request,
                                                      std::chrono::milliseconds timeout) {
  if (const Status allowed = cli::check_direct_call(request, role); !allowed)
    return failure_of(allowed);
  cli::Footprint touched = request.operation->touches(request);
  touched.route = cli::Footprint::Route::kDirect;
  const Expected<RequestId> turn = desk->await_turn(std::move(touched), deadline_after(timeout));
  if (!turn) return std::unexpected(turn.error());
  cli::ClientOptions options = direct;
  options.timeout_millis = bounded(timeout).count();
  const bool writes = request.operation->effect != cli::Effect::kRead;
  Result<cli::Reply> reply = clients->use<cli::Reply>(direct.swarm, [&](RequestClient& client) {
    return cli::ClientExecutor(client, options)
        .execute(request, writes ? cli::fences_of_own_claims(*runtime) : nullptr);
  });
  // Later reads must reflect what the call has seen or written.
  if (reply) desk->catch_up_now(deadline_after(timeout));
  if (reply && reply->observed) cli::note_observed(*runtime, *reply->observed, true);
  desk->end_turn(*turn);
  if (!reply) return failure_of(reply);
  return *std::move(reply);
}

Expected<std::string> SwarmAgent::call(std::string_view operation, std::string_view arguments_json,
                                       std::chrono::milliseconds timeout) {
  if (Expected<void> may = may_block("call()"); !may) return std::unexpected(may.error());
  Result<cli::Request> request = parse_call(operation, arguments_json).and_then([&](Json call) {
    return cli::make_request(std::move(call), AgentId(id()));
  });
  if (!request) return failure_of(request);
  request->caller = this_thread_caller();
  if (request->control)
    return failure(StatusCode::kRejected,
                   fmt::format(R"(only waggle agent run has "{}"; use watch(), leave() or a stop )"
                               "token",
                               operation));
  if (request->refusal) {
    for (const Command& command : request->on_failure) std::ignore = parts_->ask(command, "call()");
    return std::unexpected(to_failure(*request->refusal));
  }
  return (request->command ? parts_->call_core(*request, timeout)
                           : parts_->call_directly(*request, timeout))
      .and_then(reply_or_failure);
}

}  // namespace waggle
