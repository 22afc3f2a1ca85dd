#include "coordinator/offers/offer_bases.h"

#include <algorithm>

namespace waggle {
namespace {

using Source = OfferBasis::Source;

// The fields of a map can be newer than the write that changed it last.
Hlc newest_field(const Value& value) {
  Hlc newest;
  if (const auto* map = std::get_if<Map>(&value))
    for (const auto& [id, field] : map->fields)
      newest = std::max({newest, field.hlc, newest_field(field.value->value)});
  return newest;
}

bool is_report(const Word& word, Hlc round_time) {
  return word.entry->stamped_by_round || word.entry->answer->offer.hlc == round_time;
}

Author author_of(const RoundInput& input) {
  const Offer& offer = input.offer;
  // Beside a received version, `absent_at` covers only deletions.
  const bool received = offer.basis.source == Source::kReceived && offer.based_on;
  const Revision seen = received ? offer.based_on : std::max(offer.based_on, offer.basis.absent_at);
  const Seq last = std::max(offer.basis.own.seq, offer.basis.last_write);
  Author author{input.agent, offer.basis.own.incarnation, Seq(last.value() + 1), {}, seen, {}};
  if (last) author.own_through.push_back(offer.basis.own);
  return author;
}

// True if a round has made the author's previous offer the current value.
bool follows_own_offer(const RoundInput& input, const Record& present) {
  const auto winner = present.metadata.find(kOfferedBy);
  return present.writer.agent.value() == kCoordinatorName && winner != present.metadata.end() &&
         winner->second == input.agent.value() && input.offer.basis.source != Source::kExplicit;
}

// `may_repeat`: whether an offer that equals its author's winning offer is also based on it.
bool knows(const RoundInput& input, const Author& author, const Record& present, bool may_repeat) {
  if (present.version <= author.seen) return true;
  // Only a write that replaced the whole value tells its writer what the key holds.
  // Nobody chose to remove a value that has expired, so an offer may bring it back.
  if (!present.live())
    return present.version <= input.offer.basis.absent_at || author.own(present.writer) ||
           present.metadata.contains("expired_after_ms");
  return register_in(&present) != nullptr &&
         (author.own(present.writer) ||
          (follows_own_offer(input, present) &&
           (may_repeat || *register_in(&present) != input.offer.value)));
}

// The application has seen nothing newer than its previous offer unless it has received or written
// the key since. With an explicit base, it says itself where a value began, unless a handler only
// repeats its report.
RecordPtr earlier_offer(const Key& key, const RoundInput& input, bool reported,
                        const Author& author, const Record& present, const History& history) {
  const Offer& offer = input.offer;
  RecordPtr earlier = history.offered(key, input.agent);
  if (!earlier) return nullptr;
  if (offer.basis.source == Source::kExplicit &&
      (!reported || *register_in(earlier.get()) != offer.value))
    return nullptr;
  // The ancestor is lost if it includes a write that may have followed this offer.
  if (earlier->writer.seq && !author.wrote(earlier->writer) &&
      author.seen < history.oldest_version(key, present))
    return nullptr;
  // A put counts as receiving the key, so the author's writes since are patches.
  if (offer.basis.source == Source::kReplica) return earlier;
  if (earlier->version <= author.seen) return nullptr;
  if (author.own(present.writer)) return present.version <= earlier->version ? earlier : nullptr;
  const RecordPtr written = history.known_to(key, author);
  return written && written->version > earlier->version ? nullptr : earlier;
}

// An earlier offer is the ancestor only if it is newer than this. `known` is that of a first offer.
Revision received_through(const Offer& offer, const Record* known) {
  if (offer.basis.source == Source::kExplicit) return Revision(UINT64_MAX);
  return offer.basis.source == Source::kReceived && known != nullptr ? known->version : Revision();
}

// Adds the author's patches to what it knew. Returns false if that ancestor is lost.
bool set_ancestor(const Key& key, const RecordPtr& known, const Author& author,
                  const Record& present, const History& history, RoundInput& input) {
  const RecordPtr patched = history.with_own_patches(key, known, present, author);
  // An offer or a write that was merged never became a version.
  const RecordPtr committed = history.at(key, known->version);
  if (!patched || known == committed) input.offer.based_on = known->version;
  // The version that the earlier offer's round made must not stand in for it.
  if (!patched && (committed || known->version == present.version)) input.offer.based_on = {};
  if (patched != committed) input.earlier_offer = patched;
  return patched != nullptr;
}

// A report of the current value gives way to a change of that value. Without one it counts as
// current, or a repeated round would find the winner of the previous one outdated.
void rank_equal_reports(const std::vector<Word>& words, Hlc round_time, RoundQuestion& question) {
  const Revision version = question.present->version;
  const Register& current = *register_in(question.present);
  const bool changed = std::ranges::any_of(question.answers, [&](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer && input.offer.based_on >= version &&
           input.offer.value != current;
  });
  for (std::size_t i = 0; i < words.size(); ++i) {
    Offer& offer = question.answers[i].offer;
    if (is_report(words[i], round_time) && offer.value == current)
      offer.based_on = changed ? std::min(offer.based_on, Revision(version.value() - 1)) : version;
  }
}

// True if the round compares the offers by their bases first, and only then by their timestamps.
bool orders_by_base(const RoundQuestion& question) {
  const Policy& policy = *question.policy;
  if (policy.strategy != Strategy::kMerge && policy.strategy != Strategy::kVector) return false;
  if (question.present != nullptr && question.present->live())
    return register_in(question.present) != nullptr;
  const auto is_typed = [](std::optional<ValueType> type) {
    return type && type != ValueType::kRegister;
  };
  return !is_typed(policy.type) &&
         std::ranges::none_of(question.answers, [&](const RoundInput& input) {
           return is_typed(input.offer.hints.crdt);
         });
}

// Unless bases come first, every report is later than the writes before the round, and `since` only
// breaks the tie. The round's timestamp leaves a tick free for each member.
void stamp_reports(Hlc round_time, bool by_base, std::vector<RoundInput>& answers) {
  std::vector<Hlc> changes;
  for (const RoundInput& input : answers)
    if (input.offer.basis.since != Hlc{}) changes.push_back(input.offer.basis.since);
  if (changes.empty()) return;
  std::ranges::sort(changes);
  for (RoundInput& input : answers) {
    const Hlc since = input.offer.basis.since;
    if (since == Hlc{}) continue;
    const auto later =
        static_cast<std::uint64_t>(changes.end() - std::ranges::upper_bound(changes, since));
    input.offer.hlc = by_base ? std::min(since, round_time) : Hlc{round_time.bits - later};
  }
}

// True for a report that has not changed since before that revision.
bool is_repeated_across(const Offer& offer, Revision revision, Hlc round_time) {
  return offer.basis.since != Hlc{} && offer.basis.since < round_time &&
         offer.basis.since_head < revision;
}

// True if a fallback could let the offer replace the current record, which its author has not seen.
// Without a fallback, the round refuses an offer that has a base.
bool may_overwrite(const RoundInput& input, const RoundQuestion& question) {
  const Policy& policy = *question.policy;
  const Offer& offer = input.offer;
  const Register* const current = register_in(question.present);
  if (current == nullptr)
    return policy.otherwise != Strategy::kKeep || !offer.based_on || !offer.hints.clock.empty();
  if (policy.otherwise == Strategy::kKeep || *current == offer.value) return false;
  if (policy.strategy == Strategy::kVector) {
    const MergeStatePtr& state = question.present->merge_state;
    return offer.hints.clock.empty() || !state || state->clock.empty();
  }
  // These two fallbacks join whole values. The others decide only the changes that overlap.
  const RecordPtr ancestor =
      input.earlier_offer ? input.earlier_offer : question.history(offer.based_on);
  return !ancestor || ((policy.uses(Strategy::kCrdt) || policy.uses(Strategy::kCustom)) &&
                       *register_in(ancestor.get()) == offer.value);
}

// For a key without a record. A clear deletes every key. Any other forgotten deletion counts only
// if the offer's base shows that the key existed.
bool may_predate_deletion(const Offer& offer, const SwarmRow& swarm) {
  const auto predates = [&](Revision revision, Hlc hlc) {
    return std::max(offer.based_on, offer.basis.absent_at) < revision &&
           (hlc == Hlc{} || offer.hlc <= hlc);
  };
  return offer.based_on ? predates(swarm.floor, swarm.floor_hlc)
                        : predates(swarm.cleared, swarm.cleared_hlc);
}

}  // namespace

void resolve_offer_bases(const Key& key, const std::vector<Word>& words, Hlc round_time,
                         const History& history, const SwarmRow& swarm, RoundQuestion& question) {
  const bool by_base = orders_by_base(question);
  stamp_reports(round_time, by_base, question.answers);
  const auto leave_out_if_outdated = [&](RoundInput& input, Revision written) {
    if (by_base && is_repeated_across(input.offer, written, round_time) &&
        may_overwrite(input, question))
      input.kind = AnswerKind::kBehind;
  };
  if (question.present == nullptr) {
    for (std::size_t i = 0; i < question.answers.size(); ++i) {
      RoundInput& input = question.answers[i];
      if (input.kind != AnswerKind::kOffer) continue;
      input.may_predate_deletion =
          !is_report(words[i], round_time) && may_predate_deletion(input.offer, swarm);
      Offer& offer = input.offer;
      // The deletion counts as seen, as it would with its tombstone.
      if (offer.basis.absent_at >= std::max(swarm.floor, offer.based_on)) offer.based_on = {};
      if (offer.based_on) leave_out_if_outdated(input, swarm.floor);
    }
    return;
  }
  const Record& present = *question.present;
  const bool is_register = register_in(&present) != nullptr;
  // The other types join without regard to versions and timestamps.
  if (present.live() && !is_register && type_of(*present.value) != ValueType::kMap) return;
  const bool merges = is_register && (question.policy->uses(Strategy::kMerge) ||
                                      question.policy->uses(Strategy::kManual));
  std::optional<Hlc> newest;
  for (std::size_t i = 0; i < question.answers.size(); ++i) {
    RoundInput& input = question.answers[i];
    if (input.kind != AnswerKind::kOffer) continue;
    const Author author = author_of(input);
    const bool may_repeat =
        question.policy->uses(Strategy::kVector) && !is_report(words[i], round_time);
    bool current = knows(input, author, present, may_repeat);
    if (merges) {
      RecordPtr known =
          earlier_offer(key, input, is_report(words[i], round_time), author, present, history);
      if (!known && !current) known = history.known_to(key, author);
      const Revision seen = received_through(input.offer, current ? &present : known.get());
      if (const auto ancestor = history.ancestor_after_eviction(key, input.agent, seen, present)) {
        known = *ancestor;
        current = current && known;
        if (!known) input.offer.based_on = {};
      }
      if (known && !set_ancestor(key, known, author, present, history, input)) current = false;
    }
    // An agent that lacked the record does not know which version its base stands for.
    if (!current && !present.live() && input.offer.basis.source == Source::kReplica)
      input.offer.based_on = author.seen;
    if (!current) {
      leave_out_if_outdated(input, present.version);
      continue;
    }
    if (!newest)
      newest = std::max(present.hlc, present.live() ? newest_field(*present.value) : Hlc{});
    input.offer.hlc = std::max(input.offer.hlc, Hlc{newest->bits + 1});
    input.offer.based_on = present.live() ? present.version : Revision{};
  }
  if (is_register && question.policy->uses(Strategy::kVector))
    rank_equal_reports(words, round_time, question);
}

}  // namespace waggle
