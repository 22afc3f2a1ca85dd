#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>
#include <waggle/tasks.h>

#include "base/parse_number.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/application_code.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/features/proposed_values.h"
#include "bindings/cpp/tasks/running_tasks.h"
#include "bindings/cpp/tasks/stop_timer.h"
#include "bindings/cpp/tasks/task_drafts.h"
#include "features/claims/claim_record.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "features/tasks/task_filter.h"
#include "ops/builders.h"
#include "ops/input/timestamp.h"
#include "ops/queries/inspection.h"
#include "ops/queries/waits.h"
#include "ops/workers/worker_times.h"
#include "protocol/keys/work_keys.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kWorkStopTime{5};
constexpr std::chrono::milliseconds kAnnouncementTime{200};

bool is_outage(StatusCode code) {
  return code == StatusCode::kTimeout || code == StatusCode::kUnavailable ||
         code == StatusCode::kOverloaded || code == StatusCode::kUnknown;
}

std::int64_t start_millis(std::chrono::system_clock::time_point start) {
  return std::chrono::ceil<std::chrono::milliseconds>(start.time_since_epoch()).count();
}

Expected<void> report_on_group(SwarmAgent& agent, std::string_view group,
                               const std::string& report) {
  if (const Status shape = check_task_group(group); !shape) return failure_of(shape);
  return without_value(
      agent.commit(WriteGroup().put_json(task_group_key(group).value(), report), kTaskTimeout));
}

std::string key_of(std::string_view id) {
  return task_key(id).value();
}

Result<std::string> done_report(const TaskEnd& end) {
  Result<Json> writes = writes_of(end.writes);
  if (!writes) return std::unexpected(std::move(writes.error()));
  return cli::task_done_report(end.result_json, end.writes.empty() ? "" : to_json(*writes));
}

Result<std::string> failure_report(const WorkFailure& failure) {
  const bool overflows = failure.output.empty() && failure.why.size() > limits::kTaskWhyBytes;
  std::optional<std::int64_t> delay;
  if (failure.retry_after) delay = failure.retry_after->count();
  return cli::task_failed_report(failure.why, failure.retry, delay,
                                 overflows ? failure.why : failure.output, failure.throttled);
}

TaskOutcome outcome_of_failure(const WorkFailure& failure) {
  return failure.throttled ? TaskOutcome::kThrottled : TaskOutcome::kFailed;
}

std::expected<TaskEnd, WorkFailure> run_catching(const TaskWork& work, const HeldTask& task,
                                                 std::stop_token stop) {
  auto end = call_application([&] { return work(task, std::move(stop)); });
  if (!end) return std::unexpected(WorkFailure{end.error().text});
  return *std::move(end);
}

}  // namespace

Result<std::string> document_of(const TaskDraft& draft, const std::string& parent) {
  Json::Object out;
  out["title"] = draft.title;
  if (!draft.body_json.empty()) {
    Result<Json> body = parse_json_document(draft.body_json);
    if (!body) return std::unexpected(std::move(body.error()));
    out["body"] = *std::move(body);
  }
  out["needs"] = json_texts(draft.needs);
  out["after"] = json_texts(draft.after);
  if (draft.priority != 0) out["priority"] = draft.priority;
  out["retries"] = draft.retries;
  out["backoff_ms"] = draft.backoff.count();
  if (draft.deadline.count() != 0) out["deadline_ms"] = draft.deadline.count();
  if (draft.not_before) out["not_before"] = start_millis(*draft.not_before);
  if (!draft.group.empty()) out["group"] = draft.group;
  if (draft.concurrency != 0) out["concurrency"] = draft.concurrency;
  if (!draft.rate.empty()) out["rate"] = draft.rate;
  if (!draft.traceparent.empty()) out["traceparent"] = draft.traceparent;
  if (!parent.empty()) out["parent"] = parent;
  if (draft.always) out["always"] = true;
  if (!draft.after_tree.empty()) out["after_tree"] = json_texts(draft.after_tree);
  if (!draft.fair.empty()) out["fair"] = draft.fair;
  if (!draft.budget.empty()) {
    Result<Json> budget = amount_of(draft.budget);
    if (!budget) return std::unexpected(std::move(budget.error()));
    out["budget"] = *std::move(budget);
  }
  return to_json(std::move(out));
}

Result<Json> amount_of(std::string_view text) {
  return parse_amount(text).transform(amount_json);
}

Expected<WriteGroup> addition_of(const TaskDraft& draft, const std::string& id,
                                 const std::string& parent) {
  Result<std::string> document = document_of(draft, parent);
  if (!document) return failure_of(document);
  if (Result<Task> read = read_task(id, *document); !read) return failure_of(read);
  WriteGroup write;
  write.put_json(key_of(id), *document);
  if (draft.expires.count() != 0) write.expires(draft.expires);
  return write;
}

// One run of a task's work, and its report.
class TaskBoard::Attempt {
 public:
  Attempt(SwarmAgent& agent, HeldTask task, const WantedTask& wanted)
      : agent_(agent),
        task_(std::move(task)),
        ttl_(wanted.ttl),
        grace_(bounded(wanted.grace)),
        stop_(agent.running_tasks().add(task_.id, task_.token)) {}
  ~Attempt() { agent_.running_tasks().remove(task_.token); }
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;

  Expected<TaskOutcome> run(const TaskWork& work, const std::stop_token& interrupt) {
    const StopTimer grace(interrupt, grace_, [this] { grace_over_.request_stop(); });
    const Expected<void> fetched = TaskBoard(agent_).fetch_results(task_);
    if (stop_.stop_requested() || interrupt.stop_requested() ||
        (!fetched && is_outage(fetched.error().code)))
      return release(TaskOutcome::kGivenBack);
    if (!fetched) return fail({fetched.error().text});
    const auto end = supervise(work, interrupt);
    const RunningTasks::State now = state();
    if (now.reported) return *now.reported;
    // The agent would sign the report with the token of the newer attempt.
    if (now.superseded) return now.ended.value_or(TaskOutcome::kLost);
    if (!end) return stop_.stop_requested() ? release(TaskOutcome::kGivenBack) : fail(end.error());
    const Result<std::string> report = done_report(*end);
    return report ? send(*report, TaskOutcome::kDone) : fail({report.error().text, false});
  }

 private:
  // Afterwards, a stop is requested if a failure must not count.
  std::expected<TaskEnd, WorkFailure> supervise(const TaskWork& work,
                                                const std::stop_token& interrupt) {
    std::atomic<bool> survived_interrupt = false;
    const StopTimer survival(interrupt, limits::kAfterInterrupt,
                             [&] { survived_interrupt = true; });
    const std::stop_callback stop_work(grace_over_.get_token(), [this] { stop_.request_stop(); });
    const StopTimer warning(stop_.get_token(), kWorkStopTime, [this] {
      agent_.running_tasks().warn(
          fmt::format("the work on task '{}' has not stopped, and occupies a worker", task_.id));
    });
    const StopTimer draining(grace_ > kAnnouncementTime ? interrupt : std::stop_token(),
                             kAnnouncementTime, [this] { announce_draining(); });
    const TaskScope scope(agent_, task_);
    auto end = run_catching(work, task_, stop_.get_token());
    if (!end && end.error().retry && !end.error().throttled && interrupt.stop_possible() &&
        !survived_interrupt && !sleep_unless_stopped(limits::kBeforeInterrupt, interrupt))
      stop_.request_stop();
    return end;
  }

  [[nodiscard]] RunningTasks::State state() const {
    return agent_.running_tasks().state(task_.token);
  }

  Expected<TaskOutcome> fail(const WorkFailure& failure) {
    const Result<std::string> report = failure_report(failure);
    if (report) return send(*report, outcome_of_failure(failure));
    agent_.running_tasks().warn(fmt::format("task '{}': {}", task_.id, report.error().text));
    return fail({failure.why, failure.retry, failure.output, failure.throttled && failure.retry});
  }

  // It only informs `why`.
  void announce_draining() {
    ClaimCommand command;
    command.verb = ClaimVerb::kRenew;
    command.pattern = key_of(task_.id);
    command.draining = true;
    (void)agent_.parts_->ask_for<ClaimDone>(std::move(command), kAnnouncementTime, "run_next()");
  }

  Expected<TaskOutcome> send(const std::string& report, TaskOutcome outcome) {
    std::stop_source give_up;
    const StopTimer limit(grace_over_.get_token(), limits::kLastAnswer,
                          [&] { give_up.request_stop(); });
    const Expected<WriteResult> written = unchecked(agent_.parts_->commit(
        WriteGroup().put_json(key_of(task_.id), report).metadata(kFinalMetadata, "true"),
        ttl_ + kTaskTimeout, give_up.get_token()));
    if (!written) return TaskOutcome::kUnknown;
    if (written->ok()) return outcome;
    using enum TaskOutcome;
    for (const TaskOutcome ended :
         {kDone, kFailed, kThrottled, kCancelled, kTimedOut, kLost, kGivenBack})
      if (written->attempt_end == name_of(ended)) return release(ended);
    if (outcome == kDone) return fail({written->text, /*retry=*/false});
    const TaskOutcome released = release(TaskOutcome::kLost);
    if (written->code != StatusCode::kDenied || written->reason == "claimed") return released;
    return failure(StatusCode::kDenied, written->text);
  }

  // Also frees the group place of a cancelled task.
  TaskOutcome release(TaskOutcome outcome) {
    const RunningTasks::State now = state();
    const bool released = now.superseded || release_claim();
    if (!released && outcome == TaskOutcome::kGivenBack) outcome = TaskOutcome::kUnknown;
    return now.ended.value_or(outcome);
  }

  bool release_claim() {
    if (!grace_over_.stop_requested()) return agent_.release_claim(key_of(task_.id)).has_value();
    ClaimCommand command;
    command.verb = ClaimVerb::kRelease;
    command.pattern = key_of(task_.id);
    const auto done =
        agent_.parts_->ask_for<ClaimDone>(std::move(command), limits::kLastAnswer, "run_next()");
    return done && to_result(done->result);
  }

  SwarmAgent& agent_;
  HeldTask task_;
  const std::chrono::milliseconds ttl_;
  const std::chrono::milliseconds grace_;
  std::stop_source stop_;
  std::stop_source grace_over_;
};

std::string_view name_of(TaskOutcome outcome) {
  constexpr std::array<std::string_view, 8> kNames = {
      "done", "failed", "cancelled", "timed out", "lost", "given back", "unknown", "throttled"};
  return kNames.at(static_cast<std::size_t>(outcome));
}

std::string_view name_of(TaskStage stage) {
  return to_text(static_cast<TaskState>(stage));
}

Expected<std::string> TaskBoard::add(const TaskDraft& task) {
  std::string id = task.id.empty() ? to_hex(random_seed()) : task.id;
  const Expected<WriteGroup> write = addition_of(task, id, {});
  if (!write) return std::unexpected(write.error());
  if (const Expected<WriteResult> written = agent_.commit(*write, kTaskTimeout); !written)
    return std::unexpected(still_on_its_way(written.error(), id));
  return id;
}

Expected<HeldTask> TaskBoard::claim(const WantedTask& wanted) {
  Expected<HeldTask> task = take(wanted, /*to_run=*/false);
  const Expected<void> fetched = task ? fetch_results(*task) : Expected<void>();
  if (fetched) return task;
  (void)give_back(task->id);
  return std::unexpected(fetched.error());
}

// Only a result that no attempt of this worker could fetch may be missing.
Expected<void> TaskBoard::fetch_results(HeldTask& task) {
  for (const std::string& id : std::exchange(task.results_omitted, {})) {
    const Expected<std::vector<TaskView>> ended = wait({id}, {});
    if (ended) {
      for (const TaskView& view : *ended)
        task.results_json[id] = view.result_json.empty() ? "null" : view.result_json;
      continue;
    }
    const Failure& error = ended.error();
    if (error.code != StatusCode::kDenied && error.code != StatusCode::kNotFound)
      return failure(error.code,
                     fmt::format("cannot fetch the result of '{}': {}", id, error.text));
    task.results_omitted.push_back(id);
    agent_.running_tasks().warn(
        fmt::format("task '{}' runs without the result of '{}': {}", task.id, id, error.text));
  }
  return {};
}

Expected<TaskOutcome> TaskBoard::run_next(const TaskWork& work, const WantedTask& wanted,
                                          const std::stop_token& interrupt) {
  if (!work) return failure(StatusCode::kRejected, "run_next() needs a function");
  if (interrupt.stop_requested())
    return failure(StatusCode::kTimeout, "the worker was interrupted");
  Expected<HeldTask> task = take(wanted, /*to_run=*/true, interrupt);
  if (!task) return std::unexpected(std::move(task.error()));
  Expected<TaskOutcome> outcome = Attempt(agent_, *std::move(task), wanted).run(work, interrupt);
  if (outcome == TaskOutcome::kGivenBack || outcome == TaskOutcome::kLost)
    sleep_unless_stopped(limits::kFreeEndingPause, interrupt);
  return outcome;
}

Expected<HeldTask> TaskBoard::take(const WantedTask& wanted, bool to_run,
                                   const std::stop_token& stop) {
  ClaimOptions options;
  options.stop = stop;
  options.keep_place = to_run;
  options.batch = to_run ? wanted.batch : 0;
  options.ttl = wanted.ttl;
  options.wait = wanted.wait;
  options.can = wanted.can;
  Expected<HeldClaim> held = agent_.claim(key_of(wanted.ids), options);
  if (!held) return std::unexpected(std::move(held.error()));
  HeldTask task;
  task.id = task_id_of(held->pattern);
  task.token = held->token;
  task.fence = std::move(held->fence);
  task.used_steps = std::make_shared<UsedSteps>();
  task.checkpoint = std::move(held->checkpoint);
  task.results_json = std::move(held->results_json);
  task.results_omitted = std::move(held->results_omitted);
  if (const Result<Task> read = recover_task(task.id, held->task_json.value_or("")); read) {
    task.title = read->title;
    if (read->body) task.body_json = to_json(*read->body);
    task.attempts = read->attempts;
    task.attempt = read->attempts + 1;
    for (const auto& [id, ended] : dependency_outcomes(held->task_json.value_or("")))
      task.outcomes[id] = {ended.state, ended.why};
    task.traceparent = read->traceparent;
    task.parent = read->parent;
    const Json steps = parse_json(member_text(*held->task_json, "steps")).value_or(Json::Object());
    for (const auto& [name, step] : steps.members())
      if (const Json* result = step.find("result")) task.steps_json[name] = to_json(*result);
    task.deadline = std::chrono::milliseconds(read->deadline_millis);
  }
  return task;
}

Expected<void> TaskBoard::put(std::string_view id, const std::string& json) {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  return without_value(agent_.commit(WriteGroup().put_json(key_of(id), json), kTaskTimeout));
}

// Waits for as long as the claim can last.
Expected<void> TaskBoard::report(std::string_view id, const std::string& json,
                                 TaskOutcome outcome) {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  std::chrono::milliseconds ttl = WantedTask().ttl;
  if (Expected<StateItem> claim = agent_.get(claim_key(key_of(id)).value()))
    ttl = std::chrono::milliseconds(
        parse_number<std::int64_t>(claim->metadata["ttl_ms"]).value_or(ttl.count()));
  Expected<void> written =
      without_value(agent_.commit(WriteGroup().put_json(key_of(id), json), ttl + kTaskTimeout));
  if (written) agent_.running_tasks().note_report(id, outcome);
  return written;
}

Expected<void> TaskBoard::done(std::string_view id, const TaskEnd& end) {
  const Result<std::string> json = done_report(end);
  if (!json) return failure_of(json);
  return report(id, *json, TaskOutcome::kDone);
}

Expected<void> TaskBoard::fail(std::string_view id, std::string_view why, bool retry) {
  return fail_with(id, WorkFailure{std::string(why), retry});
}

Expected<void> TaskBoard::fail(std::string_view id, std::string_view why,
                               std::chrono::milliseconds retry_after) {
  return fail_with(id, WorkFailure{.why = std::string(why), .retry_after = retry_after});
}

Expected<void> TaskBoard::fail_with(std::string_view id, const WorkFailure& failure) {
  const Result<std::string> json = failure_report(failure);
  if (!json) return failure_of(json);
  return report(id, *json, outcome_of_failure(failure));
}

Expected<std::chrono::milliseconds> parse_retry_after(std::string_view header) {
  const auto millis = cli::parse_delay(header, start_millis(std::chrono::system_clock::now()));
  if (!millis) return failure_of(millis);
  return std::chrono::milliseconds(*millis);
}

Expected<std::vector<TaskView>> TaskBoard::wait(const std::vector<std::string>& ids,
                                                std::chrono::milliseconds timeout) {
  return await(ids, timeout, /*trees=*/false);
}

Expected<std::vector<TaskView>> TaskBoard::wait_trees(const std::vector<std::string>& ids,
                                                      std::chrono::milliseconds timeout) {
  return await(ids, timeout, /*trees=*/true);
}

Expected<std::vector<TaskView>> TaskBoard::await(const std::vector<std::string>& ids,
                                                 std::chrono::milliseconds timeout, bool trees) {
  Result<AwaitQuery> query =
      cli::task_wait_query(ids, std::min(bounded(timeout).count(), limits::kWaitMillisMax));
  if (!query) return failure_of(query);
  query->trees = trees;
  const auto result = agent_.await(*query);
  if (!result) return std::unexpected(result.error());
  if ((*result)->code == Code::kTimeout)
    return failure(StatusCode::kTimeout, cli::open_tasks_text(ids, **result));
  std::vector<TaskView> views;
  for (StateItem& item : to_items(cli::in_given_order(ids, **result))) {
    Expected<TaskView> view = view_of(item);
    if (!view) return std::unexpected(std::move(view.error()));
    view->blocked_by = item.metadata["blocked_by"];
    view->spent = item.metadata["spent"];
    if (const Result<TaskState> state = task_state_of(item.metadata["state"]))
      view->stage = static_cast<TaskStage>(*state);
    views.push_back(*std::move(view));
  }
  return views;
}

Expected<void> TaskBoard::checkpoint(std::string_view id, std::string_view text) {
  return without_value(agent_.renew_claim(key_of(id), std::string(text)));
}

Expected<void> TaskBoard::give_back(std::string_view id, std::optional<std::string> checkpoint) {
  Expected<void> released = agent_.release_claim(key_of(id), std::move(checkpoint));
  if (released) agent_.running_tasks().note_report(id, TaskOutcome::kGivenBack);
  return released;
}

Expected<void> TaskBoard::retry(std::string_view id) {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  WriteGroup write;
  write.put_json(key_of(id), cli::task_retry_report()).metadata(kEndBackoffMetadata, "true");
  return without_value(agent_.commit(write, kTaskTimeout));
}

Expected<void> TaskBoard::change(std::string_view id, const TaskChange& wanted) {
  Json::Object fields;
  if (wanted.priority) fields["priority"] = *wanted.priority;
  if (wanted.not_before) fields["not_before"] = start_millis(*wanted.not_before);
  const Result<std::string> json = cli::task_change_report(std::move(fields));
  if (!json) return failure_of(json);
  return put(id, *json);
}

Expected<void> TaskBoard::pause(std::string_view group) {
  return report_on_group(agent_, group, kPauseReport);
}

Expected<void> TaskBoard::pause_for(std::string_view group, std::chrono::milliseconds duration) {
  return report_on_group(agent_, group, cli::timed_pause_report(duration.count()));
}

Expected<void> TaskBoard::limit(std::string_view group, const GroupLimits& limits) {
  Json report = Json::object({{"state", "limited"}, {"clear", limits.clear}});
  if (!limits.rates.empty()) report.set("rates", json_texts(limits.rates));
  if (limits.concurrency > 0) report.set("concurrency", std::uint64_t{limits.concurrency});
  return report_on_group(agent_, group, report.canonical());
}

Expected<void> TaskBoard::resume(std::string_view group) {
  return report_on_group(agent_, group, kResumeReport);
}

Expected<void> TaskBoard::cancel(std::string_view id) {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  return without_value(agent_.commit(WriteGroup().erase(key_of(id)), kTaskTimeout));
}

Expected<void> TaskBoard::cancel_with_dependents(std::string_view id) {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  return without_value(agent_.commit(
      WriteGroup().erase(key_of(id)).metadata(kDependentsMetadata, "true"), kTaskTimeout));
}

Expected<TaskView> TaskBoard::view_of(const StateItem& item) const {
  const std::string id(task_id_of(item.key));
  const Result<Task> task = recover_task(id, item.exists ? item.bytes : "{}");
  if (!item.exists || !task)
    return std::unexpected(
        Failure{StatusCode::kNotFound, fmt::format("there is no task '{}'", id)});
  TaskView view;
  view.id = id;
  view.title = task->title;
  view.stage = static_cast<TaskStage>(task->state);
  view.by = task->by.value();
  view.attempts = task->attempts;
  if (!task->failures.empty()) view.last_failure = task->failures.back().why;
  view.ended_by = task->ended_by.value();
  if (task->result) view.result_json = to_json(*task->result);
  view.version = item.version;
  view.parent = task->parent;
  if (const Expected<ClaimState> claim = agent_.claim_state(item.key); claim && claim->held)
    view.holder = claim->holder;
  return view;
}

Expected<TaskView> TaskBoard::task(std::string_view id) const {
  if (const Status shape = check_task_id(id); !shape) return failure_of(shape);
  const Expected<StateItem> item = agent_.get(key_of(id));
  if (!item) return std::unexpected(item.error());
  return view_of(*item);
}

Expected<std::vector<TaskView>> TaskBoard::tasks() const {
  const Expected<ItemList> list = agent_.list(fmt::format("{}*", kTaskKeys));
  if (!list) return std::unexpected(list.error());
  std::vector<TaskView> views;
  for (const StateItem& item : list->items)
    if (Expected<TaskView> view = view_of(item)) views.push_back(*std::move(view));
  return views;
}

Expected<std::vector<TaskView>> TaskBoard::find(const TaskSelection& selection) const {
  const Expected<ItemList> list = agent_.list(key_of(selection.ids.empty() ? "*" : selection.ids));
  if (!list) return std::unexpected(list.error());
  TaskFilter filter;
  if (selection.stage) filter.stage.emplace_back(name_of(*selection.stage));
  filter.title = selection.title;
  filter.why = selection.why;
  filter.group = selection.group;
  filter.needs = selection.needs;
  filter.by = selection.by;
  std::multimap<Revision, const StateItem*> by_age;
  for (const StateItem& item : list->items)
    if (const Result<Task> task = recover_task(task_id_of(item.key), item.bytes);
        task && filter.matches(*task, to_text(task->state)))
      by_age.emplace(task->added, &item);
  std::vector<TaskView> views;
  for (const auto& [added, item] : by_age)
    if (Expected<TaskView> view = view_of(*item)) views.push_back(*std::move(view));
  return views;
}

Expected<std::map<std::string, TaskGroupView>> TaskBoard::groups() const {
  if (const Expected<void> may = may_block("groups()"); !may) return std::unexpected(may.error());
  const cli::ClientOptions& options = agent_.parts_->direct;
  const auto client = cli::connect_client(options);
  if (!client) return failure_of(client);
  cli::ClientExecutor executor(**client, options);
  const Result<cli::ViewPage> page = cli::read_view(executor, {.view = "task_groups"}, SIZE_MAX);
  if (!page) return failure_of(page);
  std::map<std::string, TaskGroupView> views;
  for (const Json& item : page->items) {
    const cli::Arguments group(item);
    views[group.text("group")] = {
        .paused = group.text("state") == "paused",
        .throttled = group.text("state") == "throttled",
        .running = static_cast<unsigned>(group.natural("running")),
        .waiting = static_cast<unsigned>(group.natural("waiting")),
        .concurrency = static_cast<unsigned>(group.natural("concurrency")),
        .rates = group.texts("rates")};
  }
  return views;
}

}  // namespace waggle
