#include "bindings/cpp/agent/agent_desk.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "agent/writing/write_start.h"
#include "base/limits.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/tasks/task_scope.h"
#include "client/inherited_attempt.h"
#include "features/tasks/task.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/waits.h"
#include "protocol/calls/writes.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

constexpr std::size_t kSettledKept = 4'096;
// So that the held calls do not overflow the agent's command queue.
constexpr std::size_t kStartedAtOnce = 1'024;
// How long a call that has timed out still waits for the disk.
constexpr std::chrono::seconds kStoringTime{10};
constexpr const char* kCommandQueueFull = "the agent's command queue is full; retry later";

// The request that a delivery answers; 0: none.
RequestId answered_by(const Delivery& delivery) {
  return holds_alternative<ClaimWaits>(delivery) ? RequestId() : request_of(delivery);
}

// The call that no longer holds up others after this delivery; 0: none.
RequestId ended_by(const Delivery& delivery) {
  return holds_alternative<WriteQueued>(delivery) ? RequestId() : request_of(delivery);
}

// The values of other commands are small, or captured by a function.
std::size_t held_bytes(const Command& command) {
  std::size_t bytes = sizeof command;
  if (const auto* write = get_if<WriteCommand>(&command))
    for (const Entry& entry : write->entries) bytes += input_bytes(entry);
  if (const auto* offer = get_if<OfferCommand>(&command); offer != nullptr && offer->value)
    bytes += offer->value->bytes.size();
  if (const auto* put = get_if<EphemeralCommand>(&command); put != nullptr && put->value)
    bytes += put->value->bytes.size();
  return bytes;
}

}  // namespace

// ---- call order --------------------------------------------------------------------------------

void AgentDesk::adapt(AgentRuntimeOptions& options) {
  // The runtime would post them ahead of the held writes.
  hands_over_changes_ = std::exchange(options.hands_over_changes, false);
  swarm_ = options.swarm.value();
  inherited_ = inherited_attempt();
  batches_ = options.interval.has_value();
  has_data_ = !options.data.empty();
  options.on_state_request =
      cli::RunningHandlers::watch(handlers_, std::move(options.on_state_request));
}

void AgentDesk::connect(AgentRuntime& runtime, std::size_t recovered_writes) {
  const std::lock_guard lock(mutex_);
  runtime_ = &runtime;
  warnings_->connect(&runtime);
  scheduler_.set_recovered_writes(recovered_writes);
}

// The scheduler calls these while the mutex is held.
cli::CallScheduler::Hooks AgentDesk::scheduler_hooks() {
  return {.next_request = [this] { return runtime_->next_request(); },
          .post = [this](Command command) { (void)runtime_->post(std::move(command)); },
          .flush =
              [this] {
                if (batches_) (void)runtime_->post(CatchUpCommand{});
              },
          .interrupt =
              [this](RequestId request, const Error& error) {
                answer(request, CommandFailed{request, error});
                changed_.notify_all();
              }};
}

Expected<void> AgentDesk::post(RequestId request, Command command, std::size_t captured_bytes) {
  set_request(command, request);
  set_attempt(command, current_attempt(swarm_, inherited_));
  set_caller(command, this_thread_caller());
  cli::Footprint touched = cli::footprint_of(command);
  std::unique_lock lock(mutex_);
  AgentRuntime* const runtime = runtime_;
  if (closed_) return std::unexpected(ended_failure());
  track_call(request, command);
  if (scheduler_.admit(request, std::move(touched), handlers_->any())) {
    // A ScopedClaim may end while another thread destroys the agent. The lock delays close().
    if (!holds_alternative<ClaimCommand>(command)) lock.unlock();
    if (runtime->post(std::move(command), captured_bytes)) return {};
  } else if (!scheduler_.full()) {
    const std::size_t bytes = held_bytes(command) + captured_bytes;
    scheduler_.hold(
        request, bytes,
        [this, request, captured_bytes, command = std::move(command)](Status turn) mutable {
          if (turn && !runtime_->post(std::move(command), captured_bytes))
            turn = failed(Code::kOverloaded, kCommandQueueFull);
          if (!turn) unstarted_.push_back({request, std::move(turn.error())});
        });
    start_due_calls();
    lock.unlock();
    report_unstarted();
    return {};
  }
  if (!lock) lock.lock();
  scheduler_.finish(request);
  lock.unlock();
  return refuse(request);
}

// REQUIRES: the mutex is held.
void AgentDesk::track_call(RequestId request, const Command& command) {
  if (const auto* offer = get_if<OfferCommand>(&command))
    offer_calls_[request] = {offer->key, !offer->value};
  auto* const open = find_write(request);
  if (open == nullptr) return;
  open->ephemeral = holds_alternative<EphemeralCommand>(command);
  if (const auto* update = get_if<UpdateCommand>(&command)) open->key = update->key;
  if (const auto* put = get_if<EphemeralCommand>(&command)) open->key = put->key;
  if (const auto* write = get_if<WriteCommand>(&command); write && !write->entries.empty()) {
    open->key = write->entries.front().key;
    open->keeps_claim = keeps_task_claim(task_write_of(write->entries.front()));
  }
}

Expected<Delivery> AgentDesk::ask(Command command, Deadline deadline, std::string_view what,
                                  const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (closed_) return std::unexpected(ended_failure());
  const RequestId request = runtime_->next_request();
  open_.add(request, {});
  lock.unlock();
  if (Expected<void> posted = post(request, std::move(command)); !posted)
    return std::unexpected(std::move(posted.error()));
  const std::stop_callback on_stop(stop, [&] { withdraw(request); });
  return wait(request, deadline, what);
}

Expected<RequestId> AgentDesk::await_turn(cli::Footprint touched, Deadline deadline) {
  std::unique_lock lock(mutex_);
  if (closed_ || link_.state == LinkState::kEnded) return std::unexpected(ended_failure());
  const RequestId request = runtime_->next_request();
  if (scheduler_.admit(request, std::move(touched), handlers_->any())) return request;
  open_.add(request, {});
  scheduler_.hold(request, 0, [this, request](Status turn) {
    if (!turn) return unstarted_.push_back({request, std::move(turn.error())});
    answer(request, StatusDone());  // any answer will do
    changed_.notify_all();
  });
  start_due_calls();
  lock.unlock();
  report_unstarted();
  return wait(request, deadline, "call()").transform([&](const Delivery&) { return request; });
}

void AgentDesk::catch_up_now(Deadline deadline) {
  std::unique_lock lock(mutex_);
  const RequestId request = runtime_->next_request();
  const auto& answer = open_.add(request, {}).answer;
  if (runtime_->post(CatchUpCommand{request}))
    changed_.wait_until(lock, deadline, [&] {
      return answer || link_.state == LinkState::kLost || link_.state == LinkState::kEnded;
    });
  open_.take(request);
}

void AgentDesk::end_turn(RequestId turn) {
  std::unique_lock lock(mutex_);
  scheduler_.finish(turn);
  start_due_calls();
  lock.unlock();
  report_unstarted();
}

void AgentDesk::withdraw(RequestId request) {
  std::unique_lock lock(mutex_);
  AgentRuntime* const runtime = runtime_;
  if (!scheduler_.is_held(request)) {
    lock.unlock();
    (void)runtime->post(WithdrawCommand{request});
    return;
  }
  scheduler_.finish(request);
  answer(request, CommandFailed{request, wait_withdrawn()});
  start_due_calls();
  lock.unlock();
  changed_.notify_all();
  report_unstarted();
}

bool AgentDesk::release_held_calls() {
  std::unique_lock lock(mutex_);
  if (closed_) return false;
  const bool any = scheduler_.held() > 0;
  scheduler_.stop();
  // The agent's own thread cannot wait for its command queue to empty.
  const std::size_t batch = InCallback::here() ? cli::kHeldCallsMax : kStartedAtOnce;
  while (scheduler_.advance(batch)) {
    AgentRuntime* const runtime = runtime_;
    lock.unlock();
    runtime->inspect([](const Agent&) {});
    lock.lock();
  }
  lock.unlock();
  report_unstarted();
  return any;
}

// REQUIRES: the mutex is held.
void AgentDesk::schedule(const Delivery& delivery) {
  if (closed_) return;
  if (const RequestId request = ended_by(delivery)) {
    scheduler_.finish(request);
    if (request == pause_) pause_ = {};
  } else if (const auto* queued = get_if<WriteQueued>(&delivery)) {
    if (!queued->request && queued->seq) scheduler_.add_recovered_write();
  } else if (holds_alternative<WriteSettled>(delivery)) {
    scheduler_.on_recovered_write_settled();
  } else if (const auto* link = get_if<LinkChanged>(&delivery)) {
    if (link->link == Link::kLost) scheduler_.set_offline(link_.text);
    if (link->link == Link::kAttached) scheduler_.set_offline(std::nullopt);
    if (link->link == Link::kEnded) scheduler_.stop();
  } else if (const auto* changed = get_if<StateChanged>(&delivery)) {
    // Before the callback, so that it precedes the writes that the application makes in response.
    if (hands_over_changes_) scheduler_.note_received(received(*changed));
  }
  start_due_calls();
}

// REQUIRES: the mutex is held.
void AgentDesk::start_due_calls() {
  if (closed_ || pause_ || scheduler_.held() == 0 || !scheduler_.advance(kStartedAtOnce)) return;
  pause_ = runtime_->next_request();
  if (!runtime_->post(StatusCommand{pause_})) pause_ = {};
}

void AgentDesk::warn(const std::string& text) {
  run_as_callback([&] { call_back(Alarm{text}); });
}

void AgentDesk::run_as_callback(const std::function<void()>& task) {
  if (InCallback::here()) return task();
  runtime_->inspect([&](const Agent&) { task(); });
}

// REQUIRES: the mutex is held.
void AgentDesk::track_offers(const Delivery& delivery) {
  if (const auto* settled = get_if<OfferSettled>(&delivery)) unsettled_offers_.erase(settled->key);
  const auto call = offer_calls_.extract(request_of(delivery));
  if (!call || !holds_alternative<WriteQueued>(delivery)) return;
  if (const auto& [key, withdraws] = call.mapped(); withdraws)
    unsettled_offers_.erase(key);
  else
    unsettled_offers_.insert(key);
}

bool AgentDesk::note_received(ReceivedCommand command) {
  for (ReceivedCommand::Item& item : command.items) item.caller = this_thread_caller();
  const std::lock_guard lock(mutex_);
  if (!closed_ && !hands_over_changes_) scheduler_.note_received(std::move(command));
  return !closed_;
}

void AgentDesk::announce(std::shared_ptr<WriteStart> start) {
  const std::lock_guard lock(mutex_);
  if (!closed_) scheduler_.note_received(announcement(std::move(start)));
}

void AgentDesk::report_unstarted() {
  std::unique_lock lock(mutex_);
  const std::vector<CommandFailed> failures = std::exchange(unstarted_, {});
  lock.unlock();
  for (const CommandFailed& failure : failures) deliver(failure);
}

// ---- the agent's thread ------------------------------------------------------------------------

void AgentDesk::deliver(const Delivery& delivery) {
  claims_.note(delivery);
  bool any_unstarted = false;
  {
    const std::lock_guard lock(mutex_);
    if (const auto* write = find_write(ended_by(delivery)); write != nullptr && write->outcome)
      *write->outcome = delivery;
    if (const auto* queued = get_if<WriteQueued>(&delivery)) {
      if (auto* const write = find_write(queued->request))
        open_.mark(*write, /*is_write=*/true, /*unqueued=*/false);
    } else if (const auto* settled = get_if<WriteSettled>(&delivery)) {
      settle(settled->request, to_result(*settled), {settled->incarnation, settled->seq});
    } else if (const auto* stands = get_if<EphemeralSettled>(&delivery)) {
      settle(stands->request, to_result(*stands));
    } else if (const auto* refused = get_if<CommandFailed>(&delivery);
               refused && find_write(refused->request)) {
      settle(refused->request, to_result(refused->error));
    } else if (const auto* changed = get_if<LinkChanged>(&delivery)) {
      // While it is attached, what is told of the link (writes wait) says nothing of its state.
      if (changed->link == Link::kAttached && link_.state != LinkState::kAttached)
        current_ = changed->current;
      link_ = status_of(*changed);
    } else if (holds_alternative<CaughtUp>(delivery)) {
      current_ = true;
    }
    if (const RequestId request = answered_by(delivery)) answer(request, delivery);
    track_offers(delivery);
    schedule(delivery);
    any_unstarted = !unstarted_.empty();
  }
  changed_.notify_all();
  call_back(delivery);
  if (any_unstarted) report_unstarted();
}

AgentDesk::Requests::Open* AgentDesk::find_write(RequestId request) {
  auto* const found = open_.find(request);
  return found != nullptr && found->is_write ? found : nullptr;
}

void AgentDesk::answer(RequestId request, const Delivery& delivery) {
  auto* const found = open_.find(request);
  if (found != nullptr && !found->is_write && !found->tell && !found->answer)
    found->answer = std::make_unique<Delivery>(delivery);
}

void AgentDesk::settle(RequestId request, WriteResult result, OwnThrough write) {
  const bool keeps_claim = find_write(request) && find_write(request)->keeps_claim;
  const Key key = find_write(request) ? open_.take(request).key : Key();
  if (result.ok() && is_task_key(key.value()) && !keeps_claim) claims_.forget(key.value());
  const std::string& subject = result.key.empty() ? key.value() : result.key;
  // A majority often decides a proposal before the other votes arrive.
  const bool late_vote = subject.starts_with(kVoteKeys) && result.reason == "closed";
  if (!result.ok() && !late_vote && (draining_ || !events_.on_settled) &&
      !awaited_.contains(request)) {
    warnings_->add_refusal(request, subject, result, write);
    if (request) unreceived_.insert(request);
    if (!request && !older_refusal_) older_refusal_ = result;
  }
  if (!request) return;
  settled_.insert_or_assign(request, std::move(result));
  settled_order_.push_back(request);
  if (settled_order_.size() <= kSettledKept) return;
  const RequestId oldest = settled_order_.front();
  settled_order_.pop_front();
  if (kept_.contains(oldest)) {
    settled_order_.push_back(oldest);  // its turn comes again
  } else {
    if (unreceived_.erase(oldest) > 0 && !older_refusal_) older_refusal_ = settled_.at(oldest);
    settled_.erase(oldest);
  }
}

void AgentDesk::call_back(const Delivery& delivery) {
  std::function<void(const Delivery&)> listener;
  {
    const std::lock_guard lock(mutex_);
    if (closed_) return;
    const RequestId request = answered_by(delivery);
    if (const auto* found = open_.find(request); found != nullptr && found->tell)
      listener = open_.take(request).tell;
    if (const auto* lost = get_if<WritesLost>(&delivery); lost != nullptr && draining_)
      warnings_->add(AgentWarnings::Topic::kReplica, lost->text);
    if (draining_ && !releases_.contains(request) && !holds_alternative<Alarm>(delivery)) return;
  }
  const InCallback within;
  warnings_->run_callback("a callback",
                          [&] { listener ? listener(delivery) : dispatch(delivery); });
  watches_.deliver(delivery);
  // A call that could not start fails on its caller's thread.
  if (!holds_alternative<CommandFailed>(delivery)) warnings_->emit_queued();
}

// ---- any thread --------------------------------------------------------------------------------

void AgentDesk::expect(RequestId request, std::function<void(const Delivery&)> tell) {
  const std::lock_guard lock(mutex_);
  open_.add(request, {std::move(tell), nullptr});
}
Expected<void> AgentDesk::expect_write(RequestId request,
                                       std::shared_ptr<std::optional<Delivery>> outcome) {
  const std::lock_guard lock(mutex_);
  if (link_.state == LinkState::kEnded) return std::unexpected(ended_failure());
  if (open_.writes() >= limits::kOutboxEntries)
    return failure(
        StatusCode::kOverloaded,
        fmt::format("{} writes are already pending; wait for them to settle", open_.writes()));
  open_.mark(open_.add(request, {.tell = {}, .answer = {}, .outcome = std::move(outcome)}),
             /*is_write=*/true, /*unqueued=*/true);
  return {};
}

AgentDesk::Kept::Kept(AgentDesk& desk, RequestId request) : desk_(desk) {
  const std::lock_guard lock(desk_.mutex_);
  place_ = desk_.kept_.insert(request);
}
AgentDesk::Kept::~Kept() {
  const std::lock_guard lock(desk_.mutex_);
  desk_.kept_.erase(place_);
}

Expected<void> AgentDesk::refuse(RequestId request) {
  const std::lock_guard lock(mutex_);
  open_.take(request);
  offer_calls_.erase(request);
  return failure(StatusCode::kOverloaded, kCommandQueueFull);
}

// REQUIRES: the mutex is held.
Failure AgentDesk::ended_failure() const {
  return {link_.code == StatusCode::kDenied ? link_.code : StatusCode::kUnavailable,
          "the agent has ended" + (link_.text.empty() ? std::string() : ": " + link_.text)};
}

// REQUIRES: the mutex is held.
Failure AgentDesk::unanswered_failure() const {
  return {StatusCode::kUnknown,
          "the agent ended before this write was answered: it may or may not be committed; if "
          "`data` has stored it, it is resent after a restart and applied once" +
              (link_.text.empty() ? std::string() : ": " + link_.text)};
}

LinkStatus AgentDesk::status_of(const LinkChanged& link) const {
  LinkStatus status{static_cast<LinkState>(link.link), static_cast<StatusCode>(link.code),
                    link.text};
  if (link.link == Link::kLost && link.code == Code::kUnavailable)
    status.text += fmt::format(" ({})", coordinator_);
  return status;
}

Expected<Delivery> AgentDesk::wait(RequestId request, Deadline deadline, std::string_view what) {
  std::unique_lock lock(mutex_);
  const std::unique_ptr<Delivery>& answer = open_.at(request).answer;
  // An agent that ended still answers what it can from its copy, unless it stopped by a failure.
  const auto over = [&] {
    return answer || closed_ ||
           (link_.state == LinkState::kEnded && link_.code == StatusCode::kUnknown);
  };
  while (!over() && std::chrono::steady_clock::now() < deadline) {
    const Deadline expiry = pause_ ? deadline : scheduler_.next_expiry().value_or(deadline);
    if (changed_.wait_until(lock, std::min(deadline, expiry)) == std::cv_status::no_timeout)
      continue;
    start_due_calls();
    lock.unlock();
    report_unstarted();
    lock.lock();
  }
  const std::unique_ptr<Delivery> taken = open_.take(request).answer;
  // A call that has not started must not run after its caller has given up.
  if (!taken && scheduler_.is_held(request)) {
    offer_calls_.erase(request);
    scheduler_.finish(request);
    start_due_calls();
  }
  if (!taken) {
    if (link_.state == LinkState::kEnded) return std::unexpected(ended_failure());
    return failure(StatusCode::kTimeout, fmt::format("{} was not answered in time", what));
  }
  if (auto* refused = get_if<CommandFailed>(taken.get()))
    return std::unexpected(to_failure(std::move(refused->error)));
  return std::move(*taken);
}

// REQUIRES: the mutex is held. An agent that ended refuses what comes to it, and what lay in its
// outbox stays there; one that stopped by a failure says nothing any more.
bool AgentDesk::stays_open(const Requests::Open& write) const {
  return link_.state == LinkState::kEnded &&
         (!write.unqueued || link_.code == StatusCode::kUnknown);
}

Expected<WriteResult> AgentDesk::wait_write(RequestId request, Deadline deadline) {
  const Kept kept(*this, request);
  std::unique_lock lock(mutex_);
  warnings_->forget_refusal(request);
  unreceived_.erase(request);
  const auto awaited = awaited_.insert(request);
  changed_.wait_until(lock, deadline, [&] {
    const auto* const write = find_write(request);
    return write == nullptr || stays_open(*write);
  });
  awaited_.erase(awaited);
  if (const auto settled = settled_.find(request); settled != settled_.end()) {
    if (settled->second.standing) unloaded_.note({}, *settled->second.standing);
    return checked(settled->second);
  }
  if (!find_write(request))
    return failure(StatusCode::kNotFound,
                   "there is no such ticket, or its answer is no longer kept; use on_settled");
  if (link_.state == LinkState::kEnded) return std::unexpected(unanswered_failure());
  return std::unexpected(timeout_failure(lock, {request}, "the write was"));
}

// REQUIRES, up to timeout_failure(): the mutex is held.
std::vector<RequestId> AgentDesk::open_writes() const {
  std::vector<RequestId> writes;
  for (const auto& [id, request] : open_)
    if (request.is_write) writes.push_back(id);
  return writes;
}

bool AgentDesk::is_unstored(RequestId request) const {
  return open_.contains(request) && open_.at(request).unqueued && !open_.at(request).ephemeral;
}

std::size_t AgentDesk::unstored_writes() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(open_writes(), std::bind_front(&AgentDesk::is_unstored, this)));
}

bool AgentDesk::keeps_writes() const {
  return runtime_->keeps_writes() && link_.code != StatusCode::kUnknown;
}

// Returns true if each of the writes is in `data` or answered.
bool AgentDesk::await_storage(std::unique_lock<std::mutex>& lock, std::vector<RequestId> writes,
                              Deadline deadline) {
  changed_.wait_until(lock, deadline, [&] {
    while (!writes.empty() && !is_unstored(writes.back())) writes.pop_back();
    return writes.empty() || closed_ || link_.code == StatusCode::kUnknown;
  });
  return writes.empty() && !closed_ && keeps_writes();
}

// A write that is held behind another call is not on its way to the disk, so it is not awaited.
Failure AgentDesk::timeout_failure(std::unique_lock<std::mutex>& lock,
                                   std::vector<RequestId> writes, std::string_view subject) {
  const bool any_held =
      std::erase_if(writes, [this](RequestId id) { return scheduler_.is_held(id); }) > 0;
  const bool stored = has_data_ && await_storage(lock, std::move(writes),
                                                 std::chrono::steady_clock::now() + kStoringTime);
  std::string text = fmt::format("{} not answered in time; still {}", subject,
                                 stored && !any_held ? "queued in `data`" : "pending in memory");
  if (link_.state != LinkState::kAttached) text += "; no coordinator is attached";
  if (!link_.text.empty()) text += ": " + link_.text;
  return {StatusCode::kTimeout, std::move(text)};
}

Expected<void> AgentDesk::wait_stored(Deadline deadline) {
  if (!has_data_) return failure(StatusCode::kRejected, "wait_stored() needs a `data` directory");
  std::unique_lock lock(mutex_);
  if (await_storage(lock, open_writes(), deadline)) return {};
  if (closed_) return std::unexpected(ended_failure());
  if (keeps_writes()) return failure(StatusCode::kTimeout, "the writes were not stored in time");
  return failure(StatusCode::kUnknown, "the `data` directory has failed or is gone");
}

// REQUIRES: the mutex is held.
std::size_t AgentDesk::unanswered_writes() const {
  return open_.writes() + scheduler_.recovered_writes();
}

Expected<void> AgentDesk::check_refusals() {
  const std::lock_guard lock(mutex_);
  std::optional<WriteResult> first = std::exchange(older_refusal_, {});
  if (!first && !unreceived_.empty()) first = settled_.at(*unreceived_.begin());
  unreceived_.clear();
  return first ? without_value(checked(*std::move(first))) : Expected<void>();
}

Expected<void> AgentDesk::wait_all_writes(Deadline deadline) {
  std::unique_lock lock(mutex_);
  const std::vector<RequestId> before = open_writes();
  // What is answered stays so: each is looked at once, however often somebody wakes this thread.
  std::size_t answered = 0;
  const auto all_answered = [&] {
    while (answered < before.size() && !find_write(before[answered])) ++answered;
    return answered == before.size() && scheduler_.recovered_writes() == 0;
  };
  const auto none_will_be = [&] {
    return link_.state == LinkState::kEnded && std::ranges::all_of(open_, [&](const auto& one) {
             return !one.second.is_write || stays_open(one.second);
           });
  };
  changed_.wait_until(lock, deadline, [&] { return all_answered() || none_will_be(); });
  if (all_answered()) return {};
  if (link_.state == LinkState::kEnded) return std::unexpected(unanswered_failure());
  return std::unexpected(
      timeout_failure(lock, before, fmt::format("{} writes were", unanswered_writes())));
}

std::size_t AgentDesk::wait_handed_over(Deadline deadline) {
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, deadline, [&] {
    return unanswered_writes() == 0 || link_.state == LinkState::kLost ||
           link_.state == LinkState::kEnded;
  });
  return unanswered_writes();
}

Expected<void> AgentDesk::wait_attached(Deadline deadline) {
  std::unique_lock lock(mutex_);
  const auto attached = [&] { return link_.state == LinkState::kAttached && current_; };
  changed_.wait_until(lock, deadline,
                      [&] { return attached() || link_.state == LinkState::kEnded; });
  if (attached()) return {};
  if (link_.state == LinkState::kEnded) return std::unexpected(ended_failure());
  return failure(StatusCode::kTimeout,
                 "timed out connecting to the coordinator" +
                     (link_.text.empty() ? std::string() : ": " + link_.text));
}

Expected<void> AgentDesk::wait_ended(Deadline deadline) {
  std::unique_lock lock(mutex_);
  if (changed_.wait_until(lock, deadline, [&] { return link_.state == LinkState::kEnded; }))
    return {};
  return failure(StatusCode::kTimeout, "timed out waiting for the agent to stop");
}

LinkStatus AgentDesk::link() const {
  const std::lock_guard lock(mutex_);
  return link_;
}

}  // namespace waggle
