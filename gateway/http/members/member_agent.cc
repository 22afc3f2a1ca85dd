#include "gateway/http/members/member_agent.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "base/limits.h"
#include "features/tasks/task_queue.h"
#include "ops/executor/agent_events.h"
#include "ops/json/record_json.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kMemberCallsMax = 16'384;
constexpr std::size_t kMemberCallBytesMax = std::size_t{128} << 20;  // a value counts twice
constexpr std::size_t kCallCopies = 3;  // in the request or the view, in the outbox and in transit
constexpr std::size_t kRecentGrantsMax = 16;
constexpr Millis kStateRequestOverdue{500};

std::string text_member(const Json& object, std::string_view name) {
  const Json* const found = object.find(name);
  return found != nullptr && found->text() != nullptr ? *found->text() : std::string();
}

// True for the outcomes that a write to a missing task or proposal can have.
bool may_lack_document(const Json& result) {
  if (text_member(result, "reason") == to_text(Reason::kNotAllowed)) return false;
  const Json* const changed = result.find("changed");
  return result.find("seq") != nullptr &&
         (is_failure(result) || (changed != nullptr && *changed == Json(false)));
}

AgentRuntimeOptions hosted_runtime_options(const Member& member, MemberServices& services) {
  const MemberOptions& wanted = member.options();
  AgentRuntimeOptions options;
  options.swarm = member.swarm();
  options.agent = member.agent();
  options.assigned_name = wanted.assigned_name;
  options.run = wanted.run;
  options.role = wanted.observer ? Role::kObserver : Role::kMember;
  options.partial.emplace();
  if (wanted.follows_proposals && !wanted.observer)
    options.partial->subscriptions.push_back(ProposalNotices::subscription());
  options.delivers_state_requests = wanted.answers_state_requests;
  options.lost_claims = wanted.lost_claims;
  options.remote_application = true;
  options.resumes = wanted.resumes;
  options.process = wanted.process;
  options.explicit_tokens = wanted.explicit_tokens;
  options.open_port = services.port_opener(member.swarm(), member.who());
  return options;
}

}  // namespace

MemberAgent::MemberAgent(const Member& member, Millis timeout, Hooks hooks)
    : agent_(member.agent()),
      timeout_(timeout),
      hooks_(std::move(hooks)),
      proposals_(agent_),
      stored_writes_(member.memory()),
      other_calls_(member.memory()) {}

Result<std::unique_ptr<MemberAgent>> MemberAgent::open(const Member& member,
                                                       const ClientOptions& client,
                                                       MemberServices& services, Hooks hooks) {
  std::unique_ptr<MemberAgent> agent(
      new MemberAgent(member, Millis{client.timeout_millis}, std::move(hooks)));
  MemberAgent* const self = agent.get();
  const std::function<void()>& wake = self->hooks_.wake;
  ClientOptions direct = client;
  direct.acts_for = member.agent();
  auto executor = AgentExecutor::open(
      hosted_runtime_options(member, services), client.timeout_millis,
      {.on_event = [self](const Json& event) { self->on_event(event); },
       .on_delivery = [self](const Delivery& delivery) { self->on_delivery(delivery); },
       .on_first_state = [self] { self->has_state_ = true; },
       .is_backlogged = self->hooks_.is_backlogged,
       .handler_calls = HandlerCalls::kAlwaysMarked},
      {services.loop(), wake,
       services.call_runner(direct, member.who(), wake, self->hooks_.pauses_direct_calls),
       !member.options().sequenced});
  if (!executor) return std::unexpected(executor.error());
  self->executor_ = *std::move(executor);
  self->executor_->watch(true);
  self->calls_.emplace(*self->executor_, kMemberCallBytesMax);
  self->start_calls();
  return agent;
}

void MemberAgent::call(CallId id, MemberCall call, ReplyHandler on_reply) {
  Result<Request>& request = call.request;
  if (calls_->size() >= kMemberCallsMax) {
    calls_->note_dropped(request);
    return on_reply(
        failure_reply({Code::kOverloaded, "too many calls of this member are open; retry later"}));
  }
  if (!call.urgent && !call.is_stored && !other_calls_.may_grow()) {
    calls_->note_dropped(request);
    return on_reply(failure_reply(ClientMemory::refusal()));
  }
  if (request && request->operation->switches_events)
    return executor_->run(Json::object({{"op", request->operation->name}}),
                          [&](const Reply& reply) { on_reply({result_json(reply), reply.code}); });
  if (request && request->operation->subscribes)
    proposals_.on_subscribe(get_as<SubscriptionCommand>(*request->command).subscription);
  const std::uint64_t bytes = request ? kCallCopies * json_bytes(request->arguments.json()) : 0;
  ClientMemory::Charge& charge = call.is_stored ? stored_writes_ : other_calls_;
  charge.add(bytes);
  const std::shared_ptr<void> counted(nullptr, [&charge, bytes](void*) { charge.remove(bytes); });
  auto on_result = [this, id, numbered = call.numbered, lookup = std::move(call.lookup),
                    report = std::move(on_reply)](const Reply& reply) {
    open_.erase(id);
    if (!lookup.is_null() && may_lack_document(reply.body))
      return look_up(id, lookup, reply, report);
    if (!numbered) remember_grant(id, reply.body);
    report(reply);
  };
  // An urgent call that fails at once has its reply before add() returns.
  open_[id] = 0;
  const CallQueue::CallId added =
      calls_->add(std::move(request), std::move(on_result),
                  {.start_by = call.numbered ? Instant::never() : monotonic_now() + timeout_,
                   .urgent = call.urgent,
                   .kept = counted});
  if (const auto open = open_.find(id); open != open_.end()) open->second = added;
  start_calls();
}

void MemberAgent::withdraw(CallId id) {
  if (const auto open = open_.extract(id)) calls_->abandon(open.mapped());
}

void MemberAgent::abandon(CallId id) {
  withdraw(id);
  if (const auto grant = recent_grants_.extract(id)) give_back(grant.mapped());
}

void MemberAgent::poll() {
  executor_->poll();
  joined_ = has_state_;
  start_calls();
}

void MemberAgent::start_calls() {
  if (connected())
    calls_->set_paused(std::nullopt);
  else
    calls_->set_paused(
        Error{Code::kUnavailable, fmt::format("the member is not connected: {}; nothing was done",
                                              offline_reason_.value_or(Error{}).text)});
  calls_->start();
}

void MemberAgent::look_up(CallId id, Json lookup, Reply reply, ReplyHandler report) {
  open_[id] = calls_->add(
      make_request(std::move(lookup), agent_),
      [this, id, reply = std::move(reply), report = std::move(report)](const Reply& found) {
        open_.erase(id);
        report(found.code == Code::kNotFound ? found : reply);
      },
      {.start_by = monotonic_now()});
}

void MemberAgent::remember_grant(CallId id, const Json& result) {
  Json grant = grant_in(result);
  if (grant.is_null()) return;
  if (recent_grants_.size() >= kRecentGrantsMax) recent_grants_.erase(recent_grants_.begin());
  recent_grants_[id] = std::move(grant);
}

Json MemberAgent::grant_in(const Json& result) {
  Json grant;
  if (result.find("granted") == nullptr) return grant;
  for (const char* name : {"granted", "pattern", "token"})
    if (const Json* value = result.find(name)) grant.set(name, *value);
  // The release of a task keeps its checkpoint anyway.
  if (const Json* checkpoint = result.find("checkpoint"); checkpoint && !result.find("task_id"))
    grant.set("checkpoint", *checkpoint);
  return grant;
}

void MemberAgent::renew(const Json& grant) {
  const Arguments held(grant);
  Json call = Json::object(
      {{"op", "claim_renew"}, {"pattern", held.text("pattern")}, {"token", held.natural("token")}});
  (void)calls_->add(make_request(std::move(call), agent_), [](const Reply&) {},
                    {.start_by = monotonic_now(), .urgent = true});
}

Status MemberAgent::answer(StateAnswer answer) {
  const auto asked = rounds_.find(answer.request_id);
  if (asked == rounds_.end() || asked->second.deadline <= monotonic_now())
    return failed(Code::kNotFound, fmt::format("state request {} is unknown, answered or expired",
                                               answer.request_id));
  if (!executor_->answer_round({asked->second.round, std::move(answer.offers)}))
    return failed(Code::kOverloaded, "too many operations are pending; retry later");
  rounds_.erase(asked);
  return {};
}

void MemberAgent::on_event(const Json& event) {
  const std::string name = text_member(event, "event");
  // The stream reports the beginning and the end of a membership in its own way.
  if (name == "left" || (!joined_ && (name == "link" || name == "caught_up"))) return;
  if (name != "change") return hooks_.on_event(event);
  if (const Json shown = proposals_.filter(event); !shown.is_null()) hooks_.on_event(shown);
}

void MemberAgent::on_delivery(const Delivery& delivery) {
  if (const auto* link = get_if<LinkChanged>(&delivery)) {
    attached_ = link->link == Link::kAttached || link->link == Link::kBehind;
    if (link->link == Link::kLost) offline_reason_ = Error{link->code, link->text};
  } else if (const auto* changed = get_if<StateChanged>(&delivery)) {
    for (const Json& event : proposals_.on_change(*changed)) hooks_.on_event(event);
  } else if (const auto* listed = get_if<SubscriptionsListed>(&delivery)) {
    proposals_.on_listed(*listed);
  } else if (const auto* request = get_if<StateRequested>(&delivery)) {
    on_state_request(*request);
  } else if (const auto* saved = get_if<ResumeChanged>(&delivery)) {
    if (!saved->entries.empty()) hooks_.on_resume_changed(*saved);
  } else if (const auto* alarm = get_if<Alarm>(&delivery)) {
    hooks_.on_event(event_json("warning", {}).set("text", alarm->text));
  }
}

void MemberAgent::on_state_request(const StateRequested& request) {
  if (rounds_.size() >= limits::kOpenRounds) rounds_.erase(rounds_.begin());
  Json event = event_json("state_request", {});
  event.set("request_id", ++last_request_).set("keys", names_json(request.keys));
  hooks_.on_event(Json(event).set("deadline_millis", request.remaining_millis));
  const Instant now = monotonic_now();
  rounds_[last_request_] = {request.round, now + Millis{request.remaining_millis},
                            hooks_.last_event_id(), std::move(event), now};
}

Json::Array MemberAgent::overdue_state_requests() const {
  const Instant now = monotonic_now();
  Json::Array requests;
  for (const auto& [id, asked] : rounds_) {
    if (asked.deadline <= now || now - asked.asked_at < kStateRequestOverdue) continue;
    Json event = asked.event;
    event.set("deadline_millis", (asked.deadline - now).count);
    requests.push_back(Json::object({{"id", asked.event_id}, {"data", std::move(event)}}));
  }
  return requests;
}

bool MemberAgent::awaits_answer(std::uint64_t event_id) const {
  return std::ranges::any_of(rounds_, [&](const auto& one) {
    return one.second.event_id <= event_id && one.second.deadline > monotonic_now();
  });
}

bool MemberAgent::holds_task() {
  bool found = false;
  executor_->runtime().inspect([&](const Agent& agent) {
    found = std::ranges::any_of(agent.claims().held(),
                                [](const auto& one) { return is_task_key(one.first); });
  });
  return found;
}

Cursor MemberAgent::cursor() {
  Cursor current;
  if (joined_)
    executor_->runtime().inspect([&](const Agent& agent) { current = agent.replica().cursor(); });
  return current;
}

void MemberAgent::close(Parting parting) {
  executor_->set_parting(parting);
  calls_->close();
}

}  // namespace waggle::gateway::http
