// Finds the rounds that are over, and decides their keys.

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/offers/share_handover.h"
#include "coordinator/rounds/round_keys.h"
#include "coordinator/rounds/round_survey.h"
#include "coordinator/rounds/rounds.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {
namespace {

// Of a record beside key and value: who offered it, who wrote it, its receipt.
constexpr std::size_t kRecordOverhead = 384;

// The version that a key had when the round was asked. One that was written or deleted since, even
// several times, can't be named by it and counts as moved; so does one that may have been forgotten
// since, by a clear or a compaction.
Revision asked_version(const Round& round, const Record* present, Revision floor) {
  const Revision moved(limits::kNumberMax);
  if (present == nullptr) return floor > round.asking.head ? moved : Revision{};
  if (present->version > round.asking.head) return moved;
  return present->live() ? present->version : Revision{};
}

// Of the key that was settled last.
std::map<AgentId, RoundInput> merged_offers(const Settlement& settlement, const Key& key) {
  std::map<AgentId, RoundInput> merged;
  if (settlement.weighed.empty()) return merged;
  if (const Settlement::Weighed& last = settlement.weighed.back(); last.key == key && last.merges)
    for (const RoundInput& input : last.inputs) merged.emplace(input.agent, input);
  return merged;
}

// An offer can be spent after its answer has arrived: by its author's write, or by another round's
// early decision or amendment. A report gives way to its author's write during the round.
void leave_out_spent(const Round& round, const coord::SpentOffers& offers,
                     const Settlement::Named& named, RoundQuestion& question) {
  const bool is_written =
      question.present != nullptr && question.present->version > round.asking.head;
  for (std::size_t i = 0; i < named.words.size(); ++i) {
    const auto& [member, entry] = named.words[i];
    const Offer& offer = entry->answer->offer;
    const bool is_report = entry->stamped_by_round;
    const Hlc id = is_report ? offer.basis.since : offer.id();
    if (id == Hlc{} || (is_report && !is_written)) continue;
    const auto* spent = offers.last(round.process_of(member), named.key);
    if (spent != nullptr && spent->covers(id) && spent->round != round.id &&
        (!is_report || spent->outcome.version > round.asking.head))
      question.answers[i].kind = AnswerKind::kBehind;
  }
}

// A quorum or a person must not decide without an answer that could change the result.
bool decides_key(const RoundDecision& decision, const Policy& policy) {
  switch (decision.outcome) {
    case RoundOutcome::kPartial:
      return decision.commit || (policy.strategy != Strategy::kQuorum && !decision.park);
    case RoundOutcome::kMoved:
    case RoundOutcome::kNoQuorum:
    case RoundOutcome::kTimeout:
      return false;
    default:
      return true;
  }
}

// Receipts are limited, so those of idle rounds would push out the ones that explain a value.
bool needs_receipt(const RoundQuestion& question, const RoundDecision& decision,
                   const Record* present) {
  if (decision.commit || decision.park) return true;
  const Register* const current = register_in(present);
  if (current == nullptr && present != nullptr && present->live())
    return present->merge_state ? decision.merge_state.shares != present->merge_state->shares
                                : !decision.merge_state.shares.empty();
  return std::ranges::any_of(question.answers, [current](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer && !input.repeats &&
           (current == nullptr || *current != input.offer.value);
  });
}

std::string standing_text(const RoundQuestion& question) {
  const auto count = std::ranges::count_if(question.answers, [&](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer && input.offer.value != *register_in(question.present);
  });
  if (count == 0) return {};
  return fmt::format("{} offer{} too few votes, and will count again", count,
                     count == 1 ? " has" : "s have");
}

}  // namespace

std::size_t Settlement::Put::size() const {
  return kRecordOverhead + size_of(value) + key.value().size();
}

bool Settlement::Weighed::parks(std::size_t input) const {
  return park && (disputed.empty() ? !std::ranges::binary_search(repeated, input)
                                   : std::ranges::binary_search(disputed, input));
}

std::size_t Settlement::index_of(const Key& key) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(named, key, {}, &Named::key) -
                                  named.begin());
}

std::map<std::string_view, Reason> Settlement::refusals_of(const Key& key) const {
  std::map<std::string_view, Reason> reasons;
  if (const auto offers = unused.find(key); offers != unused.end())
    for (const UnusedOffer& offer : offers->second)
      reasons.emplace(offer.agent.value(), offer.reason);
  return reasons;
}

bool Settlement::includes_offers(const Named& key) const {
  return (key.skipped.total() > 0 || joined.contains(key.key)) && !unused.contains(key.key) &&
         key.decided && key.left_out.empty();
}

std::vector<RoundId> Rounds::over(Instant now, const SwarmState& state,
                                  const coord::LastOffers& last) {
  std::vector<RoundId> over;
  for (auto& [id, round] : open_) {
    if (round.request.swarm != state.id() || round.is_blocked()) continue;
    if (round.lacks_offers() && now < round.request.deadline) continue;
    if (!round.is_settling() && now >= round.request.deadline)
      round.phase = Round::Phase::kSettlingLate;
    else if (!round.is_settling() && has_enough_answers(round, now, state, last))
      round.phase = Round::Phase::kSettlingEarly;
    if (round.is_settling()) over.push_back(id);
  }
  return over;
}

bool Rounds::has_enough_answers(Round& round, Instant now, const SwarmState& state,
                                const coord::LastOffers& notes) const {
  Round::Asking& asking = round.asking;
  if (asking.answered + asking.failed.size() == asking.roster.size()) return true;
  // A missing member may still name a key.
  if (round.request.all || asking.answered == 0) return false;
  if (const auto& last = asking.unsettled;
      last && (asking.answered < last->answers || now < last->recount_at) &&
      asked_version(round, state.find(last->key).get(), state.floor()) == last->version)
    return false;
  asking.unsettled = find_unsettled(round, state, notes);
  if (asking.unsettled) asking.unsettled->recount_at = now + round.recount_pause();
  return !asking.unsettled;
}

std::optional<Round::Unsettled> Rounds::find_unsettled(const Round& round, const SwarmState& state,
                                                       const coord::LastOffers& notes) const {
  Survey survey(round, policies_, InstanceVotes::Silent::kAwaited);
  std::optional<AnswerMerge> merge;
  for (const AskedKey& asked : round.asking.keys) {
    const RecordPtr present = state.find(asked.key);
    const Revision version = asked_version(round, present.get(), state.floor());
    const Strategy strategy = survey.policy_of(asked.key).strategy;
    // Any missing offer may be the latest, or add to a join, whatever the others say.
    if (present && present->live() &&
        (type_of(*present->value) != ValueType::kRegister || strategy == Strategy::kLww))
      return Round::Unsettled{asked.key, version, round.asking.answered + 1};
    if (!merge) merge = round.merge_answers();
    // Only votes are counted by their values.
    const bool is_vote = strategy == Strategy::kQuorum;
    RoundQuestion question =
        survey.question(take_entries(round, *merge, asked.key), version, present.get(), is_vote);
    if (is_vote) {
      std::vector<TrackedOffer> tracked =
          recognize_repeats({asked.key, notes, round.asking.hlc, false}, question);
      leave_out_repeats(tracked, question);
    }
    const std::size_t needed = answers_needed(question);
    if (needed > 0) return Round::Unsettled{asked.key, version, round.asking.answered + needed};
  }
  return std::nullopt;
}

Settlement Rounds::settle(const Round& round, const SettleContext& context, Slice slice,
                          const JoinedOffers* joined) const {
  const SwarmState& state = context.state;
  Settlement settlement;
  Survey survey(round, policies_);
  std::size_t bytes = 0;
  std::size_t offers = 0;
  RoundKeys keys(round, joined);
  const auto settle_one = [&](const Key& key) {
    const RecordPtr present = state.find(key);
    Settlement::Named& named = settlement.named.emplace_back(keys.take(key, present.get()));
    // Nothing has changed for this key, and no missing answer can affect it.
    if (named.words.empty() && named.skipped.total() > 0 &&
        round.asking.answered == round.asking.roster.size()) {
      KeyReport& report = settlement.reports.emplace_back();
      report.key = key;
      report.strategy = to_text(Strategy::kCrdt);
      report.version = present->version;
      return survey.count_answers(named.skipped, report);
    }
    offers += named.words.size();
    const Asked asked{key, asked_version(round, present.get(), state.floor()), present,
                      state.head().next(), named};
    const std::size_t puts = settlement.puts.size();
    settle_key(survey, asked, context, settlement);
    if (settlement.puts.size() > puts) bytes += settlement.puts.back().size();
    const bool moved = !settlement.moved.empty() && settlement.moved.back() == key;
    if (!moved && round.asking.answered < round.asking.roster.size() &&
        policies_.of(key.value()).amend_millis > 0)
      settlement.amendable.push_back(
          {key, asked.version, present, {}, {}, {}, merged_offers(settlement, key)});
  };
  const Key* key = keys.next();
  for (; key != nullptr && settlement.named.size() < slice.keys && offers < slice.offers &&
         bytes < limits::kCommitBytes;
       key = keys.next())
    settle_one(*key);
  settlement.through =
      settlement.named.empty() ? round.settling.through : settlement.named.back().key;
  settlement.complete = key == nullptr;
  return settlement;
}

void Rounds::settle_key(Survey& survey, const Asked& asked, const SettleContext& context,
                        Settlement& settlement) const {
  const History& history = context.history;
  const Key& key = asked.key;
  const RecordPtr& present = asked.present;
  RoundQuestion q = survey.question(asked.named, asked.version, present.get());
  q.history = [&](Revision version) { return history.at(key, version); };
  q.next = asked.next;
  q.deletions_known = true;
  if (context.check) q.check = std::bind_front(context.check, key);
  Settlement::Named& named = asked.named;
  const Hlc round_time = survey.round().asking.hlc;
  const bool is_amendment = asked.amended != nullptr;
  if (context.last != nullptr)
    named.tracked = recognize_repeats({key, *context.last, round_time, is_amendment}, q);
  resolve_offer_bases(
      {key, present, round_time, history, context.state.row(), context.load, is_amendment}, q);
  if (survey.round().settling.pending_ancestors > 0) return;
  leave_out_repeats(named.tracked, q);
  for (RoundInput& input :
       asked.amended != nullptr ? std::span(q.answers) : std::span<RoundInput>())
    if (const auto first = asked.amended->merged.find(input.agent);
        first != asked.amended->merged.end())
      input = first->second;
  if (context.spent != nullptr) leave_out_spent(survey.round(), *context.spent, named, q);
  for (std::size_t i = 0; i < named.words.size(); ++i)
    if (q.answers[i].kind != named.words[i].entry->answer->kind) named.left_out.push_back(i);
  const RecordPtr handed_over = hand_over_shares(present.get(), q.answers);
  if (handed_over) q.present = handed_over.get();
  RoundDecision decision = context.jobs != nullptr ? context.jobs->decide(key, q) : decide(q);
  // The rule makes the round store the shares' new names, even if no total has changed.
  if (handed_over && present->live() && decision.joined && decision.rule.empty())
    decision.rule = fmt::format("crdt({})", to_text(type_of(*present->value)));
  named.by_silence = decision.by_silence && q.policy->strategy == Strategy::kQuorum;
  if (named.by_silence) decision.text = standing_text(q);
  named.decided = decides_key(decision, *q.policy);
  named.merged = std::move(decision.merged);
  const bool skips = asked.named.skipped.total() > 0;
  if (skips) decision.joined = true;
  if (q.roster == 0) decision.outcome = RoundOutcome::kNoAgents;
  if (decision.outcome == RoundOutcome::kMoved &&
      survey.round().attempt == Round::Attempt::kFirst) {
    settlement.moved.push_back(key);
    return named.tracked.clear();
  }
  KeyReport report;
  report.key = key;
  report.outcome = decision.outcome;
  report.text = std::move(decision.text);
  report.strategy = to_text(decision.joined ? Strategy::kCrdt : q.policy->strategy);
  if (decision.joined) settlement.joined.insert(key);
  if (!decision.unused.empty()) settlement.unused[key] = std::move(decision.unused);
  report.version = present && present->live() ? present->version : Revision{};
  for (const RoundInput& input : q.answers) add_answers(report, input.kind, 1);
  for (const auto& [kind, others] : q.others) add_answers(report, kind, others.members);
  if (decision.winner) report.winner = q.answers[*decision.winner].agent;
  const std::size_t unused = settlement.unused.contains(key) ? settlement.unused[key].size() : 0;
  const Register* const current = register_in(present.get());
  const auto confirms = [&](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer && current != nullptr && *current == input.offer.value;
  };
  const bool confirmed =
      present && present->live() && !decision.park && (report.offers > unused || unused == 0) &&
      ((decision.joined && report.offers > unused) || std::ranges::any_of(q.answers, confirms));
  if (decision.commit && decision.winner) {
    const Offer& offer = q.answers[*decision.winner].offer;
    // A merge that comes to what was offered holds what stood as well.
    const bool merged = present && (decision.joined || q.policy->uses(Strategy::kMerge));
    settlement.puts.push_back({key,
                               offer.value,
                               merged ? std::max(offer.stamp(), present->hlc) : offer.stamp(),
                               report.winner,
                               {}});
  } else if (decision.commit) {
    Hlc greatest = present ? present->hlc : Hlc{};
    if (skips) greatest = std::max(greatest, survey.round().asking.hlc);
    for (const RoundInput& input : q.answers) greatest = std::max(greatest, input.offer.stamp());
    settlement.puts.push_back({key, *std::move(decision.made), greatest, {}, {}});
  } else if (confirmed && q.policy->vote_permille == 0 &&
             (q.policy->live_millis || ttl_millis_of(present->metadata))) {
    // Like a repeated write, a repeated offer renews the time to live.
    settlement.puts.push_back({key, *present->value, present->hlc, report.winner, {}});
  }
  if (!decision.rule.empty()) {
    Settlement::Weighed weighed;
    weighed.key = key;
    if (handed_over) weighed.stood = handed_over;
    weighed.needs_receipt = needs_receipt(q, decision, present.get());
    weighed.rule = std::move(decision.rule);
    weighed.inputs = std::move(q.answers);
    weighed.repeated = std::move(decision.repeated);
    weighed.park = decision.park && decision.outcome == RoundOutcome::kParked;
    weighed.disputed = std::move(decision.disputed);
    weighed.order = std::move(decision.order);
    for (std::size_t i = 0; weighed.park && i < weighed.inputs.size(); ++i)
      if (weighed.parks(i)) named.parked.push_back(i);
    weighed.merges = q.policy->uses(Strategy::kMerge);
    weighed.merge_state = share_state(std::move(decision.merge_state));
    if (decision.joined) weighed.merged_at = asked.next;
    if (q.policy->uses(Strategy::kQuorum)) {
      weighed.electorate = q.electorate;
      for (const auto& [kind, others] : q.others) weighed.same += others.votes;
      for (const RoundInput& input : weighed.inputs)
        weighed.weights.push_back(q.policy->weight_of(input.agent));
    }
    settlement.weighed.push_back(std::move(weighed));
  }
  settlement.reports.push_back(std::move(report));
}

}  // namespace waggle
