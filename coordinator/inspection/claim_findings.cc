// Finds claims whose holders have crashed or frozen.

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "coordinator/inspection/diagnosis.h"
#include "features/claims/claim_record.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

// A client that attends its claim renews it at least every two seconds.
constexpr std::int64_t kMinClientSilenceMillis = 6'000;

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
    std::set<Incarnation> holding;
    for (const Claim* claim : held_) holding.insert(claim->holder.process);
    for (const auto& [id, session] : context_.step.sessions().all())
      if (holding.contains(session.process) && session.swarm == swarm_.ledger.id())
        sessions_[{session.holder_id(), session.process}] = &session;
    for (const WaitNode* node : diagnosis_.graph.nodes())
      if (node->kind == WaitNode::Kind::kHold) nodes_[node->claim] = node;
    if (!diagnosis_.subject.empty()) describe_subject();
    report_holders();
  }

 private:
  struct Trouble {
    Cause cause = Cause::kCrashedWorker;
    Instant since;
    std::vector<const Claim*> claims{};
  };

  void describe_subject() {
    const std::string& subject = diagnosis_.subject;
    const bool is_pattern = check_claim_pattern(subject).has_value();
    Things own;
    for (const Claim* claim : held_)
      if (diagnosis_.is_subject(holding_agent(*claim))) diagnosis_.add_names(own, *claim);
    if (own.count > 0)
      diagnosis_.describe("agent",
                          fmt::format("Agent {} holds {}.", quoted_name(subject), own.listed()));
    std::size_t described = 0;
    if (is_pattern && !is_task_key(subject))
      for (const Claim* claim : table_.all_overlapping(claim_on(subject))) {
        const std::string name = part_in_way(*claim, claim_on(subject)).pattern;
        if (!may_see_claim(context_, name) || ++described > Things::kNamed) continue;
        diagnosis_.describe("claim", fmt::format("{} is claimed by {}.", quoted_name(name),
                                                 quoted_name(holding_agent(*claim))));
      }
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
    if (!swarm_.claimants.is_attended(claim.holder)) return std::nullopt;
    if (session == nullptr && notes->lost) return Trouble{Cause::kCrashedWorker, *notes->lost};
    const Instant heard = session != nullptr ? session->heard : notes->asked;
    if ((step.now() - heard).count < std::max(beat.degraded(), kMinClientSilenceMillis))
      return std::nullopt;
    return Trouble{Cause::kFrozenWorker, heard};
  }

  void report_holders() {
    std::map<Claimant, Trouble> troubled;
    for (const Claim* claim : held_) {
      if (!diagnosis_.subject.empty() && !nodes_.contains(claim)) continue;
      if (const std::optional<Trouble> trouble = trouble_of(*claim)) {
        diagnosis_.explained.insert(claim->pattern);
        troubled.try_emplace(claim->holder, *trouble).first->second.claims.push_back(claim);
      }
    }
    for (const auto& [holder, trouble] : troubled)
      if (diagnosis_.admit(trouble.cause)) report_holder(trouble);
  }

  void report_holder(const Trouble& trouble) {
    Finding finding{trouble.cause, diagnosis_.wall_millis_at(trouble.since)};
    finding.on.add("agent", holding_agent(*trouble.claims.front()));
    Instant ends = context_.step.now();
    for (const Claim* claim : trouble.claims) {
      diagnosis_.add_names(finding.blocked, *claim);
      ends = std::max(ends, table_.end_of(claim->pattern));
    }
    const bool crashed = trouble.cause == Cause::kCrashedWorker;
    finding.text =
        fmt::format("{} {}, and still holds {}.", finding.on.listed(),
                    crashed ? "lost its connection without leaving" : "has stopped responding",
                    finding.blocked.listed());
    WaitChain own;
    for (const Claim* claim : trouble.claims)
      if (nodes_.contains(claim)) own.push_back(nodes_.at(claim));
    Things waiting;
    for (const WaitNode* node : reachable(own, &WaitNode::waiters))
      if (node->is_request()) waiting.add("agent", node->name);
    if (waiting.count > 0) finding.text += fmt::format(" Waiting: {}.", waiting.listed());
    for (const Things::Thing& thing : waiting.named) finding.blocked.add(thing.type, thing.name);
    finding.blocked.count += waiting.count - waiting.named.size();
    finding.advice =
        fmt::format("{} Release what it holds, or wait at most {} for that to expire.",
                    crashed ? "Check that its work has stopped." : "Resume or kill its process.",
                    time_left_text((ends - context_.step.now()).count));
    for (const Claim* claim : trouble.claims)
      if (finding.commands.size() < Things::kNamed) diagnosis_.add_release(finding, *claim);
    diagnosis_.add(std::move(finding));
  }

  Diagnosis& diagnosis_;
  Context& context_;
  const Swarm& swarm_;
  const Claims& table_;
  std::vector<const Claim*> held_;
  std::map<Claimant, const Session*> sessions_;
  std::map<const Claim*, const WaitNode*> nodes_;
};

}  // namespace

void find_blocked_claims(Diagnosis& diagnosis) {
  ClaimSurvey(diagnosis).run();
}

}  // namespace waggle::coord::inspection
