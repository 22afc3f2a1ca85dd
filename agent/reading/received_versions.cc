#include "agent/reading/received_versions.h"

#include <algorithm>
#include <iterator>

#include "protocol/keyspace.h"
#include "protocol/tree_keys.h"
#include "resolver/apply.h"

namespace waggle::agent_core {
namespace {

// Keys that the replica does not have are remembered at least within all of these limits.
constexpr std::size_t kAbsentKeysKept = 65'536;
constexpr std::size_t kAbsentKeyBytesKept = std::size_t{8} << 20;
constexpr Millis kAbsenceKeptFor{86'400'000};
constexpr std::size_t kListingsKept = 128;  // the last two of each range
constexpr std::size_t kListingBytesKept = std::size_t{1} << 20;
constexpr Millis kSweepEvery{60'000};
constexpr std::size_t kOwnCommitsKept = 4'096;
constexpr std::size_t kEarlierStatesKept = 4;  // of a key, for reads that overlap

bool is_removal(const Op& op) {
  const Op& inner = op_at_path(op);
  return is_one_of<SetRemoveOp, FlagOp>(inner) ||
         (&inner != &op && std::holds_alternative<DeleteOp>(inner));
}

bool is_collection(const RecordPtr& record) {
  if (!record || !record->live()) return false;
  const ValueType type = type_of(*record->value);
  return type != ValueType::kRegister && type != ValueType::kText && type != ValueType::kList;
}

bool has_units(const RecordPtr& record) {
  const Sequence* const sequence =
      record && record->live() ? sequence_in(&*record->value) : nullptr;
  return sequence != nullptr && sequence->size() > 0;
}

// An addition to a set, and any write to a map's field, replaces the dots that its writer has seen.
// True if one of those that `op` can replace is `wanted`.
bool replaces_dot(const Op& op, const Value& value, const auto& wanted) {
  const auto* add = std::get_if<SetAddOp>(&op_at_path(op));
  // An old basis can get any addition to a remove-wins set refused.
  if (add != nullptr && add->type == ValueType::kRemoveWinsSet) return false;
  if (const auto* nested = std::get_if<FieldOp>(&op)) {
    const auto* map = std::get_if<Map>(&value);
    const auto type = nested->path.size() > 1 ? ValueType::kMap : type_needed(nested->op->op);
    if (map == nullptr || !type) return false;
    const Field* const field = map->fields.find(FieldId{nested->path.front(), *type});
    return field != nullptr && std::ranges::any_of(field->updates, wanted);
  }
  const auto* set = std::get_if<OrSet>(&value);
  if (add == nullptr || set == nullptr) return false;
  return std::ranges::any_of(add->elements, [&](const std::string& element) {
    const Dots* const dots = set->elements.find(element);
    return dots != nullptr && std::ranges::any_of(*dots, wanted);
  });
}

}  // namespace

bool depends_on_version(const Entry& entry) {
  const Op& op = op_at_path(entry.op);
  return std::holds_alternative<ExpectUnchanged>(entry.expect) ||
         is_one_of<PutOp, DeleteOp, EditOp, SetRemoveOp, FlagOp, ResetOp>(op);
}

// The application's pending puts of an earlier process still hide what has arrived since.
ReceivedVersions::ReceivedVersions(Step& step, const SessionLink& link, const Follower& follower,
                                   const View& view)
    : step_(step),
      link_(link),
      follower_(follower),
      view_(view),
      values_(view.replica()),
      prune_at_(kAbsentKeysKept) {
  step.add_filter(*this);
  for (const Key& key : view_.outbox().overlaid_keys())
    for (const Pending* write : view_.outbox().overlay(key))
      note_write(write->mutation, *std::ranges::find(write->mutation.entries, key, &Entry::key),
                 false);
}

bool ReceivedVersions::tracks(const Key& key) const {
  return view_.replica().holds_state() && !is_own_key(key.value()) && follower_.covers(key);
}

ReceivedVersions::Received& ReceivedVersions::remember(const Key& key, const Cursor& seen,
                                                       bool absent, const RecordPtr& record,
                                                       Revision read_as) {
  const auto found = keys_.find(key);
  const RecordPtr collection = is_collection(record) ? record : nullptr;
  Received now{.seen = seen,
               .version = record ? record->version : Revision(),
               .read_at = seen.revision,
               .collection = collection,
               .generation = generation_,
               .absent = absent,
               .has_units = has_units(record),
               .is_first = found == keys_.end(),
               .reads = 1,
               .read_as = read_as};
  values_.keep(key, collection, step_.now());
  if (now.is_first) return add(key) = std::move(now);
  Received& known = found->second;
  const bool same = known.version == now.version && known.absent == absent &&
                    (now.version || absent) && !known.overwritten && !known.undone;
  if (same) {
    now.before = std::move(known.before);
    now.is_first = known.is_first;
    now.reads = std::max(known.reads, known.reads + 1);  // it must not wrap around
    now.read_as = std::min(known.read_as, read_as);
  } else {
    now.before = earlier_state(std::move(known));
  }
  return found->second = std::move(now);
}

std::shared_ptr<ReceivedVersions::Received> ReceivedVersions::earlier_state(Received known) {
  Received* oldest = &known;
  for (std::size_t kept = 1; kept < kEarlierStatesKept && oldest->before; ++kept)
    oldest = oldest->before.get();
  oldest->before = nullptr;
  return std::make_shared<Received>(std::move(known));
}

ReceivedVersions::Received& ReceivedVersions::add(const Key& key) {
  added_key_bytes_ += key.value().size();
  if (keys_.size() >= prune_at_ || added_key_bytes_ > kAbsentKeyBytesKept + 32 * keys_.size())
    prune();
  return keys_[key];
}

void ReceivedVersions::add_absence(const Key& key, Received listed) {
  listed.generation = generation_;
  add(key) = std::move(listed);
}

// Keys that are absent and have not been used since the previous pruning are forgotten.
void ReceivedVersions::prune() {
  std::erase_if(keys_, [this](const auto& one) {
    return one.second.generation != generation_ && !view_.replica().find(one.first);
  });
  ++generation_;
  prune_at_ = keys_.size() + std::max<std::size_t>(kAbsentKeysKept, keys_.size() / 4);
  added_key_bytes_ = 0;
  prune_by_ = step_.now() + kAbsenceKeptFor;
}

// Needs no wake-up of its own, since the heartbeats cause ticks.
void ReceivedVersions::tick() {
  const Instant now = step_.now();
  if (now < sweep_at_) return;
  sweep_at_ = now + kSweepEvery;
  values_.sweep(now);
  view_.drop_unused_cache();
  prune_by_ = std::min(prune_by_, now + kAbsenceKeptFor);
  if (now >= prune_by_) prune();
  while (!listings_.empty() && now - listings_.back().made > kAbsenceKeptFor) listings_.pop_back();
  if (!listings_.empty() && now - listings_.front().made > kSweepEvery)
    listings_.front().replaced = decltype(Listing::replaced)();
}

void ReceivedVersions::note_listing(const Listed& range) {
  Listing listing{range, {.seen = range.at, .absent = true}, step_.now()};
  std::erase_if(keys_, [&](const auto& one) {
    const auto& [key, known] = one;
    const bool gone = range.covers(key) && !view_.replica().find(key) &&
                      !view_.has_pending_write(key) && known.version <= range.at.revision;
    if (gone && (!known.absent || known.overwritten)) listing.replaced.push_back(one);
    return gone;
  });
  if (!listings_.empty()) listings_.front().replaced = decltype(Listing::replaced)();
  listings_.push_front(std::move(listing));
  // The previous listing of the range counts again if this one is taken back.
  std::size_t of_range = 0;
  std::size_t kept = 0;
  std::size_t bytes = 0;
  for (auto one = listings_.begin(); one != listings_.end();) {
    const bool outdated = one->range.scan == range.scan && ++of_range > 2;
    if (!outdated) bytes += one->range.scan.glob.size() + one->range.scan.after.value().size();
    const bool keep = !outdated && ++kept <= kListingsKept && bytes <= kListingBytesKept;
    one = keep ? std::next(one) : listings_.erase(one);
  }
}

// Removes one of a key's states. `newer` has replaced it, or is null.
void ReceivedVersions::take_back(const Key& key, Received& state, Received* newer,
                                 bool forget_if_first) {
  const std::shared_ptr<Received> before = state.before;
  if (!before && !(state.is_first && forget_if_first)) return;
  if (newer != nullptr) {
    newer->is_first = !before;
    newer->before = before;
  } else if (before) {
    state = std::move(*before);
    state.generation = generation_;
  } else {
    keys_.erase(key);
  }
}

void ReceivedVersions::take_back(const UnreceivedKey& note, Revision read_as) {
  listener_(note.key, Reception::kTakenBack, read_as);
  const auto found = keys_.find(note.key);
  if (found == keys_.end()) return;
  Received* newer = nullptr;
  for (Received* state = &found->second; state != nullptr; state = state->before.get()) {
    if (!state->overwritten && state->reads > 0 && state->read_as <= read_as &&
        read_as <= state->seen.revision) {
      // After a preview, the view would be too lenient.
      if (--state->reads == 0) take_back(note.key, *state, newer, !note.previewed);
      return;
    }
    newer = state;
  }
}

void ReceivedVersions::take_back(const UnreceivedListing& note) {
  const auto listing = std::ranges::find_if(
      listings_, [&](const Listing& one) { return one.range.scan == note.scan; });
  if (listing == listings_.end()) return;
  for (auto& [key, known] : std::exchange(listing->replaced, {}))
    if (!note.last || note.scan.precedes(*note.last, key)) keys_.try_emplace(key, std::move(known));
  if (note.last) {
    listing->range.last = note.last;
  } else {
    listings_.erase(listing);
  }
}

void ReceivedVersions::note_read(const ReadCommand& command, const ReadDone& done) {
  if (command.keys.empty() && done.at.epoch)
    note_listing({command.scan(), done.more ? std::optional(done.changes.back().key) : std::nullopt,
                  done.at});
  for (const Change& change : done.changes) {
    listener_(change.key, Reception::kView, {});
    remember_view(change.key, change.record ? change.record->version : done.at.revision);
  }
}

void ReceivedVersions::note_read(const Key& key) {
  listener_(key, Reception::kHopedFor, {});
  remember_view(key, kSeenEverything);
}

void ReceivedVersions::remember_view(const Key& key, Revision read_as) {
  // Until the first state arrives, a read shows the own writes on top of an absent key.
  if (!view_.replica().holds_state() && !is_own_key(key.value()) &&
      !view_.outbox().overlay(key).empty()) {
    remember(key, {}, true, nullptr, read_as);
    read_without_state_ = true;
  }
  if (!tracks(key)) return;
  const Basis basis = view_basis(key);
  // The application got its own pending value, and nothing that it did not know.
  if (const auto found = keys_.find(key); basis.behind && found != keys_.end()) {
    found->second.is_first = false;  // so the view does not count if that write is refused
    return note_overlay(key, found->second);
  }
  note_overlay(key, remember(key, basis.seen, basis.absent, view_.replica().find(key), read_as));
}

// A restore can undo the own writes that a read has shown, and keep the record underneath them.
void ReceivedVersions::note_overlay(const Key& key, Received& received) const {
  for (const Pending* write : view_.outbox().overlay(key)) {
    if (view_.in_replica(*write, key)) continue;
    if (overwrites(std::ranges::find(write->mutation.entries, key, &Entry::key)->op))
      received.hidden = true;
    if (write->committed)
      received.own_commit = std::max(received.own_commit, write->decided_at.value_or(Revision()));
  }
}

void ReceivedVersions::note_commit(const Mutation& mutation, Revision at) {
  for (const Entry& entry : mutation.entries) {
    const auto found = keys_.find(entry.key);
    if (found == keys_.end()) continue;
    for (Received* state = &found->second; state != nullptr; state = state->before.get())
      state->own_commit = std::max(state->own_commit, at);
  }
}

void ReceivedVersions::note(const ReceivedCommand& command) {
  const Epoch epoch = view_.replica().cursor().epoch;
  for (const ReceivedCommand::Item& item : command.items) {
    const auto& [key, at, absent, record, note] = item;
    if (note)
      apply_note(*note, at.revision);
    else if (key.empty())
      on_own_commit(at.revision);
    if (key.empty() || !tracks(key)) continue;
    listener_(key, Reception::kVersion, at.revision);
    if (tree::is_tree_key(key))
      tree_changes_received_ = std::max(tree_changes_received_, at.revision);
    // A restore or an import names only its revision, but later removals need the elements.
    const RecordPtr held = record || absent ? nullptr : view_.replica().find(key);
    const bool is_held = is_collection(held) && held->version == at.revision;
    Received& received =
        remember(key, {epoch, at.revision}, absent, is_held ? held : record, at.revision);
    if (at.epoch && at.epoch != epoch) go_back(received, link_.end_of(at.epoch));
  }
}

void ReceivedVersions::apply_note(ReceivedNote note, Revision at) {
  const Epoch epoch = view_.replica().cursor().epoch;
  if (auto* listed = std::get_if<Listed>(&note)) {
    if (!listed->at.epoch) listed->at.epoch = epoch;
    if (epoch && listed->at.epoch == epoch) note_listing(*listed);
  } else if (const auto* unread = std::get_if<UnreceivedKey>(&note)) {
    take_back(*unread, at);
  } else if (const auto* unlisted = std::get_if<UnreceivedListing>(&note)) {
    take_back(*unlisted);
  }
}

bool ReceivedVersions::filter(Delivery& delivery) {
  const auto* settled = get_if<WriteSettled>(&delivery);
  const Pending* const write =
      settled != nullptr ? view_.outbox().find(settled->incarnation, settled->seq) : nullptr;
  if (write == nullptr) return true;
  const Outcome& outcome = settled->outcome;
  if (write->committed && (outcome.changed || outcome.code == Code::kDuplicate))
    note_commit(write->mutation, outcome.revision);
  const bool lost = outcome.code == Code::kCommitted
                        ? !outcome.changed && outcome.conflict != ConflictKind::kNone
                        : outcome.final();
  for (const Entry& entry : write->mutation.entries) {
    const auto found = overwrites(entry.op) ? keys_.find(entry.key) : keys_.end();
    if (found == keys_.end() || !found->second.last_write.seq) continue;
    Received& received = found->second;
    if (!lost) {
      // A patch does not count as received, so the puts behind it can still be taken back.
      if (!write->remake && write->intent.patch.empty()) {
        received.before = nullptr;
        received.is_first = false;
      }
      // It has replaced the values that earlier writes were derived from.
      if (outcome.code == Code::kCommitted &&
          received.last_derived.incarnation == settled->incarnation &&
          received.last_derived.seq < settled->seq)
        received.first_derived = received.last_derived = {};
    } else if (received.last_write == OwnThrough{settled->incarnation, settled->seq}) {
      take_back(entry.key, received, nullptr, true);
    }
  }
  return true;
}

// An earlier read has missed nothing only if its key is really absent.
void ReceivedVersions::on_state_loaded() {
  if (!std::exchange(read_without_state_, false)) return;
  for (auto& [key, received] : keys_) {
    if (received.seen.epoch) continue;
    const Basis first = replica_basis(key, view_.replica().find(key).get());
    received.seen = {first.seen.epoch, first.absent ? first.seen.revision : Revision()};
    received.read_at = received.seen.revision;
  }
}

void ReceivedVersions::on_own_commit(Revision revision) {
  own_commits_.insert(revision);
  if (own_commits_.size() > kOwnCommitsKept) own_commits_.erase(own_commits_.begin());
}

// The key's `seen` stays what the write was based on. Later writes name this one as their own.
void ReceivedVersions::note_write(const Mutation& mutation, const Entry& entry, bool derived) {
  // A key outside the subscriptions is noted too, because it may be subscribed later.
  if (!mutation.context.epoch || !view_.replica().holds_state() || is_own_key(entry.key.value()))
    return;
  if (is_edit(entry.op)) note_edit(entry.key, mutation.kind == MutationKind::kAppend);
  if (!overwrites(entry.op)) return;
  auto found = keys_.find(entry.key);
  if (derived) {
    const RecordPtr held = view_.replica().find(entry.key);
    if (found == keys_.end()) {
      // A listing may have shown that the key was absent.
      const Received* const listed = find(entry);
      if (listed == nullptr || is_current(*listed, held.get())) return;
      add_absence(entry.key, *listed);
      found = keys_.find(entry.key);
    }
    // An earlier state counts again if the later ones are taken back.
    for (Received* state = &found->second; state != nullptr; state = state->before.get())
      if (!is_current(*state, held.get()) && !is_in_view(entry.key, state->last_write))
        mark_derived(*state, {mutation.incarnation, mutation.seq});
    return;
  }
  const bool is_first = found == keys_.end();
  Received& received = is_first ? add(entry.key) : found->second;
  if (is_first) {
    received.is_first = true;
  } else {
    // Several writes in a row are taken back together.
    const bool follows_write = received.overwritten;
    std::shared_ptr<Received> before = follows_write ? received.before : earlier_state(received);
    const bool was_first = follows_write && received.is_first;
    if (is_current(received, view_.replica().find(entry.key).get()))
      received = {.seen = {}, .read_at = received.read_at, .own_commit = received.own_commit};
    received.before = std::move(before);
    received.is_first = was_first;
  }
  received.last_write = {mutation.incarnation, mutation.seq};
  received.seen = {mutation.context.epoch, revision_seen(mutation, entry)};
  received.absent = entry.saw_absent;
  received.generation = generation_;
  received.overwritten = true;
  received.deleted = std::holds_alternative<DeleteOp>(entry.op);
}

// The positions of later edits count this one on top of the absence that a listing has shown.
void ReceivedVersions::note_edit(const Key& key, bool appends) {
  if (const auto found = keys_.find(key); found != keys_.end()) {
    found->second.appended = found->second.appended || appends;
    return;
  }
  const Received* const listed = find({key, {}, DeleteOp{}, {}});
  if (listed == nullptr || (!appends && view_.replica().find(key))) return;
  add_absence(key, *listed);
}

bool ReceivedVersions::counts_deleted_units(const Entry& entry) const {
  const auto found = keys_.find(entry.key);
  if (found == keys_.end() || !is_edit(entry.op) || !tracks(entry.key)) return false;
  const Received& received = found->second;
  if (!received.has_units || !received.appended || received.overwritten) return false;
  const RecordPtr held = view_.replica().find(entry.key);
  if (held && held->version <= received.seen.revision) return false;
  const Sequence* const sequence = held && held->live() ? sequence_in(&*held->value) : nullptr;
  if (sequence == nullptr) return true;
  const Sequence::Author reader{received.seen.revision, [](const Dot&) { return false; }};
  return sequence->reaches(reader.seen) && sequence->units_seen(reader).empty();
}

bool ReceivedVersions::is_in_view(const Key& key, const OwnThrough& write) const {
  const Pending* const pending =
      write.seq ? view_.outbox().find(write.incarnation, write.seq) : nullptr;
  return pending != nullptr && pending->in_view() && (!pending->answered || pending->committed) &&
         !view_.in_replica(*pending, key);
}

// A rebuilt write may be older than those that are marked already.
void ReceivedVersions::mark_derived(Received& received, const OwnThrough& write) {
  OwnThrough& first = received.first_derived;
  OwnThrough& last = received.last_derived;
  if (first.incarnation != write.incarnation || write.seq < first.seq) first = write;
  if (last.incarnation != write.incarnation || write.seq > last.seq) last = write;
}

void ReceivedVersions::note_renumbered(const OwnThrough& old, const Mutation& mutation) {
  const OwnThrough now{mutation.incarnation, mutation.seq};
  for (const Entry& entry : mutation.entries) {
    const auto found = keys_.find(entry.key);
    if (found == keys_.end()) continue;
    for (Received* state = &found->second; state != nullptr; state = state->before.get()) {
      if (state->last_write == old) state->last_write = now;
      if (state->first_derived == old) state->first_derived = now;
      if (state->last_derived == old) mark_derived(*state, now);
    }
  }
}

bool ReceivedVersions::is_current(const Received& received, const Record* held) const {
  if (held == nullptr) return received.overwritten ? received.deleted : received.absent;
  if (!received.undone && held->version <= received.seen.revision) return true;
  // The application's own put has replaced whatever came before it.
  if (type_of(*held->value) != ValueType::kRegister) return false;
  const Writer& writer = held->writer;
  const OwnThrough& derived = received.last_derived;
  return own_commits_.contains(held->version) ||
         (writer.incarnation == view_.outbox().incarnation() &&
          (writer.incarnation != derived.incarnation || writer.seq > derived.seq));
}

bool ReceivedVersions::may_be_refused(const Received& received) const {
  if (!received.overwritten || !received.before) return false;
  const Pending* const write =
      view_.outbox().find(received.last_write.incarnation, received.last_write.seq);
  return write != nullptr && !write->answered;
}

// Such a removal cannot refer to the received version, so the application knows more than that.
bool ReceivedVersions::removes_nothing(const Entry& entry, const Received& received) const {
  if (!is_removal(entry.op)) return false;
  if (received.overwritten && received.deleted) return true;
  const RecordPtr collection = received.collection.lock();
  if (!collection) return received.absent;
  const Author author{step_.options().agent, {}, {}, {}, received.seen.revision, {}};
  const std::optional<Value> after = apply_locally(entry.op, collection->value, author, 0);
  return after && content_hash(*after) == collection->content;
}

// Based on the replica, such a write would let a later removal drop an unreceived change with it.
bool ReceivedVersions::absorbs_unreceived(const Entry& entry, const Record* held) const {
  if (held == nullptr || !held->live()) return false;
  return replaces_dot(entry.op, *held->value, [&](const Dot& dot) {
    if (dot.writer.incarnation == view_.outbox().incarnation()) return false;
    const Received* const received = find(entry);
    return received != nullptr && dot.revision > received->seen.revision;
  });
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
  const auto listing = std::ranges::find_if(
      listings_, [&](const Listing& one) { return one.range.covers(entry.key); });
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
  if (!depends_on_version(entry) && !absorbs_unreceived(entry, held.get())) return current;
  const Received* const found = find(entry);
  if (found == nullptr || !tracks(entry.key) || is_current(*found, held.get())) return current;
  const Received& received = *found;
  const bool unconditional = std::holds_alternative<std::monostate>(entry.expect);
  if (unconditional && !is_edit(entry.op)) {
    // This write keeps its basis if earlier ones are refused, so it must not rely on them.
    const Received& certain = may_be_refused(received) ? *received.before : received;
    // Writing a key again after it was deleted or has expired overwrites nothing.
    const bool recreates = !held && (certain.overwritten || certain.absent);
    if (recreates || removes_nothing(entry, certain)) return current;
  }
  Basis basis{{current.seen.epoch, std::min(received.seen.revision, current.seen.revision)},
              !held && (received.absent || unconditional),
              true,
              received.undone};
  if (received.first_derived.seq) basis.unknown_from = received.first_derived;
  return basis;
}

KnownVersion ReceivedVersions::known_version(const Key& key) const {
  // The coordinator knows an own put. The lowest version then says only that the key existed.
  const auto lowest = [](const Received& known) {
    return Revision(known.overwritten && !known.deleted && known.own_commit ? 1 : 0);
  };
  if (const auto found = keys_.find(key); found != keys_.end() && !follower_.covers(key))
    return {lowest(found->second), {}, true};
  const Entry overwrite{key, {}, DeleteOp{}, {}};
  const Received* const received = tracks(key) ? find(overwrite) : nullptr;
  const Basis basis = received_basis(overwrite);
  const Revision seen = basis.seen.revision;
  if (!basis.behind) {
    const RecordPtr held = view_.replica().find(key);
    return {held ? held->version : Revision(), basis.absent ? seen : Revision(),
            received != nullptr};
  }
  if (received->absent && !lowest(*received)) return {{}, seen, true, basis.unknown_from};
  const Revision version = received->version ? std::min(received->version, seen) : seen;
  return {std::max(version, lowest(*received)), {}, true, basis.unknown_from};
}

// The history now ends at `end`. Whatever follows it is new to the application.
void ReceivedVersions::go_back(Received& received, Revision end) const {
  const bool version_survives =
      received.version && received.version <= end && !received.overwritten && !received.hidden;
  if (received.own_commit > end || (received.seen.revision > end && !version_survives))
    received.undone = true;
  received.own_commit = std::min(received.own_commit, end);
  received.seen = {link_.epoch(), std::min(received.seen.revision, end)};
  if (received.read_at) received.read_at = std::min(*received.read_at, end);
  if (received.before) go_back(*received.before, end);
}

void ReceivedVersions::on_rolled_back(Revision head) {
  for (auto& [key, received] : keys_) go_back(received, head);
  for (Listing& listing : listings_) {
    go_back(listing.absence, head);
    listing.replaced.clear();
  }
  own_commits_.clear();
  tree_changes_received_ = {};
}

void ReceivedVersions::on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) {
  for (auto& [key, received] : keys_) go_back(received, link_.end_of(received.seen.epoch));
  for (Listing& listing : listings_) {
    go_back(listing.absence, link_.end_of(listing.absence.seen.epoch));
    listing.replaced.clear();
  }
  own_commits_.clear();
  tree_changes_received_ = {};
}

}  // namespace waggle::agent_core
