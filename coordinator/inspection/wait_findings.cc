// Reads the wait graph: its circles, the roots of chains that have not moved, and whether the work
// as a whole progresses.

#include <algorithm>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "coordinator/inspection/diagnosis.h"
#include "features/claims/claim_record.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::ptrdiff_t kStepsAtEachEnd = 4;  // of a long chain
constexpr std::size_t kOldestShown = 3;
constexpr std::size_t kMaxOldestChains = 12;
// A holder without a process is silent after this many times the minimum age.
constexpr std::int64_t kSilentHolderFactor = 10;
constexpr std::int64_t kMinEvidenceMillis = 1'000;

std::string as_sentence(std::string words) {
  if (!words.empty() && words[0] >= 'a' && words[0] <= 'z')
    words[0] = static_cast<char>(words[0] - 'a' + 'A');
  return words + '.';
}

class WaitReport {
  using enum WaitNode::Kind;

 public:
  explicit WaitReport(Diagnosis& diagnosis)
      : diagnosis_(diagnosis),
        context_(diagnosis.context),
        activity_(context_.swarm.activity),
        graph_(diagnosis.graph) {}

  void run() {
    for (WaitChain& circle : graph_.circles()) report_circle(std::move(circle));
    report_roots();
    if (!diagnosis_.subject.empty()) report_subject_waits();
    judge_progress();
  }

 private:
  [[nodiscard]] static bool is_task(const WaitNode* node) {
    return !node->is_request() && node->kind != kAgent && node->kind != kShared &&
           is_task_key(node->name);
  }

  [[nodiscard]] bool is_explained(const WaitNode* node) const {
    return reported_.contains(node) ||
           ((node->kind == kHold || is_task(node)) && diagnosis_.explained.contains(node->name));
  }

  [[nodiscard]] WaitChain select(const std::function<bool(const WaitNode*)>& wanted) const {
    WaitChain nodes;
    std::ranges::copy_if(graph_.nodes(), std::back_inserter(nodes), wanted);
    return nodes;
  }

  void add_thing(Things& things, const WaitNode& node) const {
    if (node.is_request() || node.kind == kAgent) things.add("agent", node.name);
    if (is_task(&node)) things.add_claimed(node.name);
    if (node.kind == kHold) things.add("agent", holding_agent(*node.claim));
  }

  // ---- words

  [[nodiscard]] std::string age_text(std::int64_t since) const {
    return time_left_text(diagnosis_.age(since));
  }

  // Empty if there is nothing to remark.
  [[nodiscard]] std::string agent_text(const AgentId& agent) const {
    Sessions& sessions = context_.step.sessions();
    const Session* session = sessions.holder(context_.reader.swarm, agent);
    const std::string name = quoted_name(agent.value());
    if (session == nullptr) return name + " is not connected";
    if (sessions.health(*session, context_.step.now()) != Health::kHealthy)
      return name + " has stopped responding";
    const std::optional<Profile> profile = readable_profile(context_, agent);
    if (!profile || profile->status.empty()) return {};
    return fmt::format("{} has the status {}", name, quoted_name(profile->status));
  }

  [[nodiscard]] std::string step_text(const WaitNode& node) const {
    if (node.kind == kAgent && node.on.empty()) return agent_text(AgentId(node.name));
    if (node.kind == kHold)
      return fmt::format("{} holds {}", quoted_name(holding_agent(*node.claim)),
                         is_task(&node) ? "task " + quoted_name(task_id_of(node.name))
                                        : diagnosis_.quoted_claim(*node.claim));
    if (!is_task(&node) || !node.text.empty()) return node.text;
    const std::string_view id = task_id_of(node.name);
    const auto& tasks = diagnosis_.context.swarm.tasks.active();
    const auto task = tasks.find(id);
    const bool throttled = task != tasks.end() && task->second.was_throttled();
    const char* const ended = throttled ? "was throttled and " : "has failed and ";
    return fmt::format("task {} {}{}", quoted_name(id), node.kind == kRetry ? ended : "",
                       stage_text(diagnosis_, id));
  }

  [[nodiscard]] std::string chain_text(WaitChain chain, bool is_circle = false) const {
    std::erase_if(chain, [](const WaitNode* node) {
      return node->kind == kAgent ? !node->on.empty() : node->kind == kShared && node->text.empty();
    });
    std::vector<std::string> steps;
    for (auto next = chain.begin(); next != chain.end();) {
      if (std::ssize(steps) == kStepsAtEachEnd && chain.end() - next > 2 * kStepsAtEachEnd) {
        steps.push_back(fmt::format("{} more steps", chain.end() - next - kStepsAtEachEnd));
        next = chain.end() - kStepsAtEachEnd;
      }
      const WaitNode& node = **next++;
      std::string step = step_text(node);
      if (node.kind == kClaimWait && next != chain.end() && (*next)->kind == kHold) {
        const Claim& held = *(*next++)->claim;
        step += fmt::format(", which {} holds", quoted_name(holding_agent(held)));
        if (held.pattern != node.claim->pattern) step += " as " + diagnosis_.quoted_claim(held);
      } else if (node.kind == kClaimWait && (next != chain.end() || is_circle)) {
        step += " behind " + quoted_name((next != chain.end() ? *next : chain.front())->name);
      }
      if (!step.empty()) steps.push_back(std::move(step));
    }
    return fmt::format("{}", fmt::join(steps, "; "));
  }

  // From something that waits for the node, to what the node waits for.
  [[nodiscard]] static WaitChain chain_through(const WaitNode& node) {
    const WaitChain below = follow(node, &WaitNode::on);
    const std::set<const WaitNode*> known(below.begin() + 1, below.end());
    WaitChain chain = follow(node, &WaitNode::waiters);
    chain.erase(std::ranges::find_if(chain, [&](const auto* one) { return known.contains(one); }),
                chain.end());
    std::ranges::reverse(chain);
    chain.insert(chain.end(), below.begin() + 1, below.end());
    return chain;
  }

  // ---- circles

  void report_circle(WaitChain circle) {
    std::ranges::rotate(circle, std::ranges::find_if(circle, &WaitNode::is_request));
    Finding finding{Cause::kDeadlock};
    std::int64_t patience = 0;
    for (const WaitNode* node : circle) {
      if (reported_.contains(node)) return;
      // A checkpoint shows that a holder works, unless it only waits for its command.
      if (node->kind != kHold || !node->certain || is_task(node))
        finding.since_wall_millis = std::max(finding.since_wall_millis, node->moved);
      if (node->kind == kTaskWait || node->kind == kIdleWorkers)
        patience = std::max(patience, node->patience);
    }
    // An agent may have several callers, of which one works while another waits.
    const bool certain = std::ranges::all_of(circle, &WaitNode::certain);
    if (diagnosis_.age(finding.since_wall_millis) < patience ||
        !diagnosis_.has_lasted(finding.since_wall_millis, certain ? 0 : INT64_MAX))
      return;
    reported_.insert(circle.begin(), circle.end());
    if (!diagnosis_.admit(finding.cause)) return;
    finding.text =
        as_sentence((certain ? "" : "This may be a deadlock: ") + chain_text(circle, true));
    std::string advice = "end one of the waits";
    if (std::ranges::count(circle, kClaimWait, &WaitNode::kind) > 0)
      advice =
          "release one of the claims. Let all agents take claims in the same order, and "
          "release them before they wait for others";
    else if (std::ranges::count(circle, kTask, &WaitNode::kind) > 0)
      advice =
          "add a worker or cancel a task. A task keeps its worker and its place in its group "
          "while it waits, so prefer --after";
    finding.advice =
        as_sentence((certain ? "" : "Unless an agent is still working while it waits, ") + advice);
    for (const WaitNode* node : circle) {
      if (node->is_request()) finding.blocked.add("agent", node->name);
      if (node->kind == kHold || is_task(node)) finding.on.add_claimed(node->name);
      if (node->kind == kHold && !is_task(node) && finding.commands.empty())
        diagnosis_.add_release(finding, *node->claim);
    }
    if (finding.on.count == 0) finding.on = finding.blocked;
    if (finding.commands.empty()) suggest_look(finding);
    diagnosis_.add(std::move(finding));
  }

  void suggest_look(Finding& finding) const {
    const auto task = std::ranges::find(finding.on.named, "task", &Things::Thing::type);
    finding.commands.push_back(task != finding.on.named.end()
                                   ? diagnosis_.command("task show", task->name)
                                   : diagnosis_.command("agent ls"));
  }

  // ---- roots

  // A root is judged by itself, and waits for nothing else that is.
  void report_roots() {
    WaitChain judged = select([&](const WaitNode* node) {
      return (node->patience > 0 && node->kind != kTaskWait) || is_explained(node);
    });
    const WaitChain above = reachable(judged, &WaitNode::waiters);
    const std::set<const WaitNode*> waiting(above.begin(), above.end());
    const WaitChain below = reachable(select(is_task), &WaitNode::on);
    const std::set<const WaitNode*> blocking_tasks(below.begin(), below.end());
    std::ranges::stable_sort(judged, {}, &WaitNode::moved);
    for (const WaitNode* node : judged) {
      const bool is_claim = node->kind == kHold && !is_task(node);
      if (waiting.contains(node) || is_explained(node) ||
          ((is_claim || node->kind == kDelay) && node->waiters.empty()))
        continue;
      std::int64_t moved = node->moved;
      // A leader that writes may keep its claim from a standby for ever.
      if (is_claim && !blocking_tasks.contains(node))
        moved = std::max(moved, activity_.last_accepted(AgentId(holding_agent(*node->claim))));
      if (diagnosis_.age(moved) < node->patience) continue;
      if (node->kind != kHold || is_silent(*node->claim)) {
        report_root(*node);
        continue;
      }
      hold_delays_tasks_ = hold_delays_tasks_ || !is_claim || blocking_tasks.contains(node);
      report_long_hold(*node);
    }
  }

  void report_long_hold(const WaitNode& hold) {
    long_holds_.insert(&hold);
    std::string fact = fmt::format(
        "{} {} for {}.", as_sentence(chain_text(chain_through(hold))),
        is_task(&hold) ? "The task has run without a checkpoint" : "The claim has been held",
        age_text(hold.moved));
    if (is_task(&hold)) fact += last_failure_text(diagnosis_, task_id_of(hold.name));
    diagnosis_.add_fact(std::move(fact));
  }

  // For the holder of a one-shot command. Any other is reported as frozen when it falls silent.
  [[nodiscard]] bool is_silent(const Claim& claim) const {
    const Swarm& swarm = context_.swarm;
    if (!is_client_agent(claim.holder.agent) || swarm.claimants.is_attended(claim.holder))
      return false;
    const std::int64_t heard = std::max(
        {diagnosis_.changed_at(claim_key(claim.pattern)),
         diagnosis_.wall_millis_at(swarm.claims.table().end_of(claim.pattern)) - claim.ttl_millis,
         activity_.last_accepted(AgentId(holding_agent(claim)))});
    return diagnosis_.age(heard) >= kSilentHolderFactor * diagnosis_.stall_millis();
  }

  [[nodiscard]] static std::pair<Cause, const char*> verdict_on(const WaitNode& root) {
    switch (root.kind) {
      case kHold:
        return {Cause::kStalledHolder,
                is_task(&root)
                    ? "If the work hangs, restart its worker. Give such tasks a "
                      "deadline, and let long ones store checkpoints."
                    : "Its holder has neither renewed it nor written lately. If its work "
                      "has stopped, release the claim."};
      case kDelay:
        return {Cause::kDelayedTask,
                "Wait, or give it an earlier start with `waggle task change`."};
      case kRetry:
        return {Cause::kFailingTask, "Fix what ends its attempts, or cancel it."};
      case kIdleWorkers:
        return {Cause::kNoWorker,
                "A worker may still be occupied by earlier work. Restart it, or start another."};
      case kRefusal:
        return {Cause::kRefusedRequests, "Remove the reason for the refusals, or stop the agent."};
      default:
        return {Cause::kMissingReply, "Let the other side answer, or end the wait."};
    }
  }

  void report_root(const WaitNode& root) {
    reported_.insert(&root);
    if (is_task(&root)) diagnosis_.explained.insert(root.name);
    const auto [cause, advice] = verdict_on(root);
    if (!diagnosis_.admit(cause)) return;
    Finding finding{.cause = cause, .since_wall_millis = root.moved, .advice = advice};
    WaitChain blocked = reachable({&root}, &WaitNode::waiters);
    blocked.insert(blocked.begin(), &root);
    for (const WaitNode* node : blocked) {
      if (node->is_request()) finding.blocked.add("agent", node->name);
      if (is_task(node)) finding.blocked.add_claimed(node->name);
    }
    if (!root.is_request()) add_thing(finding.on, root);
    for (const WaitNode* node : root.on) add_thing(finding.on, *node);
    finding.text = as_sentence(chain_text(chain_through(root)));
    if (root.kind == kHold && is_task(&root)) {
      finding.text += " The task has neither ended nor stored a checkpoint since then.";
    } else if (root.kind == kHold) {
      const Millis left = context_.swarm.claims.table().end_of(root.name) - context_.step.now();
      finding.text += fmt::format(" Unless it is renewed, the claim expires in {}.",
                                  time_left_text(left.count));
      diagnosis_.add_names(finding.on, *root.claim);
      diagnosis_.add_release(finding, *root.claim);
    }
    if (is_task(&root)) finding.text += last_failure_text(diagnosis_, task_id_of(root.name));
    if (finding.commands.empty()) suggest_look(finding);
    diagnosis_.add(std::move(finding));
  }

  // The ordinary waits of the subject, or of its holder.
  void report_subject_waits() {
    const auto is_party = [](const WaitNode& node) {
      return node.kind == kHold || node.kind == kAgent;
    };
    WaitChain held = graph_.starts();
    std::erase_if(held, [&](const WaitNode* node) { return !is_party(*node); });
    WaitChain waits = reachable(held, &WaitNode::on, is_party);
    waits.insert(waits.begin(), graph_.starts().begin(), graph_.starts().end());
    const WaitChain explained = reachable(
        select([&](const WaitNode* node) { return is_explained(node); }), &WaitNode::waiters);
    std::set<const WaitNode*> done(explained.begin(), explained.end());
    for (const WaitNode* wait : waits) {
      const bool for_claim = wait->kind == kClaimWait;
      const bool for_task = (wait->kind == kTaskWait || wait->kind == kTask) && !wait->on.empty();
      if (!(for_claim || for_task) || is_explained(wait) || !done.insert(wait).second) continue;
      Finding finding{for_claim ? Cause::kClaimWait : Cause::kTaskWait,
                      wait->moved > 0 ? wait->moved : wait->on.front()->moved};
      if (!diagnosis_.has_lasted(finding.since_wall_millis) || !diagnosis_.admit(finding.cause))
        continue;
      add_thing(finding.blocked, *wait);
      const auto passes = [&](const WaitNode& one) { return !is_party(one) && !one.is_request(); };
      for (const WaitNode* node : reachable({wait}, &WaitNode::on, passes))
        add_thing(finding.on, *node);
      finding.text = as_sentence(chain_text(follow(*wait, &WaitNode::on)));
      finding.advice = for_claim ? "Wait, or ask the holder to release it."
                                 : "Wait for it, or look at it more closely.";
      if (for_claim)
        finding.commands = {diagnosis_.command("claim ls")};
      else
        suggest_look(finding);
      diagnosis_.add(std::move(finding));
    }
  }

  // ---- progress

  // Describes the chains through the nodes that have stood still for longest, unless a finding
  // does.
  void show_oldest(WaitChain open, Finding& finding) {
    std::ranges::stable_sort(open, {}, [](const WaitNode* node) {
      return std::tuple(node->moved == 0, node->kind == kDelay, node->moved);
    });
    std::set<const WaitNode*> shown;
    // Many ready tasks lead to one holder, so only the first of them is shown.
    bool has_backlog = false;
    std::size_t chains = 0;
    for (const WaitNode* node : open) {
      if (diagnosis_.oldest.size() == kOldestShown || chains == kMaxOldestChains) break;
      if (shown.contains(node) || (node->kind == kTask && std::exchange(has_backlog, true)))
        continue;
      ++chains;
      const WaitChain chain = chain_through(*node);
      const bool repeats_waiter = shown.contains(chain.front());
      shown.insert(chain.begin(), chain.end());
      const auto is_known = [&](auto* one) {
        return is_explained(one) || long_holds_.contains(one);
      };
      if (std::ranges::any_of(chain, is_known)) continue;
      for (const WaitNode* one : chain)
        if (one->kind == kHold) add_thing(finding.on, *one);
      const std::string age = node->moved > 0 ? fmt::format("For {}: ", age_text(node->moved)) : "";
      diagnosis_.oldest.push_back(
          as_sentence(age + chain_text(repeats_waiter ? follow(*node, &WaitNode::on) : chain)));
    }
  }

  // An agent that gives up after one refusal leaves no other trace.
  [[nodiscard]] std::string latest_refusal_text(std::int64_t since) const {
    std::string words;
    for (const auto& [agent, refusals] : activity_.refusals()) {
      if (refusals.last < since || !diagnosis_.may_see_refusals(agent)) continue;
      since = refusals.last;
      words = fmt::format(" {} was refused {} ago ({}).", quoted_name(agent.value()),
                          age_text(since), refusal_summary(diagnosis_, refusals));
    }
    return words;
  }

  // The writes of others, such as a heartbeat, say nothing about these waits.
  [[nodiscard]] std::int64_t last_write_of_parties() const {
    std::int64_t last = 0;
    for (const WaitNode* node : graph_.nodes()) {
      if (node->kind != kHold && node->kind != kAgent && !node->is_request()) continue;
      const AgentId agent(node->kind == kHold ? holding_agent(*node->claim) : node->name);
      last = std::max(last, activity_.last_accepted(agent));
    }
    return last;
  }

  void report_not_due(const WaitChain& open) {
    const auto is_early = [&](const WaitNode* node) {
      return node->kind == kDelay && !is_explained(node);
    };
    if (!open.empty() && std::ranges::all_of(open, is_early))
      diagnosis_.add_fact("Tasks wait for their start time.");
  }

  void judge_progress() {
    const WaitChain open =
        select([](const WaitNode* node) { return node->is_request() || is_task(node); });
    // Agents can also wait for a key or for something outside, which the coordinator cannot see.
    Things members;
    if (diagnosis_.subject.empty())
      for (const AgentId& member : context_.swarm.members.roster())
        if (member != actor_of(context_.reader)) members.add("agent", member.value());
    if (open.empty() && members.count == 0) return;

    Finding finding{Cause::kStandstill, context_.step.wall_millis()};
    show_oldest(open, finding);
    std::int64_t usual = 0;
    std::int64_t patience = diagnosis_.stall_millis();
    bool explained = !reported_.empty() || hold_delays_tasks_;
    for (const WaitNode* node : select(is_task)) {
      explained = explained || is_explained(node);
      if (node->kind == kDelay) continue;
      finding.blocked.add_claimed(node->name);
      finding.since_wall_millis = std::min(finding.since_wall_millis, node->moved);
      // Work that has just started gets its time.
      usual = std::max(usual, activity_.usual_millis(node->name).value_or(0));
      patience = std::max({patience, node->patience, Diagnosis::kUsualFactor * usual});
      explained =
          explained || (node->kind == kHold && diagnosis_.age(node->moved) < node->patience &&
                        last_failure_text(diagnosis_, task_id_of(node->name)).empty());
    }
    // The times of tasks would tell of those that the reader may not see.
    const bool by_tasks = finding.blocked.count > 0 &&
                          context_.reader.rights->covers(Act::kRead, std::string(kTaskKeys) + '*');
    const bool by_waits = !by_tasks && std::ranges::any_of(open, &WaitNode::is_request);
    std::int64_t last = by_tasks ? activity_.last_progress() : activity_.last_commit();
    if (by_waits) last = last_write_of_parties();
    const std::int64_t started = context_.step.wall_millis() - context_.step.uptime().count;
    const std::int64_t recent =
        std::max({diagnosis_.min_age_millis, by_tasks ? Diagnosis::kUsualFactor * usual : 0,
                  kMinEvidenceMillis});
    if (last > 0 && diagnosis_.age(last) < recent) {
      diagnosis_.progress = "recent";
      return;
    }
    diagnosis_.progress = "none";
    report_not_due(open);
    std::string& summary = diagnosis_.summary;
    const char* const unwritten =
        by_waits ? "No agent that waits or is awaited wrote anything" : "Nothing was written";
    summary = fmt::format(
        "{} {}.", by_tasks ? "No task was completed or stored a checkpoint" : unwritten,
        last > 0 ? "in the last " + age_text(last)
                 : fmt::format("since the coordinator started {} ago", age_text(started)));
    if (by_tasks && usual > 0)
      summary += fmt::format(" Tasks usually take up to {}.", time_left_text(usual));
    if (open.empty())
      summary += fmt::format(" No work is open, so {} may be idle, or waiting for a key.",
                             members.listed());
    summary += latest_refusal_text(last);

    finding.since_wall_millis = std::max({finding.since_wall_millis, last, started});
    if (!by_tasks || explained || diagnosis_.age(finding.since_wall_millis) < patience) return;
    finding.text = fmt::format("{} {}", summary, fmt::join(diagnosis_.oldest, " "));
    finding.advice = "No single cause is known. Look at the oldest work and at recent failures.";
    finding.commands = {diagnosis_.command("task ls")};
    diagnosis_.add(std::move(finding));
  }

  Diagnosis& diagnosis_;
  Context& context_;
  const Activity& activity_;
  const WaitGraph& graph_;
  std::set<const WaitNode*> reported_;
  std::set<const WaitNode*> long_holds_;  // of live holders
  bool hold_delays_tasks_ = false;
};

}  // namespace

void find_stalled_waits(Diagnosis& diagnosis) {
  WaitReport(diagnosis).run();
}

}  // namespace waggle::coord::inspection
