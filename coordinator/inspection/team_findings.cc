// Finds what waits for an agent's attention: mail, parked conflicts, proposals and rounds.

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/json/document_fields.h"
#include "coordinator/admission/dependencies.h"
#include "coordinator/inspection/diagnosis.h"
#include "features/time_zones/time_zone.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/instance.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kFailuresInARow = 2;
// A message that was received this often is not just put off.
constexpr std::uint64_t kFutileDeliveries = 3;
// A failed round that nobody repeats stops being a finding after this time.
constexpr std::int64_t kRecentRoundMillis = 300'000;
constexpr std::int64_t kRecentProposalMillis = 3'600'000;
constexpr std::size_t kRecentProposals = 32;
constexpr std::size_t kReasonBytes = 300;
constexpr std::size_t kRemovalsShown = 5;

bool covers_subject(const Diagnosis& diagnosis, const std::vector<Key>& keys) {
  // A round over all keys does not make a key of every name.
  if (keys.empty()) return diagnosis.context.swarm.ledger.find(Key(diagnosis.subject)) != nullptr;
  return std::ranges::any_of(
      keys, [&](const Key& key) { return glob_match(key.value(), diagnosis.subject); });
}

void find_missing_offers(Diagnosis& diagnosis, const Round& round) {
  if (!round.request.poll_at || !round.lacks_offers()) return;
  const std::vector<Key>& keys = round.request.all ? round.request.patterns : round.request.wanted;
  Finding finding{Cause::kMissingOffers, diagnosis.wall_millis_at(round.request.started)};
  if (!add_round_keys(diagnosis, keys, finding.blocked)) return;
  bool concerned = diagnosis.subject.empty() || covers_subject(diagnosis, keys);
  for (const AgentId& member : round.asking.roster) {
    if (round.asking.offering.contains(member)) continue;
    finding.on.add("agent", member.value());
    concerned = concerned || diagnosis.is_subject(member.value());
  }
  if (!concerned ||
      !diagnosis.has_lasted(finding.since_wall_millis,
                            (round.request.deadline - round.request.started).count / 2))
    return;
  finding.text =
      fmt::format("The round on {} has offers from {} of the {} members that it needs. {}",
                  finding.blocked.listed(), round.voters_offering(), round.request.min_offers,
                  finding.on.count > 0 ? fmt::format("There is none from {}.", finding.on.listed())
                                       : std::string("No other member is connected."));
  finding.advice = fmt::format(
      "Start the missing members and let them offer. Otherwise the round ends in {} "
      "without a decision.",
      time_left_text((round.request.deadline - diagnosis.context.step.now()).count));
  finding.commands = {diagnosis.command("agent ls")};
  diagnosis.add(std::move(finding));
}

// A parked conflict has a finding of its own.
bool has_failed(const FinishedRound& round) {
  return round.timed_out || (!round.dry_run && exit_code(round.outcome) != 0 &&
                             round.outcome != RoundOutcome::kParked);
}

std::string failure_reason(const Diagnosis& diagnosis, const FinishedRound& round) {
  for (const KeyAnswers& key : round.keys) {
    const KeyReport& report = key.report;
    if (report.outcome != round.outcome || !diagnosis.may(Act::kRead, report.key.value())) continue;
    if (!report.unused_offers.empty()) return report.unused_offers.front().text;
    if (!report.text.empty()) return report.text;
  }
  return diagnosis.context.reader.rights->everything(Act::kRead) ? round.text : std::string();
}

// The voters of the keys without a quorum that are not connected.
std::set<AgentId> missing_voters(const Diagnosis& diagnosis, const FinishedRound& round,
                                 const std::vector<AgentId>& roster,
                                 const std::set<AgentId>& vanished) {
  std::set<AgentId> missing;
  for (const KeyAnswers& key : round.keys) {
    if (key.report.outcome != RoundOutcome::kNoQuorum) continue;
    const std::set<AgentId>& named = diagnosis.context.step.policy(key.report.key.value()).voters;
    const std::set<AgentId>& absent = named.empty() ? vanished : named;
    missing.insert(absent.begin(), absent.end());
  }
  for (const AgentId& member : roster)
    missing.erase(diagnosis.context.swarm.members.voter_of(member));
  return missing;
}

void advise_on_failure(const Diagnosis& diagnosis, const FinishedRound& round, Finding& finding) {
  finding.commands = {diagnosis.command("agent ls")};
  if (round.outcome != RoundOutcome::kNoQuorum) {
    finding.advice = round.outcome == RoundOutcome::kNoAgents
                         ? "Start a member that may read the keys."
                         : "Remove that cause. Then run it again.";
    return;
  }
  const Members& members = diagnosis.context.swarm.members;
  const std::vector<AgentId> roster = members.roster();
  const std::set<AgentId> vanished = members.absent_voters(roster);
  Things voters;
  for (const AgentId& voter : missing_voters(diagnosis, round, roster, vanished)) {
    voters.add("agent", voter.value());
    if (vanished.contains(voter) && finding.commands.size() <= kRemovalsShown &&
        diagnosis.may(Act::kWrite, profile_key(voter).value()))
      finding.commands.push_back(diagnosis.command("agent rm", voter.value()));
  }
  if (voters.count == 0) {
    finding.advice =
        "Let more members offer the same value, or give the key's policy an `otherwise`.";
    return;
  }
  finding.advice = fmt::format(
      "Start {}, which {} not connected.{}", voters.listed(), voters.count == 1 ? "is" : "are",
      finding.commands.size() > 1 ? " Remove those that are gone for good." : "");
  finding.on = std::move(voters);
}

// `failures` are the latest rounds on the same keys, newest first.
void report_failed_rounds(Diagnosis& diagnosis, const std::vector<const FinishedRound*>& failures) {
  StepContext& step = diagnosis.context.step;
  const FinishedRound& last = *failures.front();
  Finding finding{Cause::kRoundTimeouts,
                  failures.back()->wall_millis - failures.back()->elapsed_millis};
  if (!add_round_keys(diagnosis, last.first_asked, finding.blocked)) return;
  if (!last.scheduled && step.wall_millis() - last.wall_millis > kRecentRoundMillis) return;
  bool concerned = diagnosis.subject.empty() || covers_subject(diagnosis, last.first_asked);
  if (!last.timed_out) {
    if (!concerned) return;
    const std::string reason = printable(failure_reason(diagnosis, last), kReasonBytes);
    finding.cause = Cause::kFailingRounds;
    Things failed_keys;
    for (const KeyAnswers& key : last.keys)
      if (key.report.outcome == last.outcome && diagnosis.may(Act::kRead, key.report.key.value()))
        failed_keys.add("key", key.report.key.value());
    finding.on = failed_keys.count > 0 ? failed_keys : finding.blocked;
    const bool names_keys = finding.on.listed() != finding.blocked.listed();
    finding.text = fmt::format("The last {} rounds on {} failed, the latest with {}{}{}{}.",
                               failures.size(), finding.blocked.listed(), to_text(last.outcome),
                               names_keys ? " for " + failed_keys.listed() : "",
                               reason.empty() ? "" : ": ", reason);
    advise_on_failure(diagnosis, last, finding);
    return diagnosis.add(std::move(finding));
  }
  for (const std::string& member : last.missing.names) {
    // The next round does not wait for a member that has gone.
    if (!diagnosis.context.swarm.members.is_connected(AgentId(member))) continue;
    finding.on.add("agent", member);
    concerned = concerned || diagnosis.is_subject(member);
  }
  if (!concerned || (finding.on.count == 0 && !last.lacked_offers)) return;
  finding.text = fmt::format(
      "The last {} rounds on {} failed. The latest timed out {}.", failures.size(),
      finding.blocked.listed(),
      last.lacked_offers ? "with too few offers" : "without an answer from " + finding.on.listed());
  finding.advice = last.lacked_offers
                       ? "Let more members offer, or require fewer offers. Then run it again."
                       : "Resume or stop those members, or allow more time. Then run it again.";
  finding.commands = {diagnosis.command("agent health")};
  diagnosis.add(std::move(finding));
}

// The agents that write, or that hold, await or have added running work. They may read their mail
// afterwards, unless somebody waits for a reply.
std::set<std::string> occupied_agents(const Diagnosis& diagnosis) {
  using enum WaitNode::Kind;
  const Swarm& swarm = diagnosis.context.swarm;
  std::set<std::string> agents;
  // An anonymous `task wait` may belong to any agent that acts through commands.
  const bool command_waits = std::ranges::any_of(diagnosis.graph.nodes(), [](const WaitNode* node) {
    return node->kind == kTaskWait && node->name == kClientPrefix;
  });
  for (const auto& [agent, mailbox] : swarm.mail.mailboxes().all())
    if (diagnosis.age(swarm.activity.last_accepted(agent)) < diagnosis.min_age_millis ||
        (command_waits && !swarm.members.is_connected(agent)))
      agents.insert(agent.value());
  for (const WaitNode* node : diagnosis.graph.nodes()) {
    if (node->kind == kTaskWait || node->kind == kClaimWait) agents.insert(node->name);
    if (node->kind != kHold || !is_task_key(node->name)) continue;
    agents.insert(holding_agent(*node->claim));
    if (const auto task = swarm.tasks.active().find(task_id_of(node->name));
        task != swarm.tasks.active().end())
      agents.insert(shown_name(task->second.by));
  }
  for (const WaitNode* node : diagnosis.graph.nodes()) {
    if (node->kind != kReplyWait) continue;
    // The answer may have come as a message that is no reply.
    agents.erase(node->name);
    for (const WaitNode* asked : node->on) agents.erase(asked->name);
  }
  return agents;
}

}  // namespace

bool add_round_keys(const Diagnosis& diagnosis, const std::vector<Key>& keys, Things& things) {
  const Rights& rights = *diagnosis.context.reader.rights;
  if (keys.empty()) {
    things.add("round", "*");
    return rights.everything(Act::kRead);
  }
  for (const Key& key : keys) {
    if (!rights.covers(Act::kRead, key.value())) return false;
    things.add(is_plain_key(key.value()) ? "key" : "round", key.value());
  }
  return true;
}

void find_unread_mail(Diagnosis& diagnosis) {
  Context& context = diagnosis.context;
  context.scanned += context.swarm.mail.mailboxes().all().size();
  const std::set<std::string> occupied = occupied_agents(diagnosis);
  for (const auto& [agent, mailbox] : context.swarm.mail.mailboxes().all()) {
    if (!diagnosis.concerns(agent.value()) || !may_open_mailbox(context.reader, agent)) continue;
    const Key oldest = message_key(agent, mailbox.ids.begin()->second);
    Finding finding{Cause::kUnreadMail, diagnosis.changed_at(oldest)};
    // A recipient that is working through a backlog, or on something else, is only busy.
    std::int64_t busy = std::max(finding.since_wall_millis, mailbox.acknowledged_wall_millis);
    const std::uint64_t deliveries = context.swarm.mail.mailboxes().deliveries_of(oldest);
    const bool futile = deliveries >= kFutileDeliveries;
    if (occupied.contains(agent.value()) && !futile) busy = context.step.wall_millis();
    if (!diagnosis.has_lasted(busy) || !diagnosis.admit(finding.cause)) continue;
    // An agent that acts through commands has no lasting session.
    const bool connected =
        futile || context.step.sessions().holder(context.reader.swarm, agent) != nullptr;
    const std::size_t size = mailbox.ids.size();
    finding.blocked.add("mailbox", agent.value());
    finding.on.add("agent", agent.value());
    finding.text = fmt::format("{} has {} unacknowledged message{}{}.", finding.on.listed(), size,
                               size == 1 ? "" : "s", connected ? "" : " and is not connected");
    if (futile)
      finding.text += fmt::format(" It has received {} {} times, so handling that one may fail.",
                                  quoted_name(mailbox.ids.begin()->second), deliveries);
    finding.advice = "Let it receive and acknowledge its mail.";
    if (const AgentId owner = owner_of_instance(agent); owner != agent && !connected)
      finding.advice +=
          fmt::format(" After ten minutes away, its mail goes to {} if that agent exists.",
                      quoted_name(owner.value()));
    const bool named = !is_reserved_agent(agent);
    finding.commands = {
        diagnosis.command("message receive", {}, named ? shell_option("--as", agent.value()) : "")};
    if (named && !connected && diagnosis.may(Act::kWrite, profile_key(agent).value())) {
      finding.advice += " If it is gone for good, remove it with its mailbox.";
      finding.commands.push_back(diagnosis.command("agent rm", agent.value()));
    }
    diagnosis.add(std::move(finding));
  }
}

void find_parked_conflicts(Diagnosis& diagnosis) {
  Context& context = diagnosis.context;
  const SwarmState::Shown visible = context.swarm.filter.visible_to(*context.reader.rights);
  for (const ParkedConflict* conflict : context.swarm.conflicts.inbox().list({}, {})) {
    ++context.scanned;
    const std::string& key = conflict->key.value();
    const auto is_subjects = [&](const ConflictSide& side) {
      return diagnosis.is_subject(shown_name(side.agent));
    };
    if (!visible(conflict->key) ||
        !(diagnosis.concerns(key) || std::ranges::any_of(conflict->sides, is_subjects)) ||
        !diagnosis.admit(Cause::kParkedConflict))
      continue;
    const std::string id = fmt::format("C{}", conflict->id.value());
    Finding finding{Cause::kParkedConflict, conflict->parked_wall_millis};
    finding.blocked.add("key", key);
    finding.on.add("conflict", id);
    finding.text = fmt::format("Key {} has {} competing values, parked as {} for a decision.",
                               quoted_name(key), conflict->sides.size(), id);
    finding.advice = "Compare the sides, and resolve the conflict with one of them.";
    finding.commands = {diagnosis.command("conflict show", id)};
    if (diagnosis.may(Act::kWrite, key) && context.swarm.claims.table().over(key) == nullptr)
      finding.commands.push_back(
          diagnosis.command("conflict resolve", id,
                            shell_option("--if-state", state_of(*conflict)) + ' ' +
                                shell_option("--take", side_name(conflict->sides.size() - 1))));
    diagnosis.add(std::move(finding));
  }
}

void find_missing_voters(Diagnosis& diagnosis) {
  Context& context = diagnosis.context;
  const SwarmState::Shown visible = context.swarm.filter.visible_to(*context.reader.rights);
  for (const Proposal* proposal : context.swarm.proposals.open_proposals()) {
    ++context.scanned;
    const Key key = proposal_key(proposal->id);
    if (!visible(key)) continue;
    bool concerned = diagnosis.concerns(proposal->id) || diagnosis.is_subject(key.value()) ||
                     diagnosis.is_subject(proposal->by.value()) ||
                     std::ranges::count(keys_written(*proposal), Key(diagnosis.subject)) > 0;
    const AgentId subject(diagnosis.subject);
    concerned = concerned || awaits_vote(*proposal, subject);
    Finding finding{Cause::kMissingVoters, proposal->opened_wall_millis};
    if (!concerned ||
        !diagnosis.has_lasted(finding.since_wall_millis, proposal->timeout_millis / 2) ||
        !diagnosis.admit(finding.cause))
      continue;
    for (const auto& [agent, voter] : proposal->electorate)
      if (awaits_vote(*proposal, agent)) finding.on.add("agent", agent.value());
    if (finding.on.count == 0) continue;
    finding.blocked.add("proposal", proposal->id);
    finding.text = fmt::format("Proposal {} waits for the vote{} of {}.", quoted_name(proposal->id),
                               finding.on.count == 1 ? "" : "s", finding.on.listed());
    finding.advice =
        fmt::format("Ask for the missing votes, or cancel it. It closes in {}.",
                    time_left_text(proposal->opened_wall_millis + proposal->timeout_millis -
                                   context.step.wall_millis()));
    context.scanned += proposal->dependencies.size();
    const auto changed = std::ranges::find_if(proposal->dependencies, [&](const Dependency& one) {
      return visible(one.key) && live_version(context.swarm.ledger, one.key) != one.version;
    });
    if (changed != proposal->dependencies.end())
      finding.advice =
          fmt::format("It depends on {}, which has changed, so it would not be applied. Cancel it.",
                      quoted_name(changed->key.value()));
    finding.commands = {diagnosis.command("proposal show", proposal->id)};
    diagnosis.add(std::move(finding));
  }
}

void find_unapplied_proposals(Diagnosis& diagnosis) {
  const Swarm& swarm = diagnosis.context.swarm;
  const SwarmState::Shown visible = swarm.filter.visible_to(*diagnosis.context.reader.rights);
  for (const std::string& id :
       swarm.proposals.closed() | std::views::reverse | std::views::take(kRecentProposals)) {
    const RecordPtr record = swarm.ledger.find(proposal_key(id));
    const Register* const document = register_in(record.get());
    if (document == nullptr || diagnosis.age(record->commit_wall_millis) > kRecentProposalMillis ||
        !visible(proposal_key(id)))
      continue;
    const Json reason = parse_json(member_text(document->bytes, "not_applied")).value_or(Json());
    if (reason.text() == nullptr) continue;
    const Result<Proposal> proposal = recover_proposal(id, document->bytes);
    if (!proposal) continue;
    Finding finding{Cause::kUnappliedProposal, record->commit_wall_millis};
    bool concerned = diagnosis.concerns(id) || diagnosis.is_subject(proposal->by.value());
    for (const Key& key : keys_written(*proposal)) {
      if (!visible(key) || diagnosis.changed_at(key) > finding.since_wall_millis) continue;
      finding.blocked.add("key", key.value());
      concerned = concerned || diagnosis.is_subject(key.value());
    }
    if (!concerned || finding.blocked.count == 0 ||
        !diagnosis.has_lasted(finding.since_wall_millis))
      continue;
    finding.on.add("proposal", id);
    finding.text =
        fmt::format("Proposal {} was approved, but did not write {}: {}.", quoted_name(id),
                    finding.blocked.listed(), printable(*reason.text(), kReasonBytes));
    finding.advice = "Remove the cause, and propose it again.";
    finding.commands = {diagnosis.command("proposal show", id)};
    diagnosis.add(std::move(finding));
  }
}

void find_blocked_rounds(Diagnosis& diagnosis) {
  const Context& context = diagnosis.context;
  for (const Round* round : context.rounds.unfinished(context.reader.swarm))
    find_missing_offers(diagnosis, *round);
  std::map<std::uint64_t, std::vector<const FinishedRound*>> failures;
  std::set<std::uint64_t> succeeded;
  for (const FinishedRound& round : context.swarm.journal.rounds()) {
    if (!has_failed(round)) succeeded.insert(round.scope);
    if (!succeeded.contains(round.scope)) failures[round.scope].push_back(&round);
  }
  for (const auto& [scope, rounds] : failures)
    if (rounds.size() >= kFailuresInARow) report_failed_rounds(diagnosis, rounds);
  for (const auto& [name, record] : context.swarm.schedules.records()) {
    const Status zone = record.schedule ? check_time_zone(record.schedule->time_zone) : Status();
    if (!zone && diagnosis.subject.empty() &&
        diagnosis.may(Act::kRead, std::string(kScheduleKeys) + name))
      diagnosis.add_fact(
          fmt::format("Schedule {} is suspended: {}.", quoted_name(name), zone.error().text));
  }
}

}  // namespace waggle::coord::inspection
