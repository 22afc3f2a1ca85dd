#include "gateway/mcp/tool_runner.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle::cli::mcp {
namespace {

constexpr auto kCallTime = std::chrono::milliseconds(24'500);
constexpr std::size_t kPendingMax = 256;
constexpr std::size_t kNoticesMax = 32;
constexpr std::size_t kReadBytesMax = std::size_t{2} << 20;

Json bounded_page(const ToolCall& call, const Json& result) {
  Json page = page_of(call, result);
  if (call.operation->effect != Effect::kRead || page.dump().size() <= kReadBytesMax) return page;
  if (Arguments(std::move(page)).flag("snapshot"))
    return failure_json(
        {Code::kRejected,
         R"(the snapshot exceeds 2 MiB; list the keys with state_read and pass its "at" as "since")"});
  return failure_json(
      {Code::kRejected, R"(the result exceeds 2 MiB; ask for fewer keys or a smaller "limit")"});
}

}  // namespace

ToolRunner::ToolRunner(AgentRuntimeOptions options, std::int64_t timeout_millis, Log log)
    : options_(std::move(options)), timeout_millis_(timeout_millis), log_(std::move(log)) {}

void ToolRunner::join() {
  if (executor_ || open_failure_) return;
  auto opened = AgentExecutor::open(
      options_, timeout_millis_,
      {.on_event = [this](const Json& event) { on_event(event); },
       .on_notice = log_,
       .on_delivery = [this](const Delivery& delivery) { on_delivery(delivery); }});
  if (!opened) {
    open_failure_ = opened.error();
    return;
  }
  executor_ = std::move(*opened);
  calls_.emplace(*executor_, options_.agent);
}

const std::optional<Error>& ToolRunner::failure() const {
  return executor_ ? executor_->failure() : open_failure_;
}

void ToolRunner::add(Json id, ToolCall call, CallQueue::ResultHandler on_result) {
  join();
  if (failure()) return on_result(failure_json(*failure()));
  if (pending_.size() >= kPendingMax)
    return on_result(failure_json({Code::kOverloaded, "too many calls are open; retry later"}));
  pending_.push_back({std::move(id), std::move(call), std::move(on_result)});
}

void ToolRunner::cancel(const Json& id) {
  const auto found = std::ranges::find(pending_, id, &Pending::id);
  if (found == pending_.end()) return;
  calls_->abandon(found->started);
  pending_.erase(found);
}

void ToolRunner::poll() {
  if (!executor_) return;
  executor_->poll();
  for (auto pending = pending_.begin(); pending != pending_.end();) {
    std::optional<Json> result = advance(*pending);
    if (!result) {
      ++pending;
      continue;
    }
    if (!notices_.empty()) result->set("notices", std::exchange(notices_, {}));
    if (pending->call.operation->name == "changes") executor_->note_received(*result);
    pending->on_result(*std::move(result));
    calls_->abandon(pending->started);
    pending = pending_.erase(pending);
  }
  calls_->start();
}

void ToolRunner::start(Pending& pending) {
  Json call = pending.call.arguments.json();
  call.set("op", pending.call.operation->name);
  pending.result.reset();
  pending.outdated = false;
  pending.started =
      calls_->add(std::move(call), [&pending](Json result) { pending.result = std::move(result); });
}

std::optional<Json> ToolRunner::advance(Pending& pending) {
  const auto age = Clock::now() - pending.since;
  if (pending.result) {
    if (is_failure(*pending.result)) return pending.result;
    const bool keeps_waiting =
        age < std::chrono::milliseconds(pending.call.paging.millis("wait")) &&
        pending.result->find("changes")->array()->empty();
    if (!keeps_waiting) return bounded_page(pending.call, *pending.result);
    if (pending.outdated) start(pending);
  } else if (pending.started != 0) {
    if (age >= kCallTime)
      return failure_json(
          {Code::kTimeout, "no answer in time; a write may still apply, so read before you retry"});
  } else if (connected_) {
    start(pending);
  } else if (age >= std::min(kCallTime, std::chrono::milliseconds(timeout_millis_))) {
    // A model retries after an error, so a write that was queued offline could apply twice.
    return failure_json(
        {Code::kUnavailable,
         fmt::format("not connected to {}: {}; nothing was done, so check `waggle serve` and retry",
                     options_.coordinator, offline_reason_)});
  }
  return std::nullopt;
}

void ToolRunner::on_event(const Json& event) {
  const std::string& name = *event.find("event")->text();
  if (name != "claim_lost" && name != "claim_gained" && name != "entity_lost" &&
      name != "writes_lost")
    return;
  if (notices_.size() == kNoticesMax) notices_.erase(notices_.begin());
  notices_.push_back(event);
}

void ToolRunner::on_delivery(const Delivery& delivery) {
  if (const auto* link = std::get_if<LinkChanged>(&delivery)) {
    connected_ = link->link == Link::kAttached;
    if (!link->text.empty()) offline_reason_ = link->text;
  }
  const auto* changed = std::get_if<StateChanged>(&delivery);
  if (changed == nullptr) return;
  for (Pending& pending : pending_) {
    const std::string prefix = pending.call.arguments.text("prefix");
    const auto matches = [&](const Change& one) { return one.key.value().starts_with(prefix); };
    if (changed->cleared || std::ranges::any_of(changed->changes, matches)) pending.outdated = true;
  }
}

void ToolRunner::close() {
  if (calls_) calls_->close();
  const Error stopped = failure().value_or(Error{Code::kUnavailable, "the server is stopping"});
  for (const Pending& pending : pending_)
    pending.on_result(pending.result.value_or(failure_json(stopped)));
  pending_.clear();
}

}  // namespace waggle::cli::mcp
