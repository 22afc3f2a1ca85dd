#include "coordinator/writes/key_writer.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/admission/write_rules.h"
#include "coordinator/state/record_terms.h"
#include "coordinator/state/signed_record.h"
#include "protocol/keys/keyspace.h"
#include "protocol/sessions/actor.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/values/counter_shares.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/time_to_live.h"
#include "resolver/apply.h"
#include "resolver/overwrite.h"
#include "resolver/part_dating.h"
#include "resolver/patch_targets.h"
#include "resolver/receipt.h"
#include "resolver/returned_value.h"
#include "resolver/update.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kAncestorRetryMillis = 50;
// Comparing two versions costs far more than scanning them.
constexpr std::size_t kMergeWorkPerByte = 8;

// A three-way merge compares the current value with the ancestor, however small the write is.
std::size_t merge_work(const Record* ancestor, const Record* current, const Author& author) {
  if (ancestor == nullptr || current == nullptr || !ancestor->live() || !current->live() ||
      current->version <= author.seen || author.own(current->writer))
    return 0;
  return kMergeWorkPerByte * (size_of(*ancestor->value) + size_of(*current->value));
}

// False if the mutation's context says all that the writer knew of this key.
bool has_own_base(const Entry& entry) {
  return entry.seen || entry.base.given || entry.base.after_offer() != Hlc{};
}

constexpr const char* kFieldRule = "field(lww)";

bool changes_part(const Mutation& mutation, const Entry& entry) {
  return mutation.kind == MutationKind::kComputed ||
         !is_one_of<PutOp, DeleteOp, ReplaceOp>(entry.op);
}

bool removes_what_was_seen(const Op& op) {
  const auto* flag = std::get_if<FlagOp>(&op_at_path(op));
  return flag != nullptr ? !flag->on : is_one_of<DeleteOp, SetRemoveOp, ResetOp>(op_at_path(op));
}

// True unless the entry is a removal from a set that leaves or misses one of its elements.
bool removes_all_elements(const Entry& entry, const Record* current, const Verdict& verdict) {
  const auto* removal = std::get_if<SetRemoveOp>(&op_at_path(entry.op));
  if (removal == nullptr || verdict.kind != Verdict::Kind::kApply) return true;
  const auto size = [&](const Record* record) -> std::optional<std::size_t> {
    const Value* const value = value_at(record, field_path(entry.op), ValueType::kOrSet);
    const OrSet* const set = std::get_if<OrSet>(value);
    return set != nullptr ? std::optional(set->elements.size()) : std::nullopt;
  };
  Record after;
  after.value = verdict.value;
  return !size(current) || *size(current) - size(&after).value_or(0) ==
                               std::set(std::from_range, removal->elements).size();
}

// A lost write may be sent again before the lost write of another agent that it had changed.
void check_lost_write(const Mutation& mutation, const Entry& entry, const Record* current,
                      bool in_object, Verdict& verdict) {
  const bool no_effect = verdict.kind == Verdict::Kind::kNothing;
  if (no_effect && !in_object && std::holds_alternative<DeleteOp>(entry.op)) {
    // The key's policy then weighs that write against this tombstone.
    if (current == nullptr || current->stamp() < mutation.hlc)
      verdict = Verdict::applies(std::nullopt);
    return;
  }
  const bool misses_node = no_effect && current == nullptr && &entry == &mutation.entries.front();
  const bool misses_part =
      no_effect ? removes_what_was_seen(entry.op) : !removes_all_elements(entry, current, verdict);
  if (in_object ? misses_node : misses_part)
    verdict = Verdict::conflicts(
        ConflictKind::kConcurrentUpdate,
        fmt::format("'{}' is not as the write had found it; read the key and write again",
                    entry.key.value()));
}

// Records when another writer last changed the key, and which one has lost a part of the value.
void note_other_writers(const Record* before, const Verdict& verdict, const Author& author,
                        Record& record) {
  // A context need not list the own writes that its revision includes.
  const bool continues = before != nullptr && (before->writer.incarnation == author.incarnation ||
                                               author.own(before->writer));
  record.others_until = before != nullptr ? before->version : Revision();
  if (continues)
    record.others_until =
        before->live() ? std::min(before->others_until, before->version) : Revision();

  if (const std::optional<Dot>& lost = verdict.overruled;
      lost && lost->writer.agent != author.agent) {
    record.choice =
        std::make_shared<const Choice>(Choice{kFieldRule, lost->revision, lost->writer});
  } else if (continues && before->choice && before->version > author.seen &&
             before->choice->rule == kFieldRule) {
    // Of several queued writes to a key, readers may get only the last.
    record.choice = before->choice;
  }
}

}  // namespace

RecordPtr KeyWriter::ResolvedEntry::rival() const {
  return verdict.rival ? std::make_shared<const Record>(as_written_by(*current, *verdict.rival))
                       : current;
}

Outcome KeyWriter::apply(const Session& session, const Mutation& mutation, Author& author) {
  // The clock of a command may be behind, and nothing tells it the timestamp of a
  // write that made no version.
  const bool may_lag = session.role == Role::kClient;
  for (const Entry& entry : mutation.entries) {
    const RecordPtr current = entry.base.online || may_lag ? ledger_.find(entry.key) : nullptr;
    if (current &&
        (entry.base.online || (repeated_at(*current) &&
                               (current->version <= author.seen || author.own(current->writer)))))
      author.hlc = std::max(author.hlc, Hlc{std::max(current->hlc, current->stamp()).bits + 1});
  }
  if (mutation.entries.size() == 1) {
    const Entry& entry = mutation.entries.front();
    if (const auto* settle = std::get_if<SettleOp>(&entry.op))
      return conflicts_.settle(entry, *settle, author,
                               {Origin::kSettlement, mutation.fence, payer_of(session)});
  }

  if (auto resend = load_ancestors(session, mutation, author)) return *std::move(resend);

  std::vector<ResolvedEntry> resolved;
  resolved.reserve(mutation.entries.size());
  std::uint32_t index = 0;
  std::vector<const Entry*> unchanged;
  for (const Entry& entry : mutation.entries) {
    ResolvedEntry item = has_own_base(entry)
                             ? resolve(mutation, index++, author_of(mutation, entry, author))
                             : resolve(mutation, index++, author);
    if (jobs_.must_wait()) return {};
    const Verdict& verdict = item.verdict;
    if (verdict.kind == Verdict::Kind::kPark) return park(mutation, item, author);
    if (verdict.kind == Verdict::Kind::kReject || verdict.kind == Verdict::Kind::kConflict)
      return refuse(item, author);
    if (verdict.kind == Verdict::Kind::kNothing && item.current) unchanged.push_back(&entry);
    if (verdict.kind != Verdict::Kind::kApply) continue;
    if (verdict.value) item.content = content_hash(*verdict.value);
    resolved.push_back(std::move(item));
  }
  Outcome outcome =
      resolved.empty()
          ? ledger_.check_room(0).value_or(ledger_.unchanged())
          : commit(resolved, {Origin::kSubmit, mutation.fence, payer_of(session)}, author);
  if (outcome.code != Code::kCommitted || jobs_.must_wait()) return outcome;
  for (const Entry* entry : unchanged) {
    keep_stamp(mutation, *entry, author_of(mutation, *entry, author));
    if (!objects_.resolves(entry->key))
      conflicts_.add_to_own_side(*entry, author, ledger_.find(entry->key).get());
  }
  for (const ResolvedEntry& item : resolved)
    if (!objects_.resolves(item.entry->key))
      conflicts_.add_to_own_side(*item.entry, author, item.current.get());
  return outcome;
}

std::optional<Outcome> KeyWriter::load_ancestors(const Session& session, const Mutation& mutation,
                                                 const Author& author) {
  bool ready = true;
  std::size_t needed = 0;
  for (const Entry& entry : mutation.entries)
    ready &= has_own_base(entry)
                 ? ancestors_.prepare(entry, author_of(mutation, entry, author), needed)
                 : ancestors_.prepare(entry, author, needed);
  if (ready) return std::nullopt;
  Outcome resend = reject(Reason::kBaseLost, {}, "loading the merge ancestor; resend");
  // After a gap, a client would send the write under a new number, and could commit it twice.
  if (session.role == Role::kClient || !ancestors_.has_room()) {
    resend.code = Code::kUnavailable;
    resend.retry_millis = kAncestorRetryMillis;
  } else {
    resend.code = Code::kGap;
    resend.expected = mutation.seq;
  }
  return resend;
}

Outcome KeyWriter::park(const Mutation& mutation, const ResolvedEntry& item, const Author& author) {
  const Entry entry = item.verdict.weighed ? as_parked_put(item, author) : *item.entry;
  if (auto refusal =
          check_parkable(mutation.fence,
                         item.verdict.weighed ? std::span(&entry, 1) : std::span(mutation.entries)))
    return *std::move(refusal);
  // A parked write would be settled later, when its dependencies may no longer hold.
  if (has_dependencies(mutation.entries)) return hand_back(item);
  if (auto later = ledger_.check_room(static_cast<std::int64_t>(wire_size(mutation))))
    return *std::move(later);
  if (objects_.resolves(entry.key))
    return objects_.park_write(mutation, *item.entry, author, item.verdict, item.ancestor.get());
  return conflicts_.park_write(entry, author, item.verdict.conflict, *item.current,
                               item.ancestor.get(), changes_part(mutation, *item.entry));
}

// The put replaces its author's earlier side, so it must include that side's changes.
Entry KeyWriter::as_parked_put(const ResolvedEntry& item, const Author& author) const {
  const Entry& entry = *item.entry;
  Register value = *item.verdict.weighed;
  Metadata kept = annotations_of(*item.current);
  const ParkedConflict* const parked = conflicts_.inbox().of_key(entry.key);
  for (const ConflictSide& side : parked ? parked->sides : std::span<const ConflictSide>()) {
    if (!side.value || !author.own({side.agent, side.incarnation, side.seq})) continue;
    const std::optional<Verdict> both = edit_document(entry.op, *side.value, author);
    if (!both || both->kind == Verdict::Kind::kReject) continue;
    value = both->value ? std::get<Register>(*both->value) : *side.value;
    kept = side.metadata;
  }
  Entry put{entry.key, {}, PutOp{value.content, std::move(value.bytes)}, entry.metadata};
  add_kept(put.metadata, not_replaced(std::move(kept), entry.metadata));
  return put;
}

std::optional<Outcome> KeyWriter::check_parkable(FenceToken fence,
                                                 std::span<const Entry> entries) const {
  for (const Entry& entry : entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    if (put == nullptr || !step_.policy(entry.key.value()).validates()) continue;
    const Register value{put->content, put->bytes};
    Candidate change = Candidate::of(entry);
    change.value = &value;
    if (auto refusal = gate_.check({Origin::kSubmit, fence}, change))
      return refused_outcome(ledger_, *std::move(refusal));
  }
  return std::nullopt;
}

Author KeyWriter::author_of(const Mutation& mutation, const Entry& entry, Author author) const {
  author.seen = ledger_.local_revision({mutation.context.epoch, revision_seen(mutation, entry)});
  if (entry.base.given) {
    if (!is_edit(entry.op)) author.own_through.clear();
    return author;
  }
  // The writer may not have heard yet that its offer was taken.
  if (const RecordPtr current =
          entry.base.after_offer() != Hlc{} ? ledger_.find(entry.key) : nullptr;
      current && ledger_.history().follows_own_offer(entry.key, *current, author.agent))
    author.seen = std::max(author.seen, current->version);
  return author;
}

KeyWriter::ResolvedEntry KeyWriter::resolve(const Mutation& mutation, std::uint32_t index,
                                            const Author& author) {
  const Entry& entry = mutation.entries[index];
  ResolvedEntry item{&entry, ledger_.find(entry.key), {}, {}, {}};
  item.seen = author.seen;
  if (Violation text = check_epoch(mutation, entry)) {
    item.verdict = Verdict::conflicts(ConflictKind::kVersionMismatch, *std::move(text));
    return item;
  }
  if (outlives_key(mutation, item, author)) {
    item.verdict = Verdict::conflicts(
        ConflictKind::kDeleteUpdate,
        fmt::format(
            "'{}' has expired since this change was made; write it again if it should exist",
            entry.key.value()));
    return item;
  }
  if (is_purge(entry.op) && conflicts_.inbox().of_key(entry.key) != nullptr) {
    item.verdict = Verdict::rejects(Reason::kInvalid,
                                    "a parked conflict holds values of this key; resolve it before "
                                    "the purge (see `waggle conflict ls`)");
    return item;
  }
  // Finding what the author has seen of a CRDT value scans all of it.
  if (item.current && item.current->live() && !register_in(item.current.get()) &&
      item.current->version > author.seen && !grows(entry.op))
    scanned_bytes_ += size_of(*item.current->value);
  // So does an operation on the JSON in a register.
  if (register_in(item.current.get()) && !is_one_of<PutOp, DeleteOp>(entry.op))
    scanned_bytes_ += size_of(*item.current->value);
  item.ancestor = ancestors_.find(entry, item.current, author);
  scanned_bytes_ += merge_work(item.ancestor.get(), item.current.get(), author);
  const auto decide = is_overwrite(entry.op) ? judge_overwrite : judge;
  const Standing standing{item.current.get(),
                          ledger_.state().floor(),
                          ledger_.head().next(),
                          index,
                          item.ancestor.get(),
                          mutation.entries.size() == 1,
                          &settle_};
  item.verdict = objects_.resolves(entry.key)
                     ? objects_.judge(mutation, standing, author, item.ancestor)
                     : decide(entry, standing, author, step_.options().policies);
  if (item.verdict.kind == Verdict::Kind::kNothing && affects_ttl(mutation, item)) {
    item.verdict = Verdict::applies(item.current->value);
    item.renewal = true;
  }
  if (item.verdict.kind == Verdict::Kind::kNothing && item.current &&
      item.current->version > author.seen && !register_in(entry.op) && !is_edit(entry.op) &&
      !std::holds_alternative<PatchOp>(entry.op) && !objects_.resolves(entry.key)) {
    Author informed = author;
    informed.seen = ledger_.head();
    if (decide(entry, standing, informed, step_.options().policies).kind == Verdict::Kind::kApply)
      item.verdict = Verdict::conflicts(
          ConflictKind::kConcurrentUpdate,
          fmt::format("the write to '{}' had no effect, because the key has changes that the "
                      "writer had not seen; read it and write again",
                      entry.key.value()));
  }
  if (mutation.was_lost())
    check_lost_write(mutation, entry, item.current.get(), objects_.resolves(entry.key),
                     item.verdict);
  // A group commits whole or not at all.
  if (item.verdict.kind == Verdict::Kind::kApply && item.verdict.conflict != ConflictKind::kNone &&
      !standing.alone && !objects_.resolves(entry.key))
    item.verdict = Verdict::conflicts(
        item.verdict.conflict,
        fmt::format("the write to '{}' would lose in part to a concurrent change by {}; read it "
                    "and write again",
                    entry.key.value(), concurrent_change(*item.current, author)));
  if (item.verdict.value && item.current && item.current->live() &&
      !item.current->metadata.empty() && !objects_.resolves(entry.key))
    keep_metadata(mutation, item);
  return item;
}

Violation KeyWriter::check_epoch(const Mutation& mutation, const Entry& entry) const {
  const Context& context = mutation.context;
  if (entry.base.given > ledger_.head())
    return fmt::format(
        "the base {} of '{}' is later than the swarm's revision {}; read it and write again",
        entry.base.given->value(), entry.key.value(), ledger_.head().value());
  // Only `as_of` and `base` name such a revision in the current epoch.
  if (const Revision seen = revision_seen(mutation, entry);
      (is_edit(entry.op) || entry.base.given) && context.epoch == step_.epoch(ledger_.id()) &&
      was_skipped(step_.store(), ledger_.state().row(), seen))
    return lost_revision_text(seen);
  Revision needed;
  if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect)) needed = expected->version;
  if (std::holds_alternative<ExpectUnchanged>(entry.expect))
    needed = revision_seen(mutation, entry);
  if (!ledger_.was_undone({context.epoch, needed})) return std::nullopt;
  return fmt::format(
      "the condition on '{}' refers to a revision that was undone when the store was restored; "
      "read it and write again",
      entry.key.value());
}

bool KeyWriter::outlives_key(const Mutation& mutation, const ResolvedEntry& item,
                             const Author& author) const {
  const Entry& entry = *item.entry;
  return has_expired(item.current.get()) && changes_part(mutation, entry) && grows(entry.op) &&
         std::holds_alternative<std::monostate>(entry.expect) &&
         author.seen < item.current->version &&
         std::cmp_less(author.hlc.millis(), item.current->commit_wall_millis) &&
         !effective_ttl(step_.policy(entry.key.value()), entry.metadata);
}

bool KeyWriter::affects_ttl(const Mutation& mutation, const ResolvedEntry& item) const {
  if (!item.current || !item.current->live() || !grows(item.entry->op)) return false;
  const Policy& policy = step_.policy(item.entry->key.value());
  return effective_ttl(policy, item.entry->metadata) ||
         (!changes_part(mutation, *item.entry) && effective_ttl(policy, item.current->metadata));
}

void KeyWriter::keep_metadata(const Mutation& mutation, ResolvedEntry& item) const {
  const Entry& entry = *item.entry;
  const bool is_partial = changes_part(mutation, entry);
  // The author of a merged put cannot have meant to remove a time to live that it had not seen.
  const bool missed_ttl =
      item.verdict.merged && !(item.ancestor && ttl_millis_of(item.ancestor->metadata));
  if (!is_partial && !missed_ttl) return;
  Metadata stored = remaining_ttl(*item.current, step_.wall_millis());
  if (is_partial) stored.merge(annotations_of(*item.current));
  item.kept = not_replaced(std::move(stored), entry.metadata);
  if (!item.kept.empty() && step_.policy(entry.key.value()).signed_writes)
    item.verdict = Verdict::rejects(
        Reason::kInvalid, fmt::format("'{}' has a time to live or metadata, which a signature must "
                                      "cover; give `ttl` and `metadata` again",
                                      entry.key.value()));
}

void KeyWriter::keep_stamp(const Mutation& mutation, const Entry& entry, const Author& author) {
  const RecordPtr current = ledger_.find(entry.key);
  const bool improves = improves_stamp(entry, *current, author, step_.policy(entry.key.value()));
  const Register* const value = register_in(current.get());
  const bool repeats_parts = replaces_part(entry.op) && has_dated_parts(entry.key, value);
  if ((!improves && !repeats_parts) ||
      gate_.check({Origin::kSubmit, mutation.fence}, Candidate::of(entry)))
    return;
  auto amended = std::make_shared<Record>(*current);
  if (improves)
    amended->merge_state = with_stamp(*current, author.hlc, ledger_.head(), step_.wall_millis());
  if (repeats_parts) {
    // Nothing shows this write to later writers, so a fast clock must not get ahead of them.
    Author dated = author;
    dated.hlc = std::min(author.hlc, HlcClock().tick(step_.wall_millis()));
    amended->part_dates =
        date_parts(*current, *value, entry.op, dated, ledger_.head().next(), /*combined=*/false);
  }
  ledger_.amend(entry.key, std::move(amended));
}

Outcome KeyWriter::commit(std::vector<ResolvedEntry>& resolved, const Attempt& attempt,
                          const Author& author) {
  candidates_.clear();
  std::size_t bytes = 0;
  for (const ResolvedEntry& item : resolved) {
    const Entry& entry = *item.entry;
    const std::optional<Value>& value = item.verdict.value;
    Candidate& change = candidates_.emplace_back(value ? Candidate::of(entry.key, *value)
                                                       : Candidate::deletion(entry.key));
    change.is_signed = entry.signature.has_value();
    change.applied = &entry.op;
    change.stored_metadata = &entry.metadata;
    change.merged = item.verdict.merged;
    change.adds_to_crdt = value && change.value == nullptr && grows(entry.op);
    bytes += change.bytes + entry.key.value().size();
  }
  // This comes first because it also bounds the work of validation.
  if (bytes > limits::kCommitBytes)
    return reject(
        Reason::kTooLarge, resolved.front().entry->key,
        fmt::format(
            "the group would commit {} bytes and the limit is {}; split it into several groups",
            bytes, limits::kCommitBytes));
  if (ledger_.capacity().is_short())
    if (auto later = ledger_.check_room(gate_.added_bytes(candidates_))) return *std::move(later);
  std::expected<Permit, WriteRefusal> permit = gate_.admit(attempt, candidates_);
  if (!permit) return refused_outcome(ledger_, std::move(permit.error()));
  if (!prepare_deltas(resolved)) return {};

  Outcome outcome = ledger_.committed();
  std::vector<Change> changes;
  changes.reserve(resolved.size());
  for (ResolvedEntry& item : resolved) {
    if (item.verdict.merged || item.verdict.conflict != ConflictKind::kNone) {
      // Tell the writer that its value was merged or only partly applied.
      outcome.conflict = item.verdict.conflict;
      outcome.key = item.entry->key;
      outcome.text = item.verdict.text;
    }
    changes.push_back({item.entry->key, build_record(item, author)});
  }
  ledger_.commit(std::move(changes), author, *permit);
  outcome.revision = ledger_.head();
  objects_.review_deletions(*resolved.back().entry, attempt, author, outcome);
  return outcome;
}

bool KeyWriter::prepare_deltas(std::vector<ResolvedEntry>& resolved) {
  for (ResolvedEntry& item : resolved) {
    if (item.verdict.value)
      item.delta = jobs_.delta(item.entry->key, item.current, *item.verdict.value, item.content);
    if (jobs_.must_wait()) return false;
  }
  return true;
}

Outcome KeyWriter::refuse(const ResolvedEntry& item, const Author& author) {
  const Verdict& verdict = item.verdict;
  Outcome outcome = reject(verdict.reason, item.entry->key, verdict.text);
  outcome.conflict = verdict.conflict;
  if (verdict.kind != Verdict::Kind::kConflict) return outcome;
  outcome.code = Code::kConflict;
  // No receipt records this value, and the writer set no condition that could refuse it.
  if (const auto* put = std::get_if<PutOp>(&item.entry->op);
      put != nullptr && verdict.rule.empty() && verdict.conflict == ConflictKind::kDeleteUpdate &&
      !objects_.marks_deletion(item.entry->key))
    outcome.returned = Register{put->content, put->bytes};
  if (!item.current) return outcome;
  if (item.current->live()) outcome.committed = item.current;
  if (!verdict.rule.empty()) ledger_.append_receipt(build_receipt(item, author), item.current);
  return outcome;
}

Outcome KeyWriter::hand_back(const ResolvedEntry& item) const {
  const Key& key = item.entry->key;
  Outcome outcome = reject(Reason::kNone, key,
                           fmt::format("'{}' was changed concurrently, and a write with "
                                       "dependencies cannot be parked; read it and write again",
                                       key.value()));
  outcome.code = Code::kConflict;
  outcome.conflict = item.verdict.conflict;
  outcome.returned = register_in(item.entry->op);
  if (item.current && item.current->live()) outcome.committed = item.current;
  return outcome;
}

Outcome KeyWriter::reject(Reason reason, const Key& key, std::string text) const {
  Outcome outcome = ledger_.unchanged();
  outcome.code = Code::kRejected;
  outcome.reason = reason;
  outcome.key = key;
  outcome.text = std::move(text);
  return outcome;
}

RecordPtr KeyWriter::build_record(ResolvedEntry& item, const Author& author) {
  // A purge also erases the receipts, so their chain starts again.
  auto record = ledger_.new_record(author.hlc, author.writer(),
                                   is_purge(item.entry->op) ? nullptr : item.current.get());
  record->value = std::move(item.verdict.value);
  record->metadata = item.entry->metadata;
  if (!record->live()) record->metadata.erase(kPurged);
  if (is_purge(item.entry->op)) record->metadata = {{kPurged, "true"}};
  record->content = item.content;
  record->merge_state = item.verdict.merge_state;
  record->prepared = item.delta;
  if (item.delta) step_.keep_for_group(item.delta);
  if (is_overwrite(item.entry->op))
    record->metadata.erase(kSharesName);
  else if (!record->merge_state && item.current && record->live())
    record->merge_state = carry_over(item.current->merge_state, *record->value);
  else if (!record->live() && item.current && item.current->live() && !is_purge(item.entry->op))
    record->merge_state = after_deletion(item.current->merge_state, *item.current->value);
  if (const Register* value = register_in(record.get());
      has_dated_parts(item.entry->key, value) && is_json_object(register_in(item.current.get()))) {
    Author informed = author;
    informed.seen = item.seen;
    record->part_dates = date_parts(*item.current, *value, item.entry->op, informed,
                                    record->version, item.verdict.combined);
  }
  if (item.renewal) record->hlc = std::max(author.hlc, item.current->hlc);
  add_kept(record->metadata, item.kept);
  if (!item.verdict.merged && item.kept.empty())
    record->signature = signature_of(*item.entry, *record);
  // If this put's context stops at an earlier patch, the next one's may leave out this put too.
  const bool unlisted =
      std::holds_alternative<std::monostate>(item.entry->expect) && item.ancestor &&
      record->live() && type_of(*record->value) == ValueType::kRegister &&
      std::ranges::any_of(author.own_through, [&](const OwnThrough& own) {
        return own.incarnation == author.incarnation && own.seq.value() + 1 < author.seq.value();
      });
  // What the author believes that it has written is the ancestor of its next put.
  std::optional<Value> believed;
  if ((item.verdict.merged || unlisted) && ledger_.history_depth(item.entry->key) > 0 &&
      (item.ancestor || register_in(item.entry->op)))
    believed = apply_locally(item.entry->op, item.ancestor ? item.ancestor->value : std::nullopt,
                             author, 0);
  if (believed) {
    auto written =
        ledger_.new_record(author.hlc, {author.sender(), author.incarnation, author.seq}, nullptr);
    written->metadata = record->metadata;
    written->value = std::move(believed);
    written->content = content_hash(*written->value);
    ledger_.history().add_written(item.entry->key, std::move(written), step_.rows());
  }
  if (item.verdict.merged) {
    // Nobody has seen the merged value, so it must not count as the author's own write.
    record->writer = step_.system_writer();
    record->hlc = std::max(author.hlc, item.current->hlc);
    add_metadata(record->metadata, kMergedFrom, author.agent.value());
    add_metadata(record->metadata, "merged_with", shown_name(shown_writer(*item.current)));
  }
  note_other_writers(item.current.get(), item.verdict, author, *record);
  // Another writer's deletion may have been compacted.
  if (!item.current) record->others_until = ledger_.state().floor();
  // The writer's own stub of a large value lacks the id that the coordinator gave it.
  record->as_put = std::holds_alternative<PutOp>(item.entry->op) && !item.verdict.merged &&
                   item.kept.empty() && !puts_stub(*item.entry) &&
                   register_in(record.get()) != nullptr &&
                   keyspace_of(item.entry->key.value()) == nullptr;
  if (item.verdict.rule.empty()) return record;
  if (const RecordPtr rival = item.rival();
      rival && !author.wrote(rival->writer) &&
      !(item.verdict.weighed && item.verdict.conflict != ConflictKind::kNone))
    record->choice = choice_over(rival.get(), item.verdict.rule);
  Receipt receipt = build_receipt(item, author);
  receipt.version = record->version;
  receipt.output = item.content;
  ledger_.write_receipt(std::move(receipt), item.current.get(), *record);
  return record;
}

Receipt KeyWriter::build_receipt(const ResolvedEntry& item, const Author& author) const {
  const std::optional<Register> written =
      item.verdict.weighed ? item.verdict.weighed : register_in(item.entry->op);
  Receipt receipt;
  receipt.key = item.entry->key;
  receipt.rule = item.verdict.rule;
  // A three-way merge cannot be replayed without its ancestor.
  if (item.ancestor && step_.policy(item.entry->key.value()).uses(Strategy::kMerge)) {
    receipt.inputs.push_back(input_of(*item.ancestor));
    receipt.inputs.back().committed = false;
    receipt.inputs.back().ancestor = true;
  }
  receipt.inputs.push_back(input_of(*item.rival()));
  receipt.inputs.back().version = item.current->version;
  receipt.inputs.push_back(input_of(author.agent, author.seen, author.hlc, written, false));
  return receipt;
}

}  // namespace waggle::coord
