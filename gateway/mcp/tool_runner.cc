#include "gateway/mcp/tool_runner.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "gateway/mcp/protocol.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kPendingMax = 256;
constexpr auto kFirstSearch = std::chrono::milliseconds(1'000);

}  // namespace

ToolRunner::ToolRunner(AgentRuntimeOptions options, std::int64_t timeout_millis, Log log)
    : options_(std::move(options)),
      timeout_millis_(timeout_millis),
      log_(std::move(log)),
      instances_({options_.coordinator, options_.swarm.value(), timeout_millis, options_.key,
                  options_.coordinator_key},
                 std::exchange(options_.agent, {}), AgentId(std::string(kDefaultAgent))) {}

void ToolRunner::join() {
  if (!std::exchange(joining_, true)) open_agent(kFirstSearch);
}

void ToolRunner::open_agent(std::chrono::milliseconds wait) {
  const Result<AgentId> id = instances_.find(wait);
  if (!id) {
    offline_reason_ = id.error().text;
    if (id.error().code != Code::kUnavailable) open_failure_ = id.error();
    return;
  }
  options_.agent = *id;
  options_.assigned_name = !instances_.is_chosen(*id);
  auto opened = AgentExecutor::open(
      options_, timeout_millis_,
      {.on_event = [this](const Json& event) { notices_.add(event); },
       .on_notice = log_,
       .on_delivery = [this](const Delivery& delivery) { on_delivery(delivery); }});
  if (!opened) {
    open_failure_ = opened.error();
    return;
  }
  executor_ = std::move(*opened);
  calls_.emplace(*executor_, options_.agent);
}

// Calls that have started get their results from close(). The others wait for the next agent.
void ToolRunner::give_up_id() {
  log_(fmt::format("another process is agent '{}'; joining as another instance",
                   options_.agent.value()));
  calls_->close();
  calls_.reset();
  executor_.reset();
  for (Pending& pending : pending_) {
    pending.started = 0;
    // The next agent does not hold what this one was granted.
    if (pending.steps.is_action() && pending.steps.call().takes_claim && pending.result)
      pending.result = failure_json({Code::kUnavailable, "the agent was replaced; claim again"});
  }
  instances_.avoid(std::exchange(options_.agent, {}));
  id_taken_ = connected_ = false;
}

const std::optional<Error>& ToolRunner::failure() const {
  return executor_ ? executor_->failure() : open_failure_;
}

void ToolRunner::add(Json id, ToolCall call, ResultHandler on_result) {
  join();
  if (failure()) return on_result(failure_json(*failure()), {});
  if (pending_.size() >= kPendingMax) {
    dropped_.add(call.json(), last_position_);
    return on_result(failure_json({Code::kOverloaded, "too many calls are open; retry later"}), {});
  }
  pending_.emplace_back(std::move(id), std::move(call), std::move(on_result));
  pending_.back().position = ++last_position_;
}

void ToolRunner::cancel(const Json& id) {
  const auto found = std::ranges::find(pending_, id, &Pending::id);
  if (found == pending_.end()) return;
  if (found->steps.is_action() && found->started == 0)
    dropped_.add(found->steps.call().json(), found->position);
  if (calls_) calls_->abandon(found->started);
  if (const Json* grant = found->steps.new_grant()) release(found->steps.call(), *grant);
  if (found->observed) note_received(received_reads(*found->observed, {}));
  pending_.erase(found);
}

void ToolRunner::note_received(ReceivedCommand command) {
  if (calls_) calls_->note_received(std::move(command));
}

void ToolRunner::poll() {
  if (executor_) executor_->poll();
  if (id_taken_) give_up_id();
  if (joining_ && !executor_ && !open_failure_) open_agent({});
  bool may_start = true;
  for (auto pending = pending_.begin(); pending != pending_.end();) {
    if (pending->steps.done()) {
      Json::Array notices = notices_.take(connected_ ? options_.agent : AgentId());
      pending->on_result(pending->steps.finish(options_.agent, std::move(notices)),
                         {pending->observed, std::bind_front(&ToolRunner::note_received, this)});
      pending = pending_.erase(pending);
    } else if (std::optional<Json> result = advance(*pending, may_start)) {
      end_step(*pending, *std::move(result));
    } else {
      may_start = may_start && !pending->steps.delays_later_calls();
      ++pending;
    }
  }
  if (calls_ && connected_ && idle()) calls_->note_dropped(dropped_, DroppedCalls::kEnd);
  if (calls_) calls_->start();
}

void ToolRunner::start(Pending& pending) {
  pending.result.reset();
  if (pending.steps.is_action()) pending.observed = nullptr;
  pending.outdated = false;
  const auto observe = [this, &pending](const ObservedPtr& observed) {
    if (!pending.steps.is_action()) return note_received(received_reads(*observed, {}));
    pending.observed = observed;
  };
  calls_->note_dropped(dropped_, pending.position);
  pending.started = calls_->add(
      pending.steps.next_call(options_.agent),
      [&pending](Json result) { pending.result = std::move(result); }, {}, observe);
}

void ToolRunner::end_step(Pending& pending, Json result) {
  if (calls_) calls_->abandon(pending.started);
  pending.started = 0;
  pending.result.reset();
  pending.steps.accept(std::move(result), pending.age());
}

void ToolRunner::release(const ToolCall& call, const Json& grant) {
  if (!calls_) return;
  // discard() keeps a claim while a call without "caller" asks for it.
  if (is_given(call.arguments, "caller")) {
    calls_->add(release_call(Arguments(grant)), [](const Json& /*result*/) {});
  } else {
    calls_->discard(grant);
  }
  calls_->start();
}

std::optional<Json> ToolRunner::advance(Pending& pending, bool may_start) {
  const CallSteps& steps = pending.steps;
  const auto age = pending.age();
  if (pending.result) {
    if (!steps.is_action() || !steps.call().keeps_waiting(*pending.result, age))
      return pending.result;
    if (pending.outdated && calls_) start(pending);
  } else if (steps.is_optional()) {
    if (!connected_ || age >= steps.time_limit()) return Json();
    if (pending.started == 0) start(pending);
  } else if (pending.started != 0) {
    if (age >= steps.time_limit()) return timeout_result();
  } else if (connected_) {
    if (may_start) start(pending);
  } else if (age >= std::min(kCallTime, std::chrono::milliseconds(timeout_millis_))) {
    dropped_.add(steps.call().json(), pending.position);
    // A model retries after an error, so a write that was queued offline could apply twice.
    return failure_json(
        {Code::kUnavailable,
         fmt::format("not connected to {}: {}; nothing was done, so it is safe to retry",
                     options_.coordinator, offline_reason_)});
  }
  return std::nullopt;
}

void ToolRunner::on_delivery(const Delivery& delivery) {
  if (const auto* link = get_if<LinkChanged>(&delivery)) {
    connected_ = link->link == Link::kAttached;
    id_taken_ = id_taken_ || reports_taken_id(*link);
    if (!link->text.empty()) offline_reason_ = link->text;
  }
  const auto* changed = get_if<StateChanged>(&delivery);
  if (changed == nullptr) return;
  for (Pending& pending : pending_) {
    const std::string prefix = pending.steps.call().arguments.text("prefix");
    const auto matches = [&](const Change& one) { return one.key.value().starts_with(prefix); };
    if (changed->cleared || std::ranges::any_of(changed->changes, matches)) pending.outdated = true;
  }
}

void ToolRunner::close() {
  if (calls_) calls_->close();
  const Error stopped = failure().value_or(Error{Code::kUnavailable, "the server is stopping"});
  calls_.reset();
  for (Pending& pending : pending_) {
    while (!pending.steps.done()) end_step(pending, pending.result.value_or(failure_json(stopped)));
    pending.on_result(pending.steps.finish(options_.agent, {}), {});
  }
  pending_.clear();
}

}  // namespace waggle::gateway::mcp
