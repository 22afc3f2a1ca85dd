#include "resolver/apply.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "crdt/rules/merge_document.h"
#include "crdt/rules/merge_type.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "resolver/concurrent.h"
#include "resolver/part_dating.h"
#include "resolver/patch_targets.h"
#include "resolver/returned_value.h"
#include "resolver/update.h"

namespace waggle {
namespace {

// True if another writer changed the record after the author last saw it.
bool concurrent_with(const Author& author, const Record& record) {
  return record.version > author.seen && !author.own(record.writer);
}

// The entries of MergeState::stamps with the swarm's revision and the time at which a write last
// repeated the value. They are part of the store format, and no field has these paths.
constexpr PathHash kRepeatedAtPath = 1;
constexpr PathHash kRepeatedTimePath = 2;

// True if a later write than the author's has repeated the record's value or deletion. That made no
// version, so it counts as seen by an author that has seen a later revision or the key's absence.
bool repeated_after(const Author& author, const Record* record) {
  if (record == nullptr || !record->merge_state) return false;
  const bool live = record->live();
  const Hlc time = record->merge_state->stamp_or(live ? kRepeatedTimePath : kRootPath, {});
  return time.millis() > author.hlc.millis() &&
         (live ? author.seen <= repeated_at(*record)
               : author.seen < record->version && time > record->hlc);
}

using Kind = Verdict::Kind;

// A register that holds [] or "" counts as an empty list or text, so an edit can start from it.
bool starts_sequence(const Op& op, const Value& value) {
  const auto* edit = std::get_if<EditOp>(&op);
  const auto* held = std::get_if<Register>(&value);
  if (edit == nullptr || held == nullptr) return false;
  const bool json = held->content == ContentType::kJson;
  if (!json && held->content != ContentType::kText) return false;
  if (edit->type == ValueType::kList) return held->bytes == "[]";
  return held->bytes == (json ? R"("")" : "");
}

// The value that a typed operation merges into; null if it starts from an empty one.
const Value* merge_target(const Op& op, const std::optional<Value>& value) {
  return value && !starts_sequence(op, *value) ? &*value : nullptr;
}

Verdict patch_document(const PatchOp& patch, const Register* document) {
  Result<Register> patched = apply_patch(document, patch.text);
  if (!patched) return Verdict::rejects(Reason::kInvalid, std::move(patched.error().text));
  if (document != nullptr && *patched == *document) return Verdict::nothing();
  return Verdict::applies(*std::move(patched));
}

// edit_document() for any value, or for none.
std::optional<Verdict> edit_value(const Op& op, const Value* held, const Author& author) {
  if (const auto* document = std::get_if<Register>(held))
    return edit_document(op, *document, author);
  const auto* patch = std::get_if<PatchOp>(&op);
  if (patch == nullptr || held != nullptr) return std::nullopt;
  return patch_document(*patch, nullptr);
}

struct Situation {
  const Entry& entry;
  const Standing& standing;
  const Author& author;
  const Policies& policies;
  const Policy& policy;

  [[nodiscard]] const Record* current() const { return standing.record; }
  [[nodiscard]] bool live() const { return current() != nullptr && current()->live(); }
  [[nodiscard]] const Value* target() const {
    return live() ? merge_target(entry.op, current()->value) : nullptr;
  }
  [[nodiscard]] bool concurrent() const {
    return current() != nullptr && concurrent_with(author, *current());
  }
  // True if the writer may have seen the key, and its deletion may have been compacted since.
  [[nodiscard]] bool may_miss_deletion() const {
    return author.seen < standing.floor && !entry.saw_absent && entry.base.given != Revision();
  }
  [[nodiscard]] MergeSetting merging() const {
    // Folding a new key up to the floor would refuse its writer's next queued writes.
    const Revision floor =
        entry.saw_absent ? std::min(standing.floor, author.seen) : standing.floor;
    return {author, Dot{standing.next, standing.index, author.writer()}, floor,
            policy.late_write == LateWrite::kApply};
  }
  // REQUIRES: live().
  [[nodiscard]] bool holds_unseen() const {
    return current()->version > author.seen && waggle::holds_unseen(*current()->value, merging());
  }
};

std::optional<Verdict> check_unchanged(const Situation& s) {
  const std::string& key = s.entry.key.value();
  if (s.current() == nullptr) {
    if (!s.may_miss_deletion()) return std::nullopt;
    return Verdict::conflicts(ConflictKind::kVersionMismatch,
                              fmt::format("cannot verify that '{}' is unchanged since revision {}: "
                                          "deletions before revision {} were compacted",
                                          key, s.author.seen.value(), s.standing.floor.value()));
  }
  if (!s.concurrent() &&
      (!may_hide_other_writer(*s.current(), s.author) || s.standing.ancestor != nullptr))
    return std::nullopt;
  return Verdict::conflicts(
      ConflictKind::kVersionMismatch,
      fmt::format("expected '{}' unchanged since revision {}, found it {} by {}", key,
                  s.author.seen.value(), s.live() ? "written" : "deleted",
                  concurrent_change(*s.current(), s.author)));
}

// Empty: the expected version holds or none was given.
std::optional<Verdict> check_expected(const Situation& s) {
  const Revision standing = s.live() ? s.current()->version : Revision{};
  if (const auto* expected = std::get_if<ExpectVersion>(&s.entry.expect)) {
    if (expected->version == standing) return std::nullopt;
    return Verdict::conflicts(
        ConflictKind::kVersionMismatch,
        fmt::format("expected version {} of '{}', found {}", expected->version.value(),
                    s.entry.key.value(),
                    s.live() ? fmt::to_string(standing.value()) : "no such key"));
  }
  if (const auto* mine = std::get_if<ExpectMine>(&s.entry.expect)) {
    const Writer expected{s.author.agent, s.author.incarnation, mine->seq};
    if (s.current() != nullptr && s.current()->writer == expected) return std::nullopt;
    return Verdict::conflicts(ConflictKind::kVersionMismatch,
                              fmt::format("expected '{}' as this agent's write {} left it, but the "
                                          "key has changed or that write failed",
                                          s.entry.key.value(), mine->seq.value()));
  }
  if (std::holds_alternative<ExpectUnchanged>(s.entry.expect)) return check_unchanged(s);
  return std::nullopt;
}

std::optional<Verdict> check_type(const Situation& s) {
  const std::optional<ValueType> needed = type_needed(s.entry.op);
  if (!needed) return std::nullopt;
  const Value* held = s.target();
  if (std::get_if<Register>(held) != nullptr && *needed != ValueType::kRegister)
    return Verdict::rejects(
        Reason::kTypeMismatch,
        fmt::format("'{}' is of type register, the write is for {} and does not fit its value, "
                    "which may be another kind of JSON, a number out of a counter's range, or not "
                    "JSON; put a new value, or delete the key to change its type",
                    s.entry.key.value(), to_text(*needed)));
  if (held != nullptr && type_of(*held) != *needed)
    return Verdict::rejects(
        Reason::kTypeMismatch,
        fmt::format("'{0}' is of type {1}, the write is for {2}; write it as {1}, or delete the "
                    "key to change its type",
                    s.entry.key.value(), to_text(type_of(*s.current()->value)), to_text(*needed)));
  if (s.policy.type && *s.policy.type != *needed)
    return Verdict::rejects(
        Reason::kTypeMismatch,
        fmt::format("the policy for '{}' fixes the type {} for '{}', the write is for {}",
                    s.policy.prefix, to_text(*s.policy.type), s.entry.key.value(),
                    to_text(*needed)));
  return std::nullopt;
}

Verdict settle_against(const Situation& s, const Record& standing, std::optional<Register> value,
                       const Record* ancestor) {
  const ConcurrentWrite write{s.entry.key, standing,   std::move(value), s.author,
                              s.policy,    s.policies, ancestor,         s.standing.alone};
  Verdict verdict =
      s.standing.settle != nullptr ? (*s.standing.settle)(write) : settle_concurrent(write);
  verdict.combined = verdict.merged;
  return verdict;
}

// A register's put or delete that meets a concurrent record.
Verdict settle_register(const Situation& s, std::optional<Register> value) {
  return settle_against(s, *s.current(), std::move(value), s.standing.ancestor);
}

Verdict judge_put(const Situation& s, const PutOp& put, bool expected) {
  Register value{put.content, put.bytes};
  const bool contested = s.concurrent() || s.policy.strategy == Strategy::kFww;
  // Equal values are never a conflict, unless the policy adds up what both sides changed.
  if (!expected && contested && holds_register(s.current(), value)) {
    if (s.policy.merging.additive_numbers && s.concurrent())
      if (Verdict sum = settle_register(s, value); sum.merged) return sum;
    // The later write is committed so that its timestamp, metadata and time to live count.
    const bool later = s.policy.strategy != Strategy::kFww &&
                       Stamp{s.author.hlc, s.author.agent} >=
                           Stamp{s.current()->stamp(), s.current()->writer.agent};
    return later ? Verdict::applies(std::move(value)) : Verdict::nothing();
  }
  if (!expected && (s.concurrent() || (!s.live() && repeated_after(s.author, s.current()))))
    return settle_register(s, std::move(value));
  if (!expected && s.live() && s.policy.strategy == Strategy::kFww)
    return Verdict::conflicts(
        ConflictKind::kConcurrentUpdate,
        fmt::format("'{}' was written first by {} at revision {} and its "
                    "policy is fww; to replace it, write on the condition of that version",
                    s.entry.key.value(), actor_name(s.current()->writer.agent).value(),
                    s.current()->version.value()));
  // A change made of what stands, that comes to what stands: nothing to tell anybody.
  if (std::holds_alternative<ExpectUnchanged>(s.entry.expect) && s.entry.metadata.empty() &&
      holds_register(s.current(), value))
    return Verdict::nothing();
  return Verdict::applies(std::move(value));
}

Verdict judge_delete(const Situation& s, bool expected) {
  if (!s.live()) return Verdict::nothing();
  if (!expected && (s.concurrent() || s.holds_unseen())) {
    if (type_of(*s.current()->value) == ValueType::kRegister)
      return settle_register(s, std::nullopt);
    return Verdict::conflicts(
        ConflictKind::kDeleteUpdate,
        fmt::format("'{}' was changed concurrently by {}; read it again before deleting it",
                    s.entry.key.value(), concurrent_change(*s.current(), s.author)),
        fmt::format("type({})", to_text(type_of(*s.current()->value))));
  }
  return Verdict::applies(std::nullopt);
}

// True if the history of the edited text or list starts after the author's base, as after
// `restore`.
bool predates_sequence(const Entry& entry, const Record& current, const Author& author) {
  const auto* edit = std::get_if<EditOp>(&op_at_path(entry.op));
  const Sequence* const sequence =
      edit != nullptr ? sequence_in(value_at(&current, field_path(entry.op), edit->type)) : nullptr;
  return sequence != nullptr && !sequence->reaches(author.seen);
}

// The author with what else it knows of the key, if anything. One that names what must stand knows
// of it, even if its cursor is older: a removal then drops the additions of that version.
std::optional<Author> better_informed(const Entry& entry, const Record* current,
                                      const Author& author) {
  const auto informed = [&](Revision seen) {
    Author copy = author;
    copy.seen = std::max(copy.seen, seen);
    return copy;
  };
  if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect))
    return informed(expected->version);
  if (const auto* mine = std::get_if<ExpectMine>(&entry.expect)) {
    Author copy = author;
    copy.own_through.push_back({author.incarnation, mine->seq});
    return copy;
  }
  if (current == nullptr) return std::nullopt;
  const BaseDetails& base = entry.base;
  if (base.given)
    return !*base.given && !current->live() ? std::optional(informed(current->version))
                                            : std::nullopt;
  const bool follows_put =
      base.own_put() && current->writer == Writer{author.agent, author.incarnation, base.own_put()};
  const bool unconditional = std::holds_alternative<std::monostate>(entry.expect);
  // The first deletion may be the author's own, or an expiry.
  if (unconditional && !current->live() && repeated_after(author, current) && register_in(entry.op))
    return std::nullopt;
  // A writer that has seen nothing cannot have missed a deletion before its write.
  const bool knows_absence =
      entry.saw_absent && (base.online || (!author.seen && author.hlc > current->stamp()));
  const bool recreates = !current->live() && grows(entry.op) && !is_edit(entry.op) &&
                         (has_expired(current) || knows_absence);
  const bool appends = author.appends && register_in(current) == nullptr &&
                       (base.online || predates_sequence(entry, *current, author));
  if (follows_put || (unconditional && (recreates || appends))) return informed(current->version);
  return std::nullopt;
}

// A target that another writer has dated since the author's base.
struct Contest {
  PatchTargets::Target target;
  PartWrite rival;  // of those writes, the hardest to beat
};

bool later_write_wins(const Policy& policy) {
  const std::vector<Strategy> chain = policy.chain();
  return std::ranges::find(chain, Strategy::kLww) <= std::ranges::find(chain, Strategy::kFww);
}

Stamp stamp_of(const PartWrite& write) {
  return {write.hlc, write.writer.agent};
}

PartWrite strongest(std::ranges::range auto&& writes, const Policy& policy) {
  const auto [first, last] =
      std::ranges::minmax(writes, {}, [](const PartWrite& one) { return stamp_of(one); });
  return later_write_wins(policy) ? last : first;
}

std::vector<Contest> find_contests(const Situation& s, const PatchTargets& targets,
                                   const Register& result) {
  const bool knew_nothing = s.entry.saw_absent || !s.author.seen;
  std::vector<Contest> contests;
  for (PatchTargets::Target& target : targets.changed_in(result)) {
    // Whoever created the document has not removed the members that it lacks.
    const std::vector<PartWrite> missed =
        missed_writes(*s.current(), target.part, s.author, target.exists || !knew_nothing);
    if (!missed.empty()) contests.push_back({std::move(target), strongest(missed, s.policy)});
  }
  return contests;
}

std::vector<PatchTargets::Target> targets_of(const std::vector<Contest>& contests) {
  return {std::from_range, contests | std::views::transform(&Contest::target)};
}

// The write applied to its ancestor, if a three-way merge can decide the contests.
std::optional<Register> edit_for_merge(const Situation& s, const std::vector<Contest>& contests) {
  const Register* const ancestor = register_in(s.standing.ancestor);
  if (ancestor == nullptr || s.policy.strategy != Strategy::kMerge || is_patch_list(s.entry.op))
    return std::nullopt;
  const std::optional<Verdict> edited = edit_document(s.entry.op, *ancestor, s.author);
  if (!edited || !edited->value) return std::nullopt;
  const auto& value = std::get<Register>(*edited->value);
  // A merge would overlook a target that is set to the value that it had in the ancestor.
  constexpr auto kIndex = &PatchTargets::Target::index;
  return std::ranges::includes(PatchTargets(s.entry.op, ancestor).changed_in(value),
                               targets_of(contests), {}, kIndex, kIndex)
             ? std::optional(value)
             : std::nullopt;
}

// The policy decides the contests as it would a put. If the write loses, it still gets its other
// targets, and under a rule of time those that it has written later than their rivals.
Verdict settle_part(const Situation& s, const PatchTargets& targets, Register result,
                    std::vector<Contest> contests) {
  const PartWrite rival = strongest(contests | std::views::transform(&Contest::rival), s.policy);
  const Record standing = as_written_by(*s.current(), rival);
  const std::optional<Register> edited = edit_for_merge(s, contests);
  Verdict verdict = settle_against(s, standing, edited ? *edited : result,
                                   edited ? s.standing.ancestor : nullptr);
  if (verdict.kind == Kind::kConflict && !edited) {
    if (!verdict.rule.ends_with("keep"))
      std::erase_if(contests, [&](const Contest& one) {
        const Stamp ours{s.author.hlc, s.author.agent};
        return !too_close(ours, stamp_of(one.rival), s.policy.conflict_window_millis) &&
               (ours > stamp_of(one.rival)) == later_write_wins(s.policy);
      });
    const std::string lost = first_of(targets.pointers(targets_of(contests)));
    std::optional<Register> rest = targets.without(targets_of(contests), result);
    if (rest && *rest != *register_in(s.current())) {
      verdict = Verdict::applies(*std::move(rest), fmt::format("patch({})", verdict.rule));
      verdict.conflict = ConflictKind::kFieldConflict;
      verdict.text = fmt::format("applied in part: {} changed the same fields, which were kept: {}",
                                 concurrent_writer(standing, s.author), lost);
    } else if (verdict.reason == Reason::kBaseLost) {
      verdict.reason = Reason::kNone;
      verdict.text = fmt::format("'{}' was written concurrently by {}; both changed {}",
                                 s.entry.key.value(), concurrent_change(standing, s.author), lost);
    }
  }
  verdict.merged = verdict.kind == Kind::kApply;
  verdict.weighed = edited && verdict.kind != Kind::kPark ? *edited : std::move(result);
  verdict.rival = rival;
  return verdict;
}

// The hashes also show that an earlier write of the author was refused.
bool misses_position(const Situation& s, const PatchTargets& targets) {
  if (const auto hashes = s.entry.base.targets(); !hashes.empty())
    return targets.misses_position({hashes.begin(), hashes.end()});
  return std::ranges::any_of(targets.indexed_arrays(), [&](const PartPath& array) {
    return !missed_writes(*s.current(), array, s.author).empty();
  });
}

// If the author has missed a change, the result is a value that nobody has seen.
std::optional<Verdict> judge_document(const Situation& s, bool expected) {
  if (!s.live() || s.policy.type.value_or(ValueType::kRegister) != ValueType::kRegister)
    return std::nullopt;
  std::optional<Verdict> verdict = edit_value(s.entry.op, s.target(), s.author);
  if (!verdict) return verdict;
  if (verdict->kind == Kind::kApply) verdict->merged = s.concurrent();
  if (expected || !replaces_part(s.entry.op) ||
      (s.entry.base.targets().empty() && missed_writes(*s.current(), {}, s.author).empty()))
    return verdict;
  const PatchTargets targets(s.entry.op, register_in(s.current()));
  if (misses_position(s, targets))
    return Verdict::conflicts(
        ConflictKind::kFieldConflict,
        fmt::format("the patch names a position in an array of '{}' that has changed since; read "
                    "the key and write again",
                    s.entry.key.value()));
  if (verdict->kind != Kind::kApply) return verdict;
  const auto& result = std::get<Register>(*verdict->value);
  std::vector<Contest> contests = find_contests(s, targets, result);
  return contests.empty() ? *std::move(verdict)
                          : settle_part(s, targets, result, std::move(contests));
}

// A patch that creates its key is a put.
Verdict judge_first_patch(const Situation& s, const PatchOp& patch, bool expected) {
  Verdict created = patch_document(patch, nullptr);
  if (created.kind != Kind::kApply) return created;
  const auto& value = std::get<Register>(*created.value);
  Verdict verdict = judge_put(s, {value.content, value.bytes}, expected);
  verdict.weighed = value;
  return verdict;
}

Verdict judge_op(const Situation& s, bool expected) {
  const auto* put = std::get_if<PutOp>(&s.entry.op);
  if (put != nullptr && put->type == ValueType::kRegister) return judge_put(s, *put, expected);
  if (const auto* patch = std::get_if<PatchOp>(&s.entry.op))
    return judge_first_patch(s, *patch, expected);
  if (std::holds_alternative<DeleteOp>(s.entry.op)) return judge_delete(s, expected);
  const Value* held = s.target();
  Verdict verdict = merge_op(s.entry.op, held, s.merging());
  if (!verdict.text.empty())
    verdict.text = fmt::format("'{}': {}", s.entry.key.value(), verdict.text);
  return verdict;
}

}  // namespace

std::optional<Verdict> edit_document(const Op& op, const Register& document, const Author& author) {
  if (const auto* patch = std::get_if<PatchOp>(&op)) return patch_document(*patch, &document);
  if (type_needed(op).value_or(ValueType::kRegister) == ValueType::kRegister) return std::nullopt;
  return merge_into_document(op, document, author.appends);
}

bool adds_to_document(const Op& op, const Record* record) {
  return register_in(record) != nullptr && grows(op) && !starts_sequence(op, *record->value) &&
         type_needed(op).value_or(ValueType::kRegister) != ValueType::kRegister;
}

bool edits_other_value(const Entry& entry, const Record* record) {
  if (entry.base.of_document()) return record == nullptr || !record->live();
  const auto* edit = std::get_if<EditOp>(&op_at_path(entry.op));
  const Revision counted_at = entry.base.counted_at();
  if (edit == nullptr || !counted_at) return false;
  if (record != nullptr && record->live() && record->version <= counted_at) return false;
  const Sequence* const sequence = sequence_in(value_at(record, field_path(entry.op), edit->type));
  return sequence == nullptr || !sequence->existed_at(counted_at);
}

std::string other_value_text(const Key& key) {
  return fmt::format(
      "'{}' was deleted or replaced after the version that this write refers to; read it "
      "and write again",
      key.value());
}

bool may_hide_other_writer(const Record& record, const Author& author) {
  return record.live() && register_in(&record) == nullptr && author.own(record.writer) &&
         std::min(record.others_until, record.version) > author.seen;
}

Verdict judge(const Entry& entry, const Standing& standing, const Author& author,
              const Policies& policies) {
  const bool expected = !std::holds_alternative<std::monostate>(entry.expect);
  const Policy& policy = policies.of(entry.key.value());
  const std::optional<Author> informed = better_informed(entry, standing.record, author);
  const Situation s{entry, standing, informed ? *informed : author, policies, policy};
  if (std::optional<Verdict> verdict = check_expected(s)) return *std::move(verdict);
  if (!expected && is_one_of<PutOp, DeleteOp>(entry.op) && policy.strategy == Strategy::kLww &&
      s.live() && repeated_after(author, s.current()) && !s.concurrent() &&
      register_in(entry.op) != register_of(s.current()))
    return Verdict::conflicts(
        ConflictKind::kConcurrentUpdate,
        fmt::format("a concurrent write set '{}' to its current value, and the later write wins",
                    entry.key.value()),
        "lww");
  // A change of a part would bring back only a fragment of its base.
  if (edits_other_value(entry, s.current()) ||
      (replaces_part(entry.op) && grows(entry.op) && entry.base.given > Revision() && !s.live()))
    return Verdict::conflicts(ConflictKind::kDeleteUpdate, other_value_text(entry.key));
  std::optional<Verdict> edited = judge_document(s, expected);
  if (std::optional<Verdict> verdict = edited ? std::nullopt : check_type(s))
    return *std::move(verdict);

  // Below the floor nobody knows any more whether an absent key was deleted meanwhile, unless its
  // tombstone is the writer's own. A key that the writer never had is new, not resurrected.
  if (!expected && grows(entry.op) && !s.live() && (s.current() == nullptr || s.concurrent()) &&
      s.may_miss_deletion() && policy.late_write == LateWrite::kConflict) {
    return Verdict::conflicts(
        ConflictKind::kDeleteUpdate,
        fmt::format("'{}' is absent, and the writer had last seen revision {}, which is "
                    "below the floor {}: the key may have been deleted meanwhile",
                    entry.key.value(), author.seen.value(), standing.floor.value()));
  }

  Verdict verdict = edited ? *std::move(edited) : judge_op(s, expected);
  if (verdict.kind != Kind::kApply || !verdict.value || !grows(entry.op)) return verdict;
  if (policy.elements_max && count_of(*verdict.value) > *policy.elements_max &&
      (!s.live() || count_of(*verdict.value) > count_of(*s.current()->value))) {
    return Verdict::rejects(
        Reason::kTooLarge,
        fmt::format("'{}' would hold {} elements, the policy for '{}' allows {}", entry.key.value(),
                    count_of(*verdict.value), policy.prefix, *policy.elements_max));
  }
  if (size_of(*verdict.value) > limits::kValueBytes) {
    return Verdict::rejects(
        Reason::kTooLarge,
        fmt::format("'{}' would have {} bytes; the limit is {}", entry.key.value(),
                    size_of(*verdict.value), limits::kValueBytes));
  }
  return verdict;
}

bool improves_stamp(const Entry& entry, const Record& record, const Author& author,
                    const Policy& policy) {
  if (policy.strategy == Strategy::kLww && register_in(&record) != nullptr &&
      is_one_of<PutOp, PatchOp>(op_at_path(entry.op)))
    return author.hlc > record.stamp();
  if (!std::holds_alternative<std::monostate>(entry.expect) ||
      !(record.live() ? register_in(entry.op) && register_in(entry.op) == register_of(&record)
                      : std::holds_alternative<DeleteOp>(entry.op)))
    return false;
  for (const Strategy strategy : policy.chain()) {
    if (strategy == Strategy::kFww)
      return concurrent_with(author, record) && author.hlc < record.stamp();
    if (strategy == Strategy::kLww || strategy == Strategy::kCrdt)
      return author.hlc > record.stamp();
  }
  return false;
}

MergeStatePtr with_stamp(const Record& record, Hlc stamp, Revision head, std::int64_t wall_millis) {
  MergeState state = record.merge_state ? *record.merge_state : MergeState{};
  state.stamps[kRootPath] = stamp;
  if (record.live()) {
    state.stamps[kRepeatedAtPath] = Hlc{head.value()};
    state.stamps[kRepeatedTimePath] = std::min(stamp, HlcClock().tick(wall_millis));
  }
  return share_state(std::move(state));
}

Revision repeated_at(const Record& record) {
  if (!record.merge_state || register_in(&record) == nullptr) return {};
  return Revision(record.merge_state->stamp_or(kRepeatedAtPath, {}).bits);
}

std::optional<Value> apply_locally(const Op& op, std::optional<Value> value, const Author& author,
                                   std::uint32_t place) {
  if (std::holds_alternative<DeleteOp>(op)) return std::nullopt;
  const std::optional<ValueType> needed = type_needed(op);
  const Value* held = merge_target(op, value);
  std::optional<Verdict> edited = edit_value(op, held, author);
  if (!edited && (!needed || (held != nullptr && type_of(*held) != *needed))) return value;
  const Dot dot{Revision(limits::kNumberMax), place, author.writer()};
  Verdict verdict = edited ? *std::move(edited) : merge_op(op, held, {author, dot, {}, true, true});
  return verdict.kind == Kind::kApply ? std::move(verdict.value) : std::move(value);
}

}  // namespace waggle
