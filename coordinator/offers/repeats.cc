#include "coordinator/offers/repeats.h"

#include <algorithm>

#include "coordinator/offers/share_handover.h"
#include "protocol/sessions/instance.h"

namespace waggle {
namespace {

using coord::LastOffer;
using coord::LastOffers;

ValueType type_for(const RoundQuestion& question, const Offer& offer) {
  const Record* const present = question.present;
  return present != nullptr && present->live()
             ? type_of(*present->value)
             : question.policy->type.value_or(offer.hints.crdt.value_or(ValueType::kRegister));
}

// True if no operation takes a joined offer out of the value again.
bool only_grows(ValueType type) {
  return type == ValueType::kMax || type == ValueType::kMin || type == ValueType::kGrowSet ||
         type == ValueType::kRemoveWinsSet || type == ValueType::kOnceFlag;
}

// A later observation is a new report, and so is the same count by another process.
std::uint64_t report_hash(const Offer& report, std::uint64_t run) {
  const OfferHints& hints = report.hints;
  CanonicalBytes bytes;
  bytes.u64(content_hash(report.value).low);
  bytes.u64(hints.timestamp.value_or(Hlc{}).bits);
  bytes.u64(hints.total == TotalKind::kSinceStart ? run : std::to_underlying(hints.total));
  for (const auto& [name, count] : hints.clock) {
    bytes.text(name);
    bytes.u64(count);
  }
  return bytes.hash().low;
}

// A report may bring back a value that has expired.
bool may_have_expired(const RoundQuestion& question) {
  return question.present == nullptr ? question.policy->live_millis.has_value()
                                     : has_expired(question.present);
}

bool is_live(const Record* record) {
  return record != nullptr && record->live();
}

// True unless a round has written the record.
bool is_edit(const Record& record) {
  return record.writer.agent.value() != kCoordinatorName ||
         !(record.metadata.contains(kOfferedBy) || record.metadata.contains("charged_to"));
}

// As the strategies compare them, to which a value differs from its own stub.
bool differs(const RoundQuestion& question, const RoundInput& input) {
  const Register* const current = register_in(question.present);
  return current == nullptr || *current != input.offer.value;
}

// An amendment decides again as its round did, which had no note of this answer.
const LastOffer* note_before(const RepeatContext& context, const Hash128& id) {
  const LastOffer* const last = context.notes.find(id);
  return last != nullptr && context.is_amendment && last->round_time >= context.round_time ? nullptr
                                                                                           : last;
}

const LastOffer* note_of_other_name(const RepeatContext& context, const AgentId& agent,
                                    std::uint64_t content) {
  for (const Hash128& id : {LastOffers::id_of(context.key, owner_of_instance(agent), true),
                            LastOffers::id_of_content(context.key, content)})
    if (const LastOffer* last = note_before(context, id);
        last != nullptr && last->content == content)
      return last;
  return nullptr;
}

void count_as_seen(const RoundQuestion& question, const LastOffer& last, Offer& offer) {
  const Record* const present = question.present;
  const Strategy strategy = question.policy->strategy;
  OfferBasis& basis = offer.basis;
  if (strategy != Strategy::kMerge && strategy != Strategy::kVector) return;
  if (present == nullptr) {
    if (last.lost) offer.based_on = {};
    return;
  }
  // The replica of an agent that never reads the key says nothing about what it has seen.
  const bool has_read = basis.source == OfferBasis::Source::kReceived;
  // Under `merge`, its earlier offer stands in for that, if there is a history to keep it.
  const bool by_replica =
      !has_read && (strategy == Strategy::kVector || question.policy->history_kept() == 0);
  if (by_replica ? !is_edit(*present) || may_have_expired(question) ||
                       present->metadata.contains("settled")
                 : !last.lost || (!has_read && !present->live()))
    return;
  offer.based_on = std::max(has_read ? offer.based_on : Revision(), last.seen);
  basis.absent_at = has_read ? basis.absent_at : Revision();
  basis.source = OfferBasis::Source::kReceived;
}

// The later of the agent's last report and its last offer, of which `last` is one. Both may be
// null.
const LastOffer* last_answer(const RepeatContext& context, const RoundInput& input,
                             const LastOffer* last) {
  const LastOffer* const other =
      note_before(context, LastOffers::id_of(context.key, input.agent, !input.is_report));
  return other != nullptr && (last == nullptr || other->seen > last->seen) ? other : last;
}

bool abstains(const RoundQuestion& question, const RoundInput& input, const TrackedOffer& one) {
  const LastOffer& last = *one.repeats;
  const Record* const present = question.present;
  const bool is_written = present != nullptr ? present->version > last.seen : last.key_existed;
  if (!differs(question, input)) return false;
  if (!input.is_report) return is_written && last.lost;
  if (may_have_expired(question)) return false;
  return !one.is_vote || last.overruled ||
         (is_written && (present == nullptr || is_edit(*present)));
}

}  // namespace

std::vector<TrackedOffer> recognize_repeats(const RepeatContext& context, RoundQuestion& question) {
  std::vector<TrackedOffer> tracked;
  for (std::size_t i = 0; i < question.answers.size(); ++i) {
    RoundInput& input = question.answers[i];
    const ValueType type = type_for(question, input.offer);
    const bool is_vote =
        question.policy->strategy == Strategy::kQuorum && type == ValueType::kRegister;
    const bool is_unread = question.policy->strategy == Strategy::kVector &&
                           type == ValueType::kRegister &&
                           input.offer.basis.source == OfferBasis::Source::kReplica;
    // While a counter exists, its shares say which totals are new.
    if (input.kind != AnswerKind::kOffer || !(input.is_report || is_vote || is_unread) ||
        (is_counter(type) && is_live(question.present)))
      continue;
    TrackedOffer one{i, LastOffers::id_of(context.key, input.agent, input.is_report),
                     input.is_report ? report_hash(input.offer, input.run) : input.offer.id().bits,
                     is_vote};
    const LastOffer* last = note_before(context, one.id);
    if (last == nullptr && input.is_report && input.assigned_name)
      last = note_of_other_name(context, input.agent, one.content);
    if (last != nullptr && last->content == one.content)
      one.repeats = *last;
    else if (!is_live(question.present) && repeats_deleted_share(question.present, input))
      one.repeats = LastOffer{one.content, context.round_time, {}, {}, false, true};
    else if (is_counter(type))
      continue;
    tracked.push_back(one);
    // A report with a base is an ordinary offer.
    if (input.is_report && input.offer.basis.source == OfferBasis::Source::kExplicit) continue;
    input.repeats = one.repeats.has_value();
    if (const LastOffer* const seen = is_unread ? last_answer(context, input, last) : last;
        seen != nullptr && !one.repeats && (input.is_report || is_unread))
      count_as_seen(question, *seen, input.offer);
    if (!input.is_report) continue;
    input.follows_report = last != nullptr;
    input.lacks_previous = last == nullptr && context.notes.has_forgotten() &&
                           context.notes.find(one.id) == nullptr && question.present != nullptr &&
                           differs(question, input) && !one.repeats &&
                           !(only_grows(type) && is_live(question.present));
  }
  return tracked;
}

void note_late_report(LastOffers& notes, const Reporter& reporter, const Answer& report,
                      const coord::EarlyDecisions::Late& late) {
  const Hlc asked = late.decision->asked;
  const Revision version = late.outcome.version;
  const LastOffer note{report_hash(report.offer, reporter.run),
                       asked,
                       asked,
                       std::max(late.decision->head, version),
                       late.outcome.fate != OfferFate::kTaken,
                       version != Revision()};
  const Hash128 id = LastOffers::id_of(report.key, reporter.agent, /*is_report=*/true);
  const LastOffer* const before = notes.find(id);
  if (before != nullptr && (before->content == note.content || before->round_time >= asked)) return;
  if (reporter.assigned_name) {
    if (before != nullptr) notes.erase(LastOffers::id_of_content(report.key, before->content));
    notes.put(LastOffers::id_of_content(report.key, note.content), note);
  }
  notes.put(id, note);
}

void leave_out_repeats(std::vector<TrackedOffer>& tracked, RoundQuestion& question) {
  const Strategy strategy = question.policy->strategy;
  for (TrackedOffer& one : tracked) {
    RoundInput& input = question.answers[one.index];
    one.stamp = input.offer.hlc;
    // The join of a mergeable type passes over repeats itself.
    const bool joins = is_live(question.present) && register_in(question.present) == nullptr;
    if (!input.repeats || input.kind != AnswerKind::kOffer || joins) continue;
    if (abstains(question, input, one)) {
      input.kind = AnswerKind::kBehind;
      one.abstains = true;
    } else if (input.is_report && !may_have_expired(question) &&
               (register_in(question.present) == nullptr ||
                (strategy != Strategy::kMerge && strategy != Strategy::kVector))) {
      input.offer.hlc = one.repeats->stamp;
    }
  }
}

}  // namespace waggle
