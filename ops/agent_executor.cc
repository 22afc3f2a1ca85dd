#include "ops/agent_executor.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "agent/answer_time.h"
#include "agent/claims/own_claims.h"
#include "ops/agent_events.h"
#include "ops/client_worker.h"
#include "ops/tree/client_calls.h"
#include "protocol/all_calls.h"
#include "protocol/tree_keys.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQueuedChangeBytesMax = std::size_t{64} << 20;
constexpr std::size_t kUnqueuedMax = 1'024;
constexpr std::size_t kOpenWritesMax = 4'096;  // while attached; offline, the outbox is the limit
constexpr std::size_t kOfferIdBytesMax = std::size_t{32} << 20;
constexpr auto kFirstContactWait = std::chrono::seconds(2);
constexpr auto kUnmarkedCallWait = std::chrono::seconds(1);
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

AgentRuntimeOptions with_watched_handler(AgentRuntimeOptions options,
                                         const AgentCallbacks& callbacks,
                                         const std::shared_ptr<RunningHandlers>& handlers) {
  if (callbacks.handler_calls != HandlerCalls::kNone)
    options.on_state_request =
        RunningHandlers::watch(handlers, std::move(options.on_state_request));
  return options;
}

// Calls `wake` at that time, unless the thread is stopped first.
std::jthread start_alarm(AgentExecutor::Clock::time_point at, std::function<void()> wake) {
  return std::jthread([at, wake = std::move(wake)](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_until(lock, stop, at, [] { return false; });
    if (!stop.stop_requested()) wake();
  });
}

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

AgentExecutor::AgentExecutor(AgentRuntimeOptions options, std::int64_t timeout_millis,
                             AgentCallbacks callbacks, AgentHosting& hosting)
    : options_(with_watched_handler(with_reachable_flush_count(std::move(options)), callbacks,
                                    handlers_)),
      timeout_millis_(timeout_millis),
      callbacks_(std::move(callbacks)),
      hosted_(hosting.loop != nullptr),
      client_orders_calls_(hosting.client_orders_calls),
      queue_(kQueuedChangeBytesMax, std::move(hosting.wake)),
      worker_(std::move(hosting.calls)),
      scheduler_(scheduler_hooks()) {}

CallScheduler::Hooks AgentExecutor::scheduler_hooks() {
  return {.next_request = [this] { return runtime_->next_request(); },
          .post = [this](Command command) { (void)runtime_->post(std::move(command)); },
          .flush = [this] { flush(); },
          .interrupt =
              [this](RequestId id, const Error& error) {
                if (const auto& cancelled = open_.at(id).cancelled) *cancelled = true;
                reply(id, error_reply(error, id_of(id)));
              }};
}

Result<std::unique_ptr<AgentExecutor>> AgentExecutor::open(const AgentRuntimeOptions& options,
                                                           std::int64_t timeout_millis,
                                                           AgentCallbacks callbacks,
                                                           AgentHosting hosting) {
  std::unique_ptr<AgentExecutor> self(
      new AgentExecutor(options, timeout_millis, std::move(callbacks), hosting));
  auto runtime = AgentRuntime::open(
      self->options_, hosting.loop ? hosting.loop : std::make_shared<AgentLoop>(),
      [&queue = self->queue_](const Delivery& delivery) { queue.push(delivery); },
      [&](AgentRuntime&, std::size_t writes) { self->scheduler_.set_recovered_writes(writes); });
  if (!runtime) return std::unexpected(runtime.error());
  self->runtime_ = std::move(*runtime);
  return self;
}

void AgentExecutor::run(Json call, const ReplyHandler& on_reply) {
  Result<Request> request = make_request(std::move(call), options_.agent);
  if (!request) return on_reply(error_reply(request.error()));
  if (const auto taken = submit(*std::move(request), {}, on_reply); !taken)
    on_reply(error_reply(taken.error()));
}

Result<RequestId> AgentExecutor::submit(Request request, Json reply_id, ReplyHandler on_reply,
                                        OutcomeFilter filter) {
  if (closing_ || (leave_ && request.control && request.control != SessionControl::kStopWaiting))
    return failed(Code::kUnavailable, "the agent is leaving");
  if (std::optional<Error> refusal = std::exchange(request.refusal, std::nullopt)) {
    for (const Command& command : std::exchange(request.on_failure, {})) {
      request.command = command;
      request.on_failure = {command};
      (void)submit(request, {}, [](const Reply&) {});
    }
    return std::unexpected(*std::move(refusal));
  }
  OpenRequest entry{request.operation, std::move(reply_id), std::move(on_reply), std::move(filter)};
  entry.on_failure = request.on_failure;
  if (request.control) {
    control(request, std::move(entry));
    return RequestId();
  }
  if (request.command) {
    const auto* claim = get_if<ClaimCommand>(&*request.command);
    if (claim != nullptr) entry.taker = claim->caller;
    entry.waits = claim != nullptr ? claim->verb == ClaimVerb::kTake
                                   : holds_alternative<AwaitCommand>(*request.command);
  }
  const Path path = path_of(request);
  const bool direct = path == Path::kDirect;
  if (direct && options_.role == Role::kObserver && request.operation->effect != Effect::kRead)
    return failed(Code::kDenied, "an observer cannot write; start the agent with --role member");
  Footprint touched = request.operation->touches(request);
  if (direct) {
    touched.route = Footprint::Route::kDirect;
    if (scheduler_.outside_core() >= kOpenWritesMax) return agent_overloaded();
  } else if (path == Path::kFetchFirst) {
    touched.route = Footprint::Route::kCoreOrDirect;
    touched.needs_outcomes = true;
  } else if (hosted_ && can_adopt_type(request)) {
    touched.route = Footprint::Route::kCoreOrDirect;
    entry.retyped = std::make_shared<Request>(request);
  }
  // A held write would keep back the offers that the round waits for.
  if (client_orders_calls_ && touched.kind == Footprint::Kind::kWaitingRound)
    touched.hold = Footprint::Hold::kUntilStarted;
  const Millis patience = touched.patience;
  if (request.is_cancelled()) touched.hold = Footprint::Hold::kUntilStarted;
  const bool during_handler = handlers_->any();
  const bool from_handler = during_handler && (request.from_handler ||
                                               callbacks_.handler_calls == HandlerCalls::kUnmarked);
  const RequestId id = runtime_->next_request();
  OpenRequest& open = open_.add(id, std::move(entry));
  Status taken;
  if (scheduler_.admit(id, std::move(touched), from_handler)) {
    taken = start(id, std::move(request), path);
  } else if (scheduler_.full()) {
    taken = agent_overloaded();
  } else {
    open.deadline = Clock::now() + std::chrono::milliseconds(
                                       timeout_millis_ + std::min(patience, kLongestWait).count);
    // The command has a second copy of the values.
    const std::size_t bytes = 2 * json_bytes(request.arguments.json()) + json_bytes(open.id);
    scheduler_.hold(id, bytes, turn_of(id, std::move(request), path));
    if (during_handler && !from_handler && callbacks_.handler_calls == HandlerCalls::kMarked) {
      unmarked_call_ = id;
      if (!unmarked_until_) unmarked_until_ = Clock::now() + kUnmarkedCallWait;
    }
    if (during_handler || offline_reason_) wake();
  }
  if (taken) return id;
  post_on_failure(open.on_failure);
  scheduler_.finish(id);
  open_.take(id);
  return std::unexpected(std::move(taken.error()));
}

void AgentExecutor::post_on_failure(const std::vector<Command>& commands) {
  for (const Command& command : commands) {
    if (closing_ || runtime_->post(command)) continue;
    runtime_->inspect([](const Agent&) {});  // waits until the full queue has been taken
    (void)runtime_->post(command);
  }
}

CallScheduler::Turn AgentExecutor::turn_of(RequestId id, Request request, Path path) {
  return [this, id, request = std::move(request), path](const Status& turn) mutable {
    const Status started = turn ? start(id, std::move(request), path) : turn;
    if (!started) return reply(id, error_reply(started.error(), id_of(id)));
    // It must not be cut short because it has waited.
    Clock::time_point& deadline = open_.at(id).deadline;
    deadline = std::max(deadline, Clock::now() + std::chrono::milliseconds(timeout_millis_));
  };
}

Status AgentExecutor::start(RequestId id, Request request, Path path) {
  if (path == Path::kCore) return start_command(id, std::move(request));
  if (path == Path::kDirect) return start_call(id, std::move(request));
  Result<Request> get = make_request(
      Json::object({{"op", "get"}, {"key", request.arguments.text("key")}}), options_.agent);
  if (!get) return std::unexpected(get.error());
  open_.at(id).fetching = std::make_shared<Request>(std::move(request));
  return start_call(id, *std::move(get));
}

Status AgentExecutor::resume(RequestId id, Request request, const Reply& fetched) {
  if (closing_) return failed(Code::kUnavailable, "the agent left before it ran this");
  if (!fetched.observed || fetched.observed->read.empty())
    return failed(Code::kRejected, "an ephemeral key can only be put or deleted");
  const ReceivedCommand::Item& read = fetched.observed->read.front();
  if (auto* update = get_if<UpdateCommand>(&*request.command)) {
    update->fetched = read.absent ? nullptr : read.record;
    update->fetched_at = {read.at.epoch, read.read_at};
  } else if (!read.absent) {
    adopt_type(request, *read.record, get_as<WriteCommand>(*request.command).entries.front());
  }
  open_.at(id).cancelled = nullptr;
  return start_command(id, std::move(request));
}

void AgentExecutor::start_due_calls() {
  if (closing_) return;
  std::erase_if(withdrawals_, [this](RequestId id) { return runtime_->post(WithdrawCommand{id}); });
  if (unmarked_until_ && (!scheduler_.is_held(unmarked_call_) || !handlers_->any()))
    unmarked_until_.reset();
  if (unmarked_until_ && Clock::now() >= *unmarked_until_) {
    unmarked_until_.reset();
    scheduler_.release_rounds_before(unmarked_call_);
  }
  const bool more = scheduler_.advance(kUnqueuedMax - std::min(open_.unqueued(), kUnqueuedMax));
  if (more && open_.unqueued() < kUnqueuedMax) wake();
  std::optional<Clock::time_point> expiry = scheduler_.next_expiry();
  if (unmarked_until_) expiry = std::min(*unmarked_until_, expiry.value_or(*unmarked_until_));
  // An alarm costs a thread, and one that is too early does no harm.
  if (expiry && (!alarm_at_ || *expiry < *alarm_at_ || *alarm_at_ <= Clock::now())) {
    alarm_at_ = expiry;
    alarm_ = start_alarm(*expiry, [this] { wake(); });
  }
}

AgentExecutor::Path AgentExecutor::path_of(const Request& request) {
  if (!request.command || (hosted_ && is_one_of<ReadCommand, TreeCommand>(*request.command)))
    return Path::kDirect;
  const auto* update = get_if<UpdateCommand>(&*request.command);
  bool held = true;
  if (hosted_ && update != nullptr && !update->appends)
    runtime_->inspect(
        [&](const Agent& agent) { held = agent.subscriptions()->covers(update->key); });
  return held ? Path::kCore : Path::kFetchFirst;
}

void AgentExecutor::retry_with_stored_type(RequestId request, Reply refusal) {
  auto& refused = open_.at(request);
  refused.mismatch = std::make_shared<Reply>(std::move(refusal));
  open_.mark(refused, /*is_write=*/false, /*unqueued=*/false);
  scheduler_.retry_directly(
      request,
      turn_of(request, std::move(*std::exchange(refused.retyped, nullptr)), Path::kFetchFirst));
}

void AgentExecutor::control(const Request& call, OpenRequest request) {
  const SessionControl action = *call.control;
  if (action == SessionControl::kStopWaiting) {
    const std::uint64_t stopped = stop_waiting(call.arguments);
    return request.on_reply({event_json("stopped_waiting", request.id).set("stopped", stopped)});
  }
  if (action == SessionControl::kLeave) {
    leave_ = std::move(request);
    return;
  }
  watch(action == SessionControl::kWatch);
  request.on_reply({event_json("watching", request.id).set("on", watching_)});
}

std::size_t AgentExecutor::stop_waiting(const Arguments& arguments) {
  const Json* const call = arguments.find("call");
  const std::string caller = arguments.text("caller");
  std::vector<RequestId> named;
  for (const auto& [id, request] : open_)
    if (request.waits && (call != nullptr ? request.id == *call : request.taker == caller))
      named.push_back(id);
  for (const RequestId id : named) withdraw(id);
  return named.size();
}

void AgentExecutor::withdraw(RequestId request) {
  auto* const found = open_.find(request);
  if (found == nullptr || closing_) return;
  if (hosted_ && found->cancelled && found->operation->effect == Effect::kRead)
    *found->cancelled = true;
  if (!std::exchange(found->waits, false)) return;
  if (scheduler_.is_held(request)) {
    reply(request, error_reply(wait_withdrawn(), found->id));
    wake();
  } else if (!runtime_->post(WithdrawCommand{request})) {
    withdrawals_.push_back(request);
  }
}

Status AgentExecutor::start_command(RequestId id, Request request) {
  Command& command = *request.command;
  auto& entry = open_.at(id);
  set_request(command, id);
  const AnswerTime time = answer_time(command);
  entry.deadline = Clock::now() + std::chrono::milliseconds((time.wait + time.grace).count);
  const bool is_write = is_durable_write(command) || holds_alternative<EphemeralCommand>(command);
  const auto* offer = get_if<OfferCommand>(&command);
  entry.is_offer = offer != nullptr;
  entry.withdraws = entry.is_offer && !offer->value;
  if (entry.is_offer && offer->value && offer_id_bytes_ > kOfferIdBytesMax)
    return failed(Code::kOverloaded, "the ids of the pending offers are too long; withdraw some");
  const bool unqueued = is_write || entry.is_offer || holds_alternative<PresenceCommand>(command) ||
                        holds_alternative<RealtimeCommand>(command);
  if (is_write) {
    // A write can stay open for a long time, so do not keep a second copy of its value.
    for (const char* name : {"proposal_id", "task_id"})
      if (const Json* value = request.arguments.find(name)) entry.arguments.set(name, *value);
    if (const std::string_view id_name = request.operation->generated_id;
        request.operation->add_outcome != nullptr)
      entry.arguments.set(id_name, request.arguments.text(id_name));
  } else {
    entry.arguments = std::move(request.arguments);
  }
  if (!is_write || !entry.arguments.json().object()->empty()) entry.filter = nullptr;

  // Before the first catch-up, a read would report every key as absent.
  if (auto* read = get_if<ReadCommand>(&command); read && !caught_up_ && !offline_reason_) {
    held_reads_.push_back(std::move(*read));
  } else if (!runtime_->post(std::move(command))) {
    return agent_overloaded();
  }
  entry.on_failure.clear();
  open_.mark(entry, is_write, unqueued);
  return {};
}

Status AgentExecutor::start_call(RequestId id, Request request) {
  if (!worker_) {
    ClientOptions client{options_.coordinator, options_.swarm.value(),   timeout_millis_,
                         options_.key,         options_.coordinator_key, options_.group_keys};
    client.acts_for = options_.agent;
    client.transfers = {measures_silence_, [this](auto, auto) { last_transfer_ = Clock::now(); }};
    worker_ = std::make_unique<ClientWorker>(std::move(client), [this] { wake(); });
  }
  FenceSource fences;
  if (request.operation->effect != Effect::kRead && !options_.explicit_tokens)
    runtime_->inspect([&](const Agent& agent) {
      fences = [claims = std::make_shared<const OwnClaims>(agent.claims())](const auto& entries) {
        return claims->fence_of(entries);
      };
    });
  // A client sends a command with the token that it is given, and does not choose one.
  if (fences && request.command && !request.arguments.has("token")) {
    const Result<FenceToken> fence = fences(written_entries(request));
    if (!fence) return std::unexpected(fence.error());
    if (*fence) request.arguments.set("token", fence->value());
  }
  if (const auto* edit = request.command ? get_if<TreeCommand>(&*request.command) : nullptr)
    runtime_->inspect(
        [&](const Agent& agent) { request.received_at = node_received_at(agent, *edit->call); });
  auto& entry = open_.at(id);
  // One timeout for the call, and one for the replica to catch up.
  entry.deadline = Clock::now() + std::chrono::milliseconds(2 * timeout_millis_);
  entry.cancelled = request.cancelled = std::make_shared<std::atomic<bool>>(false);
  open_.mark(entry, /*is_write=*/false, /*unqueued=*/true);
  worker_->add(id, std::move(request), std::move(fences));
  return {};
}

// A call bypasses the agent core, which therefore cannot delay its reply. Fetching what the call
// may have seen or written gives it the same guarantee: later reads reflect it.
void AgentExecutor::on_call_result(RequestId request, Result<Reply> result) {
  if (!open_.contains(request)) return;  // it was given up
  if (const auto write = std::exchange(open_.at(request).fetching, nullptr)) {
    if (const auto refusal = open_.at(request).mismatch; refusal && !result)
      return reply(request, *refusal);
    const Status started =
        result ? resume(request, std::move(*write), *result) : std::unexpected(result.error());
    if (!started) reply(request, error_reply(started.error(), id_of(request)));
    return;
  }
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
  if (runtime_) scheduler_.note_received(std::move(command));
}

void AgentExecutor::release_round(RequestId request) {
  scheduler_.release_round(request);
  wake();
}

bool AgentExecutor::answer_round(StateReplyCommand reply) {
  const RoundId round = reply.round;
  if (!runtime_->post(std::move(reply))) return false;
  handlers_->end(round);
  return true;
}

void AgentExecutor::finish_call(RequestId request, Result<Reply> result) {
  if (!result) return reply(request, error_reply(result.error(), id_of(request)));
  Json event = event_json("result", id_of(request));
  event.set("op", open_.at(request).operation->name).set("ok", result->ok());
  if (!result->ok()) event.set("code", to_text(result->code)).set("text", result->message);
  // At once, because the calls that are held were made after this one.
  const auto note = [this](ReceivedCommand command) {
    if (runtime_ && (!command.items.empty() || command.committed.revision))
      (void)runtime_->post(std::move(command));
  };
  if (result->observed) {
    note(received_writes(*result->observed));
    if (callbacks_.hands_over_changes) note(received_reads(*result->observed, shown_whole));
  }
  event.set("result", std::move(result->body));
  reply(request, {std::move(event), result->code, result->message, true, result->observed});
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
    visit_alternative([this](const auto& one) { this->on(one); }, delivery);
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
  start_due_calls();
}

bool AgentExecutor::has_capacity() const {
  // Held calls leave room for the ones that may end their wait.
  return scheduler_.held() < kHeldCallsMax / 2 && scheduler_.held_bytes() < kHeldBytesMax / 2 &&
         scheduler_.outside_core() < kUnqueuedMax && open_.unqueued() < kUnqueuedMax &&
         (link_ != Link::kAttached || open_.writes() < kOpenWritesMax);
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
  const auto is_writing_call = [](const auto& one) {
    return one.second.cancelled && one.second.operation->effect != Effect::kRead;
  };
  while (failure_ && std::ranges::any_of(open_, is_writing_call) && Clock::now() < answered_by)
    poll(20);
  // Held writes still go to the outbox.
  alarm_ = {};
  const std::size_t writes_before = open_.writes();
  scheduler_.stop();
  while (!failure_ && scheduler_.advance(kUnqueuedMax)) runtime_->inspect([](const Agent&) {});
  // The owner's wait for its writes has not covered these.
  if (open_.writes() > writes_before) {
    flush();
    const Clock::time_point deadline = Clock::now() + kLeaveWait;
    while (open_.writes() > 0 && link_ == Link::kAttached && Clock::now() < deadline) poll(20);
  }
  scheduler_.fail_held({Code::kUnavailable, "the agent left before it ran this"});
  release_reads();
  if (!failure_ && runtime_->post(LeaveCommand{.lost = lost_})) {
    const Clock::time_point deadline = Clock::now() + kLeaveWait;
    while (link_ != Link::kEnded && Clock::now() < deadline) poll(20);
  }
  AgentExit exit;
  runtime_->inspect([&](const Agent& agent) {
    exit.outbox = agent.outbox().unanswered();
    exit.submitted = agent.counters().contains("submits");
  });
  if (store_failed()) {
    for (const auto& [id, request] : open_)
      if (request.is_write && request.unqueued) ++exit.unstored;
  }
  exit.outbox -= std::min(exit.outbox, exit.unstored);
  kept_ = runtime_->keeps_writes();
  runtime_.reset();
  poll();
  worker_.reset();
  abandon_requests();

  Json left = event_json("left", leave_ ? leave_->id : Json());
  left.set("outbox", exit.outbox).set("kept", exit.unstored == 0 && (kept_ || exit.outbox == 0));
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
      answer.body = event_json("unsettled", request.id).set("kept", kept_ && !request.unqueued);
    if (request.is_write && request.unqueued && store_failed()) {
      answer.message =
          "the data directory failed while it stored this write, which may still be sent after a "
          "restart";
      answer.body.set("maybe_kept", true);
    }
    request.on_reply(answer);
  }
  for (const auto& [key, id] : offer_ids_)
    emit(event_json("unsettled", id).set("offer", key.value()).set("kept", false));
}

Json AgentExecutor::take_offer_id(const Key& key) {
  auto offer = offer_ids_.extract(key);
  if (!offer) return {};
  offer_id_bytes_ -= json_bytes(offer.mapped());
  return std::move(offer.mapped());
}

Json AgentExecutor::id_of(RequestId request) {
  const OpenRequest* const found = open_.find(request);
  return found != nullptr ? found->id : Json();
}

// A reply to no open request, such as a write of an earlier process, becomes an event.
void AgentExecutor::reply(RequestId request, const Reply& answer) {
  auto* const found = open_.find(request);
  if (found == nullptr) return emit(answer.body);
  open_.mark(*found, found->is_write, /*unqueued=*/false);
  if (!answer.last) return found->on_reply(answer);
  post_on_failure(found->on_failure);
  scheduler_.finish(request);
  open_.take(request).on_reply(answer);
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
  scheduler_.set_offline(reason);
  notice(fmt::format("not connected to {}: {}; retrying, writes are kept{}", options_.coordinator,
                     reason,
                     runtime_ && !runtime_->keeps_writes() ? " until this process exits" : ""));
  release_reads();
  finish_waiting_calls();
}

}  // namespace waggle::cli
