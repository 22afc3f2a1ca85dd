#pragma once

// A task as it stands in its record, a JSON document under kTaskKeys and its id. Somebody puts it
// there, the coordinator keeps it. Who works on it holds a claim on its key, and says how it ended
// by putting a TaskReport there.
//
//   given    title, body, needs, priority, after, after_tree, always, retries, backoff_ms,
//            deadline_ms, not_before or delay_ms, group, concurrency, rate, traceparent, budget,
//            fair, parent
//   added    by, added_at, added, expires_at, state; attempts, failures, stops, retry_at,
//            retry_after_ms; steps; cost, charges; started_at, ended_at, ended_by, reported_under,
//            result; tree_cancelled, deleted_tasks, deleted_cost
//   granted  outcomes, only in the copy that the worker of an "always" task gets

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/json/json_document.h"
#include "base/status.h"
#include "consensus/proposed_write.h"
#include "crdt/amount_json.h"
#include "features/tasks/rate.h"
#include "features/tasks/task_queue.h"
#include "protocol/keys/work_keys.h"
#include "protocol/writes/task_attempt.h"

namespace waggle {

struct Entry;

enum class TaskState : std::uint8_t {
  kOpen,  // waits, is ready, or is worked on
  kDone,
  kDead,  // it failed too often, or for good: the dead letters
  kCancelled,
};
[[nodiscard]] std::string_view to_text(TaskState state);
[[nodiscard]] Result<TaskState> task_state_of(std::string_view word);

struct TaskFailure {
  AgentId by;
  std::int64_t wall_millis = 0;
  std::string why;
  std::string output{};       // the end of what the work printed; only the last failure keeps it
  bool throttled = false;     // it used no attempt
  std::uint32_t repeats = 0;  // the throttled attempts just before it, whose entries it replaced
  FenceToken token{};
  std::int64_t started_wall_millis = 0;
  bool lost = false;  // its claim expired, or its worker was lost
  friend bool operator==(const TaskFailure&, const TaskFailure&) = default;
};

struct Task {
  std::string id;
  AgentId by;
  std::string title;
  std::optional<Json> body;
  std::set<std::string> needs;
  std::int32_t priority = 0;
  std::set<std::string> after;       // in the document, without those of `after_tree`
  std::set<std::string> after_tree;  // of `after`, those whose descendants must end too
  bool always = false;        // it also runs if tasks of `after` are dead, cancelled or blocked
  std::uint32_t retries = 3;  // so often again after a first attempt
  std::int64_t backoff_millis = 1'000;  // before the second attempt; doubled with each further one
  std::int64_t deadline_millis = 0;     // per attempt; 0: none
  std::int64_t not_before_wall_millis = 0;
  std::int64_t delay_millis = 0;         // as given; the coordinator turns it into `not_before`
  std::int64_t expires_wall_millis = 0;  // no attempt starts from then on; 0: never
  std::string group;
  std::uint32_t concurrency = 0;  // of the group
  Rate rate;
  std::string traceparent;
  std::string parent;
  std::string fair;              // the customer with whose other tasks it takes turns
  std::optional<Amount> budget;  // for it and its descendants
  std::int64_t added_wall_millis = 0;
  Revision added;

  TaskState state = TaskState::kOpen;
  std::uint32_t attempts = 0;         // that failed, or whose worker was lost
  std::vector<TaskFailure> failures;  // the last limits::kTaskFailures of them
  // The last runs that ended without a report or a failure. `why` is their outcome.
  std::vector<TaskFailure> stops;
  std::int64_t retry_wall_millis = 0;    // not before; 0: at once
  std::int64_t retry_after_millis = 0;   // the delay that the last failure asked for
  std::int64_t started_wall_millis = 0;  // of the attempt that completed it
  std::int64_t ended_wall_millis = 0;
  AgentId ended_by;
  FenceToken reported_under;  // of the last attempt that reported its end itself
  std::optional<Json> result;
  Amount cost;
  std::map<FenceToken, std::uint64_t> charges;  // the last number of each of the latest attempts
  bool tree_cancelled = false;                  // it was done, and its descendants were cancelled
  // Its descendants whose records are no longer kept.
  std::uint64_t deleted_tasks = 0;
  Amount deleted_cost;

  [[nodiscard]] bool was_throttled() const {
    return !failures.empty() && failures.back().throttled;
  }
  friend bool operator==(const Task&, const Task&) = default;
};

// What is put on the key of a task that is there. The first two by who holds its claim.
struct TaskReport {
  enum class Kind : std::uint8_t { kDone, kFailed, kReopen, kChange, kCharge, kBudget, kStep };
  Kind kind = Kind::kDone;
  std::optional<Json> result;                      // of kDone and kStep
  std::vector<ProposedWrite> writes;               // of kDone: committed with it
  std::string why;                                 // of kFailed
  std::string output;                              // of kFailed
  bool retry = true;                               // of kFailed; false: it is dead at once
  std::optional<std::int64_t> retry_after_millis;  // of kFailed: replaces the backoff
  bool throttled = false;  // of kFailed: it uses no attempt, and its group waits too
  // Of kChange, as in Task. Either time replaces the start time and any backoff.
  std::optional<std::int64_t> priority;
  std::optional<std::int64_t> not_before_wall_millis;
  std::optional<std::int64_t> delay_millis;
  Amount amount;             // of kCharge and kBudget
  std::uint64_t number = 0;  // of kCharge: rises within an attempt, so that a repeat is ignored
  // Of kStep. With neither `started` nor `result`, the step is forgotten.
  std::string step;
  std::string started;  // the id of a run that must be the only one
};

// What a write does to a task, as far as can be told without parsing it.
enum class TaskWrite : std::uint8_t {
  kOther,
  kDone,
  kFailed,
  kSpawn,
  kCharge,
  kBudget,
  kStepStart,
  kStepResult,
  kStepRemoval,
};
[[nodiscard]] TaskWrite task_write_of(const Entry& write);
// True for a charge, a step or a new budget, none of which ends an attempt.
[[nodiscard]] constexpr bool amends_task(TaskWrite write) {
  return write >= TaskWrite::kCharge;
}
[[nodiscard]] constexpr bool keeps_task_claim(TaskWrite write) {
  return write >= TaskWrite::kSpawn;
}
[[nodiscard]] constexpr bool is_report_or_charge(TaskWrite write) {
  return write == TaskWrite::kDone || write == TaskWrite::kFailed || write == TaskWrite::kCharge;
}
// "PARENT.NAME", or an id with a hash if that would be invalid or ambiguous.
[[nodiscard]] std::string child_id(std::string_view parent, std::string_view name);
// Of an attempt whose claim has ended. One that the task no longer lists counts as lost.
[[nodiscard]] AttemptEnd end_of_attempt(const Task& task, FenceToken token);
// True if no attempt has ended after this one.
[[nodiscard]] bool is_last_attempt(const Task& task, FenceToken token);
// Appends to `failures` or `stops`, of which only the last limits::kTaskFailures are kept.
void note_attempt(std::vector<TaskFailure>& attempts, TaskFailure attempt);

// What became of a dependency of an "always" task.
struct DependencyOutcome {
  // done, dead, cancelled or blocked. In a repeated grant, one that was retried meanwhile is open.
  std::string state;
  std::string why;
};
// By id, from the document in a grant.
[[nodiscard]] std::map<std::string, DependencyOutcome> dependency_outcomes(
    std::string_view granted);

[[nodiscard]] Key task_key(std::string_view id);
[[nodiscard]] Key task_group_key(std::string_view group);
// Of a key that is_task_key(): without its prefix.
[[nodiscard]] std::string_view task_id_of(std::string_view key);
// 1..limits::kIdBytes letters, digits, '.', '_', ':' and '-'.
[[nodiscard]] Status check_task_id(std::string_view id);
[[nodiscard]] Status check_task_group(std::string_view name);
[[nodiscard]] Status check_capability(std::string_view name);
// True for a W3C Trace Context header.
[[nodiscard]] bool is_traceparent(std::string_view text);

// What an agent or command gives. Errors: kRejected, with the field and what was expected.
[[nodiscard]] Result<Task> read_task(std::string_view id, std::string_view json);
[[nodiscard]] Result<Task> read_task(std::string_view id, const Json::Object& document);
[[nodiscard]] Result<TaskReport> read_task_report(std::string_view json);
[[nodiscard]] Result<TaskReport> read_task_report(const Json::Object& document);
// What to_json() made. Errors: the same, for what this program can't have written.
[[nodiscard]] Result<Task> recover_task(std::string_view id, std::string_view json);
// A body, steps or a result that are not given are copied from `earlier`, the task's previous
// document, without being parsed. A task that has ended has no steps.
[[nodiscard]] std::string to_json(const Task& task, std::string_view earlier = {},
                                  std::string_view steps = {});
// The attempts that have ended and are still listed, oldest first, as in the reply TaskAttempt.
[[nodiscard]] Json::Array attempts_json(const Task& task);

// Before the next attempt, after so many failed ones: limits::kTaskBackoffMillisMax at most.
[[nodiscard]] std::int64_t backoff_of(const Task& task);

}  // namespace waggle
