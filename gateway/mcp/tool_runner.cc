#include "gateway/mcp/tool_runner.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "gateway/mcp/protocol.h"
#include "ops/executor/agent_events.h"
#include "runtime/io/addresses/endpoint.h"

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
  calls_.emplace(*executor_);
}

void ToolRunner::close_agent() {
  AgentExit exit = calls_->close();
  lost_.outbox += exit.outbox;
  lost_.offers.merge(exit.offers);
}

// Calls that have started get their results from close(). The others wait for the next agent.
void ToolRunner::give_up_id() {
  log_(fmt::format("another process is agent '{}'; joining as another instance",
                   options_.agent.value()));
  close_agent();
  calls_.reset();
  executor_.reset();
  for (Pending& pending : pending_) pending.run.note_agent_replaced();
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
    dropped_.add(make_request(call.json()), last_position_);
    return on_result(failure_json({Code::kOverloaded, "too many calls are open; retry later"}), {});
  }
  ToolRun::Port port = port_for(call, ++last_position_);
  pending_.push_back(
      {std::move(id), {std::move(call), std::move(port)}, std::move(on_result), last_position_});
}

ToolRun::Port ToolRunner::port_for(const ToolCall& call, DroppedCalls::Position position) {
  return {.start =
              [this, position](Json step, ReplyHandler on_reply) {
                calls_->note_dropped(dropped_, position);
                return calls_->add(make_request(std::move(step), options_.agent),
                                   std::move(on_reply));
              },
          .abandon =
              [this](CallQueue::CallId id) {
                if (calls_) calls_->abandon(id);
              },
          .release =
              [this, caller = call.arguments.text("caller")](const Json& grant) {
                if (calls_) calls_->discard(grant, caller);
              },
          .note_received =
              [this](ReceivedCommand command) {
                if (calls_) calls_->note_received(std::move(command));
              }};
}

void ToolRunner::drop(const Pending& pending) {
  dropped_.add(make_request(pending.run.steps().call().json()), pending.position);
}

void ToolRunner::cancel(const Json& id) {
  const auto found = std::ranges::find(pending_, id, &Pending::id);
  if (found == pending_.end()) return;
  if (found->run.steps().is_action() && !found->run.started()) drop(*found);
  found->run.cancel();
  pending_.erase(found);
  if (calls_) calls_->start();
}

void ToolRunner::poll() {
  if (executor_) executor_->poll();
  if (id_taken_) give_up_id();
  if (joining_ && !executor_ && !open_failure_) open_agent({});
  const auto patience = std::min(kCallTime, std::chrono::milliseconds(timeout_millis_));
  bool may_start = connected_;
  for (auto pending = pending_.begin(); pending != pending_.end();) {
    ToolRun& run = pending->run;
    if (run.advance(calls_ ? options_.agent : AgentId(), connected_, may_start)) {
      Json::Array notices = notices_.take(connected_ ? options_.agent : AgentId());
      pending->on_result(run.finish(options_.agent, std::move(notices)), run.reception());
      pending = pending_.erase(pending);
    } else if (!connected_ && !run.started() && run.age() >= patience) {
      drop(*pending);
      // A model retries after an error, so a write that was queued offline could apply twice.
      run.end_step(failure_json(
          {Code::kUnavailable,
           fmt::format("not connected to {}: {}; nothing was done, so it is safe to retry",
                       coordinator_or_default(options_.coordinator), offline_reason_)}));
    } else {
      may_start = may_start && !run.steps().delays_later_calls();
      ++pending;
    }
  }
  if (calls_ && connected_ && idle()) calls_->note_dropped(dropped_, DroppedCalls::kEnd);
  if (calls_) calls_->start();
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
    const std::string prefix = pending.run.steps().call().arguments.text("prefix");
    const auto matches = [&](const Change& one) { return one.key.value().starts_with(prefix); };
    if (changed->cleared || std::ranges::any_of(changed->changes, matches))
      pending.run.note_change();
  }
}

bool ToolRunner::close() {
  if (calls_) close_agent();
  if (!lost_.offers.empty()) log_(cli::unsettled_offers_text(lost_.offers));
  if (lost_.outbox > 0) log_(fmt::format("closed with unanswered writes: {}", lost_.outbox));
  const Error stopped = failure().value_or(Error{Code::kUnavailable, "the server is stopping"});
  calls_.reset();
  for (Pending& pending : pending_) {
    while (!pending.run.steps().done()) pending.run.end_step(failure_json(stopped));
    pending.on_result(pending.run.finish(options_.agent, {}), {});
  }
  pending_.clear();
  return lost_.offers.empty() && lost_.outbox == 0;
}

}  // namespace waggle::gateway::mcp
