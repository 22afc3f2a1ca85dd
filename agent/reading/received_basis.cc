// ReceivedVersions: finds the version that a write or an offer refers to.

#include <algorithm>
#include <ranges>

#include "agent/reading/received_versions.h"
#include "base/check.h"
#include "resolver/apply.h"
#include "resolver/patch_targets.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

bool removes_a_part(const Op& op) {
  const Op& inner = op_at_path(op);
  return is_one_of<SetRemoveOp, FlagOp>(inner) ||
         (&inner != &op && std::holds_alternative<DeleteOp>(inner));
}

bool has_units(const Record& record, const Op& edit) {
  const ValueType type = std::get<EditOp>(op_at_path(edit)).type;
  const Sequence* const sequence = sequence_in(value_at(&record, field_path(edit), type));
  return sequence != nullptr && sequence->size() > 0;
}

// The empty path stands for the whole key.
struct RemovedFields : std::set<std::vector<std::string>> {
  void add(const Pending& write, const Entry& entry) {
    if (write.hoped_for() && is_removal(entry.op)) insert(field_path(entry.op));
  }
};

}  // namespace

bool is_condition(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect);
}

bool sets_part_of(const Entry& entry, const Record* held) {
  return std::holds_alternative<std::monostate>(entry.expect) && replaces_part(entry.op) &&
         register_in(held) != nullptr;
}

bool depends_on_version(const Entry& entry) {
  const Op& op = op_at_path(entry.op);
  return is_condition(entry) ||
         is_one_of<PutOp, DeleteOp, EditOp, SetRemoveOp, FlagOp, ResetOp>(op);
}

Revision ReceivedVersions::counted_at(const Entry& entry) const {
  const std::vector<std::string>& path = field_path(entry.op);
  if (view_.outbox().has_removal(entry.key)) {
    const auto& removed = view_.outbox().summarize<RemovedFields>(entry.key);
    for (std::size_t depth = 0; depth <= path.size(); ++depth)
      if (removed.contains(path | std::views::take(depth) | std::ranges::to<std::vector>()))
        return {};
  }
  const auto found = keys_.find(entry.key);
  const Received* const base =
      found != keys_.end() ? found->second.base_of(path, false) : find(entry);
  if (base == nullptr || !base->read_as) {
    const RecordPtr held = view_.replica().find(entry.key);
    return held && has_units(*held, entry.op) ? held->version : Revision();
  }
  const Received& received = *base;
  const RecordPtr collection = received.collection.lock();
  for (const auto& [field, at] : received.field_units_at | std::views::reverse)
    if (at ? field == path : is_within(path, field)) return at;
  return collection && !has_units(*collection, entry.op) ? Revision() : received.units_at;
}

bool ReceivedVersions::is_current(const Received& received, const Record* held) const {
  if (held == nullptr) return received.absent && !received.last_put.seq;
  if (!received.undone && held->version <= received.seen.revision) return true;
  // The application's own put has replaced whatever came before it.
  if (type_of(*held->value) != ValueType::kRegister) return false;
  const Writer& writer = held->writer;
  const OwnThrough& derived = received.last_derived;
  return own_commits_.contains(held->version) ||
         (writer.incarnation == view_.outbox().incarnation() &&
          (writer.incarnation != derived.incarnation || writer.seq > derived.seq));
}

// Such a removal cannot refer to the received version, so the application knows more than that.
bool ReceivedVersions::removes_nothing(const Entry& entry, const Received& received) const {
  if (!removes_a_part(entry.op)) return false;
  const RecordPtr collection = received.collection.lock();
  if (!collection || register_in(collection.get()) != nullptr) return received.absent;
  const Author author{step_.options().agent, {}, {}, {}, received.seen.revision, {}};
  const std::optional<Value> after = apply_locally(entry.op, collection->value, author, 0);
  return after && content_hash(*after) == collection->content;
}

// False if the write acts on the current value instead.
bool ReceivedVersions::refers_to_received(const Entry& entry, const Received& received,
                                          const Record* held) const {
  const bool covered = follower_.covers(entry.key);
  if (!covered && !step_.options().remote_application) return false;
  // The coordinator recognizes a winning offer, and keeps it as the ancestor for longer than it
  // would keep that version.
  if (held != nullptr && held->version == received.taken &&
      (is_condition(entry) || !is_won_by(*held, step_.options().agent)))
    return false;
  // A key may have been created and deleted again, which only the coordinator knows.
  if (is_condition(entry)) return held == nullptr || !is_current(received, held);
  if (covered ? is_current(received, held)
              : step_.options().explicit_tokens || !(received.seen.revision || received.absent))
    return false;
  if (is_edit(entry.op)) return true;
  // An old base can get any addition to a remove-wins set refused.
  const auto* add = std::get_if<SetAddOp>(&op_at_path(entry.op));
  if (add != nullptr && add->type != ValueType::kOrSet) return false;
  // An addition or a write of a field replaces the changes that its writer has seen. Based on the
  // replica, it would let a later removal drop an unreceived change with it.
  if (covered && !depends_on_version(entry))
    return held != nullptr &&
           (add != nullptr || !field_path(entry.op).empty() || register_in(held) != nullptr);
  if (!std::holds_alternative<std::monostate>(entry.expect)) return true;
  // Writing a key again after it was deleted or has expired overwrites nothing.
  const bool recreates = covered && held == nullptr && (received.reads == 0 || received.absent);
  return !recreates && !removes_nothing(entry, received);
}

Basis ReceivedVersions::replica_basis(const Key& key, const Record* held) const {
  const Cursor& cursor = view_.replica().cursor();
  const std::optional<Revision> at = follower_.cursor_of(key);
  return {.seen = {cursor.epoch, at.value_or(cursor.revision)},
          .absent = held == nullptr && at && !follower_.incomplete() && follower_.covers(key)};
}

Basis ReceivedVersions::view_basis(const Key& key) const {
  const Pending* const hiding = view_.hiding_write(key);
  if (hiding == nullptr) return replica_basis(key, view_.replica().find(key).get());
  const Mutation& mutation = hiding->mutation;
  const Entry& entry = *hiding->entry_of(key);
  return {{mutation.context.epoch, revision_seen(mutation, entry)}, entry.saw_absent, true};
}

// Removals cannot refer to a key that a listing has omitted.
const ReceivedVersions::Received* ReceivedVersions::find(const Entry& entry) const {
  if (const auto found = keys_.find(entry.key); found != keys_.end())
    return found->second.base_of(field_path(entry.op), is_condition(entry));
  if (!overwrites(entry.op) && !is_edit(entry.op) && !is_condition(entry) &&
      !std::holds_alternative<PatchOp>(entry.op))
    return nullptr;
  const auto listing = std::ranges::find_if(
      listings_, [&](const Listing& one) { return one.range.covers(entry.key); });
  return listing != listings_.end() ? &listing->absence : nullptr;
}

bool ReceivedVersions::is_ambiguous(const Entry& entry) const {
  const Received* const received = find(entry);
  return received != nullptr && received->ambiguous;
}

std::optional<Revision> ReceivedVersions::tree_read_at(const Key& key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end() || !found->second.read_at) return std::nullopt;
  return std::max(*found->second.read_at, tree_changes_received_);
}

Basis ReceivedVersions::received_basis(const Entry& entry) const {
  const RecordPtr held = view_.replica().find(entry.key);
  const Basis current = replica_basis(entry.key, held.get());
  const Received* received = tracks(entry.key) ? find(entry) : nullptr;
  const std::optional<Received> recalled =
      received == nullptr && is_condition(entry) ? recall(entry.key) : std::nullopt;
  if (recalled) received = &*recalled;
  if (received == nullptr || !refers_to_received(entry, *received, held.get())) return current;
  const bool unconditional = std::holds_alternative<std::monostate>(entry.expect);
  Basis basis{
      {current.seen.epoch, received->seen.revision}, received->absent, true, received->undone};
  if (follower_.covers(entry.key)) {
    basis.seen.revision = std::min(basis.seen.revision, current.seen.revision);
    basis.absent = held ? received->absent && sets_part_of(entry, held.get())
                        : received->absent || unconditional;
  } else if (unconditional && received->reads == 0) {
    basis.absent = true;
  }
  // The derived writes form a range.
  WAGGLE_CHECK(bool{received->first_derived.seq} == bool{received->last_derived.seq});
  if (received->first_derived.seq) basis.unknown_from = received->first_derived;
  if (const OwnThrough& write = received->first_field_write;
      write.seq && (overwrites(entry.op) || is_condition(entry)) &&
      (!basis.unknown_from || write.seq < basis.unknown_from->seq))
    basis.unknown_from = write;
  if (!basis.unknown_from) return basis;
  if (received->last_put.incarnation == view_.outbox().incarnation())
    basis.own_put = received->last_put.seq;
  return basis;
}

std::optional<Basis> ReceivedVersions::part_basis(const Entry& entry) const {
  const Basis basis = received_basis(entry);
  const Received* const received = basis.behind ? find(entry) : nullptr;
  // Otherwise the agent could not tell its own earlier changes from those of others.
  return received != nullptr && !received->offered && !received->undone ? std::optional(basis)
                                                                        : std::nullopt;
}

RecordPtr ReceivedVersions::received_document(const Entry& entry) const {
  const Received* const received = tracks(entry.key) ? find(entry) : nullptr;
  RecordPtr document = received != nullptr ? received->document_for(entry.op) : nullptr;
  return document && received_basis(entry).behind ? document : nullptr;
}

KnownVersion ReceivedVersions::known_version(const Key& key) const {
  const Entry overwrite{key, {}, DeleteOp{}, {}};
  const Received* const received = tracks(key) ? find(overwrite) : nullptr;
  const RecordPtr held = view_.replica().find(key);
  const bool covered = follower_.covers(key);
  if (received == nullptr || (covered && !refers_to_received(overwrite, *received, held.get()))) {
    const Basis current = replica_basis(key, held.get());
    return {held ? held->version : Revision(), current.absent ? current.seen.revision : Revision(),
            received != nullptr};
  }
  const Revision seen = received->seen.revision;
  KnownVersion known{.version = {}, .received = true};
  if (received->first_field_write.seq) known.unknown_from = received->first_field_write;
  if (received->first_derived.seq) known.unknown_from = received->first_derived;
  if (received->absent) {
    known.absent_at = seen;
    return known;
  }
  known.version = received->version ? std::min(received->version, seen) : seen;
  // After an own put, a deletion up to now counts as seen.
  if (!covered && known.version && received->reads == 0) known.absent_at = link_.head();
  return known;
}

}  // namespace waggle::agent_core
