// Finds tasks that cannot start: dead dependencies, and missing or occupied workers.

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/glob.h"
#include "base/text.h"
#include "coordinator/inspection/diagnosis.h"
#include "coordinator/inspection/group_findings.h"
#include "features/claims/claim_record.h"
#include "features/tasks/task.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

using TaskSlot = TaskQueue::Slot;
using Capabilities = std::set<std::string>;

// These bound the work for one answer.
constexpr std::size_t kMaxDependencySteps = 10'000;
constexpr std::size_t kMaxNeedSets = 1'000;
constexpr std::size_t kMaxFilterTests = 1'000'000;
constexpr std::size_t kMaxDelayedSamples = 1'000;
// After a restart, waiting workers need this long to ask again.
constexpr Millis kWorkerReturn{4'000};

class TaskSurvey {
 public:
  explicit TaskSurvey(Diagnosis& diagnosis)
      : diagnosis_(diagnosis),
        context_(diagnosis.context),
        swarm_(context_.swarm),
        slots_(swarm_.tasks.queue().slots()),
        reads_all_(context_.reader.rights->covers(Act::kRead, std::string(kTaskKeys) + '*')) {}

  void run() {
    collect_demands();
    if (diagnosis_.subject.empty()) {
      for (const auto& [id, slot] : slots_) examine(slot);
      for (const auto& [needs, supply] : supplies_)
        diagnosis_.sampled_tasks.push_back(supply.oldest);
    } else {
      examine_subject();
    }
    context_.scanned += slots_.size() / kTasksPerScannedItem;
    report_dead();
    for (const auto& [id, halted] : over_budget_) report_budget(id, halted);
    if (!supplies_.empty() && !diagnosis_.awaits_return(kWorkerReturn))
      for (const auto& [needs, supply] : supplies_) report_unserved(needs, supply.unserved);
    for (const auto& [needs, supply] : supplies_)
      if (supply.oldest != nullptr && supply.unserved.oldest != supply.oldest)
        report_starved(*supply.oldest);
    for (const std::string& worker : draining_)
      if (diagnosis_.concerns(worker)) diagnosis_.add_fact(draining_text(worker));
    groups_.report();
  }

 private:
  // The workers that have one set of capabilities.
  struct Supply {
    bool takes_any = false;
    std::vector<std::string_view> globs;  // of the ids that they take otherwise
    Backlog unserved;
    const TaskSlot* oldest = nullptr;  // of the ready tasks
  };

  [[nodiscard]] bool is_visible(std::string_view id) {
    if (reads_all_) return true;
    key_.assign(kTaskKeys).append(id);
    return diagnosis_.may(Act::kRead, key_);
  }

  void collect_demands() {
    for (const auto& [claimant, notes] : swarm_.claimants.all()) {
      if (notes.draining || swarm_.claimants.is_gone(claimant, notes)) continue;
      for (const TaskDemand& demand : notes.demands)
        demands_.emplace(Capabilities(demand.can.begin(), demand.can.end()),
                         task_id_of(demand.pattern));
    }
    // After a restart or a handover, a busy worker is only known to have what its task needs.
    for (const Claim* claim : swarm_.claims.table().all()) {
      if (!is_task_key(claim->pattern)) continue;
      const ClaimantNotes* notes = swarm_.claimants.find(claim->holder);
      if (notes != nullptr && notes->draining && may_see_claim(context_, claim->pattern))
        draining_.insert(holding_agent(*claim));
      if (notes != nullptr && (notes->draining || !notes->demands.empty())) continue;
      const auto slot = slots_.find(task_id_of(claim->pattern));
      if (slot != slots_.end()) demands_.emplace(slot->second.task.needs, "*");
      has_unknown_worker_ = true;
    }
  }

  [[nodiscard]] bool spend_filter_test() {
    return !diagnosis_.exceeds(++filter_tests_, kMaxFilterTests);
  }

  [[nodiscard]] Supply* supply_for(const Capabilities& needs) {
    if (const auto known = supplies_.find(needs); known != supplies_.end()) return &known->second;
    if (diagnosis_.exceeds(supplies_.size() + 1, kMaxNeedSets)) return nullptr;
    Supply& supply = supplies_[needs];
    for (const auto& [can, glob] : demands_) {
      if (!std::ranges::includes(can, needs)) continue;
      supply.takes_any = glob == "*" || !spend_filter_test();
      if (supply.takes_any) break;
      supply.globs.push_back(glob);
    }
    return &supply;
  }

  void report_waiting_schedule(const Task& task) {
    if (task.by.value() != kCoordinatorName) return;
    const std::string name = task.id.substr(0, task.id.rfind('-'));
    if (const Schedule* schedule = swarm_.schedules.find(name);
        schedule != nullptr && !schedule->overlap)
      diagnosis_.add_fact(fmt::format("Schedule {} skips its due times while task {} is open.",
                                      quoted_name(name), quoted_name(task.id)));
  }

  // A task that has not failed can be a cause only if it is awaited, and then needs no sample.
  void sample_delayed(const TaskSlot& slot) {
    const Task& task = swarm_.tasks.active().at(slot.task.id);
    report_waiting_schedule(task);
    if (!diagnosis_.subject.empty()) return;
    if (task.failures.empty() ? diagnosis_.sampled_tasks.size() < kMaxDelayedSamples
                              : !diagnosis_.exceeds(++retries_, kMaxDelayedSamples))
      diagnosis_.sampled_tasks.push_back(&slot);
  }

  void examine(const TaskSlot& slot) {
    const QueuedTask& task = slot.task;
    if (slot.aside) {
      if (is_visible(task.id)) dead_.push_back(&slot);
      return;
    }
    if (slot.held || slot.waits() || !is_visible(task.id)) return;
    if (task.halted) {
      if (const TaskNode* const node = swarm_.tasks.trees().find(task.id); !node->is_cancelled())
        over_budget_[node->nearest(&TaskNode::is_over_budget)->id].add("task", task.id);
      return;
    }
    if (slot.not_before > context_.step.now()) return sample_delayed(slot);
    if (groups_.add_ready(slot)) return;
    Supply* supply = supply_for(task.needs);
    if (supply == nullptr) return;
    if (supply->oldest == nullptr || task.added < supply->oldest->task.added)
      supply->oldest = &slot;
    const auto takes = [&](std::string_view glob) {
      return !spend_filter_test() || glob_match(glob, task.id);
    };
    if (!supply->takes_any && std::ranges::none_of(supply->globs, takes))
      supply->unserved.add(slot);
  }

  // Examines the tasks that the subject waits for, directly or not.
  void examine_subject() {
    describe_subject();
    groups_.describe(diagnosis_.subject);
    for (const WaitNode* node : diagnosis_.graph.nodes())
      if (node->kind == WaitNode::Kind::kTask || node->kind == WaitNode::Kind::kDelay)
        examine(slots_.find(task_id_of(node->name))->second);
  }

  void describe_subject() {
    const std::string_view subject = diagnosis_.subject;
    const std::string id(is_task_key(subject) ? task_id_of(subject) : subject);
    if (!check_task_id(id) || !is_visible(id)) return;
    const std::optional<Register> stored = register_of(swarm_.ledger.find(task_key(id)).get());
    const Result<Task> task = recover_task(id, stored ? stored->bytes : "");
    if (!task) return;
    diagnosis_.describe("task", fmt::format("Task {} {}.", quoted_name(id),
                                            task->state == TaskState::kOpen && slots_.contains(id)
                                                ? stage_text(diagnosis_, id)
                                                : fmt::format("is {}", to_text(task->state))));
    const auto slot = slots_.find(id);
    if (slot == slots_.end() || slot->second.held) return;
    if (const Capabilities& needs = slot->second.task.needs;
        is_unmet(needs) && !has_unknown_worker_)
      diagnosis_.describe(
          "capability",
          fmt::format("It cannot start until a worker has '{}'. No connected one does.{}",
                      fmt::join(needs, "' and '"), agent_name_advice(needs)));
    if (swarm_.tasks.queue().settings_of(task->group).is_paused(context_.step.now()))
      diagnosis_.describe("pause", fmt::format("Its group {} is paused; see `waggle task resume`.",
                                               quoted_name(task->group)));
  }

  // A dead dependency does not block a task that runs always.
  [[nodiscard]] bool is_blocked(const std::string& id) {
    return slots_.at(id).stuck() && is_visible(task_of_slot(id));
  }

  // Returns false if there may be more than it has counted.
  bool add_dependents(const TaskSlot& dead, Things& dependents) {
    std::vector<const TaskSlot*> reached{&dead};
    std::set<std::string_view> seen;
    std::size_t steps = 0;
    for (std::size_t next = 0; next < reached.size(); ++next) {
      for (const std::string& other : reached[next]->waited_for_by) {
        if (++steps > kMaxDependencySteps / Diagnosis::kPerCause) return false;
        if (!is_blocked(other) || !seen.insert(other).second) continue;
        if (!is_join(other)) dependents.add("task", other);
        reached.push_back(&slots_.find(other)->second);
      }
    }
    return true;
  }

  void report_dead() {
    for (const TaskSlot* slot : dead_) {
      const std::string& id = slot->task.id;
      Things dependents;
      const bool complete = add_dependents(*slot, dependents);
      const bool blocks = dependents.count > 0;
      const Cause cause = blocks ? Cause::kDeadDependency : Cause::kDeadTask;
      if (!diagnosis_.admit(cause)) continue;
      diagnosis_.explained.insert(task_key(id).value());
      Finding finding{cause, diagnosis_.changed_at(task_key(id)), std::move(dependents)};
      finding.on.add("task", id);
      if (blocks) {
        finding.text = fmt::format("Task {} is dead, so {}{} cannot start.", quoted_name(id),
                                   complete ? "" : "at least ", finding.blocked.listed());
      } else {
        finding.blocked.add("task", id);
        finding.text = fmt::format("Task {} is dead.", quoted_name(id));
      }
      finding.text += last_failure_text(diagnosis_, id);
      finding.advice = blocks ? "Fix the cause and retry it, or cancel it with its dependents."
                              : "Fix the cause and retry it, or cancel it.";
      if (diagnosis_.may(Act::kWrite, task_key(id).value()))
        finding.commands = {diagnosis_.command("task retry", id)};
      diagnosis_.add(std::move(finding));
    }
  }

  void report_budget(const std::string& id, const Things& halted) {
    if (!is_visible(id) || !diagnosis_.admit(Cause::kUsedBudget)) return;
    const TaskNode& node = *swarm_.tasks.trees().find(id);
    Finding finding{Cause::kUsedBudget, diagnosis_.changed_at(task_key(id)), halted};
    finding.on.add("task", id);
    finding.text = fmt::format("Task {} has spent {} of its budget of {}, so {} cannot start.",
                               quoted_name(id), to_text(node.spent), to_text(node.budget.value()),
                               halted.listed());
    finding.advice = "Raise the budget with `waggle task budget`, or cancel the task.";
    finding.commands = {diagnosis_.command("task tree", id)};
    diagnosis_.add(std::move(finding));
  }

  // The connected members whose profiles declare the capabilities. REQUIRES: there is one.
  [[nodiscard]] Things members_with(const Capabilities& needs) {
    if (!capable_) {
      capable_.emplace();
      for (const Session* session : context_.step.sessions().of_swarm(swarm_.ledger.id()))
        if (const std::optional<Profile> profile = readable_profile(context_, session->agent))
          for (const std::string& can : profile->capabilities)
            (*capable_)[can].push_back(session->agent.value());
    }
    auto& capable = *capable_;
    const auto rarest = std::ranges::min_element(
        needs, {}, [&](const std::string& need) { return capable[need].size(); });
    Things members;
    for (const std::string_view agent : capable[*rarest]) {
      const auto has = [&](const std::string& need) {
        return need == *rarest || std::ranges::binary_search(capable[need], agent);
      };
      if (std::ranges::all_of(needs, has)) members.add("agent", agent);
    }
    return members;
  }

  [[nodiscard]] bool is_unmet(const Capabilities& needs) {
    const auto meets = [&](const auto& one) { return std::ranges::includes(one.first, needs); };
    return !needs.empty() && std::ranges::none_of(demands_, meets) &&
           members_with(needs).count == 0;
  }

  // This and the next return sentences with a leading space, or nothing.
  [[nodiscard]] std::string agent_name_advice(const Capabilities& needs) {
    for (const std::string& need : needs)
      if (const AgentId agent(need);
          check_agent_id(need) &&
          (swarm_.members.is_connected(agent) || readable_profile(context_, agent)) &&
          is_unmet({need}))
        return fmt::format(
            " {0} is an agent's name, but a task needs capabilities: let that agent declare the "
            "capability {0}, or send it a message instead.",
            quoted_name(need));
    return {};
  }

  [[nodiscard]] std::string other_filters_text(const Capabilities& needs) const {
    Things workers;
    Things filters;
    for (const auto& [claimant, notes] : swarm_.claimants.all()) {
      if (notes.demands.empty() || notes.draining || swarm_.claimants.is_gone(claimant, notes))
        continue;
      const TaskDemand& demand = notes.demands.back();
      if (!demand.can_do(needs) || !diagnosis_.may(Act::kRead, demand.pattern)) continue;
      workers.add("agent", worker_name(claimant, notes));
      filters.add("task", task_id_of(demand.pattern));
    }
    if (workers.count == 0) return {};
    return fmt::format(" {} asked only for ids that match {}.", workers.listed(), filters.listed());
  }

  [[nodiscard]] static std::string draining_text(const std::string& worker) {
    return fmt::format("Worker {} is draining: it finishes its tasks, and takes no more.",
                       quoted_name(worker));
  }

  // Waiting behind urgent tasks is normal. Being overtaken by ones that came later need never end.
  void report_starved(const TaskSlot& slot) {
    const QueuedTask& task = slot.task;
    Finding finding{Cause::kStarvedTask, ready_since(diagnosis_, slot)};
    if (diagnosis_.age(finding.since_wall_millis) < diagnosis_.stall_millis() ||
        (!task.group.empty() && swarm_.tasks.queue().groups().at(task.group).full()))
      return;
    const auto takes = [&](const TaskDemand& demand) { return demand.suits(task.id, task.needs); };
    std::int32_t lowest = INT32_MAX;
    for (const Claim* claim : swarm_.claims.table().all()) {
      if (!is_task_key(claim->pattern) || !spend_filter_test()) continue;
      const auto other = swarm_.tasks.active().find(task_id_of(claim->pattern));
      const ClaimantNotes* notes = swarm_.claimants.find(claim->holder);
      if (other == swarm_.tasks.active().end() || notes == nullptr ||
          other->second.priority <= task.priority ||
          other->second.added_wall_millis < finding.since_wall_millis ||
          std::ranges::none_of(notes->demands, takes) || !is_visible(other->first))
        continue;
      finding.on.add("task", other->first);
      lowest = std::min(lowest, other->second.priority);
    }
    if (finding.on.count == 0) return;
    diagnosis_.explained.insert(task_key(task.id).value());
    if (!diagnosis_.admit(finding.cause)) return;
    finding.blocked.add("task", task.id);
    finding.text = fmt::format(
        "Task {} is starved: its workers are busy with tasks of higher priority that were added "
        "later, such as {}.",
        quoted_name(task.id), finding.on.listed());
    finding.advice = "Add a worker, or raise the task's priority.";
    finding.commands = {
        diagnosis_.command("task change", task.id, fmt::format("--priority {}", lowest))};
    diagnosis_.add(std::move(finding));
  }

  void report_unserved(const Capabilities& needs, const Backlog& backlog) {
    if (backlog.oldest == nullptr) return;
    Finding finding{Cause::kNoWorker, ready_since(diagnosis_, *backlog.oldest), backlog.tasks};
    if (!diagnosis_.has_lasted(finding.since_wall_millis)) return;
    diagnosis_.explained.insert(task_key(backlog.oldest->task.id).value());
    if (is_unmet(needs)) finding.cause = Cause::kMissingCapability;
    if (!diagnosis_.admit(finding.cause)) return;
    const std::string filters = other_filters_text(needs);
    if (finding.cause == Cause::kMissingCapability) {
      for (const std::string& need : needs) finding.on.add("capability", need);
      finding.text = fmt::format("{} {}, which no worker or connected member has{}.",
                                 tasks_text(backlog.tasks, "needs", "need"), finding.on.listed(),
                                 needs.size() > 1 ? " together" : "");
    } else {
      finding.text = tasks_text(backlog.tasks, "is ready, but no worker asks for it.",
                                "are ready, but no worker asks for them.");
      finding.text += filters;
      if (!needs.empty()) finding.on = members_with(needs);
      if (finding.on.count > 0)
        finding.text += fmt::format(" {} could do the work.", finding.on.listed());
    }
    if (!draining_.empty()) finding.text += ' ' + draining_text(*draining_.begin());
    if (has_unknown_worker_)
      finding.text += " The capabilities of a busy worker are unknown until it asks again.";
    finding.text += last_failure_text(diagnosis_, backlog.oldest->task.id);
    finding.advice =
        filters.empty() ? "Start a worker" : "Correct the filter (--of), start a worker";
    if (!needs.empty())
      finding.advice += fmt::format(" with --can {}", fmt::join(needs, " --can "));
    finding.advice +=
        fmt::format(" in swarm {}, or cancel the work.", quoted_name(swarm_.ledger.id().value()));
    finding.advice += agent_name_advice(needs);
    finding.commands = {diagnosis_.command("task show", backlog.oldest->task.id)};
    diagnosis_.add(std::move(finding));
  }

  Diagnosis& diagnosis_;
  Context& context_;
  const Swarm& swarm_;
  const TaskQueue::Slots& slots_;
  const bool reads_all_;
  std::string key_;  // reused, so that an access check does not allocate
  std::set<std::pair<Capabilities, std::string_view>> demands_;  // with the glob of the ids
  bool has_unknown_worker_ = false;
  std::set<std::string> draining_;  // workers
  // The sorted names of the members that have each capability.
  std::optional<std::map<std::string, std::vector<std::string_view>>> capable_;
  std::map<Capabilities, Supply> supplies_;
  GroupSurvey groups_{diagnosis_};
  std::vector<const TaskSlot*> dead_;
  std::map<std::string, Things> over_budget_;  // the halted tasks, by the one that has the budget
  std::size_t filter_tests_ = 0;
  std::size_t retries_ = 0;  // delayed tasks that have failed
};

}  // namespace

std::string last_failure_text(const Diagnosis& diagnosis, std::string_view id) {
  const auto& active = diagnosis.context.swarm.tasks.active();
  const auto task = active.find(id);
  if (task == active.end() || task->second.failures.empty()) return {};
  const TaskFailure& last = task->second.failures.back();
  return fmt::format(" The last attempt at {}, by {}, failed: {}", quoted_name(id),
                     quoted_name(last.by.value()), printable(last.why, 200));
}

std::int64_t ready_since(const Diagnosis& diagnosis, const TaskSlot& slot) {
  const auto& active = diagnosis.context.swarm.tasks.active();
  const Key key = task_key(slot.task.id);
  std::int64_t since =
      std::max(diagnosis.changed_at(key), diagnosis.changed_at(claim_key(key.value())));
  if (slot.not_before > Instant{0})
    since = std::max(since, diagnosis.wall_millis_at(slot.not_before));
  if (const auto task = active.find(slot.task.id); task != active.end())
    since = std::max(since, task->second.retry_wall_millis);
  for (const std::string& other : slot.task.after)
    since = std::max(since, diagnosis.changed_at(task_key(other)));
  if (!slot.task.group.empty())  // it may just have been resumed
    since = std::max(since, diagnosis.changed_at(task_group_key(slot.task.group)));
  return since;
}

std::string stage_text(const Diagnosis& diagnosis, std::string_view id) {
  const Context& context = diagnosis.context;
  const TaskQueue::Slots& slots = context.swarm.tasks.queue().slots();
  const TaskSlot& slot = slots.find(id)->second;
  if (slot.aside) return "is dead";
  if (const Claim* claim = context.swarm.claims.table().find(task_key(id).value());
      claim != nullptr && may_see_claim(context, claim->pattern))
    return "is held by " + quoted_name(holding_agent(*claim));
  if (slot.held) return "is held by a worker";
  if (slot.waits()) {
    Things others;
    for (const std::string& other : slot.waits_for)
      if ((!slot.task.always || !slots.at(other).settled()) &&
          diagnosis.may(Act::kRead, task_key(task_of_slot(other)).value()))
        others.add("task", other);
    return "waits for " + (others.count > 0 ? others.listed() : "tasks that you may not read");
  }
  if (slot.task.halted) return "waits for a higher budget";
  if (slot.not_before <= context.step.now())
    return is_held_back(diagnosis, slot.task) ? "waits for its group" : "is ready for a worker";
  return "may start in " + time_left_text((slot.not_before - context.step.now()).count);
}

void find_blocked_tasks(Diagnosis& diagnosis) {
  TaskSurvey(diagnosis).run();
}

}  // namespace waggle::coord::inspection
