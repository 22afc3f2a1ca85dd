#include "cli/commands/task_run.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/commands/claimed_run.h"
#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "consensus/claim_record.h"
#include "consensus/task.h"

namespace waggle::cli {
namespace {

class TaskWorker {
 public:
  TaskWorker(RequestClient& client, const Config& config, Signals& signals, ClaimRequest request,
             const CommandLine& line)
      : client_(client),
        config_(config),
        line_(line),
        name_(request.label),
        run_(client, config, signals, std::move(request), line.json) {
    run_.ended_by([this] { return command_may_continue(); });
  }

  int work() {
    bool all_done = true;
    for (std::uint64_t n = 0; line_.task.count == 0 || n < line_.task.count; ++n) {
      const Result<ClaimResult> taken = run_.take(line_.task.wait_millis);
      if (run_.signal() != 0) return run_.signalled();
      if (!taken) return fail(taken.error(), line_.json);
      const bool none = taken->code == Code::kNotFound || taken->code == Code::kTimeout;
      if (none && n > 0) break;
      if (exit_code(taken->code) != 0) return fail({taken->code, taken->text}, line_.json);
      const std::string_view outcome = run_attempt(*taken);
      print_outcome(outcome);
      all_done = all_done && outcome == "done";
      if (run_.signal() != 0) return run_.signalled();
      if (start_failure_ != 0) return start_failure_;  // the next task would fail the same way
    }
    return all_done ? kExitDone : kExitFailure;
  }

 private:
  struct Attempt {
    std::string task_id;
    std::uint32_t earlier_failures = 0;
    std::optional<TaskState> reported;  // the state in which this attempt's report left the task
    bool cancelled = false;
  };

  // Returns the outcome to print.
  std::string_view run_attempt(const ClaimResult& taken) {
    const std::string id(task_id_of(taken.pattern));
    const std::string document = taken.task ? taken.task->bytes : "{}";
    const Result<Task> claimed = recover_task(id, document);
    attempt_ = {id, claimed ? claimed->attempts : 0, std::nullopt};

    const int input = memory_file(document);
    if (input < 0) {
      start_failure_ = fail({Code::kInternal, fmt::format("cannot pass the task to the command: {}",
                                                          std::strerror(errno))},
                            line_.json);
      return give_back();
    }
    const int code = run_.run(line_.task.command, {{"WAGGLE_TASK", id}}, input);
    close(input);
    if (run_.lost()) return "lost";
    if (!run_.started()) start_failure_ = code;
    if (code != 0 && (run_.signal() != 0 || !run_.started())) return give_back();
    return report_exit(code);
  }

  // Releases the task without counting a failed attempt.
  std::string_view give_back() {
    run_.release(false);
    return "given back";
  }

  // Retrying is safe: the first report to commit ends the claim, which fences out the others.
  std::string_view report_exit(int code) {
    Result<std::string_view> outcome;
    run_.retry(line_.task.wait_millis, [&] {
      outcome = try_report(code);
      return outcome || !is_transient(outcome.error().code);
    });
    if (outcome) return *outcome;
    say(fmt::format("cannot report the outcome of task '{}', so it may run again: {}",
                    attempt_.task_id, outcome.error().text));
    return "unknown";
  }

  static bool is_transient(Code code) {
    return code == Code::kTimeout || code == Code::kUnavailable || code == Code::kOverloaded ||
           code == Code::kUnknown;
  }

  Result<std::string_view> try_report(int code) {
    // Reading also advances the client's revision, without which the coordinator could mistake
    // the report for a repeat of a write that it has forgotten.
    const Result<FenceToken> holder = refresh();
    if (!holder) return std::unexpected(holder.error());
    if (attempt_.cancelled) return to_text(TaskState::kCancelled);
    if (*holder != run_.token())
      return attempt_.reported ? to_text(*attempt_.reported) : std::string_view("lost");

    const std::string_view state = code == 0 ? "done" : "failed";
    Json document;
    document.set("state", state);
    if (code != 0) document.set("why", fmt::format("the command ended with exit code {}", code));
    client_.write_under(run_.token());
    const Result<Outcome> written = client_.write(
        {{task_key(attempt_.task_id), {}, PutOp{ContentType::kJson, document.dump()}, {}}},
        config_.timeout_millis);
    client_.write_under({});
    if (!written) return std::unexpected(written.error());
    if (written->code != Code::kCommitted) return failed(written->code, written->text);
    return state;
  }

  // A command that reported the task itself may finish its work, unless another worker takes over.
  bool command_may_continue() {
    if (attempt_.reported == TaskState::kDone) return true;
    const Result<FenceToken> holder = refresh();
    return holder && !*holder && attempt_.reported;
  }

  // Updates `attempt_.reported`. Returns the token of the task's current claim, 0 if it has none.
  Result<FenceToken> refresh() {
    const Key key = task_key(attempt_.task_id);
    const Result<QueryResult> found =
        client_.query(GetQuery{{claim_key(key.value()), key}, {}}, config_.timeout_millis);
    if (!found) return std::unexpected(found.error());
    FenceToken holder;
    for (const Change& change : found->changes) {
      if (!change.record) continue;
      if (change.key == key) {
        const std::optional<Register> document = register_of(change.record.get());
        const Result<Task> current =
            recover_task(attempt_.task_id, document ? document->bytes : "");
        attempt_.reported = own_report(current);
        attempt_.cancelled = current && current->state == TaskState::kCancelled;
      } else if (const std::optional<Claim> held = claim_of(change.key, *change.record)) {
        holder = held->token;
      }
    }
    return holder;
  }

  // The task's state, if this attempt was the last to change it.
  [[nodiscard]] std::optional<TaskState> own_report(const Result<Task>& current) const {
    if (!current || current->state == TaskState::kCancelled) return std::nullopt;
    const bool own =
        current->state == TaskState::kDone
            ? current->attempts == attempt_.earlier_failures && current->ended_by == name_
            : current->attempts == attempt_.earlier_failures + 1 && !current->failures.empty() &&
                  current->failures.back().by == name_;
    return own ? std::optional(current->state) : std::nullopt;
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
  const AgentId name_;  // this worker's name in task records
  ClaimedRun run_;
  Attempt attempt_;
  int start_failure_ = 0;  // the exit code if the command could not be started
};

}  // namespace

int run_task_worker(const CommandLine& line, const Config& config, ClaimRequest request) {
  Signals signals(Signals::Quit::kTaken);
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  return TaskWorker(**client, config, signals, std::move(request), line).work();
}

}  // namespace waggle::cli
