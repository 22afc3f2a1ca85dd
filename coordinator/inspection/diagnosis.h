#pragma once

// Collects the findings of the view "why": what is blocked, on whom, since when, and what to do.
// Each find_*() function looks only at what the reader may see, and concerns the subject if the
// query has one.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/inspection/views.h"
#include "coordinator/inspection/wait_graph.h"

namespace waggle::coord::inspection {

// In the order of the answer.
enum class Cause : std::uint8_t {
  kLimitReached,
  kDeadlock,
  kCrashedWorker,
  kFrozenWorker,
  kStalledHolder,
  kRefusedRequests,
  kFailingTask,
  kDelayedTask,
  kMissingReply,
  kStandstill,
  kDeadDependency,
  kMissingCapability,
  kNoWorker,
  kStarvedTask,
  kFullGroup,
  kPausedGroup,
  kUsedBudget,
  kParkedConflict,
  kMissingVoters,
  kMissingOffers,
  kRoundTimeouts,
  kFailingRounds,
  kUnappliedProposal,
  kUnreadMail,
  kDeadTask,
  // These are normal, so they are reported only for a subject.
  kClaimWait,
  kTaskWait,
};

// Counts things and names the first few.
struct Things {
  static constexpr std::size_t kNamed = 8;
  struct Thing {
    std::string_view type;
    std::string name;
  };

  void add(std::string_view type, std::string_view name);
  // Adds a task or a claim, by the name of the claim.
  void add_claimed(std::string_view pattern);
  // "'a', 'b', 'c' and 4 more"
  [[nodiscard]] std::string listed() const;

  std::vector<Thing> named;
  std::size_t count = 0;
};

struct Finding {
  Cause cause = Cause::kDeadlock;
  std::int64_t since_wall_millis = 0;
  Things blocked{};
  Things on{};
  std::string text{};
  std::string advice{};
  std::vector<std::string> commands{};
};

class Diagnosis {
 public:
  // Of each cause, the answer has at most this many findings.
  static constexpr std::size_t kPerCause = 5;
  // Work is overdue after this many times its usual duration.
  static constexpr std::int64_t kUsualFactor = 3;

  Diagnosis(Context& query_context, std::int64_t min_age)
      : context(query_context), subject(context.query.match), min_age_millis(min_age) {}

  // False for a wait that is too short to be reported. `enough` lowers the minimum age.
  [[nodiscard]] bool has_lasted(std::int64_t since_wall_millis, std::int64_t enough = INT64_MAX);
  [[nodiscard]] std::int64_t age(std::int64_t since_wall_millis) const;
  // The minimum age of a stall. Unlike that of a wait, it is never 0.
  [[nodiscard]] std::int64_t stall_millis() const;
  // For how long a claim or task may be held without progress, given a minimum age.
  [[nodiscard]] std::int64_t patience(std::string_view pattern, std::int64_t min_age) const;
  // False if the cause has its share of findings; the next one then counts as omitted.
  [[nodiscard]] bool admit(Cause cause);
  void add(Finding finding);
  // States something that delays work, but is no fault.
  void add_fact(std::string sentence);
  // Tests a bound on the work for one answer. Beyond it, the answer says that it is incomplete.
  [[nodiscard]] bool exceeds(std::size_t work, std::size_t bound);
  // True for `grace` after the members' time to rejoin. The answer then says that it is early.
  [[nodiscard]] bool awaits_return(Millis grace);
  // Says what the subject is.
  void describe(std::string_view type, std::string_view sentence);

  [[nodiscard]] bool is_subject(std::string_view name) const {
    return !subject.empty() && subject == name;
  }
  [[nodiscard]] bool concerns(std::string_view name) const {
    return subject.empty() || subject == name;
  }
  [[nodiscard]] bool may(Act act, std::string_view key) const {
    return context.reader.rights->allows(act, key);
  }
  // The text of a refusal can tell of any key, or of the agent's mail.
  [[nodiscard]] bool may_see_refusals(const AgentId& agent) const;
  [[nodiscard]] std::int64_t wall_millis_at(Instant instant) const {
    return context.step.wall_millis() - (context.step.now() - instant).count;
  }
  // When the key was last written or deleted; 0 if that is not known.
  [[nodiscard]] std::int64_t changed_at(const Key& key) const;
  // "waggle VERB OPERAND OPTIONS" for this swarm. `options` are quoted already.
  [[nodiscard]] std::string command(std::string_view verb, std::string_view operand = {},
                                    std::string_view options = {}) const;
  // A list appears as its paths.
  void add_names(Things& things, const Claim& claim) const;
  [[nodiscard]] std::string quoted_claim(const Claim& claim) const;
  // Suggests the command, if the reader may release the claim.
  void add_release(Finding& finding, const Claim& claim) const;

  [[nodiscard]] Result<Document> answer() const;

  Context& context;
  const std::string subject;  // empty: the whole swarm
  const std::int64_t min_age_millis;
  WaitGraph graph;  // with a subject, only what it leads to
  // They stand for all ready and delayed tasks in the graph of a whole swarm.
  std::vector<const TaskQueue::Slot*> sampled_tasks;
  std::set<std::string> explained;  // the claims and the keys of tasks that have a finding
  // Fields of the answer.
  std::string_view progress = "idle";
  std::string summary;
  std::vector<std::string> oldest;

 private:
  std::map<Cause, std::vector<Finding>> findings_;
  Json::Array descriptions_;
  std::vector<std::string> facts_;
  std::size_t omitted_facts_ = 0;
  std::size_t omitted_ = 0;
  std::size_t short_waits_ = 0;
  bool rejoining_ = false;
  bool incomplete_ = false;
};

// Ready tasks that wait for the same reason.
struct Backlog {
  void add(const TaskQueue::Slot& slot) {
    tasks.add("task", slot.task.id);
    if (oldest == nullptr || slot.task.added < oldest->task.added) oldest = &slot;
  }
  Things tasks;
  const TaskQueue::Slot* oldest = nullptr;
};

// "Task 'a' " followed by `one`, or "Tasks 'a' and 'b' " followed by `many`.
[[nodiscard]] std::string tasks_text(const Things& tasks, std::string_view one,
                                     std::string_view many);
// A name inside a sentence.
[[nodiscard]] std::string quoted_name(std::string_view name);
// "FLAG VALUE", quoted for the shell.
[[nodiscard]] std::string shell_option(std::string_view flag, std::string_view value);
// Rounded up, as in "12 s" or "5 min".
[[nodiscard]] std::string time_left_text(std::int64_t millis);
[[nodiscard]] std::string refusal_summary(const Diagnosis& diagnosis,
                                          const Activity::Refusals& refusals);
// What follows "Task 'ID'". REQUIRES: it is in the queue.
[[nodiscard]] std::string stage_text(const Diagnosis& diagnosis, std::string_view id);
// A sentence with a leading space; empty if the task has not failed.
[[nodiscard]] std::string last_failure_text(const Diagnosis& diagnosis, std::string_view id);
// True if its group is paused or has reached a rate limit.
[[nodiscard]] bool is_held_back(const Diagnosis& diagnosis, const QueuedTask& task);
// Why no task of the group can start, as in "group 'api' is paused". REQUIRES: none can.
[[nodiscard]] std::string closed_group_text(const Diagnosis& diagnosis, const std::string& name);
[[nodiscard]] std::int64_t ready_since(const Diagnosis& diagnosis, const TaskQueue::Slot& slot);
// Returns false if the reader may not see all of the keys. No keys stand for all.
bool add_round_keys(const Diagnosis& diagnosis, const std::vector<Key>& keys, Things& things);

void build_wait_graph(Diagnosis& diagnosis);
void find_blocked_tasks(Diagnosis& diagnosis);
void find_blocked_claims(Diagnosis& diagnosis);
void find_unread_mail(Diagnosis& diagnosis);
void find_parked_conflicts(Diagnosis& diagnosis);
void find_missing_voters(Diagnosis& diagnosis);
void find_unapplied_proposals(Diagnosis& diagnosis);
void find_blocked_rounds(Diagnosis& diagnosis);
// Call it last, because it leaves out what is explained.
void find_stalled_waits(Diagnosis& diagnosis);

}  // namespace waggle::coord::inspection
