#include "coordinator/rounds/round_settler.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "coordinator/limits.h"
#include "coordinator/offers/offer_results.h"
#include "coordinator/offers/skip_check.h"
#include "coordinator/rounds/round_notes.h"
#include "coordinator/rounds/round_report.h"
#include "crdt/stub.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

// Moves the round past a settled slice of keys. Returns true if it was the last one.
bool advance(Round& round, Settlement& settlement) {
  std::ranges::move(settlement.moved, std::back_inserter(round.settling.moved));
  round.settling.through = std::move(settlement.through);
  return settlement.complete;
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

void RoundSettler::note_write() {
  constexpr Millis kBusyPeriod{5'000};
  busy_until_ = step_.now() + kBusyPeriod;
  group_has_writes_ = true;
}

void RoundSettler::amend_round(DecidedRound& decided) {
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

// A round is one commit if it can be. Otherwise its slices are small while others write, so that
// they wait little. Each slice costs a disk sync, so they are large again once the round is
// overdue.
bool RoundSettler::has_small_slices(const Round& round) const {
  const auto is_long = [this](const MemberAnswer& answer) {
    return answer.list && answer.list->entries.size() > step_.options().round_slice_keys;
  };
  return step_.now() < std::min(busy_until_, round.request.deadline) &&
         (!round.settling.through.empty() || std::ranges::any_of(round.asking.answers, is_long));
}

// A small slice is not smaller than the roster, which each slice has to go through.
Slice RoundSettler::next_slice(const Round& round) const {
  constexpr std::size_t kSmallSliceOffers = 32;
  constexpr std::size_t kSmallSliceKeys = 256;
  const std::size_t keys = step_.options().round_slice_keys;
  if (!has_small_slices(round)) return {keys};
  return {std::min(keys, std::max(kSmallSliceKeys, round.asking.roster.size())),
          std::max(kSmallSliceOffers, 2 * round.asking.roster.size())};
}

// The group's writes have waited for the previous slice, and would also wait for this one. The
// round still gets every other group.
bool RoundSettler::gives_way(Round& round) const {
  round.settling.gave_way = !round.settling.gave_way && group_has_writes_ &&
                            !round.settling.through.empty() && has_small_slices(round);
  return round.settling.gave_way;
}

void RoundSettler::find_joined_offers(Round& round) {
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

void RoundSettler::keep_joined_offers(Round& round) {
  std::shared_ptr<JoinedOffers> joined = std::move(round.settling.joined);
  // The answers may hold a value that was purged meanwhile.
  if (joined && !round.request.dry_run && !round.settling.stopped &&
      round.asking.purges == step_.purges() && joined->finish())
    joined_.put(round.request.swarm, round.asking.scope, std::move(joined));
}

// The round keeps what it has loaded, because the loader holds only a few ancestors.
RecordPtr RoundSettler::load_ancestor(Swarm& swarm, Round& round, const Key& key,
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

Settlement RoundSettler::decide_slice(Swarm& swarm, Round& round, Permit& permit) {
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

bool RoundSettler::settle_slice(Round& round) {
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
  const RightsPtr caller = reporter_.caller_rights(swarm, round);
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
    reporter_.recent().note_commit(round);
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

void RoundSettler::note_early_decision(Swarm& swarm, const Round& round,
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
    decision.keys.push_back({RoundAsker::asked_key(swarm, report.key), detached,
                             settlement.named[settlement.index_of(report.key)].by_silence});
  }
  std::vector<AgentId> missing;
  for (std::size_t place = 0; place < asking.roster.size(); ++place)
    if (!asking.answers[place].list) missing.push_back(asking.roster[place]);
  swarm.early_decisions.add(std::move(decision), missing);
}

void RoundSettler::keep_for_late_answers(Round& round) {
  std::vector<Round::Left> keys = std::exchange(round.settling.left, {});
  if (keys.empty()) return;
  for (Round::Left& left : keys)
    left.until = step_.now() + Millis{step_.policy(left.key.value()).amend_millis};
  rounds_.keep({round, std::move(keys)});
}

}  // namespace waggle::coord
