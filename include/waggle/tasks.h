#pragma once

// Work that is shared out, see docs/features/tasks.md: each task goes to one worker at a time,
// comes back when that one dies, and is done once, together with what it writes.
//
//   TaskBoard board(*agent);
//   while (auto task = board.claim({.can = {"python"}, .wait = 1h})) {
//     ... board.done(task->id, {.writes = {{"words/" + task->id, count}}});
//   }

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/consensus.h>
#include <waggle/types.h>

namespace waggle {

class SwarmAgent;
class WriteGroup;

struct TaskDraft {
  std::string title;
  std::string body_json = {};                // empty: none
  std::vector<std::string> needs = {};       // capabilities of its worker
  int priority = 0;                          // higher is earlier; -1000 to 1000
  std::vector<std::string> after = {};       // ids of tasks that have to be done before
  unsigned retries = 3;                      // so often again after a first attempt that failed
  std::chrono::milliseconds backoff{1'000};  // before the next attempt; doubled each time
  std::string id = {};                       // empty: drawn at random
  std::chrono::milliseconds deadline{0};     // an attempt fails after this time; 0: never
  std::optional<std::chrono::system_clock::time_point> not_before = {};
  std::string group = {};  // of which at most `concurrency` tasks run at once
  unsigned concurrency = 0;
  std::string traceparent = {};  // W3C trace context for the worker
  bool always = false;           // also runs if a task in `after` did not succeed
  std::string rate = {};         // most starts in its group, such as "60/m"
  // No attempt starts later than this after add(), and the task is then dead. 0: never.
  std::chrono::milliseconds expires{0};
  std::vector<std::string> after_tree = {};  // like `after`, with all their descendants
  // A decimal such as "2.50". Once its tree has spent that much, none of it starts. Empty: no
  // limit.
  std::string budget = {};
  std::string fair = {};  // the customer, whose tasks take turns with those of others
};

struct TaskChange {
  std::optional<int> priority = {};
  std::optional<std::chrono::system_clock::time_point> not_before = {};  // replaces a backoff
};

// What is empty or 0 stays as it is, unless `clear` first removes the limits that were set before.
struct GroupLimits {
  std::vector<std::string> rates = {};  // such as "60/m"
  unsigned concurrency = 0;
  bool clear = false;
};

struct TaskGroupView {
  bool paused = false;
  bool throttled = false;  // by a rate or a worker's report; false while it is paused
  unsigned running = 0;
  unsigned waiting = 0;
  unsigned concurrency = 0;  // 0: no limit
  std::vector<std::string> rates = {};
};

class UsedSteps;

struct WantedTask {
  std::vector<std::string> can = {};      // what this worker is capable of
  std::string ids = "*";                  // only tasks whose ids match
  std::chrono::milliseconds ttl{30'000};  // of the claim, which the agent renews by itself
  std::chrono::milliseconds wait{0};      // in line, when none is ready
  std::chrono::milliseconds grace{0};     // for run_next()'s work to finish after an interrupt
  unsigned batch = 10;  // the tasks that run_next() may fetch at once, while they are short
};
// How a dependency ended.
struct DependencyEnd {
  std::string state;  // "done", "dead", "cancelled", "blocked", or "open" after a retry
  std::string why;    // empty: none
};
struct HeldTask {
  std::string id;
  std::uint64_t token = 0;
  std::string title;
  std::string body_json;                                 // empty: none
  unsigned attempts = 0;                                 // that failed before
  std::optional<std::string> checkpoint = {};            // how far an earlier worker came
  std::map<std::string, std::string> results_json = {};  // of the tasks in `after`, by id
  std::vector<std::string> results_omitted = {};         // those that this worker may not read
  std::string traceparent = {};
  std::chrono::milliseconds deadline{0};
  unsigned attempt = 1;                                // the number of this one
  std::map<std::string, DependencyEnd> outcomes = {};  // by id, if the task has `always`
  std::string parent = {};                             // the task that spawned it
  std::map<std::string, std::string> steps_json = {};  // the results that earlier attempts stored
  // Set WAGGLE_TASK_FENCE to this for a process that the work starts, to fence its writes too.
  std::string fence = {};
  std::shared_ptr<UsedSteps> used_steps = {};  // for TaskBoard::step()
};

// While it lives, all that this thread writes to the agent's swarm is refused once that attempt has
// lost its task or has been replaced. run_next() opens one for its work; open another in each
// thread that the work starts. Scopes end in the reverse order of their creation.
class TaskScope {
 public:
  TaskScope(SwarmAgent& agent, const HeldTask& task);
  // Lifts the fence instead.
  TaskScope();
  ~TaskScope();
  TaskScope(const TaskScope&) = delete;
  TaskScope& operator=(const TaskScope&) = delete;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

struct TaskEnd {
  std::string result_json = {};            // empty: none; is kept with the task
  std::vector<ProposedValue> writes = {};  // committed with its end, all or none
};

// Why work did not succeed.
struct WorkFailure {
  std::string why;
  bool retry = true;        // false: the task is dead at once
  std::string output = {};  // its last 4 KiB are stored
  // A rate limit has refused the work: the task uses no attempt, and its whole group waits.
  bool throttled = false;
  std::optional<std::chrono::milliseconds> retry_after = {};  // replaces the backoff
  bool may_have_happened = false;  // from step(): it had begun before, and must not be repeated
};
// Returns the step's result as JSON; empty stands for null.
using StepWork = std::function<std::expected<std::string, WorkFailure>()>;
enum class StepRuns : std::uint8_t {
  kUntilStored,
  kOnce,  // not again after a crash or a failure either, unless it was throttled
};
// Reads the value of a Retry-After header: seconds or an HTTP date. Failures: kRejected.
[[nodiscard]] Expected<std::chrono::milliseconds> parse_retry_after(std::string_view header);
// The work on one task. It should return soon after a stop is requested.
using TaskWork =
    std::function<std::expected<TaskEnd, WorkFailure>(const HeldTask&, std::stop_token)>;

// How an attempt ended. docs/features/workers.md describes the life cycle.
enum class TaskOutcome : std::uint8_t {
  kDone,
  kFailed,
  kCancelled,
  kTimedOut,
  kLost,
  kGivenBack,
  kUnknown,  // the report is queued, but got no answer while the claim could last
  kThrottled,
};
[[nodiscard]] std::string_view name_of(TaskOutcome outcome);

enum class TaskStage : std::uint8_t {
  kOpen,  // waits, is ready, or is worked on
  kDone,
  kDead,  // failed too often, or for good
  kCancelled,
};
[[nodiscard]] std::string_view name_of(TaskStage stage);

// As its record says.
struct TaskView {
  std::string id;
  std::string title;
  TaskStage stage = TaskStage::kOpen;
  std::string by;               // agent id; "~client": a command without a key
  unsigned attempts = 0;        // that failed
  std::string last_failure;     // why; empty: none failed
  std::string ended_by;         // empty: it is open
  std::string result_json;      // empty: none
  std::string holder;           // who works on it; empty: nobody
  std::uint64_t version = 0;    // of its record
  std::string blocked_by = {};  // from wait(): the dead task that this open one waits for
  std::string parent = {};
  std::string spent = {};  // from wait_trees(): a decimal, with its descendants
};

// A task in a tree. Amounts are decimals.
struct TreeTask {
  std::string id;
  std::string title;
  std::string parent;
  unsigned depth = 0;       // below the task that was named
  std::string stage;        // as `waggle task ls` shows it
  std::string cost;         // its own
  std::string spent;        // with its descendants
  std::string budget;       // empty: none
  std::string result_json;  // empty: none, or not asked for
};

// The filters of `waggle task ls`. An empty field matches every task.
struct TaskSelection {
  std::optional<TaskStage> stage = {};
  std::string ids = {};    // a pattern
  std::string title = {};  // text in the title
  std::string why = {};    // text in the reason or the output of the last failure
  std::string group = {};
  std::string needs = {};  // one of the task's capabilities
  std::string by = {};     // the agent that added it
};

// A call that writes waits up to 10 s, and done() and fail() also for the ttl of the claim. After
// kTimeout, the write is still queued.
class TaskBoard {
 public:
  // Borrows the agent, which has to live as long.
  explicit TaskBoard(SwarmAgent& agent) : agent_(agent) {}

  // Gives its id. Failures: kRejected for what is out of range, or comes after what is no task;
  // kConflict when there is one of that id.
  [[nodiscard]] Expected<std::string> add(const TaskDraft& task);
  // The next one that this worker can do. It is renewed until it ends; if it is lost,
  // AgentEvents::on_claim_lost tells of "~task/ID". Failures: kNotFound when none is ready,
  // kTimeout when none was within `wait`, and kOverloaded instead of either while a rate, a pause
  // or throttling holds tasks back. If a dependency's result cannot be fetched, the task is given
  // back and that failure is returned.
  [[nodiscard]] Expected<HeldTask> claim(const WantedTask& wanted = {});
  // Claims a task as claim() does, runs `work` on this thread, and reports its result, failure or
  // exception. A stop is requested if the task is cancelled, misses its deadline or is lost, or
  // through `interrupt` once `wanted.grace` has passed. Work that fails after that stop does not
  // count as an attempt. It pauses for a second before it returns kGivenBack or kLost, unless it is
  // interrupted.
  // Failures: those of claim(); kTimeout also if it is interrupted before it has a task; kDenied if
  // this agent may not report on the task.
  [[nodiscard]] Expected<TaskOutcome> run_next(const TaskWork& work, const WantedTask& wanted = {},
                                               const std::stop_token& interrupt = {});
  // Failures: kDenied when it is not held any more, so that somebody else may do it; kConflict when
  // a write could not be made, and the task is held still.
  Expected<void> done(std::string_view id, const TaskEnd& end = {});
  // The attempt came to nothing. Without `retry` nobody tries it again.
  Expected<void> fail(std::string_view id, std::string_view why, bool retry = true);
  // The next attempt starts after this time instead of the backoff.
  Expected<void> fail(std::string_view id, std::string_view why,
                      std::chrono::milliseconds retry_after);
  // Reports the failure as run_next() does, for example a throttled one.
  Expected<void> fail_with(std::string_view id, const WorkFailure& failure);
  // Waits until each task has ended or is blocked by a dead one. Failures: kNotFound, kTimeout.
  [[nodiscard]] Expected<std::vector<TaskView>> wait(const std::vector<std::string>& ids,
                                                     std::chrono::milliseconds timeout);
  // The same, once all their descendants have ended too. A tree with a dead task is kOpen and has
  // `blocked_by`, and a cancelled one is kCancelled.
  [[nodiscard]] Expected<std::vector<TaskView>> wait_trees(const std::vector<std::string>& ids,
                                                           std::chrono::milliseconds timeout);

  // These three are for the work on a held task. Under run_next() they outlast an outage.
  //
  // Adds a child and returns its id. An attempt that uses a name again gets the same child. That
  // inherits the customer, and the priority unless it has one; its `id` and `fair` must be empty.
  // Failures: kDenied if the task is cancelled or lost, and those of add().
  [[nodiscard]] Expected<std::string> spawn(const HeldTask& parent, std::string_view name,
                                            const TaskDraft& child);
  // Adds a decimal such as "0.03" to what the task has spent, also if the attempt is over.
  Expected<void> charge(const HeldTask& task, std::string_view amount);
  // Returns the result that an earlier attempt has stored, or runs `work` and stores that.
  [[nodiscard]] std::expected<std::string, WorkFailure> step(
      const HeldTask& task, const std::string& name, const StepWork& work,
      StepRuns runs = StepRuns::kUntilStored);
  // Replaces the budget of a task and its descendants. Failures: kDenied for another agent's.
  Expected<void> set_budget(std::string_view id, std::string_view amount);
  // Asks the coordinator for a task and its descendants. Each comes before its children.
  [[nodiscard]] Expected<std::vector<TreeTask>> tree(std::string_view id,
                                                     bool with_results = false) const;

  // How far the work came, for whoever is given it next if this worker is lost.
  Expected<void> checkpoint(std::string_view id, std::string_view text);
  // To somebody else, which is no failure.
  Expected<void> give_back(std::string_view id, std::optional<std::string> checkpoint = {});
  // Reopens a dead task, or ends a backoff. Failures: kConflict for any other open task.
  Expected<void> retry(std::string_view id);
  // Changes a waiting task. Failures: kConflict if it is held or dead, kDenied for another agent's.
  Expected<void> change(std::string_view id, const TaskChange& wanted);
  // No task of the group starts until resume(). Running tasks continue.
  Expected<void> pause(std::string_view group);
  // The group resumes by itself after this time.
  Expected<void> pause_for(std::string_view group, std::chrono::milliseconds duration);
  Expected<void> resume(std::string_view group);
  // These limits replace those that the group's tasks state.
  Expected<void> limit(std::string_view group, const GroupLimits& limits);
  // Also cancels its descendants, and the tasks that wait for its tree. Failures: kDenied for
  // another agent's, kConflict while other tasks come after it.
  Expected<void> cancel(std::string_view id);
  // Also cancels all tasks that depend on it, directly or not, or else none.
  Expected<void> cancel_with_dependents(std::string_view id);

  // As this agent's copy has them. Failures: kNotFound.
  [[nodiscard]] Expected<TaskView> task(std::string_view id) const;
  [[nodiscard]] Expected<std::vector<TaskView>> tasks() const;
  // The matching tasks of this agent's copy, oldest first.
  [[nodiscard]] Expected<std::vector<TaskView>> find(const TaskSelection& selection) const;
  // Asks the coordinator for the groups that have open tasks, limits or a pause, by name.
  [[nodiscard]] Expected<std::map<std::string, TaskGroupView>> groups() const;

 private:
  class Attempt;

  [[nodiscard]] Expected<HeldTask> take(const WantedTask& wanted, bool to_run,
                                        const std::stop_token& stop = {});
  [[nodiscard]] Expected<std::vector<TaskView>> await(const std::vector<std::string>& ids,
                                                      std::chrono::milliseconds timeout,
                                                      bool trees);
  // Commits a write that is part of the attempt.
  Expected<void> commit_for(const HeldTask& task, const WriteGroup& write);
  std::expected<std::string, WorkFailure> run_step(const HeldTask& task, const std::string& name,
                                                   const StepWork& work, StepRuns runs);
  [[nodiscard]] Expected<void> fetch_results(HeldTask& task);
  Expected<void> report(std::string_view id, const std::string& json, TaskOutcome outcome);
  Expected<void> put(std::string_view id, const std::string& json);
  [[nodiscard]] Expected<TaskView> view_of(const StateItem& item) const;

  SwarmAgent& agent_;
};

}  // namespace waggle
