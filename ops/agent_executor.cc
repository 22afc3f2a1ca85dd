#include "ops/agent_executor.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/claims/own_claims.h"
#include "ops/agent_events.h"
#include "ops/client_worker.h"
#include "ops/op_words.h"
#include "presence/calls.h"
#include "protocol/tree_keys.h"
#include "realtime/limits.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQueuedChangeBytesMax = std::size_t{64} << 20;
constexpr std::size_t kUnqueuedMax = 1'024;
constexpr std::size_t kOpenWritesMax = 4'096;  // while attached; offline, the outbox is the limit
constexpr auto kFirstContactWait = std::chrono::seconds(2);
constexpr auto kLeaveWait = std::chrono::seconds(1);

std::unexpected<Error> agent_overloaded() {
  return failed(Code::kOverloaded, "too many operations are pending; wait for replies and retry");
}

// No call starts while kOpenWritesMax writes are open, so a sync must not wait for more of them.
AgentRuntimeOptions with_reachable_flush_count(AgentRuntimeOptions options) {
  if (auto& interval = options.interval)
    interval->flush_count = std::min<std::uint64_t>(interval->flush_count, kOpenWritesMax);
  return options;
}

Revision revision_of(const Json& number) {
  return Revision(Arguments(Json::object({{"revision", number}})).natural("revision"));
}

// The keys that a command writes; of a tree edit, one key of its node.
std::vector<Entry> written_entries(const Request& request) {
  const Command* const command = request.command ? &*request.command : nullptr;
  if (const auto* write = std::get_if<WriteCommand>(command)) return write->entries;
  Entry entry;
  if (const auto* update = std::get_if<UpdateCommand>(command)) {
    entry.key = update->key;
  } else if (std::get_if<TreeCommand>(command) != nullptr) {
    entry.key = tree::make_key(request.arguments.text("tree"), tree::Field::kText,
                               request.arguments.text("node"));
  } else {
    return {};
  }
  return {std::move(entry)};
}

// The longest time the agent takes to answer a command that has its own timeout.
std::int64_t answer_millis(const Command& command) {
  if (std::holds_alternative<PresenceCommand>(command)) return presence::kCallTimeout.count + 1'000;
  if (std::holds_alternative<RealtimeCommand>(command)) return realtime::kCallTimeout.count + 1'000;
  if (const auto* read = std::get_if<ReadCommand>(&command)) return read->timeout_millis;
  if (const auto* claim = std::get_if<ClaimCommand>(&command)) return claim->wait_millis + 21'000;
  if (const auto* wait = std::get_if<AwaitCommand>(&command))
    return wait->query.wait_millis + 9'000;
  if (const auto* sync = std::get_if<SyncCommand>(&command))
    return (sync->timeout_millis > 0 ? sync->timeout_millis : 30'000) + 3'000;
  return 0;
}

}  // namespace

AgentExecutor::AgentExecutor(AgentRuntimeOptions options, std::int64_t timeout_millis,
                             AgentCallbacks callbacks, AgentHosting& hosting)
    : options_(with_reachable_flush_count(std::move(options))),
      timeout_millis_(timeout_millis),
      callbacks_(std::move(callbacks)),
      hosted_(hosting.loop != nullptr),
      queue_(kQueuedChangeBytesMax, std::move(hosting.wake)),
      worker_(std::move(hosting.calls)) {}

Result<std::unique_ptr<AgentExecutor>> AgentExecutor::open(const AgentRuntimeOptions& options,
                                                           std::int64_t timeout_millis,
                                                           AgentCallbacks callbacks,
                                                           AgentHosting hosting) {
  std::unique_ptr<AgentExecutor> self(
      new AgentExecutor(options, timeout_millis, std::move(callbacks), hosting));
  auto runtime = AgentRuntime::open(
      self->options_, hosting.loop ? hosting.loop : std::make_shared<AgentLoop>(),
      [&queue = self->queue_](const Delivery& delivery) { queue.push(delivery); });
  if (!runtime) return std::unexpected(runtime.error());
  self->runtime_ = std::move(*runtime);
  self->runtime_->inspect(
      [&](const Agent& agent) { self->recovered_writes_ = agent.outbox().unanswered(); });
  return self;
}

void AgentExecutor::run(Json call, ReplyHandler on_reply) {
  Result<Request> request = make_request(std::move(call), options_.agent);
  if (!request) return on_reply(error_reply(request.error()));
  if (const Status taken = submit(*std::move(request), {}, on_reply); !taken)
    on_reply(error_reply(taken.error()));
}

Status AgentExecutor::submit(Request request, Json id, ReplyHandler on_reply) {
  if (closing_ || (leave_ && request.control))
    return failed(Code::kUnavailable, "the agent is leaving");
  OpenRequest entry{request.operation, std::move(id), std::move(on_reply)};
  if (request.control) {
    control(*request.control, std::move(entry));
    return {};
  }
  if (deferred_.empty() && !open_.contains(writing_call_))
    return start(std::move(request), std::move(entry));
  if (deferred_.size() >= kOpenWritesMax) return agent_overloaded();
  deferred_.emplace_back(std::move(request), std::move(entry));
  return {};
}

Status AgentExecutor::start(Request request, OpenRequest entry) {
  if (!request.command || (hosted_ && needs_missing_keys(*request.command)))
    return submit_call(std::move(request), std::move(entry));
  if (hosted_ && !types_of(request.operation->name).empty() && !request.arguments.has("type"))
    entry.as_call = std::make_shared<Request>(request);
  return submit_command(std::move(request), std::move(entry));
}

bool AgentExecutor::needs_missing_keys(const Command& command) {
  if (std::holds_alternative<ReadCommand>(command) || std::holds_alternative<TreeCommand>(command))
    return true;
  std::vector<Key> needed;
  if (const auto* update = std::get_if<UpdateCommand>(&command)) needed.push_back(update->key);
  if (const auto* write = std::get_if<WriteCommand>(&command))
    for (const Entry& entry : write->entries)
      if (is_edit(entry.op)) needed.push_back(entry.key);
  if (!needed.empty())
    runtime_->inspect([&](const Agent& agent) {
      std::erase_if(needed, [&](const Key& key) { return agent.subscriptions()->covers(key); });
    });
  return !needed.empty();
}

// A direct call looks up the key's type.
void AgentExecutor::retry_as_call(RequestId request) {
  OpenRequest refused = std::move(open_.extract(request).mapped());
  --open_writes_;
  if (refused.unqueued) --unqueued_;
  const Status started =
      submit_call(std::move(*refused.as_call), {refused.operation, refused.id, refused.on_reply});
  if (!started) refused.on_reply(error_reply(started.error(), refused.id));
}

void AgentExecutor::start_deferred() {
  while (!deferred_.empty() && !open_.contains(writing_call_) && !closing_) {
    auto [request, entry] = std::move(deferred_.front());
    deferred_.pop_front();
    if (const Status started = start(std::move(request), entry); !started)
      entry.on_reply(error_reply(started.error(), entry.id));
  }
}

void AgentExecutor::control(SessionControl action, OpenRequest request) {
  if (action == SessionControl::kLeave) {
    leave_ = std::move(request);
    return;
  }
  watch(action == SessionControl::kWatch);
  request.on_reply({event_json("watching", request.id).set("on", watching_)});
}

Status AgentExecutor::submit_command(Request request, OpenRequest entry) {
  Command& command = *request.command;
  const RequestId id = runtime_->next_request();
  std::visit(
      [&](auto& one) {
        if constexpr (requires { one.request; }) one.request = id;
      },
      command);
  entry.deadline = Clock::now() + std::chrono::milliseconds(answer_millis(command));
  entry.is_write = is_durable_write(command) || std::holds_alternative<EphemeralCommand>(command);
  entry.is_offer = std::holds_alternative<OfferCommand>(command);
  entry.unqueued = entry.is_write || entry.is_offer ||
                   std::holds_alternative<PresenceCommand>(command) ||
                   std::holds_alternative<RealtimeCommand>(command);
  if (entry.is_write) {
    // A write can stay open for a long time, so do not keep a second copy of its value.
    for (const char* name : {"proposal_id", "task_id"})
      if (const Json* value = request.arguments.find(name)) entry.arguments.set(name, *value);
    if (request.operation->name == "message_send")
      entry.arguments.set("message_id", request.arguments.text("message_id"));
  } else {
    entry.arguments = std::move(request.arguments);
  }

  // Before the first catch-up, a read would report every key as absent.
  if (auto* read = std::get_if<ReadCommand>(&command); read && !caught_up_ && !offline_reason_) {
    held_reads_.push_back(std::move(*read));
  } else if (!runtime_->post(std::move(command))) {
    return agent_overloaded();
  }
  if (entry.is_write) ++open_writes_;
  if (entry.unqueued) ++unqueued_;
  open_.emplace(id, std::move(entry));
  return {};
}

Status AgentExecutor::submit_call(Request request, OpenRequest entry) {
  if (options_.role == Role::kObserver && request.operation->effect != Effect::kRead)
    return failed(Code::kDenied, "an observer cannot write; start the agent with --role member");
  if (unqueued_ >= kOpenWritesMax) return agent_overloaded();
  const RequestId id = runtime_->next_request();
  // One timeout for earlier writes to settle, and one for the call.
  entry.deadline = Clock::now() + std::chrono::milliseconds(2 * timeout_millis_);
  entry.unqueued = true;
  ++unqueued_;
  open_.emplace(id, std::move(entry));
  if (request.operation->effect != Effect::kRead) writing_call_ = id;
  held_calls_.emplace(id, std::move(request));
  flush();
  release_calls();
  return {};
}

// A call uses its own connection, so it must wait for earlier writes in order to see them.
void AgentExecutor::release_calls() {
  while (!held_calls_.empty() && !closing_) {
    const RequestId id = held_calls_.begin()->first;
    const bool blocked = std::any_of(open_.begin(), open_.find(id),
                                     [](const auto& earlier) { return earlier.second.is_write; });
    if (blocked && !offline_reason_) return;
    Request request = std::move(held_calls_.extract(id).mapped());
    if (blocked) {
      finish_call(id, failed(Code::kUnavailable, "not connected: " + *offline_reason_));
      continue;
    }
    if (!worker_) {
      ClientOptions client{options_.coordinator, options_.swarm.value(),   timeout_millis_,
                           options_.key,         options_.coordinator_key, options_.group_keys};
      client.acts_for = options_.agent;
      worker_ = std::make_unique<ClientWorker>(std::move(client), [this] { wake(); });
    }
    FenceSource fences;
    if (request.operation->effect != Effect::kRead)
      runtime_->inspect([&](const Agent& agent) {
        fences = [claims = std::make_shared<const OwnClaims>(agent.claims())](const auto& entries) {
          return claims->fence_of(entries);
        };
      });
    // A client sends a command with the token that it is given, and does not choose one.
    if (fences && request.command && !request.arguments.has("token")) {
      const Result<FenceToken> fence = fences(written_entries(request));
      if (!fence) {
        finish_call(id, std::unexpected(fence.error()));
        continue;
      }
      if (*fence) request.arguments.set("token", fence->value());
    }
    worker_->add(id, std::move(request), std::move(fences));
  }
}

// A call bypasses the agent core, which therefore cannot delay its reply. Fetching what the call
// may have seen or written gives it the same guarantee: later reads reflect it.
void AgentExecutor::on_call_result(RequestId request, Result<Reply> result) {
  if (!result || closing_ || offline_reason_ || failure_ ||
      !runtime_->post(CatchUpCommand{request}))
    return finish_call(request, std::move(result));
  call_results_.emplace(request, *std::move(result));
}

// Without a connection the replica cannot catch up, and the results must still be reported.
void AgentExecutor::finish_waiting_calls() {
  for (auto& [request, result] : std::exchange(call_results_, {}))
    finish_call(request, std::move(result));
}

void AgentExecutor::note_received(ReceivedCommand command) {
  if (runtime_ && !command.items.empty()) (void)runtime_->post(std::move(command));
}

void AgentExecutor::note_received(const Json& reply) {
  const Json* const changes = reply.find("changes");
  if (changes == nullptr || changes->array() == nullptr) return;
  ReceivedCommand command;
  for (const Json& change : *changes->array()) {
    const Json* const key = change.find("key");
    const Json* const version = change.find("version");
    if (key == nullptr || version == nullptr) continue;
    command.items.push_back(
        {Key(*key->text()), {{}, revision_of(*version)}, change.find("deleted") != nullptr});
  }
  note_received(std::move(command));
}

void AgentExecutor::finish_call(RequestId request, Result<Reply> result) {
  if (!result) return reply(request, error_reply(result.error(), id_of(request)));
  Json event = event_json("result", id_of(request));
  event.set("op", open_.at(request).operation->name).set("ok", result->ok());
  if (!result->ok()) event.set("code", to_text(result->code)).set("text", result->message);
  if (const Json* revision = result->body.find("revision");
      revision != nullptr && result->ok() && open_.at(request).operation->effect == Effect::kWrite)
    note_received(ReceivedCommand{{{Key(), {{}, revision_of(*revision)}}}});
  if (callbacks_.hands_over_changes && open_.at(request).operation->name == "changes")
    note_received(result->body);
  event.set("result", std::move(result->body));
  reply(request, {std::move(event), result->code, result->message});
}

void AgentExecutor::release_reads() {
  for (ReadCommand& read : std::exchange(held_reads_, {})) {
    const RequestId request = read.request;
    if (!runtime_->post(std::move(read))) on(CommandFailed{request, agent_overloaded().error()});
  }
}

void AgentExecutor::poll(int wait_millis) {
  if (wait_millis != 0) queue_.wait(wait_millis);
  queue_.clear();
  const DeliveryQueue::Taken taken = queue_.take();
  for (const Delivery& delivery : taken.deliveries) {
    std::visit([this](const auto& one) { this->on(one); }, delivery);
    if (callbacks_.on_delivery) callbacks_.on_delivery(delivery);
  }
  pace_watches();
  if (taken.dropped) emit(lagged_json(taken.dropped_from, taken.dropped_to));
  if (worker_)
    for (auto& [request, result] : worker_->take()) on_call_result(request, std::move(result));

  if (!ready_ && link_ == Link::kJoining && Clock::now() >= opened_at_ + kFirstContactWait)
    mark_offline("no coordinator answers yet");
  ready_ = ready_ || offline_reason_ || link_ == Link::kBehind ||
           (link_ == Link::kAttached && caught_up_);
  release_calls();
  start_deferred();
}

bool AgentExecutor::has_capacity() const {
  return deferred_.empty() && unqueued_ < kUnqueuedMax &&
         (link_ != Link::kAttached || open_writes_ < kOpenWritesMax);
}

bool AgentExecutor::has_timed_request() const {
  const Clock::time_point now = Clock::now();
  return std::ranges::any_of(open_, [&](const auto& one) { return one.second.deadline > now; });
}

AgentExit AgentExecutor::close() {
  if (std::exchange(closing_, true)) return {};
  release_reads();
  finish_waiting_calls();
  // The call that ended this agent, such as deleting its swarm, is about to be answered.
  const Clock::time_point answered_by = Clock::now() + kLeaveWait;
  while (failure_ && worker_ && open_.contains(writing_call_) && Clock::now() < answered_by)
    poll(20);
  if (!failure_ && runtime_->post(LeaveCommand{})) {
    const Clock::time_point deadline = Clock::now() + kLeaveWait;
    while (link_ != Link::kEnded && Clock::now() < deadline) poll(20);
  }
  AgentExit exit;
  runtime_->inspect([&](const Agent& agent) {
    exit.outbox = agent.outbox().unanswered();
    exit.submitted = agent.counters().contains("submits");
  });
  if (failure_ && failure_->code == Code::kUnknown) {
    for (const auto& [id, request] : open_)
      if (request.is_write && request.unqueued) ++exit.unstored;
  }
  exit.outbox -= std::min(exit.outbox, exit.unstored);
  runtime_.reset();
  poll();
  worker_.reset();
  abandon_requests();

  Json left = event_json("left", leave_ ? leave_->id : Json());
  left.set("outbox", exit.outbox).set("kept", !options_.data.empty() || exit.outbox == 0);
  if (leave_) {
    leave_->on_reply({std::move(left)});
  } else {
    emit(left);
  }
  return exit;
}

void AgentExecutor::abandon_requests() {
  const Error error{Code::kUnknown, "the agent left before the coordinator answered"};
  for (const auto& [id, request] : std::exchange(open_, {})) {
    Reply answer = error_reply(error, request.id);
    if (request.is_write)
      answer.body = event_json("unsettled", request.id)
                        .set("kept", !options_.data.empty() && !request.unqueued);
    request.on_reply(answer);
  }
  for (const auto& [request, entry] : std::exchange(deferred_, {}))
    entry.on_reply(
        error_reply({Code::kUnavailable, "the agent left before it ran this"}, entry.id));
  for (const auto& [key, id] : offer_ids_)
    emit(event_json("unsettled", id).set("offer", key.value()).set("kept", false));
}

Json AgentExecutor::id_of(RequestId request) const {
  const auto found = open_.find(request);
  return found == open_.end() ? Json() : found->second.id;
}

// A reply to no open request, such as a write of an earlier process, becomes an event.
void AgentExecutor::reply(RequestId request, const Reply& answer) {
  const auto found = open_.find(request);
  if (found == open_.end()) return emit(answer.body);
  if (std::exchange(found->second.unqueued, false)) --unqueued_;
  if (!answer.last) return found->second.on_reply(answer);
  if (found->second.is_write) --open_writes_;
  open_.extract(found).mapped().on_reply(answer);
}

void AgentExecutor::emit(const Json& event) const {
  if (callbacks_.on_event) callbacks_.on_event(event);
}

void AgentExecutor::notice(std::string_view text) const {
  if (callbacks_.on_notice) callbacks_.on_notice(text);
}

void AgentExecutor::mark_caught_up() {
  if (std::exchange(caught_up_, true) || closing_) return;
  release_reads();
  if (callbacks_.on_first_state) callbacks_.on_first_state();
}

void AgentExecutor::mark_offline(const std::string& reason) {
  if (offline_reason_ == reason) return;
  offline_reason_ = reason;
  notice(fmt::format("not connected to {}: {}; retrying, writes are kept{}", options_.coordinator,
                     reason, options_.data.empty() ? " until this process exits" : ""));
  release_reads();
  finish_waiting_calls();
}

}  // namespace waggle::cli
