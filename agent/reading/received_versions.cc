#include "agent/reading/received_versions.h"

#include <algorithm>

#include "base/glob.h"
#include "consensus/own_keys.h"
#include "protocol/tree_keys.h"
#include "resolver/apply.h"

namespace waggle::agent_core {
namespace {

// At least this many keys that the replica does not have are remembered.
constexpr std::size_t kAbsentKeysKept = 65'536;
constexpr std::size_t kListingsKept = 64;
constexpr std::size_t kOwnCommitsKept = 4'096;

const Op& innermost(const Op& op) {
  const auto* field = std::get_if<FieldOp>(&op);
  // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): no caller passes a temporary
  return field != nullptr ? field->op->op : op;
}

// False for operations that mean the same whatever the writer has seen, such as increments.
bool depends_on_version(const Entry& entry) {
  const Op& op = innermost(entry.op);
  return std::holds_alternative<ExpectUnchanged>(entry.expect) ||
         std::holds_alternative<PutOp>(op) || std::holds_alternative<DeleteOp>(op) ||
         std::holds_alternative<EditOp>(op) || std::holds_alternative<SetRemoveOp>(op) ||
         std::holds_alternative<FlagOp>(op) || std::holds_alternative<ResetOp>(op);
}

bool is_removal(const Op& op) {
  const Op& inner = innermost(op);
  return std::holds_alternative<SetRemoveOp>(inner) || std::holds_alternative<FlagOp>(inner) ||
         (&inner != &op && std::holds_alternative<DeleteOp>(inner));
}

bool is_collection(const RecordPtr& record) {
  if (!record || !record->live()) return false;
  const ValueType type = type_of(*record->value);
  return type != ValueType::kRegister && type != ValueType::kText && type != ValueType::kList;
}

}  // namespace

// The application's pending puts of an earlier process still hide what has arrived since.
ReceivedVersions::ReceivedVersions(const Step& step, const SessionLink& link,
                                   const Follower& follower, const View& view)
    : step_(step), link_(link), follower_(follower), view_(view), prune_at_(kAbsentKeysKept) {
  for (const Key& key : view_.outbox().overlaid_keys())
    for (const Pending* write : view_.outbox().overlay(key))
      note_write(write->mutation, *std::ranges::find(write->mutation.entries, key, &Entry::key),
                 false);
}

bool ReceivedVersions::Listing::covers(const Key& key) const {
  return key > after && (!last || key <= *last) && (glob.empty() || glob_match(glob, key.value()));
}

bool ReceivedVersions::tracks(const Key& key) const {
  return view_.replica().holds_state() && !is_own_key(key.value()) && follower_.covers(key);
}

ReceivedVersions::Received& ReceivedVersions::remember(const Key& key, const Cursor& seen,
                                                       bool absent, const RecordPtr& record) {
  prune();
  return keys_[key] = Received{.seen = seen,
                               .version = record ? record->version : Revision(),
                               .read_at = seen.revision,
                               .collection = is_collection(record) ? record : nullptr,
                               .generation = generation_,
                               .absent = absent};
}

// Keys that are absent and have not been used since the previous pruning are forgotten.
void ReceivedVersions::prune() {
  if (keys_.size() < prune_at_) return;
  std::erase_if(keys_, [this](const auto& one) {
    return one.second.generation != generation_ && !view_.replica().find(one.first);
  });
  ++generation_;
  prune_at_ = keys_.size() + std::max<std::size_t>(kAbsentKeysKept, keys_.size() / 4);
}

void ReceivedVersions::note_read(const ReadCommand& command, const ReadDone& done) {
  if (command.keys.empty() && done.at.epoch) {
    Listing listing{command.glob, command.after, {}, {.seen = done.at, .absent = true}};
    if (done.more) listing.last = done.changes.back().key;
    std::erase_if(keys_, [&](const auto& one) {
      const Key& key = one.first;
      return listing.covers(key) && !view_.replica().find(key) && !view_.has_pending_write(key);
    });
    std::erase_if(listings_, [&](const Listing& older) {
      return older.glob == listing.glob && older.after == listing.after;
    });
    listings_.push_front(std::move(listing));
    if (listings_.size() > kListingsKept) listings_.pop_back();
  }
  for (const Change& change : done.changes) note_read(change.key);
}

void ReceivedVersions::note_read(const Key& key) {
  if (!tracks(key)) return;
  const Basis basis = view_basis(key);
  // The application got its own pending value, and nothing that it did not know.
  if (basis.behind && keys_.contains(key)) return;
  remember(key, basis.seen, basis.absent, view_.replica().find(key));
}

void ReceivedVersions::note(const ReceivedCommand& command) {
  const Epoch epoch = view_.replica().cursor().epoch;
  for (const auto& [key, at, absent, record] : command.items) {
    if (key.empty()) on_own_commit(at.revision);
    if (key.empty() || !tracks(key)) continue;
    if (tree::is_tree_key(key))
      tree_changes_received_ = std::max(tree_changes_received_, at.revision);
    Received& received = remember(key, {epoch, at.revision}, absent, record);
    if (at.epoch && at.epoch != epoch) go_back(received, link_.end_of(at.epoch));
  }
}

void ReceivedVersions::on_own_commit(Revision revision) {
  own_commits_.insert(revision);
  if (own_commits_.size() > kOwnCommitsKept) own_commits_.erase(own_commits_.begin());
}

// The key's `seen` stays what the write was based on. Later writes name this one as their own.
void ReceivedVersions::note_write(const Mutation& mutation, const Entry& entry, bool derived) {
  if (!overwrites(entry.op) || !mutation.context.epoch || !tracks(entry.key)) return;
  auto found = keys_.find(entry.key);
  if (derived) {
    if (found == keys_.end()) return;
    Received& received = found->second;
    if (is_current(received, view_.replica().find(entry.key).get())) return;
    if (!received.first_derived.seq) received.first_derived = {mutation.incarnation, mutation.seq};
    received.last_derived = mutation.seq;
    return;
  }
  if (found == keys_.end()) {
    prune();
    found = keys_.try_emplace(entry.key).first;
  } else if (is_current(found->second, view_.replica().find(entry.key).get())) {
    found->second = {.seen = {}, .read_at = found->second.read_at};
  }
  Received& received = found->second;
  received.seen = {mutation.context.epoch, revision_seen(mutation, entry)};
  received.absent = entry.saw_absent;
  received.generation = generation_;
  received.overwritten = true;
}

bool ReceivedVersions::is_current(const Received& received, const Record* held) const {
  if (held == nullptr) return received.absent && !received.overwritten;
  if (!received.undone && held->version <= received.seen.revision) return true;
  // The application's own put has replaced whatever came before it.
  if (type_of(*held->value) != ValueType::kRegister) return false;
  return own_commits_.contains(held->version) ||
         (held->writer.incarnation == view_.outbox().incarnation() &&
          held->writer.seq > received.last_derived);
}

// Such a removal cannot refer to the received version, so the application knows more than that.
bool ReceivedVersions::removes_nothing(const Entry& entry, const Received& received) const {
  if (!is_removal(entry.op)) return false;
  if (!received.collection) return received.absent;
  const Author author{step_.options().agent, {}, {}, {}, received.seen.revision, {}};
  const std::optional<Value> after = apply_locally(entry.op, received.collection->value, author, 0);
  return after && content_hash(*after) == received.collection->content;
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
  const Entry& entry = *std::ranges::find(mutation.entries, key, &Entry::key);
  return {{mutation.context.epoch, revision_seen(mutation, entry)}, entry.saw_absent, true};
}

// Positions and removals cannot refer to a key that a listing has omitted.
const ReceivedVersions::Received* ReceivedVersions::find(const Entry& entry) const {
  if (const auto found = keys_.find(entry.key); found != keys_.end()) return &found->second;
  if (!overwrites(entry.op) && !std::holds_alternative<ExpectUnchanged>(entry.expect))
    return nullptr;
  const auto listing =
      std::ranges::find_if(listings_, [&](const Listing& one) { return one.covers(entry.key); });
  return listing != listings_.end() ? &listing->absence : nullptr;
}

std::optional<Revision> ReceivedVersions::tree_read_at(const Key& key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end() || !found->second.read_at) return std::nullopt;
  return std::max(*found->second.read_at, tree_changes_received_);
}

Basis ReceivedVersions::received_basis(const Entry& entry) const {
  const RecordPtr held = view_.replica().find(entry.key);
  const Basis current = replica_basis(entry.key, held.get());
  if (!depends_on_version(entry)) return current;
  const Received* const found = find(entry);
  if (found == nullptr || !tracks(entry.key) || is_current(*found, held.get())) return current;
  const Received& received = *found;
  const bool unconditional = std::holds_alternative<std::monostate>(entry.expect);
  if (unconditional && !is_edit(entry.op)) {
    // Writing a key again after it was deleted or has expired overwrites nothing.
    const bool recreates = !held && received.overwritten;
    if (recreates || removes_nothing(entry, received)) return current;
  }
  Basis basis{{current.seen.epoch, std::min(received.seen.revision, current.seen.revision)},
              !held && (received.absent || unconditional),
              true,
              received.undone};
  if (received.first_derived.seq) basis.unknown_from = received.first_derived;
  return basis;
}

KnownVersion ReceivedVersions::known_version(const Key& key) const {
  const Entry overwrite{key, {}, DeleteOp{}, {}};
  const Received* const received = tracks(key) ? find(overwrite) : nullptr;
  const Basis basis = received_basis(overwrite);
  const Revision seen = basis.seen.revision;
  if (!basis.behind) {
    const RecordPtr held = view_.replica().find(key);
    return {held ? held->version : Revision(), basis.absent ? seen : Revision(),
            received != nullptr};
  }
  if (received->absent) return {{}, seen, true, basis.unknown_from};
  const Revision version = received->version ? std::min(received->version, seen) : seen;
  return {version, {}, true, basis.unknown_from};
}

// The history now ends at `end`. Whatever follows it is new to the application.
void ReceivedVersions::go_back(Received& received, Revision end) const {
  const bool version_survives =
      received.version && received.version <= end && !received.overwritten;
  if (received.seen.revision > end && !version_survives) received.undone = true;
  received.seen = {link_.epoch(), std::min(received.seen.revision, end)};
  if (received.read_at) received.read_at = std::min(*received.read_at, end);
}

void ReceivedVersions::on_rolled_back(Revision head) {
  for (auto& [key, received] : keys_) go_back(received, head);
  for (Listing& listing : listings_) go_back(listing.absence, head);
  own_commits_.clear();
  tree_changes_received_ = {};
}

void ReceivedVersions::on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) {
  for (auto& [key, received] : keys_) {
    go_back(received, link_.end_of(received.seen.epoch));
    received.last_derived = {};  // sequence numbers start again
  }
  for (Listing& listing : listings_)
    go_back(listing.absence, link_.end_of(listing.absence.seen.epoch));
  own_commits_.clear();
  tree_changes_received_ = {};
}

}  // namespace waggle::agent_core
