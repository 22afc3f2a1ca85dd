// RoundService: receives and screens the members' answers.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/rounds/offer_results.h"
#include "coordinator/rounds/round_service.h"
#include "protocol/revision_bump.h"

namespace waggle::coord {
namespace {

// A member that is polled can answer for the same key several times. Its last offer counts.
void forget_refusals(Round& round, const AgentId& agent, const AnswerIntake::Taken& taken) {
  const auto forget = [&](const Key& key) {
    const auto refused = round.result.refused.find(key);
    if (refused == round.result.refused.end()) return;
    std::erase_if(refused->second, [&](const UnusedOffer& offer) { return offer.agent == agent; });
    if (refused->second.empty()) round.result.refused.erase(refused);
  };
  if (round.result.refused.empty()) return;
  for (const ListedAnswer& entry : taken.list->entries)
    if (entry.is_offer()) forget(entry.key());
  for (const OfferOutcome& refusal : taken.refusals) forget(refusal.key);
}

}  // namespace

void RoundService::on_state_response(const Session& session, const StateResponse& response) {
  const Swarm* const swarm = swarms_.find(session.swarm);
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
  if (response.delta && !needed) return step_.count("ignored_round_answers");
  if (intake_.full()) joined_.clear();
  AnswerIntake::Taken taken =
      intake_.take(session, response, asked != nullptr ? asked->asking.scope : 0,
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
  // A request for a full answer does not call the member's handler again, as a poll must.
  if (counts && round->lacks_offers()) round->asking.asked_full.erase(session.agent);
  // A refused offer is final and does not count in this round.
  if (counts) {
    if (round->request.min_offers > 0) forget_refusals(*round, session.agent, taken);
    for (const OfferOutcome& refusal : taken.refusals) {
      if (!round->covers(refusal.key)) continue;
      round->result.refused[refusal.key].push_back({session.agent, refusal.reason, refusal.text});
      round->asking.mentioned.insert(refusal.key);
    }
  }
  if (round == nullptr || !round->request.dry_run)
    report_refusals(session, response.round, std::move(taken.refusals));
  MemberAnswer answer{response.rest, std::move(taken.list)};
  answer.incomplete = response.incomplete;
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

Screening RoundService::screen(const Swarm& swarm, const Session& session, const Round* round,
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
      !round.asking.asked_full.insert(session.agent).second)
    return;
  if (progress == AnswerIntake::Progress::kNoRoom) return step_.count("answers_without_room");
  step_.count("answers_asked_in_full");
  step_.send(session.peer, make_message(state_request(round, session.agent)));
}

void RoundService::report_refusals(const Session& session, RoundId id,
                                   std::vector<OfferOutcome> refusals) {
  // An agent whose clock is ahead keeps its offer: a later round may use it.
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

bool RoundService::has_usable_offer(const Swarm& swarm, Round& round, const AgentId& member,
                                    const AnswerList& answer) const {
  return std::ranges::any_of(answer.entries, [&](const ListedAnswer& entry) {
    if (!entry.is_offer()) return false;
    std::optional<UnusedOffer> unusable =
        check_usable(step_.policy(entry.key().value()), swarm.ledger.find(entry.key()).get(),
                     {member, AnswerKind::kOffer, round.offer_of(entry)});
    if (unusable && swarm.filter.is_public(entry.key()))
      round.result.unusable = std::move(unusable->text);
    return !unusable;
  });
}

}  // namespace waggle::coord
