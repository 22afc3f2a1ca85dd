#include "resolver/apply.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "crdt/rules/merge_type.h"
#include "protocol/actor.h"
#include "resolver/concurrent.h"

namespace waggle {
namespace {

// True if another writer changed the record after the author last saw it.
bool concurrent_with(const Author& author, const Record& record) {
  return record.version > author.seen && !author.own(record.writer);
}

bool has_expired(const Record* record) {
  return record != nullptr && !record->live() && record->metadata.contains("expired_after_ms") &&
         record->writer.agent.value() == kCoordinatorName;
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

struct Situation {
  const Entry& entry;
  const Standing& standing;
  const Author& author;
  const Policies& policies;
  const Policy& policy;

  [[nodiscard]] const Record* current() const { return standing.record; }
  [[nodiscard]] bool live() const { return current() != nullptr && current()->live(); }
  [[nodiscard]] bool concurrent() const {
    return current() != nullptr && concurrent_with(author, *current());
  }
  // True if the writer may have seen the key, and its deletion may have been compacted since.
  [[nodiscard]] bool may_miss_deletion() const {
    return author.seen < standing.floor && !entry.saw_absent;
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

// Of typed values also an addition behind which the author's own later write stands.
std::optional<Verdict> check_unchanged(const Situation& s) {
  const std::string& key = s.entry.key.value();
  if (s.current() == nullptr) {
    if (!s.may_miss_deletion()) return std::nullopt;
    return Verdict::conflicts(ConflictKind::kVersionMismatch,
                              fmt::format("cannot verify that '{}' is unchanged since revision {}: "
                                          "deletions before revision {} were compacted",
                                          key, s.author.seen.value(), s.standing.floor.value()));
  }
  if (!s.concurrent() && !(s.live() && s.holds_unseen())) return std::nullopt;
  return Verdict::conflicts(
      ConflictKind::kVersionMismatch,
      fmt::format("expected '{}' unchanged since revision {}, found it {} by {} at revision {}",
                  key, s.author.seen.value(), s.live() ? "written" : "deleted",
                  shown_name(s.current()->writer.agent), s.current()->version.value()));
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
  const Value* held = s.live() ? merge_target(s.entry.op, s.current()->value) : nullptr;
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

// A register's put or delete that meets a concurrent record.
Verdict settle_register(const Situation& s, std::optional<Register> value) {
  const ConcurrentWrite write{s.entry.key, *s.current(), std::move(value),    s.author,
                              s.policy,    s.policies,   s.standing.ancestor, s.standing.alone};
  return s.standing.settle != nullptr ? (*s.standing.settle)(write) : settle_concurrent(write);
}

Verdict judge_put(const Situation& s, const PutOp& put, bool expected) {
  Register value{put.content, put.bytes};
  const bool contested = s.concurrent() || s.policy.strategy == Strategy::kFww;
  // Equal values are never a conflict, unless the policy adds up what both sides changed.
  if (!expected && contested && register_of(s.current()) == value) {
    if (s.policy.merging.additive_numbers && s.concurrent())
      if (Verdict sum = settle_register(s, value); sum.merged) return sum;
    // The later write is committed so that its timestamp, metadata and time to live count.
    const bool later = s.policy.strategy != Strategy::kFww &&
                       Stamp{s.author.hlc, s.author.agent} >=
                           Stamp{s.current()->stamp(), s.current()->writer.agent};
    return later ? Verdict::applies(std::move(value)) : Verdict::nothing();
  }
  if (!expected && s.concurrent()) return settle_register(s, std::move(value));
  if (!expected && s.live() && s.policy.strategy == Strategy::kFww)
    return Verdict::conflicts(ConflictKind::kConcurrentUpdate,
                              fmt::format("'{}' was written first by {} at revision {} and its "
                                          "policy is fww; delete the key to replace it",
                                          s.entry.key.value(),
                                          shown_name(s.current()->writer.agent),
                                          s.current()->version.value()));
  // A change made of what stands, that comes to what stands: nothing to tell anybody.
  if (std::holds_alternative<ExpectUnchanged>(s.entry.expect) && s.entry.metadata.empty() &&
      register_of(s.current()) == value)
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
        fmt::format(
            "'{}' was changed concurrently by {} at revision {}; read it again before deleting it",
            s.entry.key.value(), shown_name(s.current()->writer.agent),
            s.current()->version.value()),
        fmt::format("type({})", to_text(type_of(*s.current()->value))));
  }
  return Verdict::applies(std::nullopt);
}

// An author who names what must stand knows of it, even when its cursor is older (a client that
// read one key): a remove with a fulfilled expected version drops the additions of that version.
Author informed_by(const Expect& expect, Author author) {
  if (const auto* expected = std::get_if<ExpectVersion>(&expect))
    author.seen = std::max(author.seen, expected->version);
  if (const auto* mine = std::get_if<ExpectMine>(&expect))
    author.own_through.push_back({author.incarnation, mine->seq});
  return author;
}

Verdict judge_op(const Situation& s, bool expected) {
  const auto* put = std::get_if<PutOp>(&s.entry.op);
  if (put != nullptr && put->type == ValueType::kRegister) return judge_put(s, *put, expected);
  if (std::holds_alternative<DeleteOp>(s.entry.op)) return judge_delete(s, expected);
  const Value* held = s.live() ? merge_target(s.entry.op, s.current()->value) : nullptr;
  Verdict verdict = merge_op(s.entry.op, held, s.merging());
  if (!verdict.text.empty())
    verdict.text = fmt::format("'{}': {}", s.entry.key.value(), verdict.text);
  return verdict;
}

}  // namespace

Verdict judge(const Entry& entry, const Standing& standing, const Author& author,
              const Policies& policies) {
  const bool expected = !std::holds_alternative<std::monostate>(entry.expect);
  const Policy& policy = policies.of(entry.key.value());
  const bool recreates = !expected && grows(entry.op) && !is_edit(entry.op) && has_expired(standing.record);
  Author informed;
  if (expected || recreates) informed = informed_by(entry.expect, author);
  // An expiry is nobody's write, so writing the key again conflicts with nothing.
  if (recreates) informed.seen = std::max(informed.seen, standing.record->version);
  const Situation s{entry, standing, expected || recreates ? informed : author, policies, policy};
  if (std::optional<Verdict> verdict = check_expected(s)) return *std::move(verdict);
  if (std::optional<Verdict> verdict = check_type(s)) return *std::move(verdict);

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

  Verdict verdict = judge_op(s, expected);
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

std::optional<Value> apply_locally(const Op& op, std::optional<Value> value, const Author& author,
                                   std::uint32_t place) {
  if (std::holds_alternative<DeleteOp>(op)) return std::nullopt;
  const std::optional<ValueType> needed = type_needed(op);
  const Value* held = merge_target(op, value);
  if (!needed || (held != nullptr && type_of(*held) != *needed)) return value;
  const Dot dot{Revision(limits::kNumberMax), place, author.writer()};
  Verdict verdict = merge_op(op, held, {author, dot, {}, true, true});
  return verdict.kind == Kind::kApply ? std::move(verdict.value) : std::move(value);
}

}  // namespace waggle
