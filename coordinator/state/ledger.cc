#include "coordinator/state/ledger.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/limits.h"
#include "coordinator/limits.h"
#include "crdt/value_delta.h"
#include "features/tasks/task_queue.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/values/detached.h"
#include "protocol/writes/request_note.h"
#include "protocol/writes/shape.h"
#include "resolver/overwrite.h"
#include "resolver/part_dating.h"
#include "resolver/receipt.h"

namespace waggle::coord {
namespace {

// Fewer commits are published even if no session follows the swarm.
constexpr std::uint64_t kCommitsAlwaysPublished = 32;

RecordPtr without_part_dates(const RecordPtr& record) {
  if (!record->part_dates) return record;
  auto plain = std::make_shared<Record>(*record);
  plain->part_dates.reset();
  return plain;
}

}  // namespace

Ledger::Ledger(StepContext& step, SwarmRow row, const std::vector<SwarmService*>& observers)
    : step_(step),
      observers_(observers),
      state_(std::move(row)),
      writers_(id()),
      history_(id(), [&step](const Key& key) { return step.policy(key.value()).merging; }),
      encoder_(id()),
      published_(head()),
      row_dirty_(step.epoch_is_new()) {
  step_.advance_clock(state_.row().floor_hlc);
  const std::uint64_t depths =
      step.options().policies.hash_history_depths(step.options().limits.history);
  if (std::exchange(state_.row().history_depths, depths) != depths)
    state_.row().history_cut = head();
  if (step_.options().limits.keys > 0) state_.count_owners();
  if (!step_.options().policies.mortal().empty()) state_.note_ends(step_.options().policies);
}

void Ledger::restore(RecordTable records) {
  step_.advance_clock(state_.restore(std::move(records)));
}

void Ledger::commit_migrated_records() {
  if (!step_.writable()) return;
  std::vector<std::pair<Key, MigratedRecord>> rows;
  tables_.restore<MigratedRecord>(AuxTable::kMigratedRecords,
                                  [&](const std::string& key, MigratedRecord row) {
                                    if (is_own_key(key))
                                      rows.emplace_back(Key(key), std::move(row));
                                    return is_own_key(key);
                                  });
  commit_in_chunks(rows, [this](const auto& entry) -> std::optional<Change> {
    const auto& [key, row] = entry;
    const RecordPtr record = find(key);
    if (!record || record->version != row.version) return std::nullopt;
    return Change{key,
                  system_record(row.metadata.empty() ? std::nullopt : register_of(record.get()),
                                {row.metadata.begin(), row.metadata.end()})};
  });
  for (const auto& [key, row] : rows) tables_.erase(AuxTable::kMigratedRecords, key.value());
}

std::vector<Key> Ledger::repeat_purges() {
  std::vector<Key> keys;
  tables_.restore_bytes(AuxTable::kLaterPurges, [&](const std::string& key, const auto& value) {
    if (value == "1") keys.emplace_back(key);
    return value == "1";
  });
  for (const Key& key : keys) {
    // A task had ended before its purge, but may be held in the snapshot.
    if (const Key claim(std::string(kClaimKeys) + key.value());
        is_task_key(key.value()) && find(claim))
      commit({{claim, system_record(std::nullopt, {})}});
    // The gate has admitted the first purge, and nothing may keep the value now.
    commit(
        {head().next(), {}, false, {{key, system_record(std::nullopt, {{kPurged, "true"}})}}, {}},
        Permit(1), Logged::kAsPurge);
    tables_.erase(AuxTable::kLaterPurges, key.value());
  }
  return keys;
}

void Ledger::store_tables() {
  if (state_.row().deleted) tables_.erase_tables();
  tables_.store(step_.rows(), {step_.writable(), step_.may_delete()});
}

Revision Ledger::local_revision(const Cursor& cursor) const {
  if (cursor.epoch == step_.epoch(id())) return std::min(cursor.revision, state_.head());
  for (const EpochEnd& end : state_.row().lineage)
    if (end.epoch == cursor.epoch) return std::min(cursor.revision, end.last);
  return {};
}

bool Ledger::was_undone(const Cursor& cursor) const {
  return cursor.epoch && cursor.epoch != step_.epoch(id()) &&
         local_revision(cursor) != cursor.revision;
}

bool Ledger::is_of_earlier_epoch(const Mutation& write) const {
  return write.was_lost() || (write.context.epoch && write.context.epoch != step_.epoch(id()));
}

std::uint32_t Ledger::history_depth(const Key& key) const {
  if (is_own_key(key.value())) return 0;
  if (tree::is_tree_key(key) && !tree::is_mergeable(key)) return 0;
  return std::min(step_.policy(key.value()).history_kept(), step_.options().limits.history);
}

Revision Ledger::update_history_cut() {
  if (history_.take_overflow()) state_.row().history_cut = head();
  return state_.row().history_cut;
}

std::shared_ptr<Record> Ledger::new_record(Hlc hlc, Writer writer, const Record* previous) const {
  auto record = std::make_shared<Record>();
  record->version = state_.head().next();
  record->commit_wall_millis = step_.wall_millis();
  record->hlc = hlc;
  record->writer = std::move(writer);
  if (previous != nullptr) {
    record->receipt = previous->receipt;
    record->receipts = previous->receipts;
  }
  return record;
}

RecordPtr Ledger::system_record(std::optional<Register> value, Metadata metadata,
                                const Record* previous) {
  auto record =
      new_record(step_.clock().tick(step_.wall_millis()), step_.system_writer(), previous);
  if (value) {
    value->bytes.shrink_to_fit();  // appending has left up to twice the memory that is counted
    record->value = *std::move(value);
  }
  record->metadata = std::move(metadata);
  if (record->value) record->content = content_hash(*record->value);
  return record;
}

void Ledger::commit(std::vector<Change> changes, const Author& author, Permit permit) {
  commit(std::move(changes), permit, {}, Applied{author.sender(), author.incarnation, author.seq});
}

void Ledger::commit(std::vector<Change> changes, Permit permit, RoundId round, Applied by) {
  commit({head().next(), round, false, std::move(changes), std::move(by)}, permit,
         Logged::kAsWritten);
}

void Ledger::commit_for_session(std::vector<Change> changes, Permit permit) {
  commit({head().next(), {}, false, std::move(changes), {}}, permit, Logged::kForSession);
}

void Ledger::commit_and_purge(Change change) {
  commit({head().next(), {}, false, {std::move(change)}, {}}, {}, Logged::kAsPurge);
}

void Ledger::commit(Commit made, Permit permit, Logged logged) {
  // Only the publisher gets these bases: other readers need not hold the previous version.
  std::vector<std::pair<std::size_t, RecordPtr>> bases;
  const std::uint64_t bytes_before = state_.bytes();
  for (std::size_t i = 0; i < made.changes.size(); ++i) {
    Change& change = made.changes[i];
    WAGGLE_CHECK(is_own_key(change.key.value()) || permit.keys_-- > 0,
                 "a change bypassed the commit gate: " + change.key.value());
    WAGGLE_CHECK(readable_again(*change.record), "too much in a record: " + change.key.value());
    std::vector<DetachedPart> parts = detach_parts(change);
    if (has_dated_parts(change.key, register_in(change.record.get()))) date_changed_parts(change);
    keep_ancestor(change);
    RecordTable::Replaced replaced = state_.apply(change, published_);
    const Attribution by = attribute(made, change, logged);
    log(change, replaced, by);
    // After the row of a purge, which erases the key's earlier values.
    for (DetachedPart& part : parts)
      store_chunk(change.key, part.stub.id, 0, std::move(part.bytes));
    note_dropped(change.key, register_in(replaced.record.get()));
    step_.add_group_bytes(group_cost(change, replaced.record.get()));
    if (!change.record->live()) step_.note_state_growth(sizeof(Record));  // it is not packed
    if (by.purge) erase_purged(change.key);
    change.base = nullptr;
    if (replaced.record && EarlierVersions::is_useful_base(*replaced.record))
      bases.emplace_back(i, std::move(replaced.record));
  }
  state_.advance();
  if (state_.bytes() > bytes_before) step_.note_state_growth(state_.bytes() - bytes_before);
  for (SwarmService* observer : observers_) observer->on_commit(made);
  for (auto& [index, base] : bases) made.changes[index].base = std::move(base);
  keep_for_publishing(std::move(made));
}

std::vector<DetachedPart> Ledger::detach_parts(Change& change) const {
  const Register* const value = register_in(change.record.get());
  if (value == nullptr) return {};
  const std::string& key = change.key.value();
  std::optional<DetachedValue> split =
      detach(key, *value, change.record->version, step_.detaches(key, change.record->metadata));
  if (!split) return {};
  auto record = std::make_shared<Record>(*change.record);
  record->value = std::move(split->rest);
  record->content = content_hash(*record->value);
  record->as_put = false;
  record->prepared.reset();  // it yields the inline value, whose hash a stub shares
  change.record = std::move(record);
  return std::move(split->parts);
}

void Ledger::date_changed_parts(Change& change) const {
  const RecordPtr before = change.record->part_dates ? nullptr : state_.find(change.key);
  if (!is_json_object(register_in(before.get()))) return;
  auto record = std::make_shared<Record>(*change.record);
  record->part_dates = date_parts(*before, *record);
  change.record = std::move(record);
}

void Ledger::store_chunk(const Key& key, std::uint64_t value_id, std::uint32_t index,
                         std::string bytes) {
  step_.add_group_bytes(bytes.size());
  if (step_.options().level == Level::kMemory) step_.note_state_growth(bytes.size());
  step_.rows().emplace_back(ChunkRow{{id(), key, value_id, index}, std::move(bytes)});
}

void Ledger::note_dropped(const Key& key, const Register* value) {
  for (const Stub& stub : stubs_in(key.value(), value)) note_dropped(key, stub);
}

// Ancestors must have no gaps, so a deletion or an unkept version drops the earlier ones. A stub is
// of no use as one.
void Ledger::keep_ancestor(const Change& change) {
  const std::uint32_t kept = history_depth(change.key);
  const RecordPtr before = kept > 0 ? state_.find(change.key) : nullptr;
  const bool was_stub = stub_of(register_in(before.get())).has_value();
  if (was_stub) state_.row().history_cut = change.record->version;
  if (!change.record->live() || was_stub) {
    history_.forget(change.key, step_.rows());
  } else if (kept == 0 || register_in(change.record.get()) == nullptr) {
    history_.forget_versions(change.key, step_.rows());
  } else if (before) {
    history_.add(change.key, without_part_dates(before), kept, step_.rows());
  }
}

Ledger::Attribution Ledger::attribute(const Commit& made, const Change& change,
                                      Logged logged) const {
  if (logged == Logged::kAsPurge) return {.verb = "purge", .purge = true};
  Attribution by;
  if (made.round) by.verb = "sync";
  if (has_expired(change.record.get())) by.verb = "expire";
  if (logged == Logged::kForSession && cause_.session != nullptr)
    by.origin = &cause_.session->origin;
  if (!made.by.seq_through || cause_.mutation == nullptr) return by;
  const std::vector<Entry>& entries = cause_.mutation->entries;
  const auto entry = std::ranges::find(entries, change.key, &Entry::key);
  if (entry == entries.end()) {
    // A worker answers for the writes in its report; a voter does not for those of a proposal.
    const bool report = is_task_key(entries.front().key.value());
    if (report != is_own_key(change.key.value())) by.origin = &cause_.session->origin;
    return by;
  }
  by = {&cause_.session->origin, verb_of(entry->op), &entry->op, is_purge(entry->op)};
  if (std::holds_alternative<FieldOp>(entry->op) && by.verb == "put") by.verb = "setfield";
  if (std::holds_alternative<FieldOp>(entry->op) && by.verb == "delete") by.verb = "rmfield";
  return by;
}

void Ledger::log(const Change& change, const RecordTable::Replaced& replaced,
                 const Attribution& by) {
  const Record* const previous = replaced.record.get();
  const Revision parent = previous != nullptr && previous->live() ? previous->version : Revision{};
  if (step_.options().has_log && !by.purge) {
    oplog::LoggedOp op{.key = change.key.value(), .parent = parent, .verb = by.verb};
    if (op.verb.empty()) op.verb = change.record->live() ? "put" : "delete";
    op.set_author(by.origin != nullptr ? by.origin->get() : nullptr, *change.record);
    if (encoder_.add(op, *change.record, previous, by.op, step_.rows())) return;
  }
  // A packed value is too small to be the base of a delta.
  ordered_rows().emplace_back(RecordRow{id(), change.key, change.record,
                                        replaced.was_packed ? nullptr : replaced.record,
                                        by.origin != nullptr ? *by.origin : nullptr, by.verb,
                                        by.purge, replaced.was_packed ? parent : Revision{}});
}

std::vector<Row>& Ledger::ordered_rows() {
  encoder_.flush(step_.rows());
  return step_.rows();
}

void Ledger::erase_purged(const Key& key) {
  state_.forget_earlier(key);
  writers_.erase_values(key, step_.rows());
  writers_.erase_values(Key(kRequestNoteKey), step_.rows());  // a note may quote any value
  step_.note_purge();
}

// A group publishes each key once, and logs further changes of a collection as differences.
std::size_t Ledger::group_cost(const Change& change, const Record* previous) const {
  const Record& record = *change.record;
  const std::size_t size = wire_size(change.key, record);
  const bool repeated = previous != nullptr && previous->version > published_;
  if (!repeated || !record.live() || !has_delta(type_of(*record.value))) return size;
  return std::min(size, 256 + size / 64);
}

void Ledger::clear(Applied by) {
  history_.forget_all(step_.rows());
  tables_.erase_tables(SideTable::kErasedByClear);
  for (SwarmService* observer : observers_) observer->on_clear();
  const RecordPtr tombstone = new_record({}, step_.system_writer(), nullptr);
  const WriteOriginPtr origin = cause_.session != nullptr ? cause_.session->origin : nullptr;
  state_.clear(step_.clock().tick(step_.wall_millis()), [&](const Key& key, const Record& record) {
    note_dropped(key, register_in(&record));
    // A row for each key would take more memory than the keys do.
    if (step_.options().has_log && record.live() &&
        encoder_.add(oplog::clear_op(key.value(), record.version, origin.get(), *tombstone),
                     *tombstone, &record, nullptr, step_.rows()))
      return;
    ordered_rows().emplace_back(ForgetRow{id(), key, record.version,
                                          record.live() ? tombstone : nullptr, origin,
                                          oplog::removed_bytes(key.value(), &record, *tombstone)});
  });
  Commit made{state_.head(), {}, true, {}, std::move(by)};
  for (SwarmService* observer : observers_) observer->on_commit(made);
  keep_for_publishing(std::move(made));
}

void Ledger::keep_for_publishing(Commit made) {
  if (head().value() - published_.value() < kCommitsAlwaysPublished || !has_audience_ ||
      has_audience_())
    unpublished_.push_back(std::move(made));
  else
    unpublished_.clear();
}

void Ledger::write_receipt(Receipt receipt, const Record* current, Record& next) {
  step_.count("receipts");
  abridge(receipt);
  // A receipt must fit in one frame. Its hash does not cover the values, so they can be dropped.
  std::size_t bytes = 0;
  for (ReceiptInput& input : receipt.inputs) {
    if (input.value) bytes += input.value->bytes.size();
    const std::size_t state_bytes = input.merge_state ? input.merge_state->bytes() : 0;
    bytes += state_bytes;
    if (bytes <= limits::kChunkBytes) continue;
    input.value.reset();
    if (state_bytes > 0) input.merge_state.reset();
  }
  receipt.wall_millis = step_.wall_millis();
  receipt.rule_version = version_of_rule(receipt);
  if (current != nullptr) receipt.previous = current->receipt;
  const std::uint32_t index = current != nullptr ? current->receipts : 0;
  next.receipt = hash_of(receipt);
  next.receipts = index + 1;
  // Also prune at index 0: a purged key may have left receipts behind.
  const bool prune = index % limits::kKeyReceiptsAtOnce == 0;
  step_.rows().emplace_back(ReceiptRow{state_.id(), state_.head(), index, std::move(receipt),
                                       prune ? limits::kKeyReceipts : 0});
}

void Ledger::append_receipt(Receipt receipt, const RecordPtr& current) {
  if (!current) return;
  receipt.version = current->version;
  receipt.output = current->content;
  const Key key = receipt.key;
  auto amended = std::make_shared<Record>(*current);
  write_receipt(std::move(receipt), current.get(), *amended);
  amend(key, std::move(amended));
}

void Ledger::amend(const Key& key, RecordPtr record) {
  step_.add_group_bytes(wire_size(key, *record));
  state_.amend(key, std::move(record), ordered_rows());
}

std::uint64_t Ledger::raise_floor(Revision floor, std::uint64_t limit) {
  std::vector<Row>& rows = ordered_rows();
  const std::vector<Key> forgotten = state_.raise_floor(floor, limit, rows);
  for (const Key& key : forgotten) history_.forget(key, rows);
  row_dirty_ = true;
  return forgotten.size();
}

void Ledger::forget_uncounted_tombstones(std::uint64_t count) {
  std::vector<Row>& rows = ordered_rows();
  for (const Key& key : state_.forget_uncounted_tombstones(count, rows)) history_.forget(key, rows);
  row_dirty_ = true;
}

void Ledger::forget_old_counters(std::uint64_t kept) {
  std::vector<Row>& rows = ordered_rows();
  for (const Key& key : state_.forget_old_counters(kept, rows)) history_.forget(key, rows);
}

void Ledger::compact_store(bool history) {
  if (!step_.options().has_log) return;
  ordered_rows().emplace_back(CompactRow{id(), history});
  step_.note_compaction();
}

void Ledger::forget_old_writers(bool include_members) {
  if (writers_.forget_old(step_.wall_millis(), include_members, state_.row(), step_.rows()))
    row_dirty_ = true;
  if (!include_members) return;
  if (const std::size_t outcomes = writers_.forget_outcomes(step_.rows()); outcomes > 0)
    step_.count("outcomes_forgotten", outcomes);
}

FenceToken Ledger::next_token() {
  // Tokens also follow the wall clock, so that a restored store does not issue one again.
  FenceToken& last = state_.row().last_token;
  const auto wall = static_cast<std::uint64_t>(std::max<std::int64_t>(step_.wall_millis(), 0));
  last = FenceToken(std::max(last.value() + 1, std::min(wall, limits::kNumberMax)));
  return last;
}

ConflictId Ledger::next_conflict_id() {
  ConflictId& last = state_.row().last_conflict;
  row_dirty_ = true;
  last = last.next();
  return last;
}

void Ledger::set_channel(const std::string& channel) {
  if (std::exchange(state_.row().channel, channel) != channel) row_dirty_ = true;
}

void Ledger::mark_public() {
  if (std::exchange(state_.row().public_through, head()) != head() && step_.writable())
    row_dirty_ = true;
}

void Ledger::mark_deleted() {
  state_.row().deleted = true;
  state_.row().channel.clear();
  row_dirty_ = true;
}

Outcome Ledger::committed() const {
  Outcome outcome = unchanged();
  outcome.changed = true;
  return outcome;
}

Outcome Ledger::unchanged() const {
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.revision = state_.head();
  return outcome;
}

Outcome Ledger::refusal(const Key& key, Code code, Reason reason, std::string text) const {
  step_.count("decisions_refused");
  Outcome outcome;
  outcome.code = code;
  outcome.reason = reason;
  outcome.revision = state_.head();
  outcome.key = key;
  outcome.text = std::move(text);
  return outcome;
}

Ledger::Group Ledger::finish_group() {
  std::vector<Row>& rows = ordered_rows();
  const std::size_t before = rows.size();
  const bool committed = std::exchange(published_, head()) != head();
  Group group{std::exchange(unpublished_, {}),
              writers_.take_advanced(rows, step_.options().has_log)};
  unpublished_.reserve(group.commits.size());
  update_history_cut();
  if (std::exchange(row_dirty_, false) || rows.size() != before || committed)
    rows.emplace_back(state_.stored_row());
  return group;
}

}  // namespace waggle::coord
