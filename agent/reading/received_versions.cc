#include "agent/reading/received_versions.h"

#include <algorithm>
#include <iterator>

#include "protocol/keys/keyspace.h"
#include "protocol/keys/tree_keys.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

// Keys that the replica does not have are remembered at least within all of these limits.
constexpr std::size_t kAbsentKeysKept = 65'536;
constexpr std::size_t kAbsentKeyBytesKept = std::size_t{8} << 20;
constexpr Millis kAbsenceKeptFor{86'400'000};
constexpr std::size_t kListingsKept = 128;  // the last two of each range
constexpr std::size_t kListingBytesKept = std::size_t{1} << 20;
constexpr Millis kSweepEvery{60'000};
constexpr Millis kFlushVersionsEvery{1'000};

bool may_have_units(const Record& record) {
  if (!record.live()) return false;
  const Sequence* const sequence = sequence_in(&*record.value);
  return type_of(*record.value) == ValueType::kMap || (sequence != nullptr && sequence->size() > 0);
}

}  // namespace

ReceivedVersions::ReceivedVersions(Step& step, const SessionLink& link, const Follower& follower,
                                   const View& view)
    : step_(step),
      link_(link),
      follower_(follower),
      view_(view),
      values_(view.replica(), [&follower](const Key& key) { return follower.covers(key); }),
      earlier_(step, view.replica().cursor()),
      callers_(step, view),
      prune_at_(kAbsentKeysKept) {
  callers_.received_version = [this](const Key& key) {
    const KnownVersion known = known_version(key);
    return known.received ? std::optional(known.version) : std::nullopt;
  };
  step.add_filter(*this);
}

// The application's pending puts of an earlier process still hide what has arrived since.
void ReceivedVersions::start() {
  earlier_.flush();
  for (const Key& key : view_.outbox().overlaid_keys())
    for (const Pending* write : view_.outbox().overlay(key))
      if (!write->is_chosen())
        note_derived(write->mutation, *write->entry_of(key), view_.replica().find(key).get());
      else if (!write->answered)
        note_write(write->mutation, *write->entry_of(key));
}

bool ReceivedVersions::tracks(const Key& key) const {
  return view_.replica().holds_state() && !is_own_key(key.value());
}

ReceivedVersions::Received& ReceivedVersions::remember(const Key& key, const Cursor& seen,
                                                       bool absent, const RecordPtr& record,
                                                       Revision read_as, const Path& field) {
  RecordPtr collection =
      record && record->live() && is_collection(*record->value) ? record : nullptr;
  if (absent || register_in(collection.get()) != nullptr)
    collection = with_own_edits(key, collection);
  Received now{.seen = seen,
               .version = record ? record->version : Revision(),
               .read_at = seen.revision,
               .collection = collection,
               .generation = generation_,
               .absent = absent,
               .field = field,
               .reads = 1,
               .read_as = std::max(read_as, Revision(1))};
  if (record ? may_have_units(*record) : !absent) now.units_at = record ? record->version : read_as;
  values_.keep(key, collection, step_.now(), !field.empty());
  add_recalled(key);
  if (!field.empty()) (void)state_of(key);
  const auto found = keys_.find(key);
  if (found == keys_.end()) return add(key) = std::move(now);
  Received& known = found->second;
  now.last_put = known.last_put;
  const bool same = known.version == now.version && known.absent == absent &&
                    (now.version || absent) && known.version <= known.seen.revision &&
                    known.reads > 0 && !known.undone && known.field == field;
  if (same) {
    now.before = std::move(known.before);
    now.reads = std::max(known.reads, known.reads + 1);  // it must not wrap around
    now.read_as = std::min(known.read_as, now.read_as);
    return known = std::move(now);
  }
  known.push(std::move(now));
  return known;
}

// For a key that this process knows nothing of.
std::optional<ReceivedState> ReceivedVersions::recall(const Key& key) const {
  const EarlierVersion* const earlier = earlier_.find(key);
  if (earlier == nullptr || !tracks(key) || !follower_.covers(key) ||
      find({key, ExpectUnchanged{}, DeleteOp{}, {}}) != nullptr)
    return std::nullopt;
  Received state{.seen = {view_.replica().cursor().epoch, earlier->seen.revision},
                 .generation = generation_,
                 .absent = earlier->absent,
                 .recalled = true,
                 .field = earlier->field};
  if (earlier->seen.epoch != state.seen.epoch &&
      state.seen.revision > link_.end_of(earlier->seen.epoch))
    state.seen.revision = {};
  // An own patch may have taken in others' changes.
  if (const RecordPtr held = view_.replica().find(key); register_in(held.get()) != nullptr &&
                                                        held->version > state.seen.revision &&
                                                        held->writer.agent == step_.options().agent)
    mark_derived(state, {held->writer.incarnation, held->writer.seq});
  return state;
}

void ReceivedVersions::add_recalled(const Key& key) {
  if (keys_.contains(key)) return;
  if (std::optional<Received> recalled = recall(key)) add(key) = *std::move(recalled);
}

// `own_commit`: it has changed the key, and has added nothing that the application does not know.
void ReceivedVersions::save(const Key& key, Revision own_commit) {
  const auto found = step_.options().stored ? keys_.find(key) : keys_.end();
  if (found == keys_.end()) return;
  const Received& whole = *found->second.base_of({}, true);
  EarlierVersion version{whole.undone ? Cursor() : whole.seen, whole.absent};
  if (&whole == &found->second) {
    version.field = whole.field;
    if (own_commit > version.seen.revision && !whole.undone)
      version = {{link_.epoch(), own_commit}, false, whole.field};
  }
  earlier_.save(key, std::move(version));
}

ReceivedVersions::Received& ReceivedVersions::add(const Key& key) {
  added_key_bytes_ += key.value().size();
  if (keys_.size() >= prune_at_ || added_key_bytes_ > kAbsentKeyBytesKept + 32 * keys_.size())
    prune();
  return keys_[key];
}

ReceivedVersions::Received* ReceivedVersions::state_of(const Key& key) {
  if (const auto found = keys_.find(key); found != keys_.end()) return &found->second;
  const Received* const listed = find({key, {}, DeleteOp{}, {}});
  if (listed == nullptr) return nullptr;
  Received& added = add(key) = *listed;
  added.generation = generation_;
  return &added;
}

// Keys that are absent and have not been used since the previous pruning are forgotten.
void ReceivedVersions::prune() {
  std::erase_if(keys_, [this](const auto& one) {
    if (one.second.generation == generation_ || view_.replica().find(one.first)) return false;
    const Received& whole = *one.second.base_of({}, true);
    earlier_.forget(one.first, {whole.undone ? Cursor() : whole.seen, whole.absent});
    return true;
  });
  ++generation_;
  prune_at_ = keys_.size() + std::max<std::size_t>(kAbsentKeysKept, keys_.size() / 4);
  added_key_bytes_ = 0;
  prune_by_ = step_.now() + kAbsenceKeptFor;
}

// Needs no wake-up of its own, since the heartbeats cause ticks.
void ReceivedVersions::tick() {
  const Instant now = step_.now();
  if (now >= flush_at_) {
    flush_at_ = now + kFlushVersionsEvery;
    earlier_.flush();
  }
  if (now < sweep_at_) return;
  sweep_at_ = now + kSweepEvery;
  values_.sweep(now);
  prune_by_ = std::min(prune_by_, now + kAbsenceKeptFor);
  if (now >= prune_by_) prune();
  while (!listings_.empty() && now - listings_.back().made > kAbsenceKeptFor) {
    forget(listings_.back());
    listings_.pop_back();
  }
  if (!listings_.empty() && now - listings_.front().made > kSweepEvery)
    listings_.front().replaced = decltype(Listing::replaced)();
}

void ReceivedVersions::note_listing(const Listed& range, CallerId caller) {
  callers_.note_listing(caller, range);
  on_listed(range);
  earlier_.save_floor({range.at, true});
  Listing listing{
      range, {.seen = range.at, .absent = true, .read_as = kSeenEverything}, step_.now()};
  std::erase_if(keys_, [&](const auto& one) {
    const auto& [key, known] = one;
    const bool gone = range.covers(key) && !view_.replica().find(key) &&
                      !view_.has_pending_write(key) && known.version <= range.at.revision;
    if (gone && (!known.absent || known.version)) listing.replaced.push_back(one);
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
    if (!keep && !outdated) forget(*one);
    one = keep ? std::next(one) : listings_.erase(one);
  }
}

void ReceivedVersions::take_back(const UnreceivedKey& note, Revision read_as) {
  listener_(note.key, Reception::kTakenBack, read_as, {});
  const auto found = keys_.find(note.key);
  if (found == keys_.end()) return;
  Received* newer = nullptr;
  for (Received* state = &found->second; state != nullptr; state = state->before.get()) {
    if (state->reads > 0 && state->read_as <= read_as && read_as <= state->seen.revision) {
      const std::shared_ptr<Received> before = state->before;
      // After a preview, the view would be too lenient.
      if (state->reads == 1 && (!before || before->recalled) && note.previewed) return;
      if (--state->reads > 0) return;
      if (newer != nullptr) {
        newer->before = before;
      } else if (before) {
        before->last_put = state->last_put;
        *state = std::move(*before);
        state->generation = generation_;
      } else {
        keys_.erase(found);
      }
      return save(note.key);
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
  for (const Change& change : done.changes)
    callers_.note_read(command.caller, change.key, command.field);
  if (command.keys.empty() && done.at.epoch)
    note_listing({command.scan(), done.more ? std::optional(done.changes.back().key) : std::nullopt,
                  done.at},
                 command.caller);
  for (const Change& change : done.changes) {
    listener_(change.key, Reception::kView, {}, command.field);
    remember_view(change.key, change.record ? change.record->version : done.at.revision,
                  command.field);
  }
}

void ReceivedVersions::take_back(const ReadDone& done, const std::optional<KeyScan>& scan) {
  if (scan) take_back(UnreceivedListing{*scan});
  for (const Change& change : done.changes)
    take_back(UnreceivedKey{change.key}, change.record ? change.record->version : done.at.revision);
}

void ReceivedVersions::note_read(const Key& key) {
  listener_(key, Reception::kHopedFor, {}, {});
  remember_view(key, kSeenEverything, {});
}

void ReceivedVersions::remember_view(const Key& key, Revision read_as, const Path& field) {
  on_read(key);
  // Until the first state arrives, a read shows the own writes on top of an absent key.
  if (!view_.replica().holds_state() && !is_own_key(key.value()) &&
      !view_.outbox().overlay(key).empty()) {
    remember(key, {}, true, nullptr, read_as, {});
    save(key);
    read_without_state_ = true;
  }
  if (!tracks(key)) return;
  const Basis basis = view_basis(key);
  // The application got its own pending value, and nothing that it did not know.
  if (const auto found = keys_.find(key);
      basis.behind && found != keys_.end() && found->second.base_of({}, false) != nullptr) {
    // The view must not count if that write is refused.
    if (!found->second.read_as) found->second.read_as = kSeenEverything;
    save(key);
    return note_overlay(key, found->second);
  }
  note_overlay(key,
               remember(key, basis.seen, basis.absent, view_.replica().find(key), read_as, field));
  save(key);
}

void ReceivedVersions::note(const ReceivedCommand& command) {
  for (const ReceivedCommand::Item& item : command.items) {
    if (item.note)
      apply_note(*item.note, item.at.revision, item.caller);
    else if (item.key.empty() && !is_undone(item))
      on_own_commit(item.at.revision);
    else if (!item.key.empty() && tracks(item.key))
      note(item, item.own || static_cast<bool>(command.committed.revision));
  }
}

void ReceivedVersions::note(const ReceivedCommand::Item& item, bool is_own_write) {
  const Key& key = item.key;
  const Cursor seen{view_.replica().cursor().epoch, std::max(item.at.revision, item.read_at)};
  // A remote application can confirm a read after it has overwritten the key.
  const auto known = keys_.find(key);
  if (item.read_at && known != keys_.end() && known->second.reads == 0 &&
      known->second.seen.revision > seen.revision)
    return;
  const bool is_new = known == keys_.end() || known->second.seen.revision < seen.revision;
  if (is_own_write)
    callers_.note_write(item.caller, {key, {}, item.absent ? Op(DeleteOp{}) : Op(PutOp{}), {}});
  else
    callers_.note_read(item.caller, key, item.field, item.absent ? Revision() : item.at.revision);
  if (item.if_newer && !is_new) return;
  // A direct read follows the outcomes of the writes before it, even if those made no revision.
  listener_(key, Reception::kVersion, item.read_at ? item.read_at.next() : item.at.revision,
            item.field);
  // A remote application edits trees by direct calls, which show it no other changes.
  const bool edits_tree =
      is_own_write && step_.options().remote_application && tree::is_tree_key(key);
  const std::optional<Revision> read_before =
      known != keys_.end() ? known->second.read_at : std::nullopt;
  if (edits_tree && !is_undone(item))
    on_own_commit(item.at.revision);
  else if (!edits_tree && tree::is_tree_key(key) && !item.read_at)
    tree_changes_received_ = std::max(tree_changes_received_, item.at.revision);
  // The replica's copy of the version costs no memory.
  const RecordPtr held = item.absent ? nullptr : view_.replica().find(key);
  const RecordPtr record = held && held->version == item.at.revision ? held : item.record;
  const bool is_echo = record && record->writer.agent == step_.options().agent;
  if (!is_own_write && (item.read_at || (is_new && !is_echo))) on_read(key);
  const Received* const before = item.in_transit ? find({key, {}, DeleteOp{}, {}}) : nullptr;
  const bool ambiguous = before != nullptr && (before->ambiguous || (is_new && !is_echo));
  Received& received = remember(key, seen, item.absent, record, item.at.revision, item.field);
  received.ambiguous = ambiguous;
  if (edits_tree && read_before) received.read_at = read_before;
  if (!record && !item.absent && (is_own_write || item.read_at))
    received.version = item.at.revision;
  if (is_own_write) received.reads = 0;
  received.undone = item.edited;
  if (item.at.epoch && item.at.epoch != seen.epoch) go_back(received, link_.end_of(item.at.epoch));
  save(key);
}

bool ReceivedVersions::is_undone(const ReceivedCommand::Item& item) const {
  return item.at.epoch && item.at.revision > link_.end_of(item.at.epoch);
}

void ReceivedVersions::apply_note(ReceivedNote note, Revision at, CallerId caller) {
  const Epoch epoch = view_.replica().cursor().epoch;
  if (auto* listed = std::get_if<Listed>(&note)) {
    if (!listed->at.epoch) listed->at.epoch = epoch;
    if (epoch && listed->at.epoch == epoch) note_listing(*listed, caller);
  } else if (const auto* unread = std::get_if<UnreceivedKey>(&note)) {
    take_back(*unread, at);
  } else if (const auto* unlisted = std::get_if<UnreceivedListing>(&note)) {
    take_back(*unlisted);
  } else {
    on_write_start(*std::get<std::shared_ptr<WriteStart>>(note));
  }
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

// The history now ends at `end`. Whatever follows it is new to the application.
void ReceivedVersions::go_back(Received& received, Revision end) const {
  if ((received.version ? received.version : received.seen.revision) > end) received.undone = true;
  received.version = std::min(received.version, end);
  if (received.taken > end) received.taken = {};
  received.seen = {link_.epoch(), std::min(received.seen.revision, end)};
  if (received.read_at) received.read_at = std::min(*received.read_at, end);
  if (received.before) go_back(*received.before, end);
}

void ReceivedVersions::on_rolled_back(Revision head) {
  earlier_.rebase(link_.epoch(), [head](Epoch) { return head; });
  for (auto& [key, received] : keys_) go_back(received, head);
  for (Listing& listing : listings_) {
    go_back(listing.absence, head);
    listing.replaced.clear();
  }
  own_commits_.clear();
  for (OwnEdit& edit : own_edits_) edit.at = {};
  tree_changes_received_ = {};
}

void ReceivedVersions::on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) {
  earlier_.rebase(link_.epoch(), [this](Epoch earlier) { return link_.end_of(earlier); });
  for (auto& [key, received] : keys_) go_back(received, link_.end_of(received.seen.epoch));
  for (Listing& listing : listings_) {
    go_back(listing.absence, link_.end_of(listing.absence.seen.epoch));
    listing.replaced.clear();
  }
  const Revision end = link_.end_of(held_epoch_);
  own_commits_.erase(own_commits_.upper_bound(end), own_commits_.end());
  for (OwnEdit& edit : own_edits_)
    if (edit.at > end) edit.at = {};
  tree_changes_received_ = std::min(tree_changes_received_, end);
}

}  // namespace waggle::agent_core
