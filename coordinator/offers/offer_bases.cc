#include "coordinator/offers/offer_bases.h"

#include <algorithm>
#include <memory>
#include <set>

#include "base/json/json_document.h"
#include "resolver/three_way.h"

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

// Converts the wire form of what an offer's author knew.
Base base_of(const BaseContext& context, const RoundInput& input) {
  const Offer& offer = input.offer;
  // Beside a received version, `absent_at` covers only deletions.
  const bool received = offer.basis.source == Source::kReceived && offer.based_on;
  const Revision seen = received ? offer.based_on : std::max(offer.based_on, offer.basis.absent_at);
  const Seq last = std::max(offer.basis.own.seq, offer.basis.last_write);
  Base base{{input.agent, offer.basis.own.incarnation, Seq(last.value() + 1), {}, seen, {}}};
  if (last) base.author.own_through.push_back(offer.basis.own);
  if (offer.basis.source == Source::kExplicit) {
    // The application says where its value began, unless a handler only repeats its report.
    const RecordPtr earlier =
        input.is_report ? context.history.offered(context.key, input.agent) : nullptr;
    if (earlier && *register_in(earlier.get()) == offer.value)
      base.offered = Base::Offered::kIfNewer;
    return base;
  }
  base.offered =
      offer.basis.source == Source::kReplica ? Base::Offered::kAlways : Base::Offered::kIfNewer;
  if (seen < context.present->version &&
      context.history.follows_own_offer(context.key, *context.present, input.agent) &&
      register_of(context.present.get()) != offer.value)
    base.author.seen = context.present->version;
  return base;
}

bool knows(const Offer& offer, const Author& author, const Record& present) {
  if (present.version <= author.seen) return true;
  // Only a write that replaced the whole value tells its writer what the key holds.
  if (!present.live())
    return present.version <= offer.basis.absent_at || author.own(present.writer) ||
           has_expired(&present);
  return register_in(&present) != nullptr && author.own(present.writer);
}

// Returns null if the ancestor is lost.
RecordPtr set_ancestor(const BaseContext& context, const Policy& policy, Base base,
                       RoundInput& input) {
  const Key& key = context.key;
  const RecordPtr& present = context.present;
  const History& history = context.history;
  // The stored offer may include a write that followed this one. No version can stand in for it.
  const RecordPtr earlier = history.offered(key, input.agent);
  const bool is_ahead = base.offered != Base::Offered::kNo && earlier && earlier->writer.seq &&
                        !base.author.wrote(earlier->writer) &&
                        base.author.seen < history.oldest_version(key, *present);
  if (is_ahead) base.offered = Base::Offered::kNo;
  RecordPtr ancestor = history.ancestor(key, present, base, [&]() -> RecordPtr {
    if (!policy.uses(Strategy::kMerge) || !base.author.seen || is_ahead || input.repeats)
      return nullptr;
    // An amendment cannot wait for the log, so the offer stands for the next round.
    if (context.is_amendment) input.kind = AnswerKind::kBehind;
    return context.load ? context.load(key, base.author) : nullptr;
  });
  Revision& based_on = input.offer.based_on;
  if (!ancestor) {
    if (based_on >= present->version || history.at(key, based_on)) based_on = {};
  } else if (ancestor == present || ancestor == history.at(key, ancestor->version)) {
    based_on = ancestor->version;
  } else {
    input.earlier_offer = ancestor;
  }
  return ancestor;
}

// An agent's first report of a JSON object is compared with an empty object. Null for other values.
RecordPtr before_first_report(const Register& reported) {
  static const RecordPtr kEmpty = [] {
    auto record = std::make_shared<Record>();
    record->value = Register{ContentType::kJson, "{}"};
    record->content = content_hash(*record->value);
    return record;
  }();
  const std::size_t first = reported.bytes.find_first_not_of(" \t\r\n");
  const bool is_object = reported.content == ContentType::kJson && first != std::string::npos &&
                         reported.bytes[first] == '{';
  return is_object ? kEmpty : nullptr;
}

// A report is a whole state, but asserts only its changes. `ancestor` is null if it is lost.
void keep_only_changes(const BaseContext& context, const Policy& policy, const RecordPtr& ancestor,
                       RoundInput& input) {
  Register& reported = input.offer.value;
  const Register* const current = register_in(context.present.get());
  if (input.repeats && current != nullptr) {
    input.earlier_offer = nullptr;
    input.offer.based_on = context.present->version;
    return;
  }
  // An amendment decides an absent key again, although History has the reports that created it.
  RecordPtr previous =
      current != nullptr ? context.history.reported(context.key, input.agent) : nullptr;
  if (!previous && input.follows_report && current != nullptr && *current != reported) {
    input.lacks_previous = true;
    return;
  }
  if (!previous) previous = before_first_report(reported);
  if (!ancestor) input.earlier_offer = previous;
  if (!ancestor || !previous || ancestor->content == previous->content) return;
  if (auto changed = apply_change(*register_in(ancestor.get()), *register_in(previous.get()),
                                  reported, policy.merging))
    reported = *std::move(changed);
}

// Returns null for a plain field, which takes the last write.
const Value* mergeable_field(const Map& map, const std::string& name) {
  for (const ValueType type : kValueTypes)
    if (const Field* field = map.fields.find(FieldId{name, type});
        field != nullptr && type != ValueType::kRegister)
      return &field->value->value;
  return nullptr;
}

// Removes the elements and fields that the previous report had too, except for counter totals.
// `value` is what the report joins, or null.
void drop_unchanged(Json& report, const Json& previous, const Value* value) {
  if (std::get_if<OrSet>(value) != nullptr && report.array() && previous.array()) {
    std::set<std::string> earlier;
    for (const Json& item : *previous.array()) earlier.insert(item.canonical());
    std::erase_if(*report.array(),
                  [&](const Json& item) { return earlier.contains(item.canonical()); });
  }
  if (report.object() == nullptr) return;
  const Map* const map = std::get_if<Map>(value);
  std::vector<std::string> unchanged;
  for (auto& [name, item] : *report.object()) {
    const Json* const earlier = previous.find(name);
    const Value* const field = map != nullptr ? mergeable_field(*map, name) : nullptr;
    if (earlier == nullptr || (field != nullptr && is_counter(type_of(*field)))) continue;
    if (item == *earlier && std::get_if<Map>(field) == nullptr)
      unchanged.push_back(name);
    else
      drop_unchanged(item, *earlier, field);
  }
  for (const std::string& name : unchanged) report.erase(name);
}

void keep_changed_parts(const BaseContext& context, RoundInput& input) {
  if (!input.is_report || input.repeats || input.offer.basis.source == Source::kExplicit) return;
  const RecordPtr previous = context.history.reported(context.key, input.agent);
  if (!previous) {
    input.lacks_previous |= input.follows_report;
    return;
  }
  Result<Json> report = parse_json_document(input.offer.value.bytes);
  const Result<Json> earlier = parse_json_document(register_in(previous.get())->bytes);
  if (!report || !earlier) return;
  drop_unchanged(*report, *earlier, &*context.present->value);
  input.offer.value.bytes = report->canonical();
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

// True for a report that has not changed since before the key was written at that revision,
// even if no round has weighed it. Vector clocks compare it by themselves.
bool is_outdated_repeat(const RoundInput& input, Revision written, const BaseContext& context) {
  const Offer& offer = input.offer;
  const Record* const present = context.present.get();
  const bool has_clocks = !offer.hints.clock.empty() && register_in(present) != nullptr &&
                          present->merge_state && !present->merge_state->clock.empty();
  return offer.basis.since != Hlc{} && offer.basis.since < context.round_time &&
         offer.basis.since_head < written && !has_clocks && register_of(present) != offer.value;
}

// For a key without a record. A clear deletes every key. Any other forgotten deletion counts only
// if the offer's base shows that the key existed.
bool may_predate_deletion(const Offer& offer, const SwarmRow& swarm) {
  const auto is_before = [&](Revision revision, Hlc hlc) {
    return std::max(offer.based_on, offer.basis.absent_at) < revision &&
           (hlc == Hlc{} || offer.hlc <= hlc);
  };
  return offer.based_on ? is_before(swarm.floor, swarm.floor_hlc)
                        : is_before(swarm.cleared, swarm.cleared_hlc);
}

}  // namespace

void resolve_offer_bases(const BaseContext& context, RoundQuestion& question) {
  const Policy& policy = *question.policy;
  const Record* const present = question.present;
  const bool is_register = register_in(present) != nullptr;
  const bool by_base = orders_by_base(question);
  stamp_reports(context.round_time, by_base, question.answers);
  const Value* const value = present != nullptr && present->live() ? &*present->value : nullptr;
  if (value != nullptr && has_removable_parts(type_of(*value)))
    for (RoundInput& input : question.answers) keep_changed_parts(context, input);
  // The other types join without regard to versions and timestamps.
  if (value != nullptr && !is_register && type_of(*value) != ValueType::kMap) return;
  const bool merges =
      is_register && (policy.uses(Strategy::kMerge) || policy.uses(Strategy::kManual));
  const bool merges_first = by_base && policy.strategy == Strategy::kMerge;
  std::optional<Hlc> newest;
  for (RoundInput& input : question.answers) {
    if (input.kind != AnswerKind::kOffer) continue;
    Offer& offer = input.offer;
    bool current = false;
    RecordPtr ancestor;
    // What the author's own write has created, someone may have deleted since.
    const Revision created = std::max(offer.basis.absent_at, Revision(1));
    if (present == nullptr) {
      if (offer.basis.creates && offer.basis.absent_at < context.swarm.floor)
        offer.based_on = created;
      input.may_predate_deletion = !input.is_report && may_predate_deletion(offer, context.swarm);
      // The deletion counts as seen, as it would with its tombstone.
      if (offer.basis.absent_at >= std::max(context.swarm.floor, offer.based_on))
        offer.based_on = {};
      current = !offer.based_on;
    } else {
      const Base base = base_of(context, input);
      if (merges) ancestor = set_ancestor(context, policy, base, input);
      current = knows(offer, base.author, *present) && (ancestor || !merges);
      // An agent that lacked the record does not know which version its base stands for.
      if (!current && !present->live() && offer.basis.source == Source::kReplica)
        offer.based_on = base.author.seen;
      if (!current && !present->live() && offer.basis.creates) offer.based_on = created;
    }
    if (current && present != nullptr) {
      if (!newest)
        newest = std::max(present->hlc, present->live() ? newest_field(*present->value) : Hlc{});
      offer.hlc = std::max(offer.hlc, Hlc{newest->bits + 1});
      offer.based_on = present->live() ? present->version : Revision{};
    }
    if (by_base && !current && !(merges_first && ancestor) &&
        is_outdated_repeat(input, present != nullptr ? present->version : context.swarm.floor,
                           context))
      input.kind = AnswerKind::kBehind;
    else if (merges_first && input.is_report && offer.basis.source != Source::kExplicit &&
             (is_register || !offer.based_on))
      keep_only_changes(context, policy, ancestor, input);
  }
}

}  // namespace waggle
