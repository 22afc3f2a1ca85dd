#include "gateway/http/members/member.h"

#include <utility>

#include <fmt/format.h>

#include "gateway/http/auth/tokens.h"
#include "gateway/http/members/call_sequence.h"
#include "gateway/http/members/member_agent.h"
#include "ops/input/durations.h"
#include "protocol/sessions/instance.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kMemberTasksMax = 4'096;
constexpr Millis kLastWritesTime{2'000};
// A live client whose stream breaks sends a request within this time, also over a slow link.
constexpr Millis kReturnTime{4'000};

// Its prefix differs from a token's, so that people can tell them apart.
std::string new_member_secret() {
  const std::string token = generate_token();
  return "member" + token.substr(token.find('_'));
}

}  // namespace

Member::Member(const Caller& caller, AgentId agent, MemberOptions options,
               std::function<void()> wake)
    : secret_(new_member_secret()),
      agent_(std::move(agent)),
      who_(caller.who),
      client_(caller.options),
      stamps_(caller.stamps),
      memory_(caller.memory()),
      options_(std::move(options)),
      wake_(std::move(wake)),
      events_(memory_, wake_),
      ttl_(options_.ttl),
      expires_(monotonic_now() + options_.ttl) {}

Member::~Member() = default;

CopyStamp Member::copy_stamp() const {
  return stamps_.current(swarm(), owner_of_instance(agent_));
}

bool Member::belongs_to(const Caller& caller) const {
  return who_ && caller.who ? *who_ == *caller.who : who_ == caller.who;
}

Member::State Member::state() const {
  const MutexLock lock(mutex_);
  return state_;
}

void Member::update_state(const std::function<void(State&)>& change) {
  const MutexLock lock(mutex_);
  change(state_);
  for (WakeSignal* signal : holders_)
    if (signal != nullptr) signal->notify();
}

std::shared_ptr<void> Member::hold(WakeSignal* changed) {
  const auto release = [changed](Member* self) {
    const MutexLock lock(self->mutex_);
    self->holders_.erase(self->holders_.find(changed));
    if (!self->options_.sequenced) self->expires_ = monotonic_now() + self->ttl_.load();
  };
  {
    const MutexLock lock(mutex_);
    holders_.insert(changed);
    expires_ = monotonic_now() + ttl_.load();
  }
  return {this, release};
}

std::shared_ptr<void> Member::open_stream() {
  const auto close_stream = [](Member* self) {
    const MutexLock lock(self->mutex_);
    if (--self->streams_ == 0) self->disconnected_at_ = monotonic_now();
  };
  const MutexLock lock(mutex_);
  ++streams_;
  disconnected_at_.reset();
  return {this, close_stream};
}

void Member::note_request() {
  const MutexLock lock(mutex_);
  disconnected_at_.reset();
}

bool Member::expire_if_disconnected() {
  const MutexLock lock(mutex_);
  if (!disconnected_at_ || !holders_.empty()) return state_.ending.has_value();
  expires_ = std::min(expires_, *disconnected_at_ + kReturnTime);
  return true;
}

void Member::notify() {
  update_state([](State&) {});
}

void Member::postpone_expiry(Millis time) {
  const MutexLock lock(mutex_);
  expires_ = std::min(expires_ + time, monotonic_now() + ttl_.load());
}

void Member::set_ttl(Millis ttl) {
  ttl_ = ttl;
  renew();
}

void Member::close(Error why) {
  update_state([&](State& state) {
    if (!state.ending) state.ending = std::move(why);
  });
  wake_();
}

void Member::leave() {
  said_goodbye_ = true;
  close();
}

std::uint64_t Member::replace_reader() {
  std::uint64_t reader = 0;
  update_state([&](State&) { reader = events_.begin_reading(); });
  return reader;
}

void Member::post(Task task, const ResultHandler& on_refusal) {
  MutexLock lock(mutex_);
  std::optional<Error> refusal = state_.ending;
  if (!refusal && on_refusal && tasks_.size() >= kMemberTasksMax)
    refusal = Error{Code::kOverloaded, "too many calls of this member are open; retry later"};
  if (!refusal) tasks_.push_back(std::move(task));
  lock.unlock();
  if (!refusal) {
    wake_();
  } else if (on_refusal) {
    on_refusal(failure_json(*refusal));
  }
}

Member::CallId Member::call(MemberCall call, const ReplyHandler& on_reply) {
  const CallId id = ++last_call_;
  post([id, call = std::move(call),
        on_reply](MemberAgent& agent) mutable { agent.call(id, std::move(call), on_reply); },
       [&on_reply](const Json& refusal) { on_reply({refusal, code_of_result(refusal)}); });
  return id;
}

void Member::abandon(CallId id) {
  post([id](MemberAgent& agent) { agent.abandon(id); });
}

void Member::submit(CallBatch batch, const ResultHandler& on_result) {
  post(
      [this, batch = std::move(batch), on_result](MemberAgent& agent) mutable {
        const Result<std::uint64_t> accepted = sequence_->accept(std::move(batch));
        if (!accepted) return on_result(failure_json(accepted.error()));
        Json result = Json::object({{"accepted", *accepted}});
        if (Json::Array requests = agent.overdue_state_requests(); !requests.empty())
          result.set("state_requests", std::move(requests));
        on_result(std::move(result));
      },
      on_result);
}

void Member::answer(StateAnswer answer, const ResultHandler& on_result) {
  post(
      [answer = std::move(answer), on_result](MemberAgent& agent) mutable {
        const Status taken = agent.answer(std::move(answer));
        on_result(taken ? Json::object({{"ok", true}}) : failure_json(taken.error()));
      },
      on_result);
}

void Member::note_received(ReceivedCommand command) {
  if (command.items.empty()) return;
  post([command = std::move(command)](MemberAgent& agent) mutable {
    agent.note_received(std::move(command));
  });
}

void Member::on_event(const Json& event) {
  // Offers and real-time watches continue in the next membership.
  if (options_.resumes.first && (event.find("offer") || event.find("ended")) && !alive()) return;
  if (options_.on_event) {
    options_.on_event(event);
  } else {
    events_.append(event, copy_stamp());
  }
  notify();
}

bool Member::has_expired(Instant now) const {
  const MutexLock lock(mutex_);
  const bool in_use = !holders_.empty() && !(options_.sequenced && state_.joined);
  return !in_use && now >= expires_ && !state_.ending;
}

bool Member::is_due(Instant now) const {
  return finish_by_ || has_expired(now) ||
         (running_ && (running_->has_waiting_call() || sequence_->is_sweep_due(now)));
}

void Member::start(MemberServices& services) {
  auto opened = MemberAgent::open(
      *this, client_, services,
      {wake_, [this](const Json& event) { on_event(event); },
       [this] { return events_.is_backlogged(); }, [this] { return sequence_->is_backlogged(); },
       [this] { return events_.last_id(); },
       [this](const ResumeChanged& changed) { sequence_->on_resume_changed(changed); }});
  if (opened) {
    running_ = *std::move(opened);
    sequence_ = std::make_unique<CallSequence>(*this, *running_);
  } else {
    close(opened.error());
  }
}

void Member::run_tasks() {
  std::vector<Task> tasks;
  {
    const MutexLock lock(mutex_);
    tasks.swap(tasks_);
  }
  for (const Task& task : tasks) task(*running_);
}

void Member::begin_leaving(Instant now) {
  finish_by_ = now + kLastWritesTime;
  running_->end_waits();
  sequence_->sweep(now);
}

bool Member::step(MemberServices& services, Instant now) {
  if (!running_ && alive()) start(services);
  if (!running_) return false;
  if (has_expired(now)) {
    close({Code::kStale, fmt::format("the membership expired after {} without a request, or its "
                                     "stream had closed and another client took its id",
                                     duration_text(ttl_.load().count))});
    expired_ = true;
  }
  const State before = state();
  run_tasks();
  if (sequence_->is_sweep_due(now)) sequence_->sweep(now);
  running_->poll();
  if (running_->failure()) close(*running_->failure());
  const Cursor joined_at = before.joined ? before.joined_at : running_->cursor();
  if (!running_->connected() || !before.connected)
    update_state([this, joined_at](State& state) WAGGLE_REQUIRES(mutex_) {
      state.joined_at = joined_at;
      if (!state.joined) expires_ = monotonic_now() + ttl_.load();
      state.joined = running_->joined();
      state.connected = running_->connected();
      if (running_->offline_reason()) state.offline_reason = *running_->offline_reason();
    });
  if (!before.ending) return true;
  if (!finish_by_) begin_leaving(now);
  return running_->writing() && !running_->failure() && now < *finish_by_;
}

void Member::finish() {
  close({Code::kUnavailable, "the server is stopping"});
  if (running_) {
    run_tasks();
    const bool lost = expired_ && (options_.expected_to_leave || running_->holds_task());
    const Parting by_server = lost ? Parting::kLost : Parting::kClosed;
    running_->close(said_goodbye_ ? Parting::kGoodbye : by_server);
    sequence_.reset();
    running_.reset();
  }
  update_state([](State& state) { state.ended = true; });
}

}  // namespace waggle::gateway::http
