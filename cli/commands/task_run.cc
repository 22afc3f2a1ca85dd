
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "cli/commands/claimed_run.h"
#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "cli/process/output_capture.h"
#include "cli/process/repository.h"
#include "cli/process/worker_pool.h"
#include "client/inherited_attempt.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "ops/builders.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"
#include "ops/workers/worker_times.h"
#include "protocol/messages/session.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

// How long an idle worker waits at a time while others may still make more tasks ready.
constexpr std::int64_t kIdleWaitMillis = 250;
// A timed-out attempt occupies its place in a group for a while, which the worker must outwait.
constexpr std::int64_t kSlotWaitMillis = limits::kTaskStopMillis + 1'000;
// An absent coordinator may delay the stop of a command past its deadline by only this much.
constexpr std::int64_t kOverdueCheckMillis = 1'000;
constexpr int kRedialPauseMillis = 200;
// More than is stored, so that a secret is recognized even if the stored part begins within it.
constexpr std::size_t kCapturedOutputBytes = limits::kTaskOutputBytes + (std::size_t{32} << 10);

// Output that cannot be stored fails the task without a retry, which would fail the same way.
std::string output_report(std::string output) {
  const bool complete = output.size() <= limits::kTaskBytes;
  if (output.ends_with('\n')) output.pop_back();
  std::string why = "the command's output is not UTF-8 text";
  if (!complete || is_utf8(output)) {
    why = fmt::format("the command's output is too large for a result, whose limit is {} bytes",
                      limits::kTaskBytes);
    const std::string result = output.empty() ? "" : json_or_text(output).dump();
    if (const Result<std::string> report = task_done_report(result, ""); report && complete)
      return *report;
  }
  say(why);
  return *task_failed_report(why, false);
}

// Dials until the coordinator admits the worker, `wait` has passed or a signal is pending.
Result<std::unique_ptr<RequestClient>> dial_within(Millis wait, const Config& config,
                                                   const Signals& signals, bool quiet) {
  const Instant deadline = monotonic_now() + wait;
  pollfd interrupt{signals.fd(), POLLIN, 0};
  while (true) {
    auto client = dial(config);
    const bool absent = !client && (client.error().code == Code::kUnavailable ||
                                    client.error().code == Code::kOverloaded);
    if (!absent || monotonic_now() >= deadline || poll(&interrupt, 1, kRedialPauseMillis) > 0)
      return client;
    if (!std::exchange(quiet, true)) say("waiting: " + client.error().text);
  }
}

class TaskWorker {
 public:
  TaskWorker(RequestClient& client, const Config& config, Signals& signals, ClaimRequest request,
             const CommandLine& line, WorkerTally& tally, std::size_t index)
      : client_(client),
        config_(config),
        line_(line),
        tally_(tally),
        index_(index),
        name_(request.label),
        wait_millis_(request.wait_millis),
        run_(client, config, signals, std::move(request), line.json) {
    run_.ended_by([this] { return command_may_continue(); });
    run_.set_grace(std::chrono::milliseconds(
        std::min(line.arguments.millis("grace"), limits::kClaimMillisMax)));
  }

  int work() {
    bool all_done = true;
    bool throttled_left = false;
    std::string_view outcome;
    while (reserve_task()) {
      if (outcome == "given back" || outcome == "lost") run_.pause(limits::kFreeEndingPause);
      if (run_.signal() != 0) return run_.signalled();
      const Result<ClaimResult> taken = take_task();
      if (run_.signal() != 0) return run_.signalled();
      if (!taken) return fail(taken.error(), line_.json);
      const bool none = taken->code == Code::kNotFound || taken->code == Code::kTimeout;
      if (none && (tally_.worked || index_ > 0)) {
        if (!tally_.held_back.exchange(taken->held_back) && taken->held_back) say(taken->text);
        throttled_left = false;
        break;
      }
      const bool ended = taken->reason == Reason::kStaleToken;
      if (!ended && exit_code(taken->code) != 0)
        return fail({taken->code, taken->text}, line_.json);
      tally_.worked = true;
      outcome = ended ? end_in_transit(*taken) : run_attempt(*taken);
      print_outcome(outcome);
      all_done = all_done && (outcome == "done" || outcome == "throttled");
      throttled_left = throttled_left || outcome == "throttled";
      if (run_.signal() != 0) return run_.signalled();
      if (fatal_exit_code_ != 0) return fatal_exit_code_;
    }
    return all_done && !throttled_left ? kExitDone : kExitFailure;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Attempt {
    std::string task_id;
    std::uint32_t earlier_failures = 0;
    std::optional<TaskState> reported;  // the state in which this attempt's report left the task
    bool report_stored = false;         // or may have been; by the worker, not by its command
    bool claim_unreadable = false;      // the access rules hide the task's claim
    Clock::time_point deadline = Clock::time_point::max();
  };

  bool reserve_task() {
    return !line_.arguments.has("count") || tally_.reserved++ < line_.arguments.natural("count");
  }

  // A task that another worker is running may make more of them ready.
  Result<ClaimResult> take_task() {
    const std::int64_t first = std::max(wait_millis_, std::exchange(min_wait_millis_, 0));
    // One worker announces the wait for all, and only once.
    bool quiet = index_ > 0;
    std::optional<ClaimResult> refusal;  // to the user's wait, or the latest on held-back tasks
    for (std::int64_t wait = first;; wait = kIdleWaitMillis) {
      Result<ClaimResult> taken = run_.take(wait, std::exchange(quiet, true));
      const bool none = taken && (taken->code == Code::kNotFound || taken->code == Code::kTimeout ||
                                  taken->code == Code::kUnavailable);
      tally_.busy.at(index_) = !none;
      if (!none || run_.signal() != 0) return taken;
      if (!refusal || taken->held_back || refusal->held_back) refusal = *taken;
      if (std::ranges::none_of(tally_.busy, [](const auto& busy) { return busy.load(); }))
        return *refusal;
    }
  }

  // The task's record with the results of its dependencies. Only a result that no attempt of this
  // worker could fetch may be missing.
  Result<std::string> input_of(const ClaimResult& taken) {
    ClaimResult whole = taken;
    for (const std::string& id : taken.results_omitted) {
      const Result<FoundDocument> found =
          find_document(client_, "task", kTaskKeys, id, client_options(config_));
      const Result<Task> task =
          found ? recover_task(id, found->text) : std::unexpected(found.error());
      if (task) {
        whole.results[id] = task->result ? to_json(*task->result) : "null";
        std::erase(whole.results_omitted, id);
      } else if (task.error().code == Code::kDenied || task.error().code == Code::kNotFound) {
        say(fmt::format("task '{}' runs without the result of '{}': {}", attempt_.task_id, id,
                        task.error().text));
      } else {
        return failed(task.error().code,
                      fmt::format("cannot fetch the result of '{}': {}", id, task.error().text));
      }
    }
    Json input = parse_json(taken.task ? taken.task->bytes : "{}").value_or(Json());
    add_dependency_results(input, whole);
    return input.dump();
  }

  [[nodiscard]] Environment environment_for(const ClaimResult& taken, const Result<Task>& task,
                                            int steps_file) const {
    Environment environment;
    if (line_.arguments.has("as"))
      environment = holder_environment(name_.value(), !config_.key.empty());
    environment.emplace_back(kTaskVariable, attempt_.task_id);
    environment.emplace_back(kTaskFenceVariable, to_text(taken.attempt()));
    environment.emplace_back("WAGGLE_ATTEMPT", std::to_string(attempt_.earlier_failures + 1));
    environment.emplace_back(kTaskTokenVariable, std::to_string(run_.token().value()));
    environment.emplace_back(kTaskStepsVariable,
                             fmt::format("/proc/{}/fd/{}", getpid(), steps_file));
    if (task && !task->traceparent.empty())
      environment.emplace_back("TRACEPARENT", task->traceparent);
    return environment;
  }

  // Returns the outcome to print.
  std::string_view run_attempt(const ClaimResult& taken) {
    const std::string id(task_id_of(taken.pattern));
    const std::string document = taken.task ? taken.task->bytes : "{}";
    const Result<Task> claimed = recover_task(id, document);
    attempt_ = {id, claimed ? claimed->attempts : 0, std::nullopt};

    if (claimed && claimed->deadline_millis > 0)
      attempt_.deadline = Clock::now() + std::chrono::milliseconds(claimed->deadline_millis);
    run_.set_deadline(attempt_.deadline);
    const Result<std::string> text = input_of(taken);
    if (!text) return end_without_input(text.error());
    const bool keeps_output = line_.arguments.flag("keep_output");
    OutputCapture output(keeps_output ? limits::kTaskBytes + 1 : 0, kCapturedOutputBytes);
    const int steps_file = output.started() ? memory_file({}) : -1;
    const int input = steps_file >= 0 ? memory_file(*text) : -1;
    if (input < 0) {
      fatal_exit_code_ =
          fail({Code::kInternal,
                fmt::format("cannot pass the task to the command: {}", std::strerror(errno))},
               line_.json);
      close(steps_file);
      return give_back();
    }
    const int code =
        run_.run(line_.arguments.texts("command"), environment_for(taken, claimed, steps_file),
                 {.input = input, .output = output.output_fd(), .errors = output.errors_fd()});
    close(input);
    close(steps_file);
    run_.limit_requests();
    if (run_.lost()) {
      run_.confirm_stop();
      if (run_.cause() == ClaimEndCause::kCancelled) return to_text(TaskState::kCancelled);
      if (run_.cause() == ClaimEndCause::kDeadline || Clock::now() >= attempt_.deadline) {
        if (claimed && !claimed->group.empty()) min_wait_millis_ = kSlotWaitMillis;
        return "timed out";
      }
      return "lost";
    }
    if (!run_.started()) fatal_exit_code_ = code;
    if (code != 0 && (!run_.started() || run_.interrupted(code))) return give_back();
    if (code != 0) return report_failure(code, output.finish().end);
    const OutputCapture::Output kept = keeps_output ? output.finish() : OutputCapture::Output();
    if (kept.complete) return report_success(kept.start);
    return report_exit(*task_failed_report("the command's output was lost", true));
  }

  // The claim ended while the task's input was on its way.
  std::string_view end_in_transit(const ClaimResult& refusal) {
    say(refusal.text);
    attempt_ = {std::string(task_id_of(refusal.pattern)), 0, std::nullopt};
    const bool cancelled = claim_end_cause(refusal.text) == ClaimEndCause::kCancelled;
    return cancelled ? to_text(TaskState::kCancelled) : "lost";
  }

  std::string_view end_without_input(const Error& error) {
    say(error.text);
    return is_transient(error.code) ? give_back()
                                    : report_exit(*task_failed_report(error.text, true));
  }

  std::string_view report_failure(int code, std::string_view output) {
    const std::string why = fmt::format("the command ended with exit code {}", code);
    return report_exit(*task_failed_report(why, true, std::nullopt, output));
  }

  // Releases the task without counting a failed attempt.
  std::string_view give_back() { return run_.release(false) ? "given back" : "unknown"; }

  std::string_view report_success(const std::string& output) {
    const std::string_view outcome = report_exit(output_report(output));
    if (!output.empty() && outcome == "done" && !attempt_.report_stored)
      say(
          fmt::format("the output of task '{}' is not stored, because the command reported the "
                      "task itself; use `task done --result`",
                      attempt_.task_id));
    return outcome;
  }

  // Retrying is safe: the first report to commit ends the claim, which fences out the others.
  std::string_view report_exit(const std::string& report) {
    Result<std::string_view> outcome;
    run_.retry(wait_millis_, [&] {
      outcome = try_report(report);
      return outcome || !is_transient(outcome.error().code);
    });
    if (outcome) return *outcome;
    fatal_exit_code_ =
        fail({outcome.error().code,
              fmt::format("cannot report the outcome of task '{}', so it may run again: {}",
                          attempt_.task_id, outcome.error().text)},
             line_.json);
    return "unknown";
  }

  Result<std::string_view> try_report(const std::string& report) {
    // Reading also advances the client's revision, without which the coordinator could mistake
    // the report for a repeat of a write that it has forgotten.
    if (const auto read = client_.query(GetQuery{}, config_.timeout_millis); !read)
      return std::unexpected(read.error());
    client_.write_under(run_.token());
    const Result<Outcome> written = client_.write({{task_key(attempt_.task_id),
                                                    {},
                                                    PutOp{ContentType::kJson, report},
                                                    {{kFinalMetadata, "true"}}}},
                                                  config_.timeout_millis);
    client_.write_under({});
    attempt_.report_stored = attempt_.report_stored || !written || written->changed;
    if (!written) return std::unexpected(written.error());
    const bool done = member_text(report, "state") == R"("done")";
    if (written->code == Code::kCommitted) return done ? "done" : "failed";
    if (written->attempt_end == AttemptEnd::kNone) return failed(written->code, written->text);
    if (written->code != Code::kDenied) say(written->text);
    return to_text(written->attempt_end);
  }

  // A command that reported the task itself may finish its work, unless another worker takes over.
  bool command_may_continue() {
    if (attempt_.reported == TaskState::kDone) return true;
    const bool overdue = Clock::now() >= attempt_.deadline;
    const Result<FenceToken> holder =
        refresh(overdue ? kOverdueCheckMillis : config_.timeout_millis);
    // Without access to the claim, a takeover would go unnoticed.
    if (attempt_.claim_unreadable) return attempt_.reported == TaskState::kDone;
    // The coordinator records a missed deadline like a failure that the command reported.
    return holder && !*holder && attempt_.reported &&
           (attempt_.reported == TaskState::kDone || Clock::now() < attempt_.deadline);
  }

  // Updates `attempt_.reported`. Returns the token of the task's current claim, 0 if it has none.
  // If the claim is unreadable, assumes that it lasts until the task records the attempt's end.
  Result<FenceToken> refresh(std::int64_t timeout_millis) {
    const Key key = task_key(attempt_.task_id);
    Result<QueryResult> found =
        client_.query(GetQuery{{claim_key(key.value()), key}, {}}, timeout_millis);
    attempt_.claim_unreadable = !found && found.error().code == Code::kDenied;
    if (attempt_.claim_unreadable) found = client_.query(GetQuery{{key}, {}}, timeout_millis);
    if (!found) return std::unexpected(found.error());
    FenceToken holder;
    for (const Change& change : found->changes) {
      if (!change.record) continue;
      if (change.key == key) {
        const std::optional<Register> document = register_of(change.record.get());
        const Result<Task> current =
            recover_task(attempt_.task_id, document ? document->bytes : "");
        attempt_.reported = own_report(current);
        if (attempt_.claim_unreadable && current && current->state == TaskState::kOpen &&
            current->attempts == attempt_.earlier_failures && !attempt_.reported)
          holder = run_.token();
      } else if (const std::optional<Claim> held = claim_of(change.key, *change.record)) {
        holder = held->token;
      }
    }
    return holder;
  }

  // The task's state, if this attempt was the last to change it.
  [[nodiscard]] std::optional<TaskState> own_report(const Result<Task>& current) const {
    if (!current || current->state == TaskState::kCancelled) return std::nullopt;
    return current->reported_under == run_.token() ? std::optional(current->state) : std::nullopt;
  }

  // Writes to standard error, because standard output belongs to the command.
  void print_outcome(std::string_view outcome) const {
    if (line_.json) {
      Json event;
      event.set("event", "task").set("task_id", attempt_.task_id).set("outcome", outcome);
      (void)fputs((event.dump() + "\n").c_str(), stderr);
    } else {
      say(fmt::format("{}: {}", attempt_.task_id, outcome));
    }
  }

  RequestClient& client_;
  const Config& config_;
  const CommandLine& line_;
  WorkerTally& tally_;
  const std::size_t index_;
  const AgentId name_;  // this worker's name in task records
  const std::int64_t wait_millis_;
  ClaimedRun run_;
  Attempt attempt_;
  std::int64_t min_wait_millis_ = 0;  // for the next task
  int fatal_exit_code_ = 0;           // set by a failure that the next task would repeat
};

}  // namespace

int run_task_worker(const CommandLine& line, const Config& config, ClaimRequest request) {
  const std::uint64_t workers = line.arguments.natural("workers");
  if (workers > kWorkersMax)
    return fail_usage(fmt::format("--workers: expected at most {}", kWorkersMax), line.json);
  if (workers > 1 && line.arguments.has("as") &&
      !label_of(fmt::format("{}~{}", request.label, workers)))
    return fail_usage(
        fmt::format("--as: the name is too long to add ~{} to it; the limit is {} bytes", workers,
                    limits::kIdBytes),
        line.json);
  // A command belongs to the trace of its task, or to none.
  for (const char* name : {"TRACEPARENT", "TRACESTATE"}) (void)unsetenv(name);
  return run_workers(workers, [&](std::size_t index, WorkerTally& tally) {
    if (index > 0) {
      const Result<std::string> label =
          label_of(line.arguments.has("as") ? fmt::format("{}~{}", request.label, index + 1)
                                            : std::string());
      if (!label) return fail_usage(label.error().text, line.json);
      request.label = *label;
    }
    Signals signals(Signals::Quit::kTaken);
    const Millis wait{std::min(request.wait_millis, limits::kClaimMillisMax)};
    const auto client = dial_within(wait, config, signals, index > 0 || line.json);
    if (!client) return fail(client.error(), line.json);
    return TaskWorker(**client, config, signals, std::move(request), line, tally, index).work();
  });
}

}  // namespace waggle::cli
