// ReceivedVersions: records the application's own writes and their outcomes.

#include <algorithm>

#include "agent/reading/received_versions.h"
#include "resolver/apply.h"
#include "resolver/own_view.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kOwnCommitsKept = 4'096;
constexpr std::size_t kOwnEditBytesKept = std::size_t{64} << 10;
constexpr std::size_t kFieldsKept = 256;

// If the write is based on the read of one field, marks the states that are older than that read.
void mark_field_write(ReceivedState& newest, const Entry& entry, const OwnThrough& write) {
  const ReceivedState* const base = newest.base_of(field_path(entry.op), is_condition(entry));
  if (base == nullptr || base->field.empty()) return;
  const Revision read = std::min(base->version, base->seen.revision);
  for (ReceivedState* state = &newest; state != nullptr; state = state->before.get())
    if (state->seen.revision < read && !state->first_field_write.seq)
      state->first_field_write = write;
}

void set_last_put(ReceivedState& received, const OwnThrough& put) {
  for (ReceivedState* state = &received; state != nullptr; state = state->before.get())
    state->last_put = put;
}

bool is_shown_commit(const Pending& write) {
  return write.in_view() && write.committed;
}

bool is_uncommitted_overwrite(const Pending& write, const Op& op) {
  return write.in_view() && !write.committed && overwrites(op);
}

}  // namespace

// A restore can undo the own writes that a read has shown, and keep the record underneath them.
void ReceivedVersions::note_overlay(const Key& key, Received& received) const {
  const Outbox& outbox = view_.outbox();
  const auto& puts = view_.unreflected<is_uncommitted_overwrite>(key);
  // The last of those hides the version, and with it the commits before it.
  const Pending* put = puts.empty() ? nullptr : puts.back();
  for (const Pending* write : view_.unreflected<is_shown_commit>(key)) {
    if (put != nullptr && outbox.place_of(*put) < outbox.place_of(*write)) {
      received.version = {};
      put = nullptr;
    }
    note_commit(*write->entry_of(key), write->decided_at.value_or(Revision()), received);
  }
  if (put != nullptr) received.version = {};
}

// An earlier state counts again if the later ones are taken back.
void ReceivedVersions::note_commit(const Entry& entry, Revision at, Received& received) {
  const std::vector<std::string>& path = field_path(entry.op);
  for (Received* state = &received; state != nullptr; state = state->before.get()) {
    if (at <= state->seen.revision) continue;
    state->version = std::max(state->version, at);
    // An edit that has passed the check of its base shows that the value is still the same one.
    const bool confirms = is_edit(entry.op) && entry.base.counted_at();
    if (path.empty() && is_edit(entry.op) && (confirms || !state->units_at)) state->units_at = at;
    const bool removes = is_removal(entry.op);
    if (!state->units_at || !(removes || (confirms && !path.empty()))) continue;
    std::erase_if(state->field_units_at,
                  [&](const auto& field) { return is_within(field.first, path); });
    if (!path.empty() && state->field_units_at.size() < kFieldsKept)
      state->field_units_at.emplace_back(path, removes ? Revision() : at);
    else if (removes)
      state->units_at = {};
  }
}

bool ReceivedVersions::filter(Delivery& delivery) {
  auto* const settled = get_if<WriteSettled>(&delivery);
  const Pending* const write =
      settled != nullptr ? view_.outbox().find(settled->incarnation, settled->seq) : nullptr;
  if (write == nullptr || write->mutation.resends) return true;
  const Outcome& outcome = settled->outcome;
  const bool lost = outcome.final() && outcome.code != Code::kCommitted;
  for (const Entry& entry : write->mutation.entries) {
    if (step_.options().remote_application && write->committed && outcome.changed)
      keep_edit(write->mutation, entry, outcome.revision);
    const auto found = keys_.find(entry.key);
    if (found == keys_.end()) continue;
    Received& received = found->second;
    if (write->committed && (outcome.changed || outcome.code == Code::kDuplicate))
      note_commit(entry, outcome.revision, received);
    if (const Received* whole = received.base_of({}, false);
        whole != nullptr && whole->first_derived.seq && !write->is_chosen())
      settled->takes_in_unseen = true;
    if (!overwrites(entry.op) || !write->is_chosen()) {
      const bool missed_nothing = (is_condition(entry) && write->is_chosen()) ||
                                  overwrites(entry.op) || entry.base.of_document() ||
                                  std::holds_alternative<PatchOp>(entry.op);
      // Otherwise only a later put, which may yet be refused, has made the key known.
      const bool is_received = received.read_as || received.recalled;
      if (is_received && missed_nothing && outcome.changed && outcome.key.empty() &&
          !received.first_derived.seq) {
        save(entry.key, outcome.revision);
        // A new epoch renumbers the writer, which then no longer recognizes its patch.
        if (write->mutation.entries.size() == 1 && !write->is_chosen())
          on_own_commit(outcome.revision);
      }
      continue;
    }
    if (!lost) {
      note_overwrite(entry, outcome, received);
      save(entry.key);
    }
    if (received.last_put != OwnThrough{settled->incarnation, settled->seq}) continue;
    set_last_put(received, {});
    if (!received.read_as && !received.recalled) keys_.erase(found);
  }
  return true;
}

// The application has received its own value, unless that was merged or its fate is unknown.
void ReceivedVersions::note_overwrite(const Entry& entry, const Outcome& outcome,
                                      Received& received) {
  const bool committed = outcome.code == Code::kCommitted;
  if (committed && received.seen.revision <= outcome.revision) received.ambiguous = false;
  if (committed && received.seen.revision >= outcome.revision && received.reads > 0 &&
      outcome.changed)
    return;
  received.keep_whole();
  received.recalled = false;
  received.reads = 0;
  received.read_as = kSeenEverything;
  if (!committed) return;
  // It has replaced the values that patches were derived from, unless one has taken in more.
  const OwnThrough& derived = received.last_derived;
  const Pending* const patch = view_.outbox().find(derived.incarnation, derived.seq);
  if (patch == nullptr || patch->answered ||
      revision_seen(patch->mutation, *patch->entry_of(entry.key)) < outcome.revision)
    received.first_derived = received.last_derived = {};
  if (!outcome.key.empty()) return;
  received.seen = {link_.epoch(), std::max(received.seen.revision, outcome.revision)};
  received.version = outcome.changed ? outcome.revision : Revision();
  received.absent = std::holds_alternative<DeleteOp>(entry.op);
  received.first_field_write = {};
  received.undone = received.offered = false;
  received.units_at = {};
  if (register_in(received.collection.lock().get()) == nullptr) received.collection.reset();
  received.field_units_at.clear();
}

// It does not start to track the key, for which the view would then no longer count.
void ReceivedVersions::note_taken(const Key& key, Revision version) {
  for (Received* state = tracks(key) ? state_of(key) : nullptr; state != nullptr;
       state = state->before.get())
    state->taken = version;
  save(key, version);
}

void ReceivedVersions::on_own_commit(Revision revision) {
  own_commits_.insert(revision);
  if (own_commits_.size() > kOwnCommitsKept) own_commits_.erase(own_commits_.begin());
}

void ReceivedVersions::note_write(const Mutation& mutation, const Entry& entry) {
  if (!mutation.context.epoch || !tracks(entry.key)) return;
  // Later positions count this edit on top of the absence that a listing has shown.
  if (is_edit(entry.op) || std::holds_alternative<PatchOp>(entry.op)) (void)state_of(entry.key);
  if (!overwrites(entry.op)) {
    const auto known = entry.base.online ? keys_.find(entry.key) : keys_.end();
    if (known != keys_.end())
      mark_field_write(known->second, entry, {mutation.incarnation, mutation.seq});
    return;
  }
  if (is_condition(entry)) add_recalled(entry.key);
  const auto found = keys_.find(entry.key);
  const bool is_new =
      found == keys_.end() || found->second.base_of({}, is_condition(entry)) == nullptr;
  Received& received = is_new ? add(entry.key) = {} : found->second;
  if (is_new) {
    // The write hides whatever arrives after it, so later writes share its base.
    const bool blind = !follower_.covers(entry.key) && !entry.base.online;
    received.seen = {mutation.context.epoch, blind ? Revision() : revision_seen(mutation, entry)};
    received.absent = entry.saw_absent && !blind;
  }
  set_last_put(received, {mutation.incarnation, mutation.seq});
  received.generation = generation_;
}

void ReceivedVersions::keep_edit(const Mutation& mutation, const Entry& entry, Revision at) {
  if (!std::holds_alternative<PatchOp>(entry.op) && field_path(entry.op).empty()) return;
  const std::size_t bytes = sizeof(OwnEdit) + wire_size(mutation);
  if (bytes > kOwnEditBytesKept) return;
  own_edits_.push_back({entry.key, at, entry.op, bytes});
  for (own_edit_bytes_ += bytes; own_edit_bytes_ > kOwnEditBytesKept; own_edits_.pop_front())
    own_edit_bytes_ -= own_edits_.front().bytes;
}

RecordPtr ReceivedVersions::with_own_edits(const Key& key, const RecordPtr& version) const {
  if (version == view_.replica().find(key) && view_.has_pending_write(key)) {
    const RecordPtr shown = view_.find(key);
    return register_in(shown.get()) != nullptr ? shown : nullptr;
  }
  if (!version) return nullptr;
  std::vector<const Op*> later;
  for (const OwnEdit& edit : own_edits_)
    if (edit.at > version->version && edit.key == key) later.push_back(&edit.op);
  for (const Pending* write : view_.outbox().overlay(key))
    if (!write->answered) later.push_back(&write->entry_of(key)->op);
  if (later.empty()) return version;
  const Author author{step_.options().agent, {}, {}, {}, version->version, {}};
  auto edited = std::make_shared<Record>(*version);
  for (const Op* op : later)
    edited->value = apply_locally(*op, std::move(edited->value), author, 0);
  return edited;
}

void ReceivedVersions::replace_document(const Key& key, const Op& op, bool creates,
                                        const auto& replacement) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  for (Received* state = &found->second; state != nullptr; state = state->before.get()) {
    const RecordPtr document = state->document_for(op);
    if (!document && !creates) continue;
    const RecordPtr replaced = replacement(document);
    state->collection = replaced;
    values_.keep(key, replaced, step_.now(), !state->field.empty());
    if (state->field.empty()) return;
  }
}

void ReceivedVersions::edit_document(const Mutation& mutation, const Entry& entry) {
  // Copying every put would cost more than it gains, but a position in an array needs the copy.
  const auto* put = std::get_if<PutOp>(&entry.op);
  const bool has_positions = put != nullptr && overwrites(entry.op) &&
                             put->content == ContentType::kJson &&
                             mutation.kind != MutationKind::kComputed && put->bytes.contains('[');
  replace_document(entry.key, entry.op, has_positions, [&](const RecordPtr& document) -> RecordPtr {
    if (!has_positions && overwrites(entry.op)) return nullptr;
    auto edited = std::make_shared<Record>();
    edited->value = apply_locally(entry.op, has_positions ? std::nullopt : document->value,
                                  own_author(step_.options().agent, mutation, entry), 0);
    return edited;
  });
}

void ReceivedVersions::note_offer(const Key& key) {
  if (const auto found = keys_.find(key); found != keys_.end()) found->second.offered = true;
  replace_document(key, DeleteOp{}, false, [](const RecordPtr&) { return nullptr; });
}

void ReceivedVersions::note_derived(const Mutation& mutation, const Entry& entry,
                                    const Record* base) {
  if (!mutation.context.epoch || !tracks(entry.key)) return;
  add_recalled(entry.key);
  if (!keys_.contains(entry.key))
    if (const Received* listed = find({entry.key, {}, DeleteOp{}, {}});
        listed == nullptr || is_current(*listed, base))
      return;
  // Otherwise a pending put hides the record.
  const bool takes_in =
      base != nullptr ? base->version <= revision_seen(mutation, entry) : entry.saw_absent;
  for (Received* state = state_of(entry.key); state != nullptr; state = state->before.get())
    if ((takes_in || state->first_derived.seq) &&
        !(base != nullptr ? is_current(*state, base) : state->absent))
      mark_derived(*state, {mutation.incarnation, mutation.seq});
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
      if (state->last_put == old) state->last_put = now;
      if (state->first_field_write == old) state->first_field_write = now;
      if (state->first_derived == old) state->first_derived = now;
      if (state->last_derived == old) mark_derived(*state, now);
    }
  }
}

}  // namespace waggle::agent_core
