// RoundService: commits what a round has decided, and reports to its caller.

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/offers/offer_results.h"
#include "coordinator/offers/skip_check.h"
#include "coordinator/rounds/round_notes.h"
#include "coordinator/rounds/round_report.h"
#include "coordinator/rounds/round_service.h"
#include "crdt/stub.h"

namespace waggle::coord {
namespace {

// Moves the round past a settled slice of keys. Returns true if it was the last one.
bool advance(Round& round, Settlement& settlement) {
  std::ranges::move(settlement.moved, std::back_inserter(round.settling.moved));
  round.settling.through = std::move(settlement.through);
  return settlement.complete;
}

// The number of members that offered a value for one of the keys, which are sorted.
std::uint32_t members_offering(const Round& round, const std::vector<Key>& keys) {
  std::set<AgentId> members;
  AnswerMerge merge = round.merge_answers();
  for (const Key& key : keys)
    for (const Word& word : merge.take(key))
      if (word.entry->is_offer()) members.insert(round.voter(round.asking.roster[word.member]));
  return static_cast<std::uint32_t>(members.size());
}

// A refusal or a claim can affect every offer for a key. Returns true if some of those were
// skipped; they are not skipped when the slice is settled again.
bool reopen_skipped_offers(Round& round, const Settlement& settlement) {
  bool any = false;
  for (const Settlement::Named& named : settlement.named) {
    if (named.skipped.total() == 0 || settlement.includes_offers(named)) continue;
    round.settling.joined->reopen(named.key);
    any = true;
  }
  return any;
}

// Reports the keys that the interrupted round has committed as this one's.
void credit_interrupted(const Ledger& ledger, RoundId interrupted, Settlement& settlement) {
  for (KeyReport& report : settlement.reports)
    if (const RecordPtr record = ledger.find(report.key);
        report.outcome == RoundOutcome::kUnchanged && record &&
        record->writer.seq.value() == interrupted.value())
      report.outcome = RoundOutcome::kResolved;
}

std::optional<Outcome> check_room(Swarm& swarm, const Settlement& settlement) {
  if (!swarm.ledger.capacity().is_short()) return std::nullopt;
  std::vector<Candidate> changes;
  changes.reserve(settlement.puts.size());
  for (const Settlement::Put& put : settlement.puts)
    changes.push_back(Candidate::of(put.key, put.value));
  return swarm.ledger.check_room(swarm.gate.added_bytes(changes));
}

}  // namespace

void RoundService::amend_round(DecidedRound& decided) {
  constexpr std::int64_t kRecountsPerAmendment = 4;  // by their cost
  decided.amend_at =
      step_.now() + Millis{kRecountsPerAmendment * decided.round.recount_pause().count};
  if (swarms_.peek(decided.round.request.swarm) == nullptr) return decided.late.clear();
  Swarm& swarm = *swarms_.find(decided.round.request.swarm);
  Settlement settlement = rounds_.amend(decided, {swarm.ledger.state(), swarm.ledger.history(),
                                                  &swarm.last_offers, &swarm.spent_offers});
  decided.late.clear();
  const Permit permit = swarm.committer.admit(settlement);
  const bool is_possible = !check_room(swarm, settlement);
  step_.count(is_possible && !settlement.puts.empty() ? "rounds_amended" : "late_round_answers");
  if (!is_possible) return;
  const std::map<Key, Revision> versions =
      swarm.committer.commit(decided.round.id, settlement, permit);
  for (Round::Left& left : decided.keys)
    if (const auto version = versions.find(left.key); version != versions.end())
      left.version = version->second;
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    Round::Left& left = *std::ranges::lower_bound(decided.keys, weighed.key, {}, &Round::Left::key);
    if (const RecordPtr current = swarm.ledger.find(weighed.key);
        current && current->merge_state != weighed.merge_state && !versions.contains(weighed.key))
      swarm.committer.record_unchanged(decided.round.id, weighed, *current);
    if (weighed.merges)
      for (const RoundInput& input : weighed.inputs) left.merged.try_emplace(input.agent, input);
    swarm.committer.remember_offers(settlement, weighed);
  }
  note_last_offers(
      {step_, swarm.ledger, swarm.last_offers, decided.round, settlement, /*is_amendment=*/true});
  OfferResults results(swarm, decided.round, settlement, OfferResults::Kind::kAmendment);
  for (const Settlement::Named& named : settlement.named) results.add(named);
  results.send(step_);
}

bool RoundService::lost_offering_member(const Round& round) const {
  return std::ranges::any_of(round.asking.offering, [&](const AgentId& member) {
    return step_.sessions().holder(round.request.swarm, member) == nullptr;
  });
}

void RoundService::report_too_few_offers(Round& round) {
  step_.count("rounds_short_of_offers");
  std::string text =
      fmt::format("too few offers: {} of the required {} members offered within {} ms; {}",
                  round.voters_offering(), round.request.min_offers,
                  (round.request.deadline - round.request.started).count,
                  round.result.reports.empty() && !round.result.committed
                      ? "nothing was committed, and the offers remain"
                      : "the keys that were still open were not settled");
  if (!round.result.refused.empty())
    text += fmt::format("{}was refused: {}", kOfferProblemText,
                        round.result.refused.begin()->second.offers.begin()->second.text);
  else if (!round.result.unusable.empty())
    text += fmt::format("{}could not be used: {}", kOfferProblemText, round.result.unusable);
  report(round, RoundOutcome::kNoQuorum, Code::kCommitted, std::move(text));
}

void RoundService::on_job_done(const JobPtr& job) {
  for (Round* round : rounds_.unfinished())
    if (round->settling.jobs.wanted == job)
      round->settling.jobs.finished.push_back(std::exchange(round->settling.jobs.wanted, nullptr));
}

void RoundService::conclude_finished() {
  for (DecidedRound* decided : rounds_.due_amendments(step_.now())) amend_round(*decided);
  for (Round& round : rounds_.starved(step_.now())) {
    if (round.request.poll_at)
      report_too_few_offers(round);
    else
      report(round, RoundOutcome::kTimeout, Code::kCommitted,
             "the round timed out waiting for other rounds on the same keys");
  }
  for (const RoundId id : rounds_.done_waiting()) ask_after_wait(id);
  for (const SwarmId& id : rounds_.swarms_with_rounds()) {
    const Swarm& swarm = *swarms_.find(id);
    for (const RoundId round : rounds_.over(step_.now(), swarm.ledger.state(), swarm.last_offers))
      conclude(round);
  }
  group_has_writes_ = false;
}

void RoundService::conclude(RoundId id) {
  if (rounds_.find(id)->lacks_offers()) {
    Round abandoned = rounds_.take(id);
    return report_too_few_offers(abandoned);
  }
  if (const Round& round = *rounds_.find(id); round.settling.through.empty() &&
                                              round.settling.jobs.finished.empty() &&
                                              lost_offering_member(round))
    return ask_after_wait(id);
  if (gives_way(*rounds_.find(id)) || !settle_slice(*rounds_.find(id))) return;
  Round round = rounds_.take(id);
  keep_joined_offers(round);
  Swarm& swarm = *swarms_.find(round.request.swarm);
  std::map<AgentId, MemberAnswer> belated = std::exchange(round.settling.belated, {});
  keep_for_late_answers(round);
  report_or_ask_again(std::move(round));
  for (auto& [agent, answer] : belated) on_belated_answer(id, swarm, agent, std::move(answer));
}

// A round is one commit if it can be. Otherwise its slices are small while others write, so that
// they wait little. Each slice costs a disk sync, so they are large again once the round is
// overdue.
bool RoundService::has_small_slices(const Round& round) const {
  const auto is_long = [this](const MemberAnswer& answer) {
    return answer.list && answer.list->entries.size() > step_.options().round_slice_keys;
  };
  return step_.now() < std::min(busy_until_, round.request.deadline) &&
         (!round.settling.through.empty() || std::ranges::any_of(round.asking.answers, is_long));
}

// A small slice is not smaller than the roster, which each slice has to go through.
Slice RoundService::next_slice(const Round& round) const {
  constexpr std::size_t kSmallSliceOffers = 32;
  constexpr std::size_t kSmallSliceKeys = 256;
  const std::size_t keys = step_.options().round_slice_keys;
  if (!has_small_slices(round)) return {keys};
  return {std::min(keys, std::max(kSmallSliceKeys, round.asking.roster.size())),
          std::max(kSmallSliceOffers, 2 * round.asking.roster.size())};
}

// The group's writes have waited for the previous slice, and would also wait for this one. The
// round still gets every other group.
bool RoundService::gives_way(Round& round) const {
  round.settling.gave_way = !round.settling.gave_way && group_has_writes_ &&
                            !round.settling.through.empty() && has_small_slices(round);
  return round.settling.gave_way;
}

void RoundService::find_joined_offers(Round& round) {
  const auto has_repeatable = [](const MemberAnswer& answer) {
    return answer.list && std::ranges::any_of(answer.list->entries, &ListedAnswer::repeatable);
  };
  if (std::ranges::none_of(round.asking.answers, has_repeatable)) return;
  std::vector<JoinedOffers::Member> members;
  members.reserve(round.asking.roster.size());
  for (std::size_t place = 0; place < round.asking.roster.size(); ++place) {
    const auto rights = round.asking.restricted.find(round.asking.roster[place]);
    members.push_back({round.asking.roster[place], round.asking.answers[place],
                       rights != round.asking.restricted.end() ? rights->second : nullptr});
  }
  round.settling.joined =
      joined_.get(round.request.swarm, round.asking.scope, !round.request.dry_run);
  round.settling.joined->compare(std::move(members));
}

void RoundService::keep_joined_offers(Round& round) {
  std::shared_ptr<JoinedOffers> joined = std::move(round.settling.joined);
  // The answers may hold a value that was purged meanwhile.
  if (joined && !round.request.dry_run && !round.settling.stopped &&
      round.asking.purges == step_.purges() && joined->finish())
    joined_.put(round.request.swarm, round.asking.scope, std::move(joined));
}

// The round keeps what it has loaded, because the loader holds only a few ancestors.
RecordPtr RoundService::load_ancestor(Swarm& swarm, Round& round, const Key& key,
                                      const Author& author) const {
  Round::Settling& settling = round.settling;
  if (const auto found = settling.ancestors.find({key, author.agent});
      found != settling.ancestors.end())
    return found->second;
  // Each commit of the author cancels its load, so the wait needs an end.
  constexpr Millis kLoadTime{10'000};
  if (step_.now() > round.request.deadline + kLoadTime || !step_.options().has_log ||
      swarm.ledger.history_depth(key) == 0 ||
      settling.ancestors.size() >= limits::kRoundAncestors ||
      settling.ancestor_bytes >= History::kBytesMax ||
      settling.pending_ancestors == AncestorLoader::kLoadsAtOnce)
    return nullptr;
  const std::optional<RecordPtr> loaded = swarm.ancestors.load(key, author);
  if (!loaded) {
    ++settling.pending_ancestors;
    return nullptr;
  }
  if (*loaded) settling.ancestor_bytes += kept_bytes(**loaded);
  return settling.ancestors[{key, author.agent}] = *loaded;
}

void RoundService::on_ancestor_loaded() {
  for (Round* round : rounds_.unfinished()) round->settling.pending_ancestors = 0;
}

Settlement RoundService::decide_slice(Swarm& swarm, Round& round, Permit& permit) {
  SettleContext context{swarm.ledger.state(), swarm.ledger.history(), &swarm.last_offers,
                        &swarm.spent_offers};
  const auto settle = [&](Slice slice, const JoinedOffers* joined) {
    return rounds_.settle(round, context, slice, joined);
  };
  if (round.settling.through.empty() && !round.settling.joined) find_joined_offers(round);
  Settlement settlement;
  context.jobs = &swarm.jobs;
  context.load = [&](const Key& key, const Author& author) {
    return load_ancestor(swarm, round, key, author);
  };
  swarm.jobs.set_write(&round.settling.jobs);
  for (bool again = true; again;) {
    settlement = settle(next_slice(round), round.settling.joined.get());
    if (!round.is_blocked()) permit = swarm.committer.admit(settlement);
    // A further pass has other inputs than the jobs had.
    swarm.jobs.set_write(nullptr);
    if (round.is_blocked()) return settlement;
    again = reopen_skipped_offers(round, settlement);
    // Only a refusal makes it worth checking the offers one by one.
    if (settlement.refused && !context.check) {
      context.check = std::bind_front(&RoundCommitter::check_value, &swarm.committer);
      again = true;
    }
  }
  if (!round.settling.joined) return settlement;
  if (step_.options().check_rounds) {
    const Slice same{settlement.named.size()};
    check_same_decisions(settle(same, round.settling.joined.get()), settle(same, nullptr));
  }
  std::uint64_t skipped = 0;
  for (const Settlement::Named& named : settlement.named) skipped += named.skipped.total();
  if (skipped > 0) step_.count("round_offers_skipped", skipped);
  return settlement;
}

bool RoundService::settle_slice(Round& round) {
  Swarm& swarm = *swarms_.find(round.request.swarm);
  Permit permit;
  Settlement settlement = decide_slice(swarm, round, permit);
  if (round.settling.jobs.wanted) {
    step_.count("jobs");
    step_.start(round.settling.jobs.wanted);
  }
  if (round.is_blocked()) return false;
  round.settling.jobs = {};
  round.settling.ancestors.clear();
  round.settling.ancestor_bytes = 0;
  const RightsPtr caller = caller_rights(swarm, round);
  if (round.request.dry_run) {
    add_key_reports(round, settlement, {}, swarm.filter.visible_to(*caller));
    return advance(round, settlement);
  }
  // Losing offers leave receipts, so even a round without a commit writes to the store.
  const bool has_receipts =
      std::ranges::any_of(settlement.weighed, &Settlement::Weighed::needs_receipt);
  if (!settlement.puts.empty() || has_receipts)
    if (std::optional<Outcome> later = check_room(swarm, settlement)) {
      round.settling.stopped = Error{later->code, std::move(later->text)};
      return true;
    }

  const std::map<Key, Revision> versions = swarm.committer.commit(round.id, settlement, permit);
  round.result.weighed = round.result.weighed || has_receipts;
  if (!versions.empty() && !std::exchange(round.result.committed, true))
    reports_.note_commit(round);
  // Record the decisions that did not change a value.
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    const bool committed = versions.contains(weighed.key);
    if (committed && !weighed.park) continue;
    const RecordPtr current = swarm.ledger.find(weighed.key);
    if (weighed.park && !swarm.committer.park_offers(round.id, settlement, weighed, current.get()))
      continue;
    if (current && !committed && (weighed.needs_receipt || step_.writable()))
      swarm.committer.record_unchanged(round.id, weighed, *current);
  }
  if (step_.writable()) {
    for (const Settlement::Weighed& weighed : settlement.weighed)
      swarm.committer.remember_offers(settlement, weighed);
    note_last_offers(
        {step_, swarm.ledger, swarm.last_offers, round, settlement, /*is_amendment=*/false});
  }
  note_early_decision(swarm, round, settlement);
  if (round.result.interrupted)
    credit_interrupted(swarm.ledger, round.result.interrupted, settlement);
  add_key_reports(round, settlement, versions, swarm.filter.visible_to(*caller));
  settlement.weighed.clear();  // its copies of the offers make room for the results

  OfferResults results(swarm, round, settlement, OfferResults::Kind::kSlice);
  for (const Settlement::Named& named : settlement.named) {
    const RecordPtr merged = results.add(named);
    if (round.settling.joined)
      round.settling.joined->note(named.key, named.words, named.skipped, merged.get(),
                                  step_.policy(named.key.value()));
  }
  results.send(step_);
  if (round.asking.answered < round.asking.roster.size())
    for (Round::Left& left : settlement.amendable) {
      if (const RecordPtr now = swarm.ledger.find(left.key)) left.version = now->version;
      left.head = swarm.ledger.head();
      round.settling.left.push_back(std::move(left));
    }
  return advance(round, settlement);
}

void RoundService::note_early_decision(Swarm& swarm, const Round& round,
                                       const Settlement& settlement) {
  const Round::Asking& asking = round.asking;
  if (round.phase != Round::Phase::kSettlingEarly || round.request.all ||
      asking.answered == asking.roster.size())
    return;
  EarlyDecisions::Decision decision{
      round.id, asking.head, asking.hlc, HlcClock().tick(step_.wall_millis()), {}};
  for (const KeyReport& report : settlement.reports) {
    if (exit_code(report.outcome) != 0 && report.outcome != RoundOutcome::kRejected) continue;
    const bool detached = stub_of(register_in(swarm.ledger.find(report.key).get())).has_value();
    decision.keys.push_back({asked_key(swarm, report.key), detached,
                             settlement.named[settlement.index_of(report.key)].by_silence});
  }
  std::vector<AgentId> missing;
  for (std::size_t place = 0; place < asking.roster.size(); ++place)
    if (!asking.answers[place].list) missing.push_back(asking.roster[place]);
  swarm.early_decisions.add(std::move(decision), missing);
}

void RoundService::report_or_ask_again(Round&& round) {
  const Swarm& swarm = *swarms_.find(round.request.swarm);
  // In a round over all keys, more may have changed than one request can name.
  const bool time_left = step_.now() < round.request.deadline && !round.settling.stopped;
  const std::size_t asked_again =
      time_left ? std::min(round.settling.moved.size(), limits::kRoundKeys) : 0;
  for (std::size_t i = asked_again; i < round.settling.moved.size(); ++i) {
    const Key& key = round.settling.moved[i];
    KeyReport moved;
    moved.key = key;
    moved.outcome = RoundOutcome::kMoved;
    moved.strategy = to_text(step_.policy(key.value()).strategy);
    if (const RecordPtr record = swarm.ledger.find(key); record && record->live())
      moved.version = record->version;
    round.result.reports.push_back(std::move(moved));
  }
  if (asked_again > 0) {
    round.settling.moved.resize(asked_again);
    // The offers for these keys counted towards the minimum, so they must still be there.
    if (round.request.min_offers > 0)
      round.request.min_offers =
          std::min(round.request.min_offers, members_offering(round, round.settling.moved));
    round.attempt = Round::Attempt::kMovedKeys;
    round.request.all = false;
    round.request.wanted = std::move(round.settling.moved);
    step_.count("rounds_asked_again");
    to_ask_again_.push_back(std::move(round));
    return;
  }
  redact_reports(round);
  const Error stopped = round.settling.stopped.value_or(Error{Code::kCommitted, {}});
  report(round, worst_outcome(round), stopped.code, stopped.text);
}

void RoundService::keep_for_late_answers(Round& round) {
  std::vector<Round::Left> keys = std::exchange(round.settling.left, {});
  if (keys.empty()) return;
  for (Round::Left& left : keys)
    left.until = step_.now() + Millis{step_.policy(left.key.value()).amend_millis};
  rounds_.keep({round, std::move(keys)});
}

RightsPtr RoundService::caller_rights(const Swarm& swarm, const Round& round) const {
  if (round.request.schedule) return Rights::all();
  // Use the rights of the session that has the caller's connection now.
  const Session* const session = step_.sessions().by_peer(round.request.caller);
  return session != nullptr && session->swarm == round.request.swarm ? session->rights
                                                                     : swarm.filter.public_rights();
}

void RoundService::redact_reports(Round& round) {
  const Swarm* const swarm = swarms_.find(round.request.swarm);
  if (swarm == nullptr || round.request.schedule) return;
  const RightsPtr rights = caller_rights(*swarm, round);
  redact_key_reports(round.result.reports, swarm->filter.visible_to(*rights), round.request.named);
}

void RoundService::report(Round& round, RoundOutcome outcome, Code code, std::string text) {
  SyncReport report;
  report.session = round.request.caller_session;
  report.request = round.request.call.request;
  report.round = round.id;
  report.outcome = outcome;
  report.code = code;
  report.text = std::move(text);
  Swarm* const swarm = swarms_.find(round.request.swarm);
  // A caller does not learn of a commit that may be in keys which it cannot read.
  if (round.result.committed && outcome == RoundOutcome::kUnchanged && swarm != nullptr &&
      !swarm->filter.visible_to(*caller_rights(*swarm, round)))
    report.outcome = RoundOutcome::kResolved;
  if (round.result.interrupted)
    add_text(report, "some keys were already settled before the coordinator restarted");
  else if (!report.text.empty() && (round.result.committed || !round.settling.through.empty()))
    add_text(report, "some keys were already settled");
  if (swarm != nullptr) report.head = swarm->ledger.head();
  report.elapsed_millis = (step_.now() - round.request.started).count;
  if (round.id) step_.round_durations().observe(report.elapsed_millis * 1000);
  redact_reports(round);
  describe_round(round, report);
  if (!report.missing.empty()) step_.count("rounds_incomplete");
  // A round that is decided early, for example by a quorum, does not need the missing answers.
  if (!report.missing.empty() && step_.now() >= round.request.deadline)
    step_.count("rounds_timed_out");
  step_.count("rounds_reported");
  if (swarm != nullptr) swarm->journal.record(round, report, step_.wall_millis());
  if (round.request.schedule)
    return scheduler_.finish(*round.request.schedule, report, step_.now(), step_.wall_millis());
  abridge_members(report);
  const MessagePtr message = make_message(std::move(report));
  if (round.id || round.request.poll_at) reports_.add(round, message);
  step_.send(round.request.caller, message);
}

}  // namespace waggle::coord
