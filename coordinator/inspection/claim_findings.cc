// Finds deadlocks of claims, and claims whose holders have crashed or frozen.

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/glob.h"
#include "coordinator/admission/claim_rights.h"
#include "coordinator/inspection/diagnosis.h"
#include "features/claims/claim_record.h"
#include "protocol/actor.h"

namespace waggle::coord::inspection {
namespace {

using Waiter = ClaimLine::Place;

// A pattern is compared with many claims, so beyond this many only its first obstacle counts.
constexpr std::size_t kMaxPatternScans = 100;
constexpr std::size_t kMaxCycles = 2'000;
// A client that attends its claim renews it at least every two seconds.
constexpr std::int64_t kMinClientSilenceMillis = 6'000;

// The wait-for graph has an edge from a waiter to each claim and earlier waiter in its way, and
// from a claim to each request that its holder is waiting with.
class ClaimSurvey {
 public:
  explicit ClaimSurvey(Diagnosis& diagnosis)
      : diagnosis_(diagnosis),
        context_(diagnosis.context),
        swarm_(context_.swarm),
        table_(swarm_.claims.table()) {}

  void run() {
    for (const Claim* claim : table_.all())
      if (may_see_claim(context_, claim->pattern)) held_.push_back(claim);
    context_.scanned += table_.size() + table_.line().size();
    for (const auto& [id, session] : context_.step.sessions().all())
      if (session.swarm == swarm_.ledger.id())
        sessions_[{session.holder_id(), session.process}] = &session;
    for (const Waiter& waiter : table_.line().places())
      if (may_see_claim(context_, waiter.waiting.wanted.pattern)) add_waiter(waiter);
    if (diagnosis_.subject.empty()) {
      for (Node& node : nodes_) visit(node);
    } else {
      visit_subject();
    }
    report_holders();
  }

 private:
  struct Node {
    const Waiter* waiter = nullptr;
    std::string agent;
    const std::vector<const Claim*>* obstacles = nullptr;  // shared by those with one pattern
    enum class Mark : std::uint8_t { kNew, kOnPath, kDone } mark = Mark::kNew;
    std::size_t depth = 0;  // its place in path_
    bool in_deadlock = false;
    [[nodiscard]] const Claim& wanted() const { return waiter->waiting.wanted; }
  };
  struct Edge {
    Node* from = nullptr;
    const Claim* claim = nullptr;  // null: it is queued behind the next waiter
  };
  struct Trouble {
    Cause cause = Cause::kCrashedWorker;
    Instant since;
    std::vector<const Claim*> claims{};
  };

  // A list appears as its paths.
  void add_names(Things& things, const Claim& claim) const {
    for (const std::string& name : names_in_rules(claim))
      things.add_claimed(may_see_claim(context_, name) ? name : claim.pattern);
  }

  [[nodiscard]] std::string quoted_claim(const Claim& claim) const {
    if (claim.paths.empty()) return quoted_name(claim.pattern);
    Things paths;
    add_names(paths, claim);
    return paths.listed();
  }

  void add_waiter(const Waiter& waiter) {
    const Claim& wanted = waiter.waiting.wanted;
    const auto [obstacles, is_new] = obstacles_.try_emplace(wanted.pattern);
    if (is_new) {
      const bool is_cheap = is_plain_key(wanted.pattern) && !wanted.pattern.starts_with('~');
      if (is_cheap || ++pattern_scans_ <= kMaxPatternScans) {
        obstacles->second = table_.all_overlapping(wanted);
      } else if (const Claim* first = table_.find(waiter.waiting.told_of)) {
        obstacles->second = {first};
      }
      std::erase_if(obstacles->second,
                    [&](const Claim* claim) { return !may_see_claim(context_, claim->pattern); });
    }
    const std::size_t index = nodes_.size();
    nodes_.push_back({&waiter, holding_agent(wanted), &obstacles->second});
    // Anonymous clients without a label share one name, but have nothing to do with each other.
    if (nodes_.back().agent != kClientPrefix) by_agent_[nodes_.back().agent].push_back(index);
    for (const FenceToken token : enclosing_tokens(wanted.holder))
      by_enclosing_[token].push_back(index);
  }

  // The claims under which a command runs, from the innermost.
  [[nodiscard]] std::vector<FenceToken> enclosing_tokens(const Claimant& claimant) const {
    constexpr std::size_t kMaxNesting = 8;
    std::vector<FenceToken> tokens;
    const ClaimantNotes* notes = swarm_.claimants.find(claimant);
    while (notes != nullptr && tokens.size() < kMaxNesting) {
      const Claim* outer = table_.of_token(notes->enclosing);
      if (outer == nullptr) break;
      tokens.push_back(outer->token);
      notes = swarm_.claimants.find(outer->holder);
    }
    return tokens;
  }

  [[nodiscard]] bool is_attended(const Claim& claim) const {
    const ClaimantNotes* notes = swarm_.claimants.find(claim.holder);
    return notes != nullptr && notes->attended;
  }

  // `claim run` waits only for its own command, and not for others that use the same name.
  [[nodiscard]] std::vector<std::size_t> waits_of_holder(const Claim& claim) const {
    std::vector<std::size_t> waits;
    if (const auto inner = by_enclosing_.find(claim.token); inner != by_enclosing_.end())
      waits = inner->second;
    if (is_attended(claim)) return waits;
    if (const auto named = by_agent_.find(holding_agent(claim)); named != by_agent_.end())
      waits.insert(waits.end(), named->second.begin(), named->second.end());
    return waits;
  }

  // A depth-first search, no deeper than limits::kClaimsWaiting.
  void visit(Node& node) {
    if (node.mark == Node::Mark::kOnPath) return report_cycle(node.depth);
    if (node.mark == Node::Mark::kDone) return;
    node.mark = Node::Mark::kOnPath;
    node.depth = path_.size();
    path_.push_back({&node});
    for (const Claim* claim : *node.obstacles) {
      path_.back().claim = claim;
      visit(*claim);
    }
    path_.back().claim = nullptr;
    for (Node* earlier = nodes_.data(); earlier != &node; ++earlier)
      if (earlier->mark != Node::Mark::kDone && earlier->obstacles != node.obstacles &&
          node.waiter->earlier.test(earlier->waiter->number))
        visit(*earlier);
    path_.pop_back();
    node.mark = Node::Mark::kDone;
  }

  void visit(const Claim& claim) {
    const auto [entry, is_new] = claim_depths_.try_emplace(&claim, path_.size());
    if (!is_new) {
      if (entry->second) report_cycle(*entry->second);
      return;
    }
    diagnosis_.in_the_way.insert(&claim);
    for (const std::size_t next : waits_of_holder(claim)) visit(nodes_[next]);
    entry->second.reset();
  }

  void visit_subject() {
    const std::string& subject = diagnosis_.subject;
    const bool is_pattern = check_claim_pattern(subject).has_value();
    Things own;
    for (const Claim* claim : held_) {
      if (!diagnosis_.is_subject(holding_agent(*claim))) continue;
      add_names(own, *claim);
      diagnosis_.in_the_way.insert(claim);
    }
    if (own.count > 0)
      diagnosis_.describe("agent",
                          fmt::format("Agent {} holds {}.", quoted_name(subject), own.listed()));
    std::size_t described = 0;
    if (is_pattern && !is_task_key(subject))
      for (const Claim* claim : table_.all_overlapping(claim_on(subject))) {
        const std::string name = part_in_way(*claim, claim_on(subject)).pattern;
        if (!may_see_claim(context_, name)) continue;
        diagnosis_.in_the_way.insert(claim);
        if (++described > Things::kNamed) continue;
        diagnosis_.describe("claim", fmt::format("{} is claimed by {}.", quoted_name(name),
                                                 quoted_name(holding_agent(*claim))));
      }
    std::vector<Node*> own_waits;
    for (Node& node : nodes_)
      if (node.agent == subject || (is_pattern && claims_overlap(node.wanted(), claim_on(subject))))
        own_waits.push_back(&node);
    for (const Claim* claim : std::set(diagnosis_.in_the_way))
      for (const std::size_t next : waits_of_holder(*claim)) own_waits.push_back(&nodes_[next]);
    for (Node* node : own_waits) visit(*node);
    for (const Node* node : std::set(own_waits.begin(), own_waits.end()))
      if (!node->in_deadlock) report_wait(*node);
  }

  // Returns false if the reader may not release the claim.
  bool add_release(Finding& finding, const Claim& claim) const {
    const Session& reader = context_.reader;
    // Without a key, a command may release any claim.
    if ((reader.who != nullptr && !may_use_token(reader, claim)) || !may_claim(reader, claim))
      return false;
    finding.commands.push_back(diagnosis_.command("claim release", claim.pattern,
                                                  fmt::format("--token {}", claim.token.value())));
    if (!is_task_key(claim.pattern) &&
        checkpoint_of(swarm_.ledger.find(claim_key(claim.pattern)).get()))
      finding.advice +=
          fmt::format(" Releasing {} discards its checkpoint.", quoted_name(claim.pattern));
    return true;
  }

  // The cycle is the rest of the path.
  void report_cycle(std::size_t depth) {
    if (++cycles_ > kMaxCycles) return;
    const std::span<const Edge> cycle = std::span(path_).subspan(depth);
    if (std::ranges::any_of(cycle, [](const Edge& edge) { return edge.from->in_deadlock; })) return;
    Finding finding{Cause::kDeadlock};
    for (const Edge& edge : cycle)
      finding.since_wall_millis =
          std::max(finding.since_wall_millis, diagnosis_.wall_millis_at(edge.from->waiter->since));
    // An agent may have several callers, of which one works with the claim while another waits.
    const bool certain = std::ranges::all_of(
        cycle, [&](const Edge& edge) { return edge.claim == nullptr || is_attended(*edge.claim); });
    if (!diagnosis_.has_lasted(finding.since_wall_millis, certain ? 0 : INT64_MAX)) return;
    for (const Edge& edge : cycle) edge.from->in_deadlock = true;
    std::vector<std::string> steps;
    for (std::size_t i = 0; i < cycle.size(); ++i) {
      const auto& [from, claim] = cycle[i];
      const Node& next = *cycle[(i + 1) % cycle.size()].from;
      finding.blocked.add("agent", from->agent);
      if (claim != nullptr) finding.on.add_claimed(claim->pattern);
      if (i >= Things::kNamed) continue;
      std::string step =
          fmt::format("{} waits for {}", quoted_name(from->agent), quoted_claim(from->wanted()));
      if (claim == nullptr) {
        step += " behind " + quoted_name(next.agent);
      } else {
        const std::string holder = holding_agent(*claim);
        step += fmt::format(", which {} holds", quoted_name(holder));
        if (claim->pattern != from->wanted().pattern) step += " as " + quoted_claim(*claim);
        if (holder != next.agent) step += " while it runs " + quoted_name(next.agent);
      }
      steps.push_back(std::move(step));
    }
    if (cycle.size() > steps.size())
      steps.push_back(fmt::format("{} more waits close the cycle", cycle.size() - steps.size()));
    finding.text =
        fmt::format("{}{}.", certain ? "" : "This may be a deadlock: ", fmt::join(steps, "; "));
    finding.advice =
        certain ? "Release" : "Unless a holder is still working while it waits, release";
    finding.advice += " one of the claims. Let all agents take claims in the same order.";
    for (const Edge& edge : cycle)
      if (edge.claim != nullptr && add_release(finding, *edge.claim)) break;
    diagnosis_.add(std::move(finding));
  }

  void report_wait(const Node& node) {
    Finding finding{Cause::kClaimWait, diagnosis_.wall_millis_at(node.waiter->since)};
    if (!diagnosis_.has_lasted(finding.since_wall_millis) || !diagnosis_.admit(finding.cause))
      return;
    finding.blocked.add("agent", node.agent);
    for (const Claim* claim : *node.obstacles) finding.on.add("agent", holding_agent(*claim));
    const bool is_held = finding.on.count > 0;
    for (const Node* earlier = nodes_.data(); !is_held && earlier != &node; ++earlier)
      if (node.waiter->earlier.test(earlier->waiter->number))
        finding.on.add("agent", earlier->agent);
    finding.text =
        fmt::format("{} waits for {}", finding.blocked.listed(), quoted_claim(node.wanted()));
    if (finding.on.count > 0)
      finding.text += (is_held ? ", which is held by " : " behind ") + finding.on.listed();
    finding.text += '.';
    finding.advice = "Wait, or ask the holder to release it.";
    finding.commands = {diagnosis_.command("claim ls")};
    diagnosis_.add(std::move(finding));
  }

  // For a member's claim that outlives its session. The HTTP gateway keeps a session alive for a
  // worker that has died, so only the renewals tell.
  [[nodiscard]] std::optional<Trouble> trouble_of_detached(const Claim& claim,
                                                           const ClaimantNotes* notes) const {
    StepContext& step = context_.step;
    const std::int64_t silence =
        std::min(claim.ttl_millis - (table_.end_of(claim.pattern) - step.now()).count,
                 step.wall_millis() - diagnosis_.changed_at(claim_key(claim.pattern)));
    const bool connected =
        step.sessions().holder(swarm_.ledger.id(), claim.holder.agent) != nullptr;
    std::int64_t overdue = std::max(step.options().beat.degraded(), kMinClientSilenceMillis);
    if (connected && (notes == nullptr || !notes->renews_often))
      overdue = std::max(overdue, claim.ttl_millis * 2 / 3);
    if (silence < overdue) return std::nullopt;
    return Trouble{connected ? Cause::kFrozenWorker : Cause::kCrashedWorker,
                   step.now() + Millis{-silence}};
  }

  [[nodiscard]] std::optional<Trouble> trouble_of(const Claim& claim) const {
    const StepContext& step = context_.step;
    const Beat& beat = step.options().beat;
    const auto found = sessions_.find(claim.holder);
    const Session* session = found == sessions_.end() ? nullptr : found->second;
    const ClaimantNotes* notes = swarm_.claimants.find(claim.holder);
    if (claim.of_session) {
      if (session != nullptr) {
        if (beat.health(step.now() - session->heard) == Health::kHealthy) return std::nullopt;
        return Trouble{Cause::kFrozenWorker, session->heard};
      }
      if (notes != nullptr && notes->lost) return Trouble{Cause::kCrashedWorker, *notes->lost};
      if (diagnosis_.awaits_return(Millis{beat.degraded()})) return std::nullopt;
      // Its session timed out, or it has not returned since the start.
      return Trouble{Cause::kCrashedWorker,
                     notes != nullptr ? notes->asked : step.now() + Millis{-step.uptime().count}};
    }
    if (!is_client_agent(claim.holder.agent)) return trouble_of_detached(claim, notes);
    // A client has no heartbeat, and one that made a single request is not expected to stay.
    if (!is_attended(claim)) return std::nullopt;
    if (session == nullptr && notes->lost) return Trouble{Cause::kCrashedWorker, *notes->lost};
    const Instant heard = session != nullptr ? session->heard : notes->asked;
    if ((step.now() - heard).count < std::max(beat.degraded(), kMinClientSilenceMillis))
      return std::nullopt;
    return Trouble{Cause::kFrozenWorker, heard};
  }

  void report_holders() {
    std::map<Claimant, Trouble> troubled;
    for (const Claim* claim : held_) {
      if (!diagnosis_.subject.empty() && !diagnosis_.in_the_way.contains(claim)) continue;
      if (const std::optional<Trouble> trouble = trouble_of(*claim))
        troubled.try_emplace(claim->holder, *trouble).first->second.claims.push_back(claim);
    }
    for (const auto& [holder, trouble] : troubled)
      if (diagnosis_.admit(trouble.cause)) report_holder(trouble);
  }

  void report_holder(const Trouble& trouble) {
    Finding finding{trouble.cause, diagnosis_.wall_millis_at(trouble.since)};
    finding.on.add("agent", holding_agent(*trouble.claims.front()));
    Instant ends = context_.step.now();
    for (const Claim* claim : trouble.claims) {
      add_names(finding.blocked, *claim);
      ends = std::max(ends, table_.end_of(claim->pattern));
    }
    const bool crashed = trouble.cause == Cause::kCrashedWorker;
    finding.text =
        fmt::format("{} {}, and still holds {}.", finding.on.listed(),
                    crashed ? "lost its connection without leaving" : "has stopped responding",
                    finding.blocked.listed());
    const std::set<const Claim*> own(trouble.claims.begin(), trouble.claims.end());
    Things waiting;
    for (const auto& [pattern, obstacles] : obstacles_) {
      if (std::ranges::none_of(obstacles, [&](const Claim* one) { return own.contains(one); }))
        continue;
      for (const Node& node : nodes_)
        if (node.obstacles == &obstacles) waiting.add("agent", node.agent);
    }
    if (waiting.count > 0) finding.text += fmt::format(" Waiting: {}.", waiting.listed());
    for (const Things::Thing& thing : waiting.named) finding.blocked.add(thing.type, thing.name);
    finding.blocked.count += waiting.count - waiting.named.size();
    finding.advice =
        fmt::format("{} Release what it holds, or wait at most {} for that to expire.",
                    crashed ? "Check that its work has stopped." : "Resume or kill its process.",
                    time_left_text((ends - context_.step.now()).count));
    for (const Claim* claim : trouble.claims)
      if (finding.commands.size() < Things::kNamed) add_release(finding, *claim);
    diagnosis_.add(std::move(finding));
  }

  Diagnosis& diagnosis_;
  Context& context_;
  const Swarm& swarm_;
  const Claims& table_;
  std::vector<const Claim*> held_;
  std::map<Claimant, const Session*> sessions_;
  std::vector<Node> nodes_;  // in the order of the line
  std::map<std::string_view, std::vector<const Claim*>> obstacles_;
  std::size_t pattern_scans_ = 0;
  std::map<std::string, std::vector<std::size_t>> by_agent_;
  std::map<FenceToken, std::vector<std::size_t>> by_enclosing_;
  std::vector<Edge> path_;
  // The length of path_ when the search reached the claim; nothing once it has left it.
  std::map<const Claim*, std::optional<std::size_t>> claim_depths_;
  std::size_t cycles_ = 0;
};

}  // namespace

void find_blocked_claims(Diagnosis& diagnosis) {
  ClaimSurvey(diagnosis).run();
}

}  // namespace waggle::coord::inspection
