#include "agent/writing/rebuilder.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/key_replay.h"
#include "base/limits.h"
#include "features/tree/rules.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/writes/shape.h"
#include "resolver/apply.h"
#include "resolver/own_view.h"
#include "resolver/patch_targets.h"
#include "resolver/returned_value.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

// Each refusal rebuilds all writes behind it. A long queue with many refusals is handed back once
// it has cost about this many rebuilds.
constexpr std::size_t kRebuildsOfQueueMax = std::size_t{1} << 20;
// Among agents that patch one key, each round of retries has a winner.
constexpr std::uint32_t kPatchAttempts = 200;

// The edit of a remote outbox names the write that it builds on, and is refused with that.
bool has_positions(const Mutation& mutation, const Entry& entry) {
  return mutation.kind != MutationKind::kAppend && !mutation.remote.is_author && is_edit(entry.op);
}

bool is_computed(const Mutation& mutation, const Entry& entry) {
  return mutation.kind == MutationKind::kComputed &&
         std::holds_alternative<PutOp>(op_at_path(entry.op));
}

bool is_rebuildable(const Mutation& mutation) {
  return mutation.kind != MutationKind::kWithdrawn &&
         std::ranges::any_of(mutation.entries, [&](const Entry& entry) {
           return has_positions(mutation, entry) || is_computed(mutation, entry);
         });
}

bool is_rebuildable(const Pending& write) {
  return !write.answered && !write.void_write() && is_rebuildable(write.mutation);
}

bool has_positions(const RecordPtr& record) {
  if (!record || !record->live()) return false;
  const ValueType type = type_of(*record->value);
  return type == ValueType::kText || type == ValueType::kList || type == ValueType::kMap;
}

bool is_repeatable(const Pending* write) {
  return write->is_patch() && !write->mutation.entries.front().base.given &&
         write->intent.follows_view && write->intent.expected_unchanged;
}

Result<Entry> patch_again(const Pending& write, const Entry& entry, const Record* actual) {
  Result<std::vector<Entry>> made =
      write.remake ? (*write.remake)(actual) : patch_entries(entry, actual, write.intent.patch);
  if (!made) return std::unexpected(std::move(made.error()));
  if (made->size() != 1) return failed(Code::kRejected, "the update now writes several keys");
  return std::move(made->front());
}

// True if `again` may replace something in `actual` that the patch was not made for.
bool is_contested(const Pending& write, const Entry& again, const Register* actual) {
  if (actual != nullptr && register_in(again.op) == *actual) return false;
  if (write.remake) return !std::ranges::equal(again.base.targets(), write.applied.targets);
  const PatchOp patch{write.intent.patch};
  const PatchTargets targets(patch, actual);
  const std::uint64_t replaced = write.intent.replaced;
  return targets.misses_position({}) ||
         targets.digest() != (replaced != 0 ? replaced : PatchTargets(patch, nullptr).digest());
}

}  // namespace

// Walks the refused writes and the writes behind them in order. A withdrawn group makes the walk
// spread to its other keys.
class Rebuilder::Pass {
 public:
  Pass(Rebuilder& owner, ReceivedVersions& received) : owner_(owner), received_(received) {}

  void run(const std::vector<Refusal>& refusals);

 private:
  struct KeyState {
    std::optional<KeyReplay> replay;  // only if a later write may have to be rebuilt
    RecordPtr committed;              // where the replay starts
    std::optional<Revision> at;       // of that
    Seq last_put;                     // that the application chose, or a deletion
    std::vector<OwnThrough> refused;
    CommonPrefix prefix;
    std::size_t rebuilds_max = 0;  // of each write
    bool moved = false;            // a refused write had moved positions
    bool unknown = false;          // the real value cannot be determined
    bool hidden = false;           // a queued put hides the committed value
    // From this patch on, the value includes commits that the later writes had not seen.
    std::optional<OwnThrough> rebased_from;
    Revision rebased_on;  // the last of those commits
  };

  KeyState& track(const Key& key, const Refusal& refusal);
  void refuse(const Refusal& refusal);
  void exclude_append(const Mutation& mutation, const Entry& entry, CommonPrefix& prefix) const;
  void exclude_shifted(const Mutation& mutation, const Entry& entry, CommonPrefix& prefix) const;
  void keep(Pending& write);
  void replay(const Pending& write, const Entry& written, const Entry& rebuilt, KeyState& state);
  void withdraw(Pending& write);
  void replace(Pending& write, Mutation rebuilt);
  [[nodiscard]] bool rebuild(Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] bool rebuild_patch(Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] static bool is_committed_in(const KeyState& state, const Pending& write) {
    return write.decided_at && write.decided_at <= state.at;
  }
  [[nodiscard]] Author author(const Mutation& mutation, const Entry& entry) const {
    return own_author(owner_.step_.options().agent, mutation, entry);
  }

  Rebuilder& owner_;
  ReceivedVersions& received_;
  std::map<Outbox::Place, Pending*> queue_;
  std::map<Key, KeyState> keys_;
  Revision newest_;  // of the refusals
};

void Rebuilder::Pass::run(const std::vector<Refusal>& refusals) {
  std::map<const Pending*, const Refusal*> refused;
  for (const Refusal& refusal : refusals) {
    queue_.emplace(owner_.outbox_.place_of(*refusal.write), refusal.write);
    refused.emplace(refusal.write, &refusal);
    newest_ = std::max(newest_, refusal.at);
  }
  // NOLINTNEXTLINE(modernize-loop-convert): the queue grows meanwhile
  for (auto next = queue_.begin(); next != queue_.end(); ++next) {
    Pending& write = *next->second;
    if (const auto refusal = refused.find(&write); refusal != refused.end())
      refuse(*refusal->second);
    else if (!write.void_write())
      keep(write);
  }
  for (const auto& [key, state] : keys_)
    if (!state.prefix.unlimited()) owner_.doubts_.add(key, newest_, state.prefix);
}

Rebuilder::Pass::KeyState& Rebuilder::Pass::track(const Key& key, const Refusal& refusal) {
  const auto [slot, fresh] = keys_.try_emplace(key);
  KeyState& state = slot->second;
  if (!fresh || !owner_.rebuildable_.contains(key)) return state;
  Outbox& outbox = owner_.outbox_;
  const Outbox::Place place = outbox.place_of(*refusal.write);
  std::vector<Pending*> writes = outbox.writes_of(key);
  const auto is_affected = [&](const Pending* write) {
    return is_rebuildable(*write) && outbox.place_of(*write) > place;
  };
  if (std::ranges::none_of(writes, is_affected)) return state;

  const bool held = owner_.follower_.check_held(key).has_value();
  state.committed = held ? owner_.follower_.replica().find(key) : refusal.current.value_or(nullptr);
  state.at = held ? owner_.follower_.cursor_of(key) : refusal.at;
  state.replay.emplace(state.committed);
  state.unknown = !held && !refusal.current;
  state.rebuilds_max = kRebuildsOfQueueMax / writes.size();
  for (Pending* write : writes) {
    if (const Outbox::Place at = outbox.place_of(*write); at >= place) {
      queue_.emplace(at, write);
    } else if (is_committed_in(state, *write)) {
      // Without its outcome, it is not known whether the replica has it.
      if (!write->answered) state.replay->lose_positions();
    } else if (!write->void_write()) {
      const Entry& entry = *std::ranges::find(write->mutation.entries, key, &Entry::key);
      state.replay->apply(entry.op, entry.op, author(write->mutation, entry));
      state.hidden = state.hidden || register_in(entry.op);
    }
  }
  return state;
}

void Rebuilder::Pass::refuse(const Refusal& refusal) {
  const Mutation& mutation = refusal.write->mutation;
  for (const Entry& entry : mutation.entries) {
    const bool moves = moves_positions(entry.op);
    KeyState& state = track(entry.key, refusal);
    state.refused.push_back({mutation.incarnation, mutation.seq});
    state.moved = state.moved || moves;
    state.unknown = state.unknown || refusal.unknown;
    if (entry.key != refusal.ineffective &&
        (is_edit(entry.op) || has_positions(owner_.follower_.replica().find(entry.key))))
      state.prefix.exclude(entry.op);
    if (mutation.kind == MutationKind::kAppend && is_edit(entry.op))
      exclude_append(mutation, entry, state.prefix);
    if (entry.key != refusal.ineffective && is_edit(entry.op))
      exclude_shifted(mutation, entry, state.prefix);
    if (state.replay) state.replay->refuse(entry.op, author(mutation, entry));
  }
}

// An append has its position in the view, but the application counts in the version it received.
void Rebuilder::Pass::exclude_append(const Mutation& mutation, const Entry& entry,
                                     CommonPrefix& prefix) const {
  const RecordPtr held = owner_.follower_.replica().find(entry.key);
  const Basis basis = received_.received_basis(entry);
  if (!held || !basis.behind) return;
  Author application = author(mutation, entry);
  application.seen = basis.seen.revision;
  application.own_through = owner_.outbox_.all_own();
  prefix.exclude_from(field_path(entry.op), length_seen(*held, entry.op, application));
}

// If the application has received others' edits since it made this one, the edit's position says
// nothing about where it lies in that version.
void Rebuilder::Pass::exclude_shifted(const Mutation& mutation, const Entry& entry,
                                      CommonPrefix& prefix) const {
  const RecordPtr held = owner_.follower_.replica().find(entry.key);
  const Author writer = author(mutation, entry);
  const Revision received = received_.received_basis(entry).seen.revision;
  if (held && held->version > writer.seen && received > writer.seen &&
      !sees_same_units(*held, entry.op, writer, received))
    prefix.exclude_from(field_path(entry.op), 0);
}

void Rebuilder::Pass::keep(Pending& write) {
  const Mutation& mutation = write.mutation;
  Mutation rebuilt = mutation;
  for (Entry& entry : rebuilt.entries) {
    const auto found = keys_.find(entry.key);
    if (write.answered || found == keys_.end() || !found->second.replay) continue;
    KeyState& state = found->second;
    if (!rebuild(write, entry, state)) return withdraw(write);
    // A value that the application chose must not overwrite what a rebuilt patch has taken in.
    if (!state.rebased_from || revision_seen(mutation, entry) >= state.rebased_on ||
        write.is_patch() || is_edit(entry.op) || !depends_on_version(entry))
      continue;
    exclude_own_writes(*state.rebased_from, rebuilt.context.own_through);
    if (overwrites(entry.op) && mutation.incarnation == state.rebased_from->incarnation)
      entry.base.describe({std::exchange(state.last_put, mutation.seq), entry.base.after_offer()},
                          {}, {});
  }
  const bool changed = rebuilt != mutation;
  // The positions of an edit need all own writes in the context.
  const bool loses_positions = rebuilt.context != mutation.context &&
                               std::ranges::any_of(rebuilt.entries, is_edit, &Entry::op);
  if (changed && (loses_positions || !check_entries(rebuilt.entries))) return withdraw(write);
  ++write.rebuilds;
  for (std::size_t i = 0; i < rebuilt.entries.size(); ++i) {
    const auto found = keys_.find(mutation.entries[i].key);
    if (found != keys_.end() && found->second.replay)
      replay(write, mutation.entries[i], rebuilt.entries[i], found->second);
  }
  if (changed) replace(write, std::move(rebuilt));
}

void Rebuilder::Pass::replay(const Pending& write, const Entry& written, const Entry& rebuilt,
                             KeyState& state) {
  const Mutation& mutation = write.mutation;
  const bool decided = is_committed_in(state, write);
  // Behind a refused edit or removal, the coordinator has committed no other.
  if (decided && moves_positions(written.op) && !state.moved) {
    if (!write.answered) state.replay->lose_positions();
    return;
  }
  state.replay->apply(written.op, rebuilt.op, author(mutation, written));
  if (!decided && register_in(written.op) && revision_seen(mutation, rebuilt) < state.at)
    state.hidden = true;
  if (rebuilt.seen != written.seen && !state.rebased_from) {
    const RecordPtr& held = state.committed;
    const bool unseen = held ? held->version > revision_seen(mutation, written) &&
                                   !author(mutation, written).own(held->writer)
                             : !written.saw_absent;
    if (unseen) {
      state.rebased_from = OwnThrough{mutation.incarnation, mutation.seq};
      owner_.step_.notify(&Component::on_write_rebased, written.key, *state.rebased_from);
    }
    state.rebased_on = held ? held->version : rebuilt.seen;
  }
  if (mutation.kind != MutationKind::kAppend) state.prefix.include(written.op);
}

void Rebuilder::Pass::withdraw(Pending& write) {
  refuse({&write, newest_, false, {}});
  owner_.withdraw(write);
}

void Rebuilder::Pass::replace(Pending& write, Mutation rebuilt) {
  Mutation& mutation = write.mutation;
  // Under last-writer-wins, a patch is later than the commits that it now includes, and so is a
  // write behind it. Any other write keeps its time; the one tick tells OwnView that it changed.
  const bool rebased =
      rebuilt.context != mutation.context ||
      !std::ranges::equal(rebuilt.entries, mutation.entries, {}, &Entry::seen, &Entry::seen);
  restamp(rebuilt, rebased ? owner_.step_.timestamp() : Hlc{mutation.hlc.bits + 1});
  // So does a contested patch.
  if (const auto& given = rebuilt.entries.front().base.given; given && write.is_patch())
    restamp(
        rebuilt,
        {(mutation.entries.front().base.given ? mutation.hlc : write.applied.made_at).bits + 1});
  owner_.count(mutation, false);
  mutation = std::move(rebuilt);
  owner_.count(mutation, true);
  if (const Entry& entry = mutation.entries.front(); write.is_patch() && overwrites(entry.op))
    received_.note_derived(mutation, entry, keys_.at(entry.key).committed.get());
  owner_.step_.count("writes_rebuilt");
  owner_.outbox_.rewrite(write, owner_.step_.rows());
  owner_.step_.require_sync();
}

bool Rebuilder::Pass::rebuild(Pending& write, Entry& entry, KeyState& state) {
  const bool edit = has_positions(write.mutation, entry) && state.moved;
  if (!edit && !is_computed(write.mutation, entry)) return true;
  // The coordinator refuses it, and names the cause.
  if (edit && !state.unknown && state.at >= entry.base.counted_at() &&
      edits_other_value(entry, state.committed.get()))
    return true;
  if (state.unknown || write.rebuilds >= state.rebuilds_max) return false;
  if (!edit) return rebuild_patch(write, entry, state);
  // The view had lost the refused write already, so the writer may not have counted on it.
  const OwnThrough& left_view = write.intent.left_view;
  const bool doubtful = std::ranges::any_of(state.refused, [&](const OwnThrough& refused) {
    return refused.incarnation == left_view.incarnation && refused.seq <= left_view.seq;
  });
  if (doubtful && !state.prefix.contains(entry.op)) return false;
  std::optional<Op> translated = state.replay->translate(entry.op, author(write.mutation, entry));
  // The prefix is not exact if others have edited between the refused write and this one.
  if (doubtful && translated != entry.op) return false;
  if (!translated) return false;
  entry.op = *std::move(translated);
  return true;
}

bool Rebuilder::Pass::rebuild_patch(Pending& write, Entry& entry, KeyState& state) {
  const Intent& intent = write.intent;
  const auto* mine = std::get_if<ExpectMine>(&entry.expect);
  const bool lost_condition =
      mine != nullptr && intent.condition_replaced &&
      std::ranges::count(state.refused, OwnThrough{write.mutation.incarnation, mine->seq}) > 0;
  if (!write.is_patch()) return !lost_condition && !state.replay->differs();
  const bool overtaken = std::exchange(write.overtaken, false);
  const Follower& follower = owner_.follower_;
  const Revision now = state.at.value_or(Revision());
  const bool advances = intent.follows_view && !state.hidden &&
                        write.mutation.context.epoch == follower.replica().cursor().epoch &&
                        now > revision_seen(write.mutation, entry);
  // An own put that changed nothing leaves another's version under the same value.
  const bool outdated = advances && state.committed &&
                        state.committed->version > revision_seen(write.mutation, entry) &&
                        !author(write.mutation, entry).own(state.committed->writer);
  if (!overtaken && !lost_condition && !outdated &&
      !state.replay->register_differs(field_path(entry.op)))
    return true;
  const Register* const actual = document_at(state.replay->actual(), field_path(entry.op));
  // It would bring back a fragment of the document.
  if (intent.replaced != 0 && actual == nullptr &&
      (overtaken || (!entry.saw_absent && state.replay->actual() == nullptr))) {
    write.withdrawn_for = {Code::kConflict,
                           fmt::format("'{}' was deleted or replaced after this "
                                       "patch was made; write it again if it should exist",
                                       entry.key.value())};
    return false;
  }
  if (!overtaken) {
    const PatchOp patch{intent.patch};
    const PatchTargets believed(patch, document_at(state.replay->believed(), field_path(entry.op)));
    if (PatchTargets(patch, actual).misses_position(believed.hashes())) return false;
  }
  Result<Entry> patched = patch_again(write, entry, state.replay->actual());
  if (outdated) write.applied.note_origin(write.mutation.hlc, revision_seen(write.mutation, entry));
  // Without the text of a sealed list of operations, each of its targets may be a position.
  const bool is_sealed_list = write.applied.is_list && intent.patch.empty();
  const bool contested =
      patched && (overtaken || outdated || is_sealed_list) && is_contested(write, *patched, actual);
  if (contested && (write.applied.is_list || patch_form_of(intent.patch) == PatchForm::kList))
    patched = failed(Code::kConflict,
                     fmt::format("another writer has changed the same part of '{}' since this "
                                 "patch was made; read it and write again",
                                 entry.key.value()));
  if (!patched && (overtaken || outdated)) write.withdrawn_for = patched.error();
  if (!patched) return false;
  entry.op = std::move(patched->op);
  if (lost_condition) entry.expect = intent.expected_unchanged ? ExpectUnchanged{} : Expect();
  if (contested) {
    // The key's policy decides it as a put.
    entry.expect = {};
    entry.base.given = write.applied.made_on;
  }
  if (tree::is_field(entry.key, tree::Field::kMeta) && state.replay->actual() == nullptr)
    entry.metadata[tree::kFirstMetadata] = "true";

  if (advances) {
    entry.seen = now;
    entry.saw_absent = !state.committed && !follower.incomplete();
  }
  return true;
}

// Any other pending write to the key was made later than the refused one, and must stay later. So
// must a write that waits for a claim request, which may in turn wait for the refused one.
void Rebuilder::repeat_if_overtaken(Pending& write, const Outcome& outcome) {
  if (outcome.conflict != ConflictKind::kVersionMismatch || write.void_write() ||
      !is_repeatable(&write) || write.rebuilds >= kPatchAttempts)
    return;
  std::vector<Pending*> chain = outbox_.writes_of(write.mutation.entries.front().key);
  std::erase_if(chain, [&](const Pending* one) {
    return one->void_write() || outbox_.place_of(*one) < outbox_.place_of(write);
  });
  if (!std::ranges::all_of(chain, is_repeatable) ||
      outbox_.last_unanswered([](const Pending& one) { return one.awaits_claim; }) != nullptr)
    return;
  for (Pending* old : chain) {
    Mutation again = old->mutation;
    Entry& entry = again.entries.front();
    const Revision seen = std::min(revision_seen(again, entry), link_.end_of(again.context.epoch));
    again.context = {link_.epoch(), seen, outbox_.all_own(), outcome.revision};
    restamp(again, step_.timestamp());
    entry.expect = ExpectUnchanged{};
    entry.seen = {};
    entry.base = {};
    Intent intent = old->intent;
    intent.condition_replaced = false;
    intent.queued_as = old->first_number();
    Pending& copy = outbox_.add(std::move(again), old->request, true, step_.rows(), intent);
    copy.remake = old->remake;
    copy.applied = old->applied;
    copy.applied.note_origin(old->mutation.hlc, seen);
    copy.call = old->call;
    copy.stale_token = old->stale_token;
    copy.rebuilds = old->rebuilds;
    copy.overtaken = true;
    note_added(copy);
    old->intent.superseded = true;
    outbox_.store_again(*old, step_.rows());
    step_.count("updates_retried");
  }
  step_.require_sync();
  refusals_.push_back({&write, outcome.revision, false, {}, outcome.committed});
}

void Rebuilder::withdraw(Pending& write) {
  count(write.mutation, false);
  write.mutation.kind = MutationKind::kWithdrawn;
  make_unsatisfiable(write.mutation);
  step_.count("writes_withdrawn");
  outbox_.rewrite(write, step_.rows());
  step_.require_sync();
}

// The replica has no value on which these could be rebuilt.
void Rebuilder::withdraw_resent_after(const Mutation& refused) {
  std::set<Key> keys;
  for (const Entry& entry : refused.entries)
    if (rebuildable_.contains(entry.key)) keys.insert(entry.key);
  if (keys.empty()) return;
  const auto is_affected = [&](const Entry& entry) { return keys.contains(entry.key); };
  outbox_.for_each([&](Pending& write) {
    if (!write.mutation.resends || !is_rebuildable(write) ||
        !std::ranges::any_of(write.mutation.entries, is_affected))
      return;
    withdraw(write);
    for (const Entry& entry : write.mutation.entries) keys.insert(entry.key);
  });
}

void Rebuilder::start() {
  outbox_.for_each([this](const Pending& write) {
    if (!write.answered) note_added(write);
  });
  doubts_.start();
}

void Rebuilder::count(const Mutation& mutation, bool added) {
  if (!is_rebuildable(mutation)) return;
  for (const Entry& entry : mutation.entries) {
    if (added)
      ++rebuildable_[entry.key];
    else if (--rebuildable_.at(entry.key) == 0)
      rebuildable_.erase(entry.key);
  }
}

bool Rebuilder::has_dependents(const Pending& write) const {
  const Outbox::Place place = outbox_.place_of(write);
  return std::ranges::any_of(write.mutation.entries, [&](const Entry& entry) {
    if (!rebuildable_.contains(entry.key)) return false;
    return std::ranges::any_of(outbox_.writes_of(entry.key), [&](const Pending* other) {
      return is_rebuildable(*other) && outbox_.place_of(*other) > place;
    });
  });
}

void Rebuilder::note(Pending& write, const Outcome& outcome) {
  count(write.mutation, false);
  if (outcome.code == Code::kCommitted || outcome.code == Code::kDuplicate ||
      write.intent.superseded || write.mutation.kind == MutationKind::kWithdrawn)
    return;
  if (write.mutation.resends) return withdraw_resent_after(write.mutation);
  const bool no_effect =
      outcome.reason == Reason::kOutOfRange || outcome.reason == Reason::kTypeMismatch;
  refusals_.push_back(
      {&write, outcome.revision, outcome.code == Code::kUnknown, no_effect ? outcome.key : Key()});
}

void Rebuilder::rebuild(ReceivedVersions& received) {
  if (!refusals_.empty()) Pass(*this, received).run(std::exchange(refusals_, {}));
}

void make_unsatisfiable(Mutation& mutation) {
  for (Entry& entry : mutation.entries) entry.dependencies.clear();
  mutation.entries.front().expect = ExpectVersion{Revision(limits::kNumberMax)};
}

Outcome withdrawn_outcome(const Pending& write, const Outcome& answer) {
  const std::vector<Entry>& entries = write.mutation.entries;
  const auto edit = std::ranges::find_if(entries, is_edit, &Entry::op);
  Outcome outcome;
  outcome.level = answer.level;
  outcome.revision = answer.revision;
  outcome.key = (edit != entries.end() ? *edit : entries.front()).key;
  outcome.returned = returned_value(entries, outcome.key);
  outcome.text = fmt::format(
      "this write was built on an earlier write to '{}' that did not commit, and cannot be applied "
      "without it; read the key and write again",
      outcome.key.value());
  if (const std::optional<Error>& error = write.withdrawn_for) {
    outcome.code = error->code;
    outcome.text = error->text;
    if (error->code == Code::kConflict)
      outcome.conflict =
          answer.committed ? ConflictKind::kFieldConflict : ConflictKind::kDeleteUpdate;
    if (error->code == Code::kConflict && answer.key == outcome.key)
      outcome.committed = answer.committed;
    return outcome;
  }
  if (edit != entries.end() || write.is_patch()) {
    outcome.code = Code::kRejected;
    outcome.reason = Reason::kBaseLost;
    return outcome;
  }
  // The application computed the value itself, and retries after a conflict.
  outcome.code = Code::kConflict;
  outcome.conflict = ConflictKind::kVersionMismatch;
  if (answer.key == outcome.key) outcome.committed = answer.committed;
  return outcome;
}

}  // namespace waggle::agent_core
