#include "ops/executor/agent_executor.h"

#include <algorithm>
#include <condition_variable>
#include <utility>

#include "agent/agent.h"
#include "agent/answer_time.h"
#include "base/mutex.h"
#include "ops/executor/agent_events.h"
#include "protocol/all_calls.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQueuedChangeBytesMax = std::size_t{64} << 20;
constexpr std::size_t kUnqueuedMax = 1'024;
constexpr std::size_t kOpenWritesMax = 4'096;  // while attached; offline, the outbox is the limit
constexpr auto kLeaveWait = std::chrono::seconds(1);

// No call starts while kOpenWritesMax writes are open, so a sync must not wait for more of them.
AgentRuntimeOptions with_reachable_flush_count(AgentRuntimeOptions options) {
  if (auto& interval = options.interval)
    interval->flush_count = std::min<std::uint64_t>(interval->flush_count, kOpenWritesMax);
  return options;
}

AgentRuntimeOptions with_watched_handler(AgentRuntimeOptions options,
                                         const HandlerCallTracker& tracker) {
  options.on_state_request = tracker.watch(std::move(options.on_state_request));
  return options;
}

AgentCallbacks with_default_callbacks(AgentCallbacks callbacks) {
  if (!callbacks.on_event) callbacks.on_event = [](const Json&) {};
  if (!callbacks.on_notice) callbacks.on_notice = [](std::string_view) {};
  if (!callbacks.on_delivery) callbacks.on_delivery = [](const Delivery&) {};
  if (!callbacks.on_first_state) callbacks.on_first_state = [] {};
  if (!callbacks.is_backlogged) callbacks.is_backlogged = [] { return false; };
  return callbacks;
}

// Calls `wake` at that time, unless the thread is stopped first.
std::jthread start_alarm(AgentExecutor::Clock::time_point at, std::function<void()> wake) {
  return std::jthread([at, wake = std::move(wake)](const std::stop_token& stop) {
    Mutex mutex;  // guards nothing, but the wait needs one
    MutexLock lock(mutex);
    std::condition_variable_any().wait_until(lock, stop, at, [] { return false; });
    if (!stop.stop_requested()) wake();
  });
}

}  // namespace

void set_timeout(Command& command, Millis timeout, std::optional<Millis> of_claims) {
  // A read without a timeout of its own may fetch values for as long as a direct call.
  if (auto* read = get_if<ReadCommand>(&command); read && read->awaits_transfers && !read->at_least)
    read->timeout_millis = std::max(read->timeout_millis, timeout.count);
  if (auto* claim = get_if<ClaimCommand>(&command))
    claim->timeout = of_claims.value_or(std::max(claim->timeout, timeout));
}

Status check_direct_call(const Request& request, Role role) {
  if (role != Role::kObserver || request.operation->effect == Effect::kRead) return {};
  return failed(Code::kDenied, "an observer cannot write; start the agent with --role member");
}

AgentExecutor::AgentExecutor(AgentRuntimeOptions options, std::int64_t timeout_millis,
                             AgentCallbacks callbacks, AgentHosting& hosting)
    : callbacks_(with_default_callbacks(std::move(callbacks))),
      handler_calls_(callbacks_.handler_calls),
      options_(
          with_watched_handler(with_reachable_flush_count(std::move(options)), handler_calls_)),
      timeout_millis_(timeout_millis),
      hosted_(hosting.loop != nullptr),
      client_orders_calls_(hosting.client_orders_calls),
      queue_(kQueuedChangeBytesMax, std::move(hosting.wake)),
      scheduler_(scheduler_hooks()),
      requests_(callbacks_, std::bind_front(&AgentExecutor::end_request, this)),
      link_(coordinator_or_default(options_.coordinator), callbacks_, runtime_, requests_,
            {.on_reason = std::bind_front(&CallScheduler::set_offline, &scheduler_),
             .on_offline = [this] { direct_.release_all(); }}),
      direct_(options_, runtime_, requests_, link_,
              {.timeout_millis = timeout_millis,
               .hands_over_changes = callbacks_.hands_over_changes,
               .wake = [this] { wake(); },
               .runner = std::move(hosting.calls)}),
      reporter_(callbacks_, options_.interval.has_value(), scheduler_, requests_, link_, direct_,
                {.note_received = std::bind_front(&AgentExecutor::note_received, this),
                 .retry = std::bind_front(&AgentExecutor::retry_with_stored_type, this)}) {}

CallScheduler::Hooks AgentExecutor::scheduler_hooks() {
  return {.next_request = [this] { return runtime_->next_request(); },
          .post = [this](Command command) { (void)runtime_->post(std::move(command)); },
          .flush = [this] { flush(); },
          .interrupt =
              [this](RequestId id, const Error& error) {
                if (const auto& cancelled = requests_.at(id).cancelled) *cancelled = true;
                requests_.fail(id, error);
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
  if (link_.closing() ||
      (leave_ && request.control && request.control != SessionControl::kStopWaiting))
    return failed(Code::kUnavailable, "the agent is leaving");
  if (std::optional<Error> refusal = std::exchange(request.refusal, std::nullopt)) {
    for (const Command& command : std::exchange(request.on_failure, {})) {
      request.command = command;
      request.on_failure = {command};
      (void)submit(request, {}, [](const Reply&) {});
    }
    return std::unexpected(*std::move(refusal));
  }
  if (!request.attempt) request.attempt = options_.attempt;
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
  if (const Status allowed = direct ? check_direct_call(request, options_.role) : Status();
      !allowed)
    return std::unexpected(allowed.error());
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
  using Origin = HandlerCallTracker::Origin;
  const Origin origin = handler_calls_.origin_of(request.from_handler);
  const RequestId id = runtime_->next_request();
  OpenRequest& open = requests_.add(id, std::move(entry));
  Status taken;
  if (scheduler_.admit(id, std::move(touched), origin == Origin::kHandler)) {
    taken = start(id, std::move(request), path);
  } else if (scheduler_.full()) {
    taken = agent_overloaded();
  } else {
    open.deadline = Clock::now() + std::chrono::milliseconds(
                                       timeout_millis_ + std::min(patience, kLongestWait).count);
    // The command has a second copy of the values.
    const std::size_t bytes = 2 * json_bytes(request.arguments.json()) + json_bytes(open.id);
    scheduler_.hold(id, bytes, turn_of(id, std::move(request), path));
    handler_calls_.on_held(id, origin);
    if (origin != Origin::kNoHandlerRuns || link_.offline()) wake();
  }
  if (taken) return id;
  end_request(id);
  requests_.take(id);
  return std::unexpected(std::move(taken.error()));
}

void AgentExecutor::end_request(RequestId id) {
  for (const Command& command : requests_.at(id).on_failure) {
    if (link_.closing() || runtime_->post(command)) continue;
    runtime_->inspect([](const Agent&) {});  // waits until the full queue has been taken
    (void)runtime_->post(command);
  }
  scheduler_.finish(id);
}

CallScheduler::Turn AgentExecutor::turn_of(RequestId id, Request request, Path path) {
  return [this, id, request = std::move(request), path](const Status& turn) mutable {
    const Status started = turn ? start(id, std::move(request), path) : turn;
    if (!started) return requests_.fail(id, started.error());
    // It must not be cut short because it has waited.
    Clock::time_point& deadline = requests_.at(id).deadline;
    deadline = std::max(deadline, Clock::now() + std::chrono::milliseconds(timeout_millis_));
  };
}

Status AgentExecutor::start(RequestId id, Request request, Path path) {
  if (path == Path::kCore) return start_command(id, std::move(request));
  if (path == Path::kDirect) return direct_.start(id, std::move(request));
  Result<Request> get = make_request(
      Json::object({{"op", "get"}, {"key", request.arguments.text("key")}}), options_.agent);
  if (!get) return std::unexpected(get.error());
  requests_.at(id).fetching = std::make_shared<Request>(std::move(request));
  return direct_.start(id, *std::move(get));
}

Status AgentExecutor::resume(RequestId id, Request request, const Reply& fetched) {
  if (link_.closing()) return failed(Code::kUnavailable, "the agent left before it ran this");
  if (!fetched.observed || fetched.observed->read.empty())
    return failed(Code::kRejected, "an ephemeral key can only be put or deleted");
  const ReceivedCommand::Item& read = fetched.observed->read.front();
  if (auto* update = get_if<UpdateCommand>(&*request.command)) {
    update->fetched = read.absent ? nullptr : read.record;
    update->fetched_at = {read.at.epoch, read.read_at};
  } else if (!read.absent) {
    adopt_type(request, *read.record, get_as<WriteCommand>(*request.command).entries.front());
  }
  requests_.at(id).cancelled = nullptr;
  return start_command(id, std::move(request));
}

void AgentExecutor::start_due_calls() {
  if (link_.closing()) return;
  std::erase_if(withdrawals_, [this](RequestId id) { return runtime_->post(WithdrawCommand{id}); });
  handler_calls_.advance(scheduler_);
  const bool more = scheduler_.advance(kUnqueuedMax - std::min(requests_.unqueued(), kUnqueuedMax));
  if (more && requests_.unqueued() < kUnqueuedMax) wake();
  std::optional<Clock::time_point> expiry = scheduler_.next_expiry();
  if (const auto due = handler_calls_.next_expiry()) expiry = std::min(*due, expiry.value_or(*due));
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
  auto& refused = requests_.at(request);
  refused.mismatch = std::make_shared<Reply>(std::move(refusal));
  requests_.mark(refused, /*is_write=*/false, /*unqueued=*/false);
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
  const bool on = action == SessionControl::kWatch;
  watch(on);
  request.on_reply({event_json("watching", request.id).set("on", on)});
}

std::size_t AgentExecutor::stop_waiting(const Arguments& arguments) {
  const Json* const call = arguments.find("call");
  const std::string caller = arguments.text("caller");
  std::vector<RequestId> named;
  for (const auto& [id, request] : requests_)
    if (request.waits && (call != nullptr ? request.id == *call : request.taker == caller))
      named.push_back(id);
  for (const RequestId id : named) withdraw(id);
  return named.size();
}

void AgentExecutor::withdraw(RequestId request) {
  auto* const found = requests_.find(request);
  if (found == nullptr || link_.closing()) return;
  if (hosted_ && found->cancelled && found->operation->effect == Effect::kRead)
    *found->cancelled = true;
  if (!std::exchange(found->waits, false)) return;
  if (scheduler_.is_held(request)) {
    requests_.fail(request, wait_withdrawn());
    wake();
  } else if (!runtime_->post(WithdrawCommand{request})) {
    withdrawals_.push_back(request);
  }
}

Status AgentExecutor::start_command(RequestId id, Request request) {
  Command& command = *request.command;
  auto& entry = requests_.at(id);
  set_request(command, id);
  if (request.attempt) set_attempt(command, *request.attempt);
  set_timeout(command, Millis{timeout_millis_}, options_.claim_timeout);
  const AnswerTime time = answer_time(command);
  entry.deadline = Clock::now() + std::chrono::milliseconds((time.wait + time.grace).count);
  const bool is_write = is_durable_write(command) || holds_alternative<EphemeralCommand>(command);
  const auto* offer = get_if<OfferCommand>(&command);
  entry.is_offer = offer != nullptr;
  entry.withdraws = entry.is_offer && !offer->value;
  if (entry.is_offer && offer->value && reporter_.offers_full())
    return failed(Code::kOverloaded, "the ids of the pending offers are too long; withdraw some");
  const bool unqueued = is_write || entry.is_offer || holds_alternative<PresenceCommand>(command) ||
                        holds_alternative<RealtimeCommand>(command);
  if (is_write) {
    // A write can stay open for a long time, so do not keep a second copy of its value.
    for (const char* name : {"proposal_id", "task_id"})
      if (const Json* value = request.arguments.find(name)) entry.arguments.set(name, *value);
    if (const std::string_view id_name = request.operation->generated_id;
        request.operation->add_outcome != nullptr && !id_name.empty())
      entry.arguments.set(id_name, request.arguments.text(id_name));
  } else {
    entry.arguments = std::move(request.arguments);
    entry.take_records = std::move(request.take_records);
  }
  if (!is_write || !entry.arguments.json().object()->empty()) entry.filter = nullptr;

  if (!link_.hold_read(command) && !runtime_->post(std::move(command))) return agent_overloaded();
  entry.on_failure.clear();
  requests_.mark(entry, is_write, unqueued);
  return {};
}

void AgentExecutor::on_call_result(RequestId request, Result<Reply> result) {
  if (!requests_.contains(request)) return;  // it was given up
  const auto write = std::exchange(requests_.at(request).fetching, nullptr);
  if (!write) return direct_.finish(request, std::move(result));
  if (const auto refusal = requests_.at(request).mismatch; refusal && !result)
    return requests_.reply(request, *refusal);
  const Status started =
      result ? resume(request, std::move(*write), *result) : std::unexpected(result.error());
  if (!started) requests_.fail(request, started.error());
}

void AgentExecutor::flush() {
  if (options_.interval && runtime_ && requests_.writes() + scheduler_.recovered_writes() > 0)
    (void)runtime_->post(CatchUpCommand{});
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
  handler_calls_.running().end(round);
  return true;
}

void AgentExecutor::poll(int wait_millis) {
  if (wait_millis != 0) queue_.wait(wait_millis);
  queue_.clear();
  const DeliveryQueue::Taken taken = queue_.take();
  for (const Delivery& delivery : taken.deliveries) {
    if (const auto* asked = get_if<StateRequested>(&delivery)) {
      handler_calls_.running().begin(*asked);
      // The handler's calls may wait in the client, behind held ones.
      if (client_orders_calls_ && runtime_)
        scheduler_.release_rounds_before(runtime_->next_request());
    }
    reporter_.report(delivery);
    callbacks_.on_delivery(delivery);
  }
  if (runtime_) reporter_.pace_watches(*runtime_);
  if (taken.dropped) requests_.emit(lagged_json(taken.dropped_from, taken.dropped_to));
  for (auto& [request, result] : direct_.take_finished())
    on_call_result(request, std::move(result));
  link_.update_ready();
  start_due_calls();
}

bool AgentExecutor::has_capacity() const {
  // Held calls leave room for the ones that may end their wait.
  return scheduler_.held() < kHeldCallsMax / 2 && scheduler_.held_bytes() < kHeldBytesMax / 2 &&
         scheduler_.outside_core() < kUnqueuedMax && requests_.unqueued() < kUnqueuedMax &&
         (link_.state() != Link::kAttached || requests_.writes() < kOpenWritesMax);
}

bool AgentExecutor::has_timed_request() const {
  const Clock::time_point now = Clock::now();
  return std::ranges::any_of(requests_, [&](const auto& one) { return one.second.deadline > now; });
}

AgentExit AgentExecutor::close() {
  if (link_.closing()) return {};
  link_.begin_closing();
  link_.release_reads();
  direct_.release_all();
  // The call that ended this agent, such as deleting its swarm, is about to be answered.
  const Clock::time_point answered_by = Clock::now() + kLeaveWait;
  const auto is_writing_call = [](const auto& one) {
    return one.second.cancelled && one.second.operation->effect != Effect::kRead;
  };
  while (failure() && std::ranges::any_of(requests_, is_writing_call) && Clock::now() < answered_by)
    poll(20);
  // Held writes still go to the outbox.
  alarm_ = {};
  const std::size_t writes_before = requests_.writes();
  scheduler_.stop();
  while (!failure() && scheduler_.advance(kUnqueuedMax)) runtime_->inspect([](const Agent&) {});
  // The owner's wait for its writes has not covered these.
  const bool awaits_writes = requests_.writes() > writes_before;
  if (awaits_writes) flush();
  // A round may just have taken an offer, which must not be reported as lost.
  const auto awaits_answer = [&] {
    return (awaits_writes && requests_.writes() > 0) || (!hosted_ && reporter_.has_offers());
  };
  const Clock::time_point settled_by = Clock::now() + kLeaveWait;
  while (awaits_answer() && link_.state() == Link::kAttached && Clock::now() < settled_by) poll(20);
  scheduler_.fail_held({Code::kUnavailable, "the agent left before it ran this"});
  link_.release_reads();
  // The end of the link follows the last commit, so only then is it known which writes are stored.
  const Clock::time_point deadline =
      options_.data.empty() ? Clock::now() + kLeaveWait : Clock::time_point::max();
  for (bool posted = false; link_.state() != Link::kEnded && Clock::now() < deadline; poll(20))
    posted = posted || runtime_->post(LeaveCommand{.parting = parting_});
  const bool store_failed = runtime_->stopped().code == Code::kUnknown;
  AgentExit exit;
  runtime_->inspect([&](const Agent& agent) {
    exit.outbox = agent.outbox().unanswered();
    exit.submitted = agent.counters().contains("submits");
  });
  if (store_failed) {
    for (const auto& [id, request] : requests_)
      if (request.is_write && request.unqueued) ++exit.unstored;
  }
  exit.outbox -= std::min(exit.outbox, exit.unstored);
  const bool kept = runtime_->keeps_writes();
  runtime_.reset();
  poll();
  direct_.stop();
  requests_.abandon(kept, store_failed, exit.submitted || !options_.data.empty());
  exit.offers = reporter_.report_unsettled_offers();

  Json left = event_json("left", leave_ ? leave_->id : Json());
  left.set("outbox", exit.outbox).set("kept", exit.unstored == 0 && (kept || exit.outbox == 0));
  if (leave_) {
    leave_->on_reply({std::move(left)});
  } else {
    requests_.emit(left);
  }
  return exit;
}

}  // namespace waggle::cli
