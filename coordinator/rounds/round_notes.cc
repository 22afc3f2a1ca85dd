#include "coordinator/rounds/round_notes.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>

#include "coordinator/offers/offer_bases.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

// One tracked answer, and what its round made of it.
struct Weighing {
  const Settlement::Named& named;
  const TrackedOffer& offer;
  const Record* current;
  std::optional<Reason> refusal;

  [[nodiscard]] const Word& word() const { return named.words[offer.index]; }
  [[nodiscard]] const Register& given() const { return word().entry->answer->offer.value; }
  [[nodiscard]] bool is_in(const std::vector<std::size_t>& indexes) const {
    return std::ranges::binary_search(indexes, offer.index);
  }
  [[nodiscard]] bool took() const { return holds_register(current, given()); }
  [[nodiscard]] bool is_undecided() const { return is_in(named.parked) || is_in(named.left_out); }
  // A vote that still counts has seen this version, which may only renew the time to live.
  [[nodiscard]] bool is_rewritten() const {
    return offer.is_vote && offer.repeats && !offer.abstains && current != nullptr &&
           current->version > offer.repeats->seen;
  }
};

LastOffer new_note(const NoteContext& context, const Weighing& one, bool lost) {
  return {one.offer.content,
          context.round.asking.hlc,
          one.offer.stamp,
          context.ledger.head(),
          lost,
          one.current != nullptr && one.current->live()};
}

void note_offer(const NoteContext& context, const Weighing& one) {
  if (!one.offer.is_vote) {
    if (!one.is_undecided())
      context.notes.put_standing(one.offer.id, new_note(context, one, false));
    return;
  }
  const bool outvoted = one.named.by_silence && !one.took() && !one.refusal;
  if (one.offer.abstains || (one.named.decided && !outvoted))
    return context.notes.erase(one.offer.id);
  const LastOffer note = new_note(context, one, one.named.by_silence);
  if (one.is_rewritten())
    context.notes.put(one.offer.id, note);
  else
    context.notes.put_standing(one.offer.id, note);
}

void keep_report(const NoteContext& context, const Weighing& one, const AgentId& agent) {
  const Key& key = one.named.key;
  if (one.current == nullptr || !one.current->live() ||
      !(register_in(one.current) != nullptr
            ? context.step.policy(key.value()).uses(Strategy::kMerge)
            : has_removable_parts(type_of(*one.current->value))))
    return;
  const RecordPtr kept = context.ledger.history().reported(key, agent);
  if (kept && *register_in(kept.get()) == one.given()) return;
  const auto record = context.ledger.new_record({}, {agent, {}, {}}, nullptr);
  record->version = one.current->version;
  record->value = one.given();
  record->content = content_hash(one.given());
  context.ledger.history().set_reported(key, record, context.step.rows());
}

void note_report(const NoteContext& context, const Weighing& one) {
  const Settlement::Named& named = one.named;
  const Round::Asking& asking = context.round.asking;
  const AgentId& agent = asking.roster[one.word().member];
  LastOffers& notes = context.notes;
  const LastOffer* const before = notes.find(one.offer.id);
  // An invalid report is refused in every round. One that found no room or came too late has yet
  // to be weighed.
  if ((one.refusal && one.refusal != Reason::kNone && one.refusal != Reason::kBaseLost) ||
      one.is_in(named.without_room) ||
      (context.is_amendment &&
       (one.is_in(named.left_out) || (before != nullptr && before->round_time >= asking.hlc))))
    return;
  keep_report(context, one, agent);
  if (one.offer.repeats) {
    LastOffer same = *one.offer.repeats;
    same.overruled |= one.offer.is_vote && one.offer.abstains;
    if (one.is_rewritten()) same.seen = context.ledger.head();
    if (before == nullptr || *before != same) notes.put(one.offer.id, same);
    return;
  }
  const bool won = one.took() || one.is_in(named.merged) ||
                   (one.current != nullptr && is_won_by(*one.current, agent));
  LastOffer note = new_note(context, one, one.refusal || !won);
  // The agent has learnt nothing from a report that was not decided, and one that was refused must
  // not count in a later vote.
  if (one.is_undecided() || (one.refusal && one.offer.is_vote)) {
    note.seen = before != nullptr ? before->seen : Revision();
    note.lost = before != nullptr && before->lost;
  }
  if (asking.answers[one.word().member].assigned_name) {
    if (before != nullptr) notes.erase(LastOffers::id_of_content(named.key, before->content));
    notes.put(LastOffers::id_of_content(named.key, one.offer.content), note);
  }
  notes.put(one.offer.id, note);
}

}  // namespace

void note_last_offers(const NoteContext& context) {
  for (const Settlement::Named& named : context.settlement.named) {
    if (named.tracked.empty()) continue;
    const RecordPtr current = context.ledger.find(named.key);
    const std::map<std::string_view, Reason> refusals = context.settlement.refusals_of(named.key);
    for (const TrackedOffer& offer : named.tracked) {
      if (!named.decided && !offer.is_vote) continue;
      Weighing one{named, offer, current.get(), {}};
      if (const auto found = refusals.find(context.round.asking.roster[one.word().member].value());
          found != refusals.end())
        one.refusal = found->second;
      (one.word().entry->stamped_by_round ? note_report : note_offer)(context, one);
    }
  }
}

}  // namespace waggle::coord
