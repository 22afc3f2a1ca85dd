#include "features/tree/conflicts.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/tree/rules.h"
#include "protocol/sessions/actor.h"
#include "resolver/concurrent.h"
#include "resolver/overwrite.h"

namespace waggle::tree {
namespace {

using Kind = Verdict::Kind;

// No other write produces this kind, and stored conflicts have it.
constexpr ConflictKind kStructureConflict = ConflictKind::kDataInconsistency;
// Changing one of these counts as working on the node. Embeddings are derived data.
constexpr std::array kEditedFields = {Field::kPlace, Field::kText, Field::kMeta, Field::kType};

bool is_unseen(const Record* record, const Author& author) {
  return record != nullptr && record->version > author.seen && !author.own(record->writer);
}

// Whether the author's change wins (kApply), loses or is parked against a change of another key.
Kind contest(const Key& key, const Record& rival, const Author& author, const Policies& policies) {
  return settle_concurrent({key, rival, std::nullopt, author, policies.of(key.value()), policies})
      .kind;
}

bool is_creation(const Index& index, const std::vector<Entry>& entries, std::string_view node) {
  return entries.size() > 1 && std::holds_alternative<PutOp>(entries.back().op) &&
         entries.front().key == index.key(Field::kText, node) &&
         entries.back().key == index.key(Field::kPlace, node);
}

// True if the commit that has just written this key counts as working on its node.
bool edits_node(const Index& index, const KeyParts& written) {
  if (written.field != Field::kVector) return std::ranges::count(kEditedFields, written.field) > 0;
  const Slot* const node = index.find(written.node);
  return node != nullptr && std::ranges::any_of(kEditedFields, [&](Field field) {
           return node->has(field) && node->record(field)->version == index.version();
         });
}

class WriteJudge {
 public:
  WriteJudge(const Index& index, const Write& write, const Policies& policies)
      : index_(index),
        write_(write),
        policies_(policies),
        entry_(write.mutation.entries[write.standing.index]),
        field_(write.key.field),
        node_(index.find(write.key.node)),
        value_(register_written(entry_.op)),
        creates_(is_creation(index, write.mutation.entries, write.key.node)) {}

  [[nodiscard]] Verdict decide() const;

 private:
  [[nodiscard]] bool unseen(const Record* record) const { return is_unseen(record, write_.author); }
  [[nodiscard]] Strategy strategy() const { return policies_.of(entry_.key.value()).strategy; }
  // Returns nothing if `decision` lets the write proceed.
  [[nodiscard]] std::optional<Verdict> setback(Kind decision, ConflictKind kind,
                                               std::string text) const;

  [[nodiscard]] std::optional<Verdict> check_value() const;
  [[nodiscard]] std::optional<Verdict> check_hard_deleted() const;
  [[nodiscard]] std::optional<Verdict> check_structure() const;
  [[nodiscard]] std::optional<Verdict> check_soft_delete() const;
  [[nodiscard]] Verdict judge_hard_delete() const;
  [[nodiscard]] Verdict judge_field() const;

  const Index& index_;
  const Write& write_;
  const Policies& policies_;
  const Entry& entry_;
  Field field_;
  const Slot* node_;               // null if the node does not exist
  std::optional<Register> value_;  // empty for a deletion
  bool creates_;
};

Verdict WriteJudge::decide() const {
  if (auto refusal = check_value()) return *std::move(refusal);
  if (is_overwrite(entry_.op))
    return judge_overwrite(entry_, write_.standing, write_.author, policies_);
  if (field_ == Field::kPlace && !value_ && std::holds_alternative<ExpectUnchanged>(entry_.expect))
    return judge_hard_delete();
  if (!std::holds_alternative<std::monostate>(entry_.expect))
    return judge(entry_, write_.standing, write_.author, policies_);

  std::optional<Verdict> verdict;
  if (value_ && !creates_ && field_ != Field::kModel) {
    if (node_ == nullptr) {
      verdict = check_hard_deleted();
    } else if (index_.version() > write_.author.seen && node_->bytes(field_) != value_->bytes) {
      verdict = field_ == Field::kTrash ? check_soft_delete() : check_structure();
    }
  }
  return verdict ? *std::move(verdict) : judge_field();
}

std::optional<Verdict> WriteJudge::setback(Kind decision, ConflictKind kind,
                                           std::string text) const {
  if (decision == Kind::kApply) return std::nullopt;
  Verdict verdict = Verdict::conflicts(kind, std::move(text));
  if (decision == Kind::kPark && write_.standing.alone && std::holds_alternative<PutOp>(entry_.op))
    verdict.kind = Kind::kPark;
  return verdict;
}

std::optional<Verdict> WriteJudge::check_value() const {
  if (std::holds_alternative<DeleteOp>(entry_.op)) return std::nullopt;
  if (!value_)
    return Verdict::rejects(Reason::kInvalid, "the keys of a tree can only hold registers");
  GroupChanges earlier;
  const bool structural = field_ == Field::kPlace || field_ == Field::kVector;
  for (std::size_t i = 0; structural && i < write_.standing.index; ++i) {
    const Entry& other = write_.mutation.entries[i];
    if (!is_field(other.key, field_ == Field::kPlace ? Field::kPlace : Field::kModel)) continue;
    const std::optional<Register> written = register_written(other.op);
    earlier.add(index_, other.key, written ? &*written : nullptr);
  }
  const Status valid = check_field(index_, write_.key, *value_, earlier);
  if (valid) return std::nullopt;
  if (valid.error().code != Code::kConflict)
    return Verdict::rejects(Reason::kInvalid, valid.error().text);
  const bool parks =
      strategy() == Strategy::kManual && std::holds_alternative<std::monostate>(entry_.expect);
  return setback(parks ? Kind::kPark : Kind::kConflict, ConflictKind::kMoveConflict,
                 valid.error().text);
}

std::optional<Verdict> WriteJudge::check_hard_deleted() const {
  // The node's creation may be resent later, and would then undo the deletion.
  if (field_ == Field::kTrash && write_.mutation.was_lost()) return Verdict::nothing();
  // Without a tombstone, the deletion may have been compacted. Otherwise the fields of a new node
  // are arriving one by one, as in an import.
  const Record* const tombstone = write_.place;
  // An agent's pending writes can keep a node in its view after the deletion has arrived.
  const bool informed = is_client_agent(write_.author.sender()) && !unseen(tombstone);
  if (tombstone != nullptr ? informed : write_.author.seen >= write_.standing.floor)
    return std::nullopt;
  if (field_ == Field::kVector || field_ == Field::kTrash) return Verdict::nothing();
  Kind decision = Kind::kConflict;
  if (field_ == Field::kText)
    decision = tombstone ? contest(entry_.key, *tombstone, write_.author, policies_) : Kind::kPark;
  return setback(decision, ConflictKind::kDeleteUpdate,
                 fmt::format("'{}' was hard-deleted concurrently", printable(write_.key.node, 64)));
}

std::optional<Verdict> WriteJudge::check_structure() const {
  if (field_ != Field::kText && field_ != Field::kType) return std::nullopt;
  const bool retypes = field_ == Field::kType;
  const Record* const rival = node_->record(retypes ? Field::kText : Field::kType);
  // An edit's context may omit what an earlier process of the same agent wrote.
  if (!unseen(rival) ||
      (rival->writer.agent == write_.author.sender() && !has_client_tag(rival->writer.incarnation)))
    return std::nullopt;
  return setback(contest(index_.key(Field::kType, node_->id), *rival, write_.author, policies_),
                 kStructureConflict,
                 fmt::format("the {} of '{}' was changed concurrently",
                             retypes ? "content" : "type", printable(node_->id, 64)));
}

std::optional<Verdict> WriteJudge::check_soft_delete() const {
  const Record* latest = nullptr;
  walk(*node_, [&](const Slot& node, std::size_t /*depth*/) {
    if (node.has(Field::kTrash)) return false;
    for (const Field field : kEditedFields) {
      const Record* const record = node.record(field);
      if (unseen(record) && (latest == nullptr || record->hlc > latest->hlc)) latest = record;
    }
    return true;
  });
  if (latest == nullptr) return std::nullopt;
  return setback(strategy() == Strategy::kMerge
                     ? Kind::kConflict
                     : contest(entry_.key, *latest, write_.author, policies_),
                 ConflictKind::kDeleteUpdate,
                 fmt::format("'{}' was not deleted: it or a descendant was changed concurrently",
                             printable(node_->id, 64)));
}

Verdict WriteJudge::judge_hard_delete() const {
  if (node_ == nullptr) return Verdict::nothing();
  const auto changed = [&](Field field) { return unseen(node_->record(field)); };
  // A moved ancestor may have taken this node out of the subtree that is being deleted.
  const auto moved = [&](const Slot& above) { return unseen(above.record(Field::kPlace)); };
  const auto remains = [&](const Slot* child) {
    const std::vector<Entry>& entries = write_.mutation.entries;
    return std::ranges::find(entries, index_.key(Field::kPlace, child->id), &Entry::key) ==
           entries.end();
  };
  if (std::ranges::any_of(kNodeFields, changed) || std::ranges::any_of(node_->children, remains) ||
      (index_.version() > write_.author.seen && index_.find_upward(node_, moved) != nullptr))
    return Verdict::conflicts(
        ConflictKind::kDeleteUpdate,
        fmt::format(
            "'{}' was not deleted: its subtree was changed, or an ancestor moved, concurrently",
            printable(node_->id, 64)));
  return node_->has(Field::kPlace) ? Verdict::applies(std::nullopt) : Verdict::nothing();
}

Verdict WriteJudge::judge_field() const {
  Standing standing = write_.standing;
  Author author = write_.author;
  standing.floor = {};  // check_hard_deleted() has covered compacted deletions
  if (creates_) {
    if (node_ == nullptr) return Verdict::applies(value_);
    // The id is taken, which the author cannot have seen. Parking the text preserves it.
    author.seen = {};
    standing.ancestor = nullptr;
    standing.alone = true;
  }
  // Embeddings come in batches, so one that loses must not fail the others.
  if (field_ == Field::kVector || field_ == Field::kModel) {
    const bool older = is_unseen(standing.record, author) && standing.record->hlc > author.hlc;
    if ((older && field_ == Field::kVector) || value_ == register_of(standing.record))
      return Verdict::nothing();
    return Verdict::applies(value_);
  }
  // A conditional edit also sends an unchanged type, which must not conflict with edits of the
  // text.
  if (field_ == Field::kType && has_dependencies(write_.mutation.entries) &&
      entry_.metadata.empty() && value_ == register_of(standing.record))
    return Verdict::nothing();
  // Two places cannot be merged, so `merge` lets the later one win, as the default policy does.
  static const Policies kLastWriteWins = [] {
    Policies policies;
    Policy policy;
    policy.prefix = kKeyPrefix;
    (void)policies.add(std::move(policy));
    return policies;
  }();
  const bool by_time =
      (field_ == Field::kPlace || field_ == Field::kTrash) && strategy() == Strategy::kMerge;
  Verdict verdict = judge(entry_, standing, author, by_time ? kLastWriteWins : policies_);
  if (creates_ && field_ == Field::kPlace && verdict.kind == Kind::kConflict)
    return Verdict::nothing();
  if (verdict.conflict != ConflictKind::kNone && verdict.conflict != ConflictKind::kDeleteUpdate)
    verdict.conflict = conflict_kind_of(field_);
  return verdict;
}

void assign_position(const Index& index, std::string_view node, Verdict& verdict) {
  std::string& text = std::get<Register>(*verdict.value).bytes;
  std::optional<Place> place = decode_place(text);
  if (!place || !place->position.empty()) return;
  place->position = index.end_position(place->parent, node);
  text = encode_place(*place);
  verdict.rule.clear();  // a receipt could not reproduce this value from its inputs
}

}  // namespace

Verdict judge_write(const Index& index, const Write& write, const Policies& policies) {
  Verdict verdict = WriteJudge(index, write, policies).decide();
  if (write.key.field == Field::kPlace && verdict.value &&
      !write.mutation.entries[write.standing.index].signature)
    assign_position(index, write.key.node, verdict);
  return verdict;
}

std::vector<DisputedDeletion> disputed_deletions(const Index& index, const KeyParts& edited,
                                                 const Author& author, const Policies& policies) {
  std::vector<DisputedDeletion> disputed;
  if (index.count(Field::kTrash) == 0 || !edits_node(index, edited)) return disputed;
  (void)index.find_upward(index.find(edited.node), [&](const Slot& node) {
    const Record* const deletion = node.record(Field::kTrash);
    // A group, as in an import, can hold both the deletion and the edit.
    if (!is_unseen(deletion, author) || deletion->writer == author.writer()) return false;
    Key key = index.key(Field::kTrash, node.id);
    const Kind decision = policies.of(key.value()).strategy == Strategy::kMerge
                              ? Kind::kApply
                              : contest(key, *deletion, author, policies);
    if (decision != Kind::kConflict) disputed.push_back({std::move(key), decision == Kind::kPark});
    return false;
  });
  return disputed;
}

ConflictKind conflict_kind_of(Field field) {
  switch (field) {
    case Field::kPlace:
      return ConflictKind::kMoveConflict;
    case Field::kMeta:
      return ConflictKind::kFieldConflict;
    case Field::kType:
      return kStructureConflict;
    case Field::kTrash:
      return ConflictKind::kDeleteUpdate;
    default:
      return ConflictKind::kConcurrentUpdate;
  }
}

std::string_view conflict_name(const Key& key, ConflictKind kind) {
  if (!is_tree_key(key)) return to_text(kind);
  switch (kind) {
    case ConflictKind::kConcurrentUpdate:
      return "edit";
    case kStructureConflict:
      return "structure";
    case ConflictKind::kDeleteUpdate:
      return "delete";
    case ConflictKind::kMoveConflict:
      return "move";
    case ConflictKind::kFieldConflict:
      return "metadata";
    default:
      return to_text(kind);
  }
}

}  // namespace waggle::tree
