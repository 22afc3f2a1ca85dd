#include "coordinator/rounds/round_service.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "coordinator/rounds/joined_offers.h"
#include "coordinator/rounds/offer_results.h"
#include "coordinator/rounds/round_report.h"
#include "coordinator/rounds/round_request.h"
#include "protocol/shape.h"

namespace waggle::coord {
namespace {

// Moves the round past a settled slice of keys. Returns true if it was the last one.
bool advance(Round& round, Settlement& settlement) {
  std::ranges::move(settlement.moved, std::back_inserter(round.moved));
  round.through = std::move(settlement.through);
  return settlement.complete;
}

// Polls become rarer as the wait or the roster grows, and more frequent again near the deadline.
Instant next_poll(const Round& round, Instant now) {
  constexpr std::int64_t kShortestMillis = 25;
  constexpr std::int64_t kLongestMillis = 1'000;
  const std::int64_t relaxed =
      std::min({(now - round.started).count / 8, (round.deadline - now).count / 2, kLongestMillis});
  const std::int64_t shortest =
      std::min<std::int64_t>(kShortestMillis + std::ssize(round.roster), kLongestMillis);
  return now + Millis{std::max(relaxed, shortest)};
}

// The number of members that offered a value for one of the keys, which are sorted.
std::uint32_t members_offering(const Round& round, const std::vector<Key>& keys) {
  std::set<AgentId> members;
  AnswerMerge merge = round.merge_answers();
  for (const Key& key : keys)
    for (const Word& word : merge.take(key))
      if (word.entry->is_offer()) members.insert(round.voter(round.roster[word.member]));
  return static_cast<std::uint32_t>(members.size());
}

// A member that is polled can answer for the same key several times. Its last offer counts.
void forget_refusals(Round& round, const AgentId& agent, const AnswerIntake::Taken& taken) {
  const auto forget = [&](const Key& key) {
    const auto refused = round.refused.find(key);
    if (refused == round.refused.end()) return;
    std::erase_if(refused->second, [&](const UnusedOffer& offer) { return offer.agent == agent; });
    if (refused->second.empty()) round.refused.erase(refused);
  };
  if (round.refused.empty()) return;
  for (const ListedAnswer& entry : taken.list->entries)
    if (entry.is_offer()) forget(entry.key());
  for (const OfferOutcome& refusal : taken.refusals) forget(refusal.key);
}

}  // namespace

void RoundService::on_sync_request(const Session& session, const SyncRequest& request) {
  Round round = plan_round(step_, session.swarm, request);
  round.caller = session.peer;
  round.caller_session = session.id;
  round.asker = session.sender.together.empty() ? session.sender.own : session.sender.together;
  Status valid = check_round_keys(step_, request);
  if (valid) valid = check_access(session, request);
  if (const Swarm* swarm = swarms_.find(session.swarm); valid && swarm && !request.area.empty()) {
    Result<std::set<AgentId>> agents = swarm->presence.agents_in(session, request.area);
    if (!agents) return enqueue(std::move(round), std::unexpected(agents.error()));
    round.in_area = *std::move(agents);
  }
  enqueue(std::move(round), valid);
}

Status RoundService::check_access(const Session& session, const SyncRequest& request) {
  for (const Key& key : request.all ? std::vector{Key("*")} : request.keys) {
    Violation denied = is_plain_key(key.value())
                           ? access_.check(session, Act::kSync, key.value())
                           : access_.check_pattern(session, Act::kSync, key.value());
    if (denied) return failed(Code::kDenied, *std::move(denied));
  }
  return {};
}

void RoundService::start_scheduled() {
  if (step_.now() < step_.rejoin_ends()) return;
  for (const std::size_t index : scheduler_.start_due(step_.now(), step_.wall_millis())) {
    const Schedule& schedule = step_.options().schedules[index];
    SyncRequest request;
    request.request = step_.random().id<RequestId>();
    request.keys = schedule.keys;
    request.priority = schedule.priority;
    request.priority_given = true;
    request.min_offers = schedule.min_offers;
    Round round = plan_round(step_, schedule.swarm, request);
    round.schedule = index;
    enqueue(std::move(round), check_round_keys(step_, request));
  }
}

void RoundService::enqueue(Round round, const Status& admitted) {
  if (!admitted)
    return report(round, RoundOutcome::kUnchanged, admitted.error().code, admitted.error().text);
  if (swarms_.find(round.swarm) == nullptr && round.min_offers == 0)
    return report(round, RoundOutcome::kNoAgents, Code::kCommitted,
                  fmt::format("swarm '{}' has no members", round.swarm.value()));
  if (const Status added = rounds_.add(round, step_.options().limits.rounds); !added) {
    step_.count("over_limit_rounds");
    report(round, RoundOutcome::kUnchanged, added.error().code, added.error().text);
  }
}

void RoundService::on_state_response(const Session& session, const StateResponse& response) {
  const Swarm* const swarm = swarms_.find(session.swarm);
  if (swarm == nullptr) return;
  Round* asked = rounds_.find_recent(response.round);
  if (asked != nullptr && asked->swarm != session.swarm) asked = nullptr;
  const bool needed =
      asked != nullptr && (asked->awaits(session.agent) || asked->misses(session.agent));
  // Rebuilding an answer can cost far more than its delta, so only a round may cause that work.
  if (response.delta && !needed) return step_.count("ignored_round_answers");
  AnswerIntake::Taken taken =
      intake_.take(session, response, asked != nullptr ? asked->scope : 0,
                   [&](const Answer& answer, std::uint64_t& new_keys) {
                     return screen(*swarm, session, asked, answer, new_keys);
                   });
  step_.count("answer_entries_received", response.answers.size());
  Round* const round = asked != nullptr ? rounds_.find(response.round) : nullptr;
  const bool counts = round != nullptr && round->awaits(session.agent);
  if (taken.progress != AnswerIntake::Progress::kComplete) {
    if (needed) on_unusable_answer(session, *asked, taken.progress);
    return;
  }
  // A refused offer is final and does not count in this round.
  if (counts) {
    if (round->min_offers > 0) forget_refusals(*round, session.agent, taken);
    for (const OfferOutcome& refusal : taken.refusals) {
      if (!round->covers(refusal.key)) continue;
      round->refused[refusal.key].push_back({session.agent, refusal.reason, refusal.text});
      round->mentioned.insert(refusal.key);
    }
  }
  if (round == nullptr || !round->dry_run)
    report_refusals(session, response.round, std::move(taken.refusals));
  MemberAnswer answer{response.rest, std::move(taken.list)};
  // An offer needs a key and a value, so it cannot be the default answer.
  if (answer.rest == AnswerKind::kOffer) {
    step_.count("offers_refused");
    answer.rest = AnswerKind::kBehind;
  }
  if (counts && round->min_offers > 0)
    answer.usable = has_usable_offer(*swarm, *round, session.agent, *answer.list);
  if (!rounds_.answer(response.round, session.swarm, session.agent, answer))
    on_late_answer(response.round, session.swarm, session.agent, std::move(answer));
}

Screening RoundService::screen(const Swarm& swarm, const Session& session, const Round* round,
                               const Answer& answer, std::uint64_t& new_keys) {
  const bool covered = round == nullptr || round->covers(answer.key);
  if (!covered && round->all) return {.ignored = true};
  // An agent has no say in keys that it may not read.
  const bool readable = session.rights->allows(Act::kRead, answer.key.value());
  Screening screening{.ignored = !covered || !readable};
  if (readable && answer.kind == AnswerKind::kDiffers) step_.count("data_inconsistencies");
  if (answer.kind != AnswerKind::kOffer) return screening;
  std::optional<WriteRefusal> refusal = swarm.rules.check_offer(session, answer, new_keys);
  if (!refusal && answer.offer.basis.source == OfferBasis::Source::kExplicit &&
      answer.offer.based_on > swarm.ledger.head())
    refusal = WriteRefusal{Code::kRejected, Reason::kInvalid,
                           fmt::format("the offer's base {} is past the latest revision ({})",
                                       answer.offer.based_on.value(), swarm.ledger.head().value())};
  if (!refusal) {
    // Only the quota and an oversized value depend on the state.
    const AgentLimits& limits = step_.options().limits;
    screening.lasting = limits.keys == 0 && answer.offer.value.bytes.size() <= limits.value_bytes;
    return screening;
  }
  step_.count("offers_refused");
  const RecordPtr current = swarm.ledger.find(answer.key);
  // The outcome must not reveal anything about an unreadable key.
  screening.refusal = swarm.filter.may_read(*session.rights, answer.key, current.get())
                          ? swarm.committer.offer_outcome(answer)
                          : OfferOutcome{answer.key, answer.offer.hlc, false, {}};
  screening.refusal->reason = refusal->reason;
  screening.refusal->text = std::move(refusal->text);
  return screening;
}

void RoundService::on_unusable_answer(const Session& session, Round& round,
                                      AnswerIntake::Progress progress) {
  if (progress == AnswerIntake::Progress::kIncomplete ||
      !round.asked_full.insert(session.agent).second)
    return;
  if (progress == AnswerIntake::Progress::kNoRoom) return step_.count("answers_without_room");
  step_.count("answers_asked_in_full");
  step_.send(session.peer, make_message(state_request(round, session.agent)));
}

void RoundService::report_refusals(const Session& session, RoundId id,
                                   std::vector<OfferOutcome> refusals) {
  // An agent whose clock is ahead keeps its offer: a later round may use it. After a restart, it is
  // the coordinator's clock that runs ahead, and offers carry its timestamps.
  std::erase_if(refusals, [&](const OfferOutcome& refusal) {
    return refusal.hlc.millis() > step_.clock().last().millis() &&
           HlcClock::too_far_ahead(refusal.hlc, step_.wall_millis());
  });
  send_offer_result(step_, session, {session.id, id, std::move(refusals)});
}

void RoundService::on_late_answer(RoundId round, const SwarmId& swarm, const AgentId& agent,
                                  MemberAnswer answer) {
  DecidedRound* decided = rounds_.late_answer(round, swarm, agent, std::move(answer), step_.now());
  if (decided != nullptr) {
    amend_round(*decided);
  } else {
    step_.count("ignored_round_answers");
  }
}

void RoundService::note_write() {
  constexpr Millis kBusyPeriod{5'000};
  busy_until_ = step_.now() + kBusyPeriod;
}

void RoundService::sweep() {
  rounds_.forget_decided(step_.now());
  intake_.sweep(step_.sessions(),
                [this](RoundId id) { return rounds_.find_recent(id) != nullptr; });
}

void RoundService::amend_round(DecidedRound& decided) {
  Swarm& swarm = *swarms_.find(decided.round.swarm);
  const bool room = swarm.ledger.state().bytes() <= step_.options().state_bytes_max;
  Settlement settlement =
      rounds_.amend(decided, swarm.ledger.state(), swarm.ledger.history(), step_.now());
  const Permit permit = swarm.committer.admit(settlement);
  if (settlement.puts.empty() || !step_.writable() || !room) {
    step_.count("late_round_answers");
    return;
  }
  step_.count("rounds_amended");
  const std::map<Key, Revision> versions =
      swarm.committer.commit(decided.round.id, settlement, permit);
  for (Round::Left& left : decided.keys)
    if (const auto version = versions.find(left.key); version != versions.end())
      left.version = version->second;
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    Round::Left& left = *std::ranges::find(decided.keys, weighed.key, &Round::Left::key);
    for (const RoundInput& input : weighed.inputs)
      left.earlier_offers.try_emplace(input.agent, input.earlier_offer);
    swarm.committer.remember_offers(settlement, weighed);
  }
  OfferResults results(swarm.ledger, swarm.committer, decided.round, settlement);
  for (const Settlement::Named& named : settlement.named)
    if (versions.contains(named.key)) results.add(named);
  results.send(step_);
}

StateRequest RoundService::state_request(const Round& round, const AgentId& member) {
  StateRequest request;
  request.swarm = round.swarm;
  request.start = step_.start_id();
  request.round = round.id;
  request.epoch = step_.epoch(round.swarm);
  // A reminder repeats the original head, to which the key versions refer.
  request.head = round.head;
  request.hlc = round.hlc;
  request.digest = round.digest;
  request.all = round.all;
  request.full = round.asked_full.contains(member);
  request.waits = round.min_offers > 0;
  // A pattern can reveal the name of a private key. Without patterns, agents send all offers.
  if (round.all && swarms_.find(round.swarm)->filter.public_rights()->everything(Act::kRead))
    request.patterns = round.patterns;
  for (const AskedKey& asked : round.keys)
    if (round.asks(member, asked.key)) request.keys.push_back(asked);
  request.remaining_millis = std::max<std::int64_t>((round.deadline - step_.now()).count, 0);
  return request;
}

bool RoundService::has_private_keys(const Swarm& swarm, const Round& round) {
  return std::ranges::any_of(round.wanted,
                             [&](const Key& key) { return !swarm.filter.is_public(key); });
}

void RoundService::extend_roster(const Swarm& swarm, Round& round) {
  // Agents may enter the area while the round waits.
  if (round.min_offers > 0 && !round.area.empty()) {
    if (!round.in_area) round.in_area.emplace();
    if (const Session* caller = step_.sessions().by_peer(round.caller))
      if (auto agents = swarm.presence.agents_in(*caller, round.area))
        round.in_area = *std::move(agents);
  }
  const bool hidden = has_private_keys(swarm, round);
  round.outside.clear();
  for (const Session* session : step_.sessions().of_swarm(round.swarm)) {
    if (round.places.contains(session->agent)) continue;
    if (hidden && std::ranges::none_of(round.wanted, [&](const Key& key) {
          return session->rights->allows(Act::kRead, key.value());
        }))
      continue;
    const Health health = step_.sessions().health(*session, step_.now());
    if (session->role == Role::kMember && session->attached &&
        (health == Health::kHealthy || health == Health::kDegraded)) {
      const AgentId voter = voter_of(step_.sessions(), *session);
      if (voter != session->agent) round.instances.emplace(session->agent, voter);
      if (round.in_area && !round.in_area->contains(voter)) {
        round.outside.emplace(session->agent, session->rights);
        continue;
      }
      round.enroll(session->agent);
      if ((round.all || hidden) && !session->rights->everything(Act::kRead))
        round.restricted.emplace(session->agent, session->rights);
    }
  }
}

void RoundService::poll_for_offers(Round& round) {
  const std::size_t members = round.roster.size();
  extend_roster(*swarms_.find(round.swarm), round);
  if (round.roster.size() > members) round.waited = true;
  for (const AgentId& member : round.roster) {
    if (round.offering.contains(member)) continue;
    if (const Session* session = step_.sessions().holder(round.swarm, member))
      step_.send(session->peer, make_message(state_request(round, member)));
  }
  round.poll_at = next_poll(round, step_.now());
  round.remind_at = step_.now() + Millis{(round.deadline - step_.now()).count / 4};
}

bool RoundService::has_usable_offer(const Swarm& swarm, Round& round, const AgentId& member,
                                    const AnswerList& answer) const {
  return std::ranges::any_of(answer.entries, [&](const ListedAnswer& entry) {
    if (!entry.is_offer()) return false;
    std::optional<UnusedOffer> unusable =
        check_usable(step_.policy(entry.key().value()), swarm.ledger.find(entry.key()).get(),
                     {member, AnswerKind::kOffer, round.offer_of(entry)});
    if (unusable && swarm.filter.is_public(entry.key())) round.unusable = std::move(unusable->text);
    return !unusable;
  });
}

bool RoundService::lost_offering_member(const Round& round) const {
  return std::ranges::any_of(round.offering, [&](const AgentId& member) {
    return step_.sessions().holder(round.swarm, member) == nullptr;
  });
}

void RoundService::ask_after_wait(RoundId id) {
  // An offer that arrives just in time must leave the members time to answer. A silent one would
  // use all of it.
  Round round = rounds_.take(id);
  const Millis last_asking{round.answered == round.roster.size() ? 10'000 : 2'000};
  const Instant needed = step_.now() + std::min(last_asking, round.deadline - round.started);
  if (needed > round.deadline && !std::exchange(round.extended, true)) round.deadline = needed;
  step_.count("rounds_asked_after_wait");
  to_ask_again_.push_back(std::move(round));
}

void RoundService::report_too_few_offers(Round& round) {
  step_.count("rounds_short_of_offers");
  std::string text =
      fmt::format("too few offers: {} of the required {} members offered within {} ms; {}",
                  round.voters_offering(), round.min_offers, (round.deadline - round.started).count,
                  round.reports.empty() ? "nothing was committed, and the offers remain"
                                        : "the keys that changed meanwhile were not settled");
  if (!round.refused.empty())
    text += "; an offer was refused: " + round.refused.begin()->second.front().text;
  else if (!round.unusable.empty())
    text += "; an offer could not be used: " + round.unusable;
  report(round, RoundOutcome::kNoQuorum, Code::kCommitted, std::move(text));
}

void RoundService::ask(Round round) {
  Swarm* const found = swarms_.find(round.swarm);
  round.roster.clear();
  round.places.clear();
  round.restricted.clear();
  round.instances.clear();
  round.answers.clear();
  round.offering.clear();
  round.waited = false;
  round.over = false;
  round.looked = {};
  round.answered = 0;
  round.asked_full.clear();
  round.mentioned.clear();
  round.late.clear();
  if (found != nullptr) extend_roster(*found, round);
  if (round.min_offers > 0) round.poll_at = next_poll(round, step_.now());
  // Not even the swarm need exist before its first member joins.
  if (round.min_offers > 0 && round.roster.empty() && !round.again)
    return rounds_.defer(std::move(round));
  if (found == nullptr)
    return report(round, RoundOutcome::kNoAgents, Code::kCommitted, "the swarm was deleted");
  Swarm& swarm = *found;
  round.id = step_.random().id<RoundId>();
  round.scope = scope_of(round.all, round.all ? round.patterns : round.wanted);
  round.head = swarm.ledger.head();
  round.hlc = HlcClock(step_.clock()).tick(step_.wall_millis());
  round.digest = swarm.filter.public_digest();
  // A key that is named beside a glob is reported even if nobody offers it.
  if (round.all)
    for (const Key& pattern : round.patterns)
      if (is_plain_key(pattern.value())) round.mentioned.insert(pattern);
  for (const auto& [key, offers] : round.refused) round.mentioned.insert(key);
  // Private keys cannot be broadcast: each member that may read them is asked directly.
  const bool hidden = has_private_keys(swarm, round);
  if (round.roster.empty()) {
    report(round, RoundOutcome::kNoAgents, Code::kCommitted,
           fmt::format("swarm '{}' has no live member to ask{}", round.swarm.value(),
                       round.in_area ? " in this area" : ""));
    return;
  }
  round.keys.clear();
  for (const Key& key : round.wanted) {
    const RecordPtr record = swarm.ledger.find(key);
    const bool live = record && record->live();
    round.keys.push_back(
        {key, live ? record->version : Revision{}, live ? record->content : Hash128{}});
  }
  const std::int64_t time = (round.deadline - step_.now()).count;
  round.remind_at = step_.now() + Millis{std::max<std::int64_t>(time / 4, 1)};
  round.reminded = false;
  if (hidden || round.in_area) {
    for (const AgentId& member : round.roster)
      step_.send(step_.sessions().holder(round.swarm, member)->peer,
                 make_message(state_request(round, member)));
  } else {
    swarm.publisher.broadcast(state_request(round, {}));
  }
  step_.count("rounds_asked");
  rounds_.start(std::move(round));
}

void RoundService::conclude_finished() {
  for (Round& round : rounds_.starved(step_.now())) {
    if (round.poll_at)
      report_too_few_offers(round);
    else
      report(round, RoundOutcome::kTimeout, Code::kCommitted,
             "the round timed out waiting for other rounds on the same keys");
  }
  for (const RoundId id : rounds_.done_waiting()) ask_after_wait(id);
  for (const SwarmId& id : rounds_.swarms_with_rounds()) {
    const Swarm& swarm = *swarms_.find(id);
    for (const RoundId round : rounds_.over(step_.now(), swarm.ledger.state())) conclude(round);
  }
}

void RoundService::ask_pending() {
  start_scheduled();
  for (Round& round : std::exchange(to_ask_again_, {})) ask(std::move(round));
  while (std::optional<Round> next = rounds_.next_to_ask(step_.now())) ask(*std::move(next));
  for (const RoundId id : rounds_.due_polls(step_.now())) poll_for_offers(*rounds_.find(id));
  for (const auto& [id, member] : rounds_.reminders(step_.now())) {
    const Round* round = rounds_.find(id);
    const Session* session = step_.sessions().holder(round->swarm, member);
    if (session != nullptr) step_.send(session->peer, make_message(state_request(*round, member)));
  }
  store_schedules();
}

void RoundService::store_schedules() {
  const bool purged = std::exchange(purges_seen_, step_.purges()) != step_.purges();
  if (purged) {
    scheduler_.forget_texts();
    intake_.forget_retained();
  }
  if (!step_.writable() && !purged) return;
  if (auto schedules = scheduler_.take_changes(step_.now(), step_.wall_millis()))
    step_.store_schedules(*std::move(schedules));
}

void RoundService::conclude(RoundId id) {
  if (rounds_.find(id)->lacks_offers()) {
    Round abandoned = rounds_.take(id);
    return report_too_few_offers(abandoned);
  }
  if (const Round& round = *rounds_.find(id); round.through.empty() && lost_offering_member(round))
    return ask_after_wait(id);
  if (!settle_slice(*rounds_.find(id))) return;
  Round round = rounds_.take(id);
  const SwarmId swarm = round.swarm;
  std::map<AgentId, MemberAnswer> belated = std::exchange(round.belated, {});
  keep_for_late_answers(round);
  report_or_ask_again(std::move(round));
  for (auto& [agent, answer] : belated) on_late_answer(id, swarm, agent, std::move(answer));
}

// A round is one commit if it can be. Otherwise its slices are small while others write, so that
// they wait little, but not smaller than the roster, which each slice has to go through. Each slice
// costs a disk sync, so they are large again once the round is overdue.
Slice RoundService::next_slice(const Round& round) const {
  constexpr std::size_t kSmallSliceOffers = 32;
  constexpr std::size_t kSmallSliceKeys = 256;
  const std::size_t keys = step_.options().round_slice_keys;
  const auto is_long = [keys](const MemberAnswer& answer) {
    return answer.list && answer.list->entries.size() > keys;
  };
  if (round.through.empty() && std::ranges::none_of(round.answers, is_long)) return {keys};
  if (step_.now() >= std::min(busy_until_, round.deadline)) return {keys};
  return {std::min(keys, std::max(kSmallSliceKeys, round.roster.size())),
          std::max(kSmallSliceOffers, 2 * round.roster.size())};
}

bool RoundService::settle_slice(Round& round) {
  Swarm& swarm = *swarms_.find(round.swarm);
  Settlement settlement;
  Permit permit;
  do {
    settlement =
        rounds_.settle(round, swarm.ledger.state(), swarm.ledger.history(), next_slice(round));
    permit = swarm.committer.admit(settlement);
  } while (reopen_skipped_offers(settlement));
  if (round.dry_run) {
    add_key_reports(round, settlement, {});
    return advance(round, settlement);
  }
  const auto stop = [&round](Code code, std::string text) {
    if (!round.through.empty()) text += "; some keys were already settled";
    round.stopped = Error{code, std::move(text)};
    return true;
  };
  // Losing offers leave receipts, so even a round without a commit writes to the store.
  if (!step_.writable() && (!settlement.puts.empty() || !settlement.weighed.empty()))
    return stop(Code::kUnavailable, step_.read_only_reason());
  if (!settlement.puts.empty() && swarm.ledger.full()) {
    step_.count("overloaded");
    return stop(Code::kOverloaded, swarm.ledger.state_full_text());
  }

  const std::map<Key, Revision> versions = swarm.committer.commit(round.id, settlement, permit);
  // Offers for undecided keys stay for the next round.
  std::set<Key> undecided(settlement.moved.begin(), settlement.moved.end());
  undecided.insert(settlement.undecided.begin(), settlement.undecided.end());
  std::set<Key> parked;
  // Record the decisions that did not change a value.
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    if (versions.contains(weighed.key)) continue;
    const RecordPtr current = swarm.ledger.find(weighed.key);
    if (weighed.park) {
      parked.insert(weighed.key);
      if (!swarm.committer.park_offers(round.id, weighed, current.get())) continue;
    }
    if (current) swarm.committer.record_unchanged(round.id, weighed, *current);
  }
  for (const Settlement::Weighed& weighed : settlement.weighed)
    if (!undecided.contains(weighed.key)) swarm.committer.remember_offers(settlement, weighed);
  add_key_reports(round, settlement, versions);

  OfferResults results(swarm.ledger, swarm.committer, round, settlement);
  for (const Settlement::Named& named : settlement.named) {
    const bool decided = !undecided.contains(named.key);
    note_joined_offers(round, named, decided ? results.merged_record(named.key) : nullptr,
                       step_.policy(named.key.value()));
    // An offer that did not fit into its conflict gets no result and stays with its agent.
    if (parked.contains(named.key))
      results.add_parked(named, swarm.conflicts.inbox());
    else if (decided)
      results.add(named);
  }
  results.send(step_);
  if (round.answered < round.roster.size())
    for (Round::Left& left : settlement.amendable) {
      if (const RecordPtr now = swarm.ledger.find(left.key)) left.version = now->version;
      left.head = swarm.ledger.head();
      round.left.push_back(std::move(left));
    }
  return advance(round, settlement);
}

void RoundService::report_or_ask_again(Round round) {
  const Swarm& swarm = *swarms_.find(round.swarm);
  // In a round over all keys, more may have changed than one request can name.
  const bool time_left = step_.now() < round.deadline && !round.stopped;
  const std::size_t asked_again = time_left ? std::min(round.moved.size(), limits::kRoundKeys) : 0;
  for (std::size_t i = asked_again; i < round.moved.size(); ++i) {
    const Key& key = round.moved[i];
    KeyReport moved;
    moved.key = key;
    moved.outcome = RoundOutcome::kMoved;
    moved.strategy = to_text(step_.policy(key.value()).strategy);
    if (const RecordPtr record = swarm.ledger.find(key); record && record->live())
      moved.version = record->version;
    round.reports.push_back(std::move(moved));
  }
  if (asked_again > 0) {
    round.moved.resize(asked_again);
    // The offers for these keys counted towards the minimum, so they must still be there.
    if (round.min_offers > 0)
      round.min_offers = std::min(round.min_offers, members_offering(round, round.moved));
    Round again = std::move(round);
    again.again = true;
    again.all = false;
    again.through = {};
    again.wanted = std::exchange(again.moved, {});
    step_.count("rounds_asked_again");
    to_ask_again_.push_back(std::move(again));
    return;
  }
  redact_reports(round);
  const Error stopped = round.stopped.value_or(Error{Code::kCommitted, {}});
  report(round, worst_outcome(round), stopped.code, stopped.text);
}

void RoundService::keep_for_late_answers(Round& round) {
  std::vector<Round::Left> keys = std::exchange(round.left, {});
  if (keys.empty()) return;
  for (Round::Left& left : keys)
    left.until = step_.now() + Millis{step_.policy(left.key.value()).amend_millis};
  rounds_.keep({round, std::move(keys)});
}

void RoundService::redact_reports(Round& round) {
  const Swarm* const swarm = swarms_.find(round.swarm);
  if (swarm == nullptr || round.schedule) return;
  // Use the rights of the session that has the caller's connection now.
  const Session* const session = step_.sessions().by_peer(round.caller);
  const RightsPtr rights = session != nullptr && session->swarm == round.swarm
                               ? session->rights
                               : swarm->filter.public_rights();
  const SwarmState::Shown visible = swarm->filter.visible_to(*rights);
  if (!visible) return;
  if (!round.named)
    std::erase_if(round.reports, [&](const KeyReport& report) { return !visible(report.key); });
  for (KeyReport& report : round.reports) {
    if (visible(report.key)) continue;
    KeyReport bare;
    bare.key = std::move(report.key);
    bare.outcome = report.outcome;
    bare.strategy = std::move(report.strategy);
    report = std::move(bare);
  }
}

void RoundService::report(Round& round, RoundOutcome outcome, Code code, std::string text) {
  SyncReport report;
  report.session = round.caller_session;
  report.request = round.request;
  report.round = round.id;
  report.outcome = outcome;
  report.code = code;
  report.text = std::move(text);
  if (const Swarm* swarm = swarms_.find(round.swarm)) report.head = swarm->ledger.head();
  report.elapsed_millis = (step_.now() - round.started).count;
  if (round.id) step_.round_durations().observe(report.elapsed_millis * 1000);
  redact_reports(round);
  describe_round(round, report);
  if (!report.missing.empty()) step_.count("rounds_incomplete");
  // A round that is decided early, for example by a quorum, does not need the missing answers.
  if (!report.missing.empty() && step_.now() >= round.deadline) step_.count("rounds_timed_out");
  step_.count("rounds_reported");
  if (Swarm* swarm = swarms_.find(round.swarm))
    swarm->journal.record(round, report, step_.wall_millis());
  if (round.schedule)
    return scheduler_.finish(*round.schedule, report, step_.now(), step_.wall_millis());
  if (round.id || round.poll_at) rounds_.reported(round, step_.now());
  step_.send(round.caller, make_message(std::move(report)));
}

}  // namespace waggle::coord
