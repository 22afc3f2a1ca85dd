#include "coordinator/rounds/round_answers.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "coordinator/offers/offer_results.h"
#include "coordinator/offers/repeats.h"
#include "protocol/storage/revision_bump.h"

namespace waggle::coord {
namespace {

// A member that is polled can answer for the same key several times. Its last offer counts.
void forget_refusals(Round& round, const AgentId& agent, const AnswerIntake::Taken& taken) {
  const auto forget = [&](const Key& key) {
    const auto refused = round.result.refused.find(key);
    if (refused == round.result.refused.end()) return;
    auto& [offers, numbers] = refused->second;
    if (const auto number = numbers.extract(agent)) offers.erase(number.mapped());
    if (offers.empty()) round.result.refused.erase(refused);
  };
  if (round.result.refused.empty()) return;
  for (const ListedAnswer& entry : taken.list->entries)
    if (entry.is_offer()) forget(entry.key());
  for (const OfferOutcome& refusal : taken.refusals) forget(refusal.key);
}

void note_refusal(Round& round, const AgentId& agent, const OfferOutcome& refusal) {
  auto& [offers, numbers] = round.result.refused[refusal.key];
  const std::size_t number = offers.empty() ? 0 : offers.rbegin()->first + 1;
  offers.emplace_hint(offers.end(), number, UnusedOffer{agent, refusal.reason, refusal.text});
  if (round.request.min_offers > 0) numbers[agent] = number;
  round.asking.mentioned.insert(refusal.key);
}

// Measuring goes through all shares, so it is not repeated for each offer.
std::size_t merge_state_bytes(Round& round, const Key& key, const Record* record) {
  if (record == nullptr || !record->merge_state) return 0;
  auto& [state, bytes] = round.asking.measured[key];
  if (std::exchange(state, record->merge_state) != record->merge_state) bytes = state->bytes();
  return bytes;
}

// Returns true, and adds its outcome, if a round has decided the key since the offer was made.
bool settle_spent(Swarm& swarm, const SpentOffers::Process& process, const Reporter& reporter,
                  RoundId round, const Answer& answer, const std::optional<OfferOutcome>& refusal,
                  OutcomesByRound& outcomes) {
  if (answer.kind != AnswerKind::kOffer) return false;
  const Hlc id = answer.offer.id();
  const auto* last = id != Hlc{} ? swarm.spent_offers.last(process, answer.key) : nullptr;
  if (last != nullptr && last->covers(id)) {
    outcomes[last->round].push_back(last->outcome);
    return true;
  }
  auto late = swarm.early_decisions.outcome_of(process.second, round, answer);
  if (!late) return false;
  if (id == Hlc{} && !refusal && late->decision != nullptr)
    note_late_report(swarm.last_offers, reporter, answer, *late);
  if (late->stands && !refusal) {
    if (id != Hlc{})
      swarm.last_offers.put_standing(
          coord::LastOffers::id_of(answer.key, process.second, /*is_report=*/false),
          {id.bits, id, id, late->outcome.version, /*lost=*/true, /*key_existed=*/true});
    return false;
  }
  if (refusal) late->outcome = *refusal;
  outcomes[late->round].push_back(late->outcome);
  swarm.spent_offers.supersede(process, answer, late->round, late->outcome.version);
  // The agent may have replaced this offer by one that is spent too.
  if (last == nullptr || last->outcome.hlc < id) swarm.spent_offers.add(process, *std::move(late));
  return true;
}

}  // namespace

void RoundAnswers::on_state_response(const Session& session, const StateResponse& response) {
  Swarm* const swarm = swarms_.find(session.swarm);
  if (swarm == nullptr) return;
  Round* asked = rounds_.find_recent(response.round);
  if (asked != nullptr && asked->request.swarm != session.swarm) asked = nullptr;
  if (response.handler_failed) {
    if (asked != nullptr && asked->misses(session.agent))
      asked->asking.failed.insert(session.agent);
    return;
  }
  const bool needed =
      asked != nullptr && (asked->awaits(session.agent) || asked->misses(session.agent));
  // Rebuilding an answer can cost far more than its delta, so only a round may cause that work.
  const bool is_late = swarm->early_decisions.misses(session.agent, response.round);
  if (response.delta && !needed && !is_late) return step_.count("ignored_round_answers");
  if (intake_.full()) settler_.forget_joined_offers();
  const SpentOffers::Process process{session.offer_owner(), session.agent};
  const Reporter reporter{session.agent, session.run(), session.options.assigned_name};
  OutcomesByRound outcomes;
  AnswerIntake::Taken taken =
      intake_.take(session, response, asked != nullptr ? asked->asking.scope : 0,
                   [&](const Answer& answer, std::uint64_t& new_keys) {
                     Screening screening = screen(*swarm, session, asked, answer, new_keys);
                     if (screening.ignored && !screening.refusal) return screening;
                     return settle_spent(*swarm, process, reporter, response.round, answer,
                                         screening.refusal, outcomes)
                                ? Screening{.ignored = true}
                                : screening;
                   });
  send_offer_results(step_, session, std::move(outcomes));
  step_.count("answer_entries_received", response.answers.size());
  Round* const round = asked != nullptr ? rounds_.find(response.round) : nullptr;
  const bool counts = round != nullptr && round->awaits(session.agent);
  if (taken.progress != AnswerIntake::Progress::kComplete) {
    if (needed) on_unusable_answer(session, *asked, taken.progress);
    return;
  }
  // A request for a full answer does not call the member's handler again, as a poll must.
  if (counts && round->lacks_offers()) round->asking.asked_full.erase(session.agent);
  // A refused offer is final and does not count in this round.
  if (counts) {
    if (round->request.min_offers > 0) forget_refusals(*round, session.agent, taken);
    for (const OfferOutcome& refusal : taken.refusals)
      if (round->covers(refusal.key)) note_refusal(*round, session.agent, refusal);
  }
  if (needed && !asked->request.dry_run)
    spend_refused(*swarm, session, response.round, std::move(taken.refusals));
  if (is_late) swarm->early_decisions.on_answer(session.agent, response.round);
  MemberAnswer answer{response.rest, std::move(taken.list)};
  answer.incomplete = response.incomplete;
  answer.process = session.offer_owner();
  answer.run = session.run();
  answer.assigned_name = session.options.assigned_name;
  // An offer needs a key and a value, so it cannot be the default answer.
  if (answer.rest == AnswerKind::kOffer) {
    step_.count("offers_refused");
    answer.rest = AnswerKind::kBehind;
  }
  if (counts && round->request.min_offers > 0)
    answer.usable = has_usable_offer(*swarm, *round, session.agent, *answer.list);
  if (!rounds_.answer(response.round, session.swarm, session.agent, answer))
    on_late_answer(response.round, session.swarm, session.agent, std::move(answer));
}

Screening RoundAnswers::screen(const Swarm& swarm, const Session& session, const Round* round,
                               const Answer& answer, std::uint64_t& new_keys) {
  const bool covered = round == nullptr || round->covers(answer.key);
  if (!covered && round->request.all) return {.ignored = true};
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
  if (!refusal && answer.offer.basis.source == OfferBasis::Source::kExplicit &&
      was_skipped(step_.store(), swarm.ledger.state().row(), answer.offer.based_on))
    refusal =
        WriteRefusal{Code::kStale, Reason::kBaseLost, lost_revision_text(answer.offer.based_on)};
  if (!refusal) {
    // For a report, only the quota and an oversized value depend on the state.
    const AgentLimits& limits = step_.options().limits;
    screening.lasting = answer.offer.hlc == Hlc{} && limits.keys == 0 &&
                        answer.offer.value.bytes.size() <= limits.small_value_bytes();
    return screening;
  }
  step_.count("offers_refused");
  const RecordPtr current = swarm.ledger.find(answer.key);
  // The outcome must not reveal anything about an unreadable key.
  const bool is_visible = swarm.filter.may_read(*session.rights, answer.key, current.get());
  screening.refusal = compare_offer(answer, is_visible ? current.get() : nullptr);
  screening.refusal->fate = OfferFate::kRefused;
  // An agent whose clock is ahead keeps its offer: a later round may use it.
  if (answer.offer.hlc.millis() > step_.clock().last().millis() &&
      HlcClock::too_far_ahead(answer.offer.hlc, step_.wall_millis()))
    screening.refusal->fate = OfferFate::kUnknown;
  screening.refusal->reason = refusal->reason;
  screening.refusal->text = std::move(refusal->text);
  return screening;
}

void RoundAnswers::on_unusable_answer(const Session& session, Round& round,
                                      AnswerIntake::Progress progress) {
  if (progress == AnswerIntake::Progress::kIncomplete ||
      !round.asking.asked_full.insert(session.agent).second)
    return;
  if (progress == AnswerIntake::Progress::kNoRoom) return step_.count("answers_without_room");
  step_.count("answers_asked_in_full");
  step_.send(session.peer, make_message(asker_.state_request(round, session.agent)));
}

void RoundAnswers::spend_refused(Swarm& swarm, const Session& session, RoundId id,
                                 std::vector<OfferOutcome> refusals) {
  std::erase_if(refusals, [](const OfferOutcome& one) { return one.fate != OfferFate::kRefused; });
  for (const OfferOutcome& refusal : refusals)
    if (check_key(refusal.key.value()))
      swarm.spent_offers.add({session.offer_owner(), session.agent}, {id, refusal});
  send_offer_result(step_, session, {session.id, id, std::move(refusals)});
}

void RoundAnswers::on_heartbeat(const Session& member, const AgentHeartbeat& heartbeat) {
  Swarm* const swarm = swarms_.find(member.swarm);
  if (swarm == nullptr) return;
  swarm->spent_offers.on_heartbeat(
      member, heartbeat, [&](const Key& key) { return rounds_.may_weigh(member.swarm, key); });
  for (const auto* decision : swarm->early_decisions.on_heartbeat(member.agent, heartbeat)) {
    Round again;
    again.id = decision->round;
    again.request.swarm = member.swarm;
    again.request.deadline = step_.now() + Millis{step_.options().round_timeout_millis};
    again.asking.head = swarm->ledger.head();
    again.asking.hlc = decision->asked;
    again.asking.restricted.emplace(member.agent, member.rights);
    again.asking.asked_full.insert(member.agent);
    for (const AskedKey& key : decision->keys)
      again.asking.keys.push_back(RoundAsker::asked_key(*swarm, key.key));
    if (StateRequest request = asker_.state_request(again, member.agent); !request.keys.empty())
      step_.send(member.peer, make_message(std::move(request)));
  }
}

void RoundAnswers::on_belated_answer(RoundId round, Swarm& swarm, const AgentId& agent,
                                     MemberAnswer answer) {
  OutcomesByRound outcomes;
  for (const ListedAnswer& entry : answer.list->entries)
    settle_spent(swarm, {answer.process, agent}, {agent, answer.run, answer.assigned_name}, round,
                 *entry.answer, {}, outcomes);
  swarm.early_decisions.on_answer(agent, round);
  if (const Session* session =
          step_.sessions().of_offer_owner(swarm.ledger.id(), agent, answer.process))
    send_offer_results(step_, *session, std::move(outcomes));
  on_late_answer(round, swarm.ledger.id(), agent, std::move(answer));
}

void RoundAnswers::on_late_answer(RoundId round, const SwarmId& swarm, const AgentId& agent,
                                  MemberAnswer answer) {
  DecidedRound* decided = rounds_.late_answer(round, swarm, agent, std::move(answer), step_.now());
  if (decided != nullptr) {
    if (step_.now() >= decided->amend_at) settler_.amend_round(*decided);
  } else {
    step_.count("ignored_round_answers");
  }
}

bool RoundAnswers::has_usable_offer(const Swarm& swarm, Round& round, const AgentId& member,
                                    const AnswerList& answer) const {
  const Session* const session = swarm.members.session_of(member);
  return std::ranges::any_of(answer.entries, [&](const ListedAnswer& entry) {
    if (!entry.is_offer()) return false;
    const RecordPtr present = swarm.ledger.find(entry.key());
    std::optional<UnusedOffer> unusable =
        check_usable(step_.policy(entry.key().value()), present.get(),
                     merge_state_bytes(round, entry.key(), present.get()),
                     {.agent = member,
                      .kind = AnswerKind::kOffer,
                      .offer = round.offer_of(entry),
                      .assigned_name = session != nullptr && session->options.assigned_name,
                      .run = session != nullptr ? session->run() : 0});
    if (unusable && swarm.filter.is_public(entry.key()))
      round.result.unusable = std::move(unusable->text);
    return !unusable;
  });
}

}  // namespace waggle::coord
