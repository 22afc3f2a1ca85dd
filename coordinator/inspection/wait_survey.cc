// Builds the wait graph from what the reader may see of claims, tasks, mail, proposals, rounds and
// refusals.

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "coordinator/inspection/diagnosis.h"
#include "features/claims/claim_record.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

// These bound the work for one answer. Beyond them, chains end early.
constexpr std::size_t kMaxPatternScans = 100;
constexpr std::size_t kMaxTaskEdges = 10'000;
constexpr std::size_t kMaxAgentLookups = 50'000;  // beyond one pass over the workers and claims
constexpr std::size_t kMaxLoops = 1'000;
constexpr std::size_t kMaxClaimNesting = 8;

// So many starts or refusals in a row are a loop.
constexpr std::uint32_t kRepeats = 3;
constexpr std::int64_t kMinRefusalPauseMillis = 5'000;

class WaitSurvey {
  using enum WaitNode::Kind;
  using Slot = TaskQueue::Slot;
  using Expand = std::function<void(WaitNode&)>;

 public:
  explicit WaitSurvey(Diagnosis& diagnosis)
      : diagnosis_(diagnosis),
        context_(diagnosis.context),
        swarm_(context_.swarm),
        table_(swarm_.claims.table()),
        slots_(swarm_.tasks.queue().slots()),
        graph_(diagnosis.graph) {}

  void run() {
    for (const Claim* claim : table_.all()) {
      if (!is_task_key(claim->pattern)) continue;
      tasks_of_[claim->holder].push_back(claim);
      if (const auto slot = slots_.find(task_id_of(claim->pattern)); slot != slots_.end())
        tasks_in_[slot->second.task.group].push_back(claim);
    }
    define_claim_waits();
    define_awaits();
    define_decisions();
    define_refusals();
    if (diagnosis_.subject.empty()) {
      start_everywhere();
    } else {
      start_at_subject();
    }
    context_.scanned += table_.size() + requests_.size();
  }

 private:
  void start_everywhere() {
    for (WaitNode* request : requests_) graph_.start_at(*request);
    for (const Claim* claim : table_.all())
      if (is_task_key(claim->pattern) && is_visible(*claim)) graph_.start_at(hold(*claim));
    for (const Slot* slot : diagnosis_.sampled_tasks) start_at_task(slot->task.id);
    std::size_t loops = 0;
    for (const auto& [pattern, run] : swarm_.activity.runs())
      if (run.starts >= kRepeats && !diagnosis_.exceeds(++loops, kMaxLoops)) start_at_loop(pattern);
  }

  void start_at_subject() {
    const std::string& subject = diagnosis_.subject;
    const std::string_view id = is_task_key(subject) ? task_id_of(subject) : subject;
    start_at_task(id);
    start_at_loop(task_key(id).value());
    start_at_group(subject);
    const bool is_pattern = check_claim_pattern(subject) && !is_task_key(subject);
    const Claim named = claim_on(subject);
    const auto overlaps = [&](const Claim* claim) {
      return is_pattern && claim != nullptr && claims_overlap(*claim, named);
    };
    for (WaitNode* request : requests_)
      if (request->name == subject || overlaps(request->claim)) graph_.start_at(*request);
    for (const Claim* claim : table_.all())
      if (holding_agent(*claim) == subject && is_visible(*claim)) graph_.start_at(hold(*claim));
    if (!is_pattern) return;
    for (const Claim* claim : table_.all_overlapping(named))
      if (is_visible(*claim)) graph_.start_at(hold(*claim));
  }

  void start_at_group(const std::string& name) {
    if (slots_.contains(name) || !swarm_.tasks.queue().groups().contains(name)) return;
    for (const auto& [id, slot] : slots_)
      if (slot.task.group == name && !diagnosis_.exceeds(++task_edges_, kMaxTaskEdges))
        start_at_task(id);
    context_.scanned += task_edges_;
  }

  void start_at_task(std::string_view id) {
    if (const auto join = slots_.find(join_of(std::string(id))); join != slots_.end())
      for (const std::string& member : join->second.waits_for)
        if (member != id && !diagnosis_.exceeds(++task_edges_, kMaxTaskEdges))
          start_at_task(task_of_slot(member));
    if (WaitNode* node = is_join(id) ? nullptr : task(id)) graph_.start_at(*node);
  }

  // A task that starts again and again looks fresh each time, so its loop is a node of its own.
  void start_at_loop(const std::string& key) {
    const auto found = swarm_.activity.runs().find(key);
    if (found == swarm_.activity.runs().end() || !diagnosis_.may(Act::kRead, key)) return;
    const Activity::Run& run = found->second;
    // An attempt that outlasts all earlier ones together may well succeed.
    if (run.starts < kRepeats ||
        (run.held && diagnosis_.age(run.started) > run.started - run.first_started))
      return;
    graph_.start_at(graph_.define(kRetry, key, [&](WaitNode& node) {
      node.text = fmt::format("task {} was started {} times without being completed",
                              quoted_name(task_id_of(key)), run.starts);
      const auto task = swarm_.tasks.active().find(task_id_of(key));
      const bool is_active = task != swarm_.tasks.active().end();
      if (is_active && task->second.was_throttled())
        node.text += "; its workers report that they are throttled";
      else if (run.repeated && is_visible(*run.repeated) && is_active &&
               std::cmp_less(task->second.attempts + 1, run.starts))
        node.text += fmt::format(
            "; {} gives it back without a failure, as a worker does that keeps being stopped or "
            "cannot start its command",
            quoted_name(holding_agent(*run.repeated)));
      node.moved = run.first_started;
      node.patience = diagnosis_.stall_millis();
    }));
  }

  [[nodiscard]] bool is_visible(const Claim& claim) const {
    return may_see_claim(context_, claim.pattern);
  }

  [[nodiscard]] bool spend_lookup() {
    return !diagnosis_.exceeds(++lookups_,
                               kMaxAgentLookups + swarm_.claimants.all().size() + table_.size());
  }

  // The one node of this kind and name.
  WaitNode& unique(WaitNode::Kind kind, const std::string& name, Expand expand) {
    WaitNode*& node = unique_[{kind, name}];
    if (node == nullptr) node = &graph_.define(kind, name, std::move(expand));
    return *node;
  }

  // ---- requests

  // `enclosing` is the token of the claim whose command has sent the request.
  WaitNode& define_request(WaitNode::Kind kind, const std::string& agent, FenceToken enclosing,
                           Expand expand) {
    WaitNode& node = *requests_.emplace_back(&graph_.define(kind, agent, std::move(expand)));
    // Anonymous clients without a label share one name, but have nothing to do with each other.
    if (agent != kClientPrefix) by_agent_[agent].push_back(&node);
    for (const Claim* outer : enclosing_claims(enclosing)) by_enclosing_[outer].push_back(&node);
    return node;
  }

  // From the innermost.
  [[nodiscard]] std::vector<const Claim*> enclosing_claims(FenceToken token) const {
    std::vector<const Claim*> claims;
    for (const Claim* outer = table_.of_token(token);
         outer != nullptr && claims.size() < kMaxClaimNesting;
         outer = table_.of_token(enclosing_token(*outer)))
      claims.push_back(outer);
    return claims;
  }

  [[nodiscard]] FenceToken enclosing_token(const Claim& claim) const {
    const ClaimantNotes* notes = swarm_.claimants.find(claim.holder);
    return notes != nullptr ? notes->enclosing : FenceToken();
  }

  void define_claim_waits() {
    for (const ClaimLine::Place& place : table_.line().places()) {
      const Claim& wanted = place.waiting.wanted;
      if (!is_visible(wanted)) continue;
      WaitNode& request = define_request(kClaimWait, holding_agent(wanted), enclosing_token(wanted),
                                         [&](WaitNode& node) { expand_claim_wait(node, place); });
      request.claim = &wanted;
      line_.emplace_back(place.number, &request);
    }
  }

  void expand_claim_wait(WaitNode& node, const ClaimLine::Place& place) {
    node.text = fmt::format("{} waits for {}", quoted_name(node.name),
                            diagnosis_.quoted_claim(*node.claim));
    node.moved = diagnosis_.wall_millis_at(place.since);
    node.certain = true;
    link_obstacles(node, *node.claim, place.waiting.told_of);
    // The latest of the earlier waiters lead to most of the others.
    for (auto other = line_.rbegin(); other != line_.rend() && node.on.size() < kMaxPatternScans;
         ++other)
      if (place.earlier.test(other->first) && other->second->claim->pattern != node.claim->pattern)
        graph_.link(node, *other->second);
  }

  // A pattern is compared with many claims, so beyond the bound only the `known` obstacle counts.
  void link_obstacles(WaitNode& node, const Claim& wanted, const std::string& known) {
    const auto [entry, is_new] = obstacles_.try_emplace(wanted.pattern);
    if (is_new) {
      const bool is_cheap = is_plain_key(wanted.pattern) && !wanted.pattern.starts_with('~');
      std::vector<const Claim*> claims =
          is_cheap || !diagnosis_.exceeds(++pattern_scans_, kMaxPatternScans)
              ? table_.all_overlapping(wanted)
              : std::vector{table_.find(known)};
      std::erase_if(claims, [&](const Claim* one) { return one == nullptr || !is_visible(*one); });
      if (claims.empty()) return;
      claims.resize(std::min(claims.size(), limits::kClaimsWaiting));
      entry->second = &graph_.define(kShared, {}, [this, claims](WaitNode& shared) {
        shared.certain = true;
        for (const Claim* claim : claims) graph_.link(shared, hold(*claim));
      });
    }
    if (entry->second != nullptr) graph_.link(node, *entry->second);
  }

  void define_awaits() {
    for (const auto& [id, wait] : swarm_.waits.all()) {
      const Session* session = context_.step.sessions().by_id(id.first);
      if (session == nullptr || wait.answered || wait.query.subject == AwaitSubject::kCommit)
        continue;
      const AwaitQuery& query = wait.query;
      if (query.subject == AwaitSubject::kTasks) {
        if (!diagnosis_.may(Act::kRead, task_key(query.tasks[wait.watched]).value())) continue;
        const Claim* outer = table_.of_token(wait.query.enclosing);
        const bool is_nested = outer != nullptr && is_visible(*outer);
        define_request(kTaskWait, is_nested ? holding_agent(*outer) : actor_of(*session).value(),
                       wait.query.enclosing, [this, session, &awaited = wait](WaitNode& node) {
                         expand_task_wait(node, *session, awaited);
                       });
      } else if (may_open_mailbox(context_.reader, query.mailbox)) {
        define_request(query.reply_to.empty() ? kMailWait : kReplyWait, query.mailbox.value(), {},
                       [&](WaitNode& node) { expand_mail_wait(node, query); });
      }
    }
  }

  void expand_task_wait(WaitNode& node, const Session& session, const WaitService::Wait& wait) {
    const std::vector<std::string>& ids = wait.query.tasks;
    Things tasks;
    for (std::size_t next = wait.watched; next < ids.size(); ++next) {
      if (diagnosis_.exceeds(++task_edges_, kMaxTaskEdges) && tasks.count > 0) break;
      if (const std::string slot = swarm_.tasks.awaited_slot(ids[next], wait.query.trees);
          swarm_.tasks.can_progress(slot) && link_task(node, slot))
        tasks.add("task", ids[next]);
    }
    node.text = fmt::format("{} waits for task{} {}", quoted_name(node.name),
                            tasks.count == 1 ? "" : "s", tasks.listed());
    // A lead may run a worker beside its wait. Only a wait for newer tasks looks like the work's
    // own.
    const std::vector<const Claim*>& own = tasks_of_[{session.holder_id(), session.process}];
    if (own.empty()) return;
    const Claim& first = *std::ranges::min(own, {}, &Claim::token);
    const RecordPtr added = swarm_.ledger.find(task_key(ids[wait.watched]));
    const RecordPtr granted = swarm_.ledger.find(claim_key(first.pattern));
    if (added && granted && added->version < granted->version)
      node.patience = diagnosis_.patience(first.pattern, diagnosis_.stall_millis());
  }

  void expand_mail_wait(WaitNode& node, const AwaitQuery& query) {
    node.text = quoted_name(node.name) + " waits for a message";
    if (query.reply_to.empty()) return;
    if (recipients_.empty()) {
      for (AgentId& member : swarm_.members.audience({})) recipients_.insert(std::move(member));
      for (const auto& [name, mailbox] : swarm_.mail.mailboxes().all()) recipients_.insert(name);
    }
    // The tombstone of an acknowledged question still names its sender.
    Things asked;
    for (const AgentId& recipient : recipients_) {
      node.has_way_out = !spend_lookup();
      if (node.has_way_out) break;
      const Key key = message_key(recipient, query.reply_to);
      const RecordPtr question = swarm_.ledger.find(key);
      if (!question || !same_owner(stored_message(key, *question).from, query.mailbox)) continue;
      asked.add("agent", recipient.value());
      node.moved = std::max(node.moved, question->commit_wall_millis);
      graph_.link(node, agent(recipient.value()));
    }
    node.any = true;
    if (asked.count > 0) node.patience = diagnosis_.stall_millis();
    node.text = fmt::format(
        "{} waits for a reply to message {}{}", quoted_name(node.name), quoted_name(query.reply_to),
        asked.count > 0 ? " from " + asked.listed() : ", whose recipient is unknown");
  }

  void define_decisions() {
    const SwarmState::Shown visible = swarm_.filter.visible_to(*context_.reader.rights);
    for (const Proposal* proposal : swarm_.proposals.open_proposals()) {
      if (!visible(proposal_key(proposal->id))) continue;
      define_request(kDecision, shown_name(proposal->by), {}, [this, proposal](WaitNode& node) {
        node.moved = proposal->opened_wall_millis;
        for (const auto& [voter, weight] : proposal->electorate)
          if (awaits_vote(*proposal, voter) && !link_decider(node, voter)) break;
        describe_decision(node, "proposal " + quoted_name(proposal->id));
      });
    }
    for (const Round* round : context_.rounds.unfinished(context_.reader.swarm)) {
      const Session* caller = context_.step.sessions().by_id(round->request.caller_session);
      Things keys;
      if (caller == nullptr ||
          !add_round_keys(diagnosis_,
                          round->request.all ? round->request.patterns : round->request.wanted,
                          keys))
        continue;
      define_request(kDecision, actor_of(*caller).value(), {}, [this, round, keys](WaitNode& node) {
        node.moved = diagnosis_.wall_millis_at(round->request.started);
        if (!round->lacks_offers()) node.patience = diagnosis_.stall_millis();
        for (const AgentId& member : round->asking.roster) {
          const bool awaited = round->lacks_offers() ? !round->asking.offering.contains(member)
                                                     : round->answer_of(member) == nullptr;
          if (awaited && !link_decider(node, member)) break;
        }
        describe_decision(node, "the round on " + keys.listed());
      });
    }
  }

  // Returns false if the graph has no room for more.
  bool link_decider(WaitNode& node, const AgentId& member) {
    node.any = true;
    if (member.value() != node.name) graph_.link(node, agent(member.value()));
    node.has_way_out = !spend_lookup();
    return !node.has_way_out;
  }

  static void describe_decision(WaitNode& node, const std::string& what) {
    Things members;
    for (const WaitNode* member : node.on) members.add("agent", member->name);
    node.text = fmt::format("{}, started by {}, {}", what, quoted_name(node.name),
                            members.count > 0 ? "waits for " + members.listed() : "is open");
  }

  void define_refusals() {
    for (const auto& entry : swarm_.activity.refusals()) {
      const Activity::Refusals& refusals = entry.second;
      const std::int64_t pause = (refusals.last - refusals.first) / refusals.count;
      if (refusals.count < kRepeats || !diagnosis_.may_see_refusals(entry.first) ||
          diagnosis_.age(refusals.last) > std::max(kMinRefusalPauseMillis, kRepeats * pause))
        continue;
      define_request(kRefusal, entry.first.value(), {}, [&](WaitNode& node) {
        node.text = fmt::format("{} was refused {} times ({})", quoted_name(node.name),
                                refusals.count, refusal_summary(diagnosis_, refusals));
        node.moved = refusals.first;
        node.patience = diagnosis_.stall_millis();
        // Asking for a claim again and again is a way of waiting for it.
        if (refusals.error.code == Code::kConflict && check_claim_pattern(refusals.key) &&
            !is_task_key(refusals.key))
          link_obstacles(node, claim_on(refusals.key), {});
      });
    }
  }

  // ---- agents and what they hold

  WaitNode& agent(const std::string& name) {
    return unique(kAgent, name, [this](WaitNode& node) {
      for (WaitNode* request : by_agent_[node.name]) graph_.link(node, *request);
    });
  }

  WaitNode& hold(const Claim& claim) {
    return unique(kHold, claim.pattern, [&](WaitNode& node) {
      node.claim = &claim;
      // A claim that was taken for a task may last as long as that task.
      std::vector<const Claim*> work = enclosing_claims(enclosing_token(claim));
      if (const auto& own = tasks_of_[claim.holder]; !own.empty() && !is_task_key(claim.pattern))
        work.push_back(own.front());
      work.push_back(&claim);
      for (const Claim* one : work) {
        if (one->token > claim.token) continue;
        node.moved = std::max(node.moved, diagnosis_.changed_at(claim_key(one->pattern)));
        node.patience =
            std::max(node.patience, diagnosis_.patience(one->pattern, diagnosis_.stall_millis()));
      }
      for (WaitNode* request : by_enclosing_[&claim]) graph_.link(node, *request);
      node.certain = swarm_.claimants.is_attended(claim.holder);
      if (!node.certain) return graph_.link(node, agent(holding_agent(claim)));
      // `claim run` waits only for its own command, and not for others that use the same name.
      // Requests for mail do not say which command they belong to.
      for (WaitNode* request : by_agent_[holding_agent(claim)]) {
        if (!spend_lookup()) break;
        if (request->kind != kClaimWait && request->kind != kTaskWait) graph_.link(node, *request);
      }
    });
  }

  // ---- tasks

  // Null if it has ended, or the reader may not see it.
  WaitNode* task(std::string_view id) {
    const auto slot = slots_.find(id);
    const Key key = task_key(id);
    if (slot == slots_.end() || !diagnosis_.may(Act::kRead, key.value())) return nullptr;
    if (const Claim* claim = table_.find(key.value()); claim != nullptr && is_visible(*claim))
      return &hold(*claim);
    return &unique(kTask, key.value(),
                   [this, slot](WaitNode& node) { expand_task(node, slot->second); });
  }

  // A join stands for the tasks of its tree.
  bool link_task(WaitNode& node, std::string_view id) {
    if (is_join(id)) {
      bool linked = false;
      for (const std::string& member : slots_.find(id)->second.waits_for) {
        if (diagnosis_.exceeds(++task_edges_, kMaxTaskEdges)) break;
        linked = link_task(node, member) || linked;
      }
      return linked;
    }
    WaitNode* other = task(id);
    if (other != nullptr) graph_.link(node, *other);
    return other != nullptr;
  }

  void expand_task(WaitNode& node, const Slot& slot) {
    node.moved = diagnosis_.changed_at(Key(node.name));
    if (slot.aside || slot.held) return;
    if (slot.waits()) {
      for (const std::string& other : slot.waits_for) {
        if (diagnosis_.exceeds(++task_edges_, kMaxTaskEdges)) break;
        if (!slot.task.always || !slots_.at(other).settled()) link_task(node, other);
      }
    } else if (const Millis delay = slot.not_before - context_.step.now(); delay.count > 0) {
      node.kind = last_failure_text(diagnosis_, slot.task.id).empty() ? kDelay : kRetry;
      if (delay.count > diagnosis_.stall_millis()) node.patience = diagnosis_.stall_millis();
    } else if (slot.task.halted || is_held_back(diagnosis_, slot.task)) {
      node.kind = kDelay;
      diagnosis_.explained.insert(node.name);
    } else {
      node.moved = ready_since(diagnosis_, slot);
      const std::string& name = slot.task.group;
      const bool is_full = !name.empty() && swarm_.tasks.queue().groups().at(name).full();
      graph_.link(node, is_full ? group(name) : workers(slot, node.moved));
    }
  }

  void link_running(WaitNode& node, const std::vector<const Claim*>& running) {
    node.any = true;
    for (const Claim* claim : running) {
      const bool shown = spend_lookup() && is_visible(*claim);
      if (shown) graph_.link(node, hold(*claim));
      // A worker with more tasks than waits is still working on one.
      const std::size_t tasks = tasks_of_[claim->holder].size();
      if (!shown || (tasks > 1 && tasks > by_agent_[holding_agent(*claim)].size()))
        node.has_way_out = true;
    }
  }

  WaitNode& group(const std::string& name) {
    return unique(kShared, name, [this](WaitNode& node) {
      node.text = closed_group_text(diagnosis_, node.name);
      link_running(node, tasks_in_[node.name]);
    });
  }

  // Those that could take the task, and others with its needs.
  WaitNode& workers(const Slot& slot, std::int64_t ready) {
    WaitNode*& pool = pools_[slot.task.needs];
    if (pool == nullptr)
      pool = &graph_.define(kShared, {}, [this, &slot, ready](WaitNode& node) {
        expand_workers(node, slot.task, ready);
      });
    return *pool;
  }

  void expand_workers(WaitNode& node, const QueuedTask& wanted, std::int64_t ready) {
    const auto takes = [&](const TaskDemand& demand) {
      return demand.suits(wanted.id, wanted.needs);
    };
    Things idle;
    std::int64_t asked = 0;
    for (const auto& [claimant, notes] : swarm_.claimants.all()) {
      if (!spend_lookup()) {
        node.has_way_out = true;
        return;
      }
      // After a restart, a busy worker has not said what it can do.
      if (notes.draining || (!notes.demands.empty() && std::ranges::none_of(notes.demands, takes)))
        continue;
      if (const auto own = tasks_of_.find(claimant);
          own != tasks_of_.end() && !own->second.empty()) {
        link_running(node, own->second);
      } else if (!notes.demands.empty() && !swarm_.claimants.is_gone(claimant, notes)) {
        idle.add("agent", actor_name(claimant.agent).value());
        asked = std::max(asked,
                         diagnosis_.wall_millis_at(swarm_.claimants.last_worked(claimant, notes)));
      }
    }
    if (!node.on.empty() || node.has_way_out) {
      const auto outranks = [&](const WaitNode* held) {
        const auto other = slots_.find(task_id_of(held->name));
        return other != slots_.end() && other->second.task.priority > wanted.priority;
      };
      node.text = "the workers that could take it are busy";
      if (std::ranges::any_of(node.on, outranks)) node.text += " with tasks of higher priority";
      if (diagnosis_.age(asked) < diagnosis_.stall_millis()) node.has_way_out = true;
    } else if (idle.count > 0) {
      node.kind = kIdleWorkers;
      node.text = idle.listed() + " could take it, but did not ask again";
      node.moved = std::max(ready, asked);
      node.patience = diagnosis_.stall_millis();
      node.any = true;
      node.has_way_out = idle.count > idle.named.size();
      for (const Things::Thing& worker : idle.named) graph_.link(node, agent(worker.name));
    }
  }

  Diagnosis& diagnosis_;
  Context& context_;
  const Swarm& swarm_;
  const Claims& table_;
  const TaskQueue::Slots& slots_;
  WaitGraph& graph_;
  std::map<Claimant, std::vector<const Claim*>> tasks_of_;
  std::map<std::string, std::vector<const Claim*>> tasks_in_;  // by group
  std::vector<WaitNode*> requests_;
  std::map<std::string, std::vector<WaitNode*>> by_agent_;
  std::map<const Claim*, std::vector<WaitNode*>> by_enclosing_;
  std::vector<std::pair<std::size_t, WaitNode*>> line_;  // with ClaimLine::Place::number
  std::map<std::pair<WaitNode::Kind, std::string>, WaitNode*> unique_;
  std::map<std::string, WaitNode*> obstacles_;  // by the wanted pattern; null: none
  // By the needs.
  std::map<std::set<std::string>, WaitNode*> pools_;
  std::set<AgentId> recipients_;
  std::size_t pattern_scans_ = 0;
  std::size_t task_edges_ = 0;
  std::size_t lookups_ = 0;
};

}  // namespace

void build_wait_graph(Diagnosis& diagnosis) {
  WaitSurvey(diagnosis).run();
}

}  // namespace waggle::coord::inspection
