#include "ops/executor/direct_calls.h"

#include "agent/agent.h"
#include "agent/claims/own_claims.h"
#include "ops/executor/agent_events.h"
#include "ops/executor/client_worker.h"
#include "ops/tree/client_calls.h"
#include "protocol/calls/tree.h"
#include "protocol/keys/tree_keys.h"

namespace waggle::cli {
namespace {

// One key of the node that a tree edit writes.
std::vector<Entry> written_entries(const Request& request) {
  if (get_if<TreeCommand>(&*request.command) == nullptr) return {};
  return {{tree::make_key(request.arguments.text("tree"), tree::Field::kText,
                          request.arguments.text("node")),
           {},
           {},
           {}}};
}

}  // namespace

FenceSource fences_of_own_claims(AgentRuntime& runtime) {
  FenceSource fences;
  runtime.inspect([&](const Agent& agent) {
    fences = [claims = std::make_shared<const OwnClaims>(agent.claims())](const auto& entries) {
      return claims->fence_of(entries);
    };
  });
  return fences;
}

void note_observed(AgentRuntime& runtime, const Observed& observed, bool with_reads) {
  const auto note = [&](ReceivedCommand command) {
    if (!command.items.empty() || command.committed.revision)
      (void)runtime.post(std::move(command));
  };
  note(received_writes(observed));
  if (with_reads) note(received_reads(observed, shown_whole));
}

Status DirectCalls::start(RequestId id, Request request) {
  if (!settings_.runner) {
    ClientOptions client{options_.coordinator, options_.swarm.value(),   settings_.timeout_millis,
                         options_.key,         options_.coordinator_key, options_.group_keys};
    client.acts_for = options_.agent;
    client.transfers = {measures_silence_, [this](auto, auto) { link_.note_transfer(); }};
    settings_.runner = std::make_unique<ClientWorker>(std::move(client), settings_.wake);
  }
  FenceSource fences;
  if (request.operation->effect != Effect::kRead && !options_.explicit_tokens)
    fences = fences_of_own_claims(*runtime_);
  // A client sends a command with the token that it is given, and does not choose one.
  if (fences && request.command && !request.arguments.has("token")) {
    const Result<FenceToken> fence = fences(written_entries(request));
    if (!fence) return std::unexpected(fence.error());
    if (*fence) request.arguments.set("token", fence->value());
  }
  if (request.command && holds_alternative<TreeCommand>(*request.command))
    runtime_->inspect([&](const Agent& agent) { set_received_node(agent, request); });
  auto& entry = requests_.at(id);
  // One timeout for the call, and one for the replica to catch up.
  entry.deadline =
      std::chrono::steady_clock::now() + std::chrono::milliseconds(2 * settings_.timeout_millis);
  entry.cancelled = request.cancelled = std::make_shared<std::atomic<bool>>(false);
  requests_.mark(entry, /*is_write=*/false, /*unqueued=*/true);
  settings_.runner->add(id, std::move(request), std::move(fences));
  return {};
}

std::vector<CallRunner::Finished> DirectCalls::take_finished() {
  if (!settings_.runner) return {};
  return settings_.runner->take();
}

// A call bypasses the agent core, which therefore cannot delay its reply. Fetching what the call
// may have seen or written gives it the same guarantee: later reads reflect it.
void DirectCalls::finish(RequestId request, Result<Reply> result) {
  if (!result || link_.closing() || link_.offline() || link_.failure() ||
      !runtime_->post(CatchUpCommand{request}))
    return report(request, std::move(result));
  results_.emplace(request, *std::move(result));
}

bool DirectCalls::release(RequestId request) {
  auto waiting = results_.extract(request);
  if (waiting) report(request, std::move(waiting.mapped()));
  return !waiting.empty();
}

void DirectCalls::release_all() {
  for (auto& [request, result] : std::exchange(results_, {})) report(request, std::move(result));
}

void DirectCalls::report(RequestId request, Result<Reply> result) {
  if (!result) return requests_.fail(request, result.error());
  Json event = event_json("result", requests_.id_of(request));
  event.set("op", requests_.at(request).operation->name).set("ok", result->ok());
  if (!result->ok()) event.set("code", to_text(result->code)).set("text", result->message);
  // At once, because the calls that are held were made after this one.
  if (result->observed && runtime_)
    note_observed(*runtime_, *result->observed, settings_.hands_over_changes);
  event.set("result", std::move(result->body));
  requests_.reply(request,
                  {std::move(event), result->code, result->message, true, result->observed});
}

}  // namespace waggle::cli
