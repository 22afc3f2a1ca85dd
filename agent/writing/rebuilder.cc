#include "agent/writing/rebuilder.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/key_replay.h"
#include "agent/writing/patch_positions.h"
#include "base/limits.h"
#include "features/tree/rules.h"
#include "protocol/shape.h"
#include "protocol/tree_keys.h"
#include "resolver/own_view.h"
#include "resolver/returned_value.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

// Each refusal rebuilds all writes behind it. A long queue with many refusals is handed back once
// it has cost about this many rebuilds.
constexpr std::size_t kRebuildsOfQueueMax = std::size_t{1} << 20;

bool has_positions(const Mutation& mutation, const Entry& entry) {
  return mutation.kind != MutationKind::kAppend && is_edit(entry.op);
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

std::optional<Op> patch_again(const Pending& write, const Entry& entry, const Record* actual) {
  if (write.remake) {
    Result<std::vector<Entry>> made = (*write.remake)(actual);
    if (!made || made->size() != 1) return std::nullopt;
    return std::move(made->front().op);
  }
  const Result<PatchForm> form = patch_form_of(write.intent.patch);
  if (!form) return std::nullopt;
  Result<Op> patched = patch_op(actual, field_path(entry.op), *form, write.intent.patch);
  return patched ? std::optional(*std::move(patched)) : std::nullopt;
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

  KeyState& track(const Key& key, const Pending& refused);
  void refuse(const Refusal& refusal);
  void exclude_append(const Mutation& mutation, const Entry& entry, CommonPrefix& prefix) const;
  void exclude_shifted(const Mutation& mutation, const Entry& entry, CommonPrefix& prefix) const;
  void keep(Pending& write);
  void replay(const Pending& write, const Entry& written, const Entry& rebuilt, KeyState& state);
  void withdraw(Pending& write);
  void replace(Pending& write, Mutation rebuilt);
  [[nodiscard]] bool rebuild(const Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] bool rebuild_patch(const Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] bool in_replica(const Pending& write, const Key& key) const {
    return write.decided_at && write.decided_at <= owner_.follower_.cursor_of(key);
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

Rebuilder::Pass::KeyState& Rebuilder::Pass::track(const Key& key, const Pending& refused) {
  const auto [slot, fresh] = keys_.try_emplace(key);
  KeyState& state = slot->second;
  if (!fresh || !owner_.rebuildable_.contains(key)) return state;
  Outbox& outbox = owner_.outbox_;
  const Outbox::Place place = outbox.place_of(refused);
  std::vector<Pending*> writes = outbox.writes_of(key);
  const auto is_affected = [&](const Pending* write) {
    return is_rebuildable(*write) && outbox.place_of(*write) > place;
  };
  if (std::ranges::none_of(writes, is_affected)) return state;

  state.replay.emplace(owner_.follower_.replica().find(key));
  state.unknown = !owner_.follower_.check_held(key);
  state.rebuilds_max = kRebuildsOfQueueMax / writes.size();
  for (Pending* write : writes) {
    if (const Outbox::Place at = outbox.place_of(*write); at >= place) {
      queue_.emplace(at, write);
    } else if (in_replica(*write, key)) {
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
    if (!moves && !std::holds_alternative<PutOp>(op_at_path(entry.op))) continue;
    KeyState& state = track(entry.key, *refusal.write);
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
    if (state.rebased_from && revision_seen(mutation, entry) < state.rebased_on && !write.remake &&
        write.intent.patch.empty() && !is_edit(entry.op) && depends_on_version(entry))
      exclude_own_writes(*state.rebased_from, rebuilt.context.own_through);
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
  const bool decided = in_replica(write, written.key);
  // Behind a refused edit or removal, the coordinator has committed no other.
  if (decided && moves_positions(written.op) && !state.moved) {
    if (!write.answered) state.replay->lose_positions();
    return;
  }
  state.replay->apply(written.op, rebuilt.op, author(mutation, written));
  if (!decided && register_in(written.op) &&
      revision_seen(mutation, rebuilt) < owner_.follower_.cursor_of(written.key))
    state.hidden = true;
  if (rebuilt.seen != written.seen && !state.rebased_from) {
    const RecordPtr held = owner_.follower_.replica().find(written.key);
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

// The stored condition keeps an older release, which ignores the kind, from committing the write.
void Rebuilder::Pass::withdraw(Pending& write) {
  refuse({&write, newest_, false, {}});
  owner_.count(write.mutation, false);
  write.mutation.kind = MutationKind::kWithdrawn;
  make_unsatisfiable(write.mutation);
  owner_.step_.count("writes_withdrawn");
  owner_.outbox_.rewrite(write, owner_.step_.rows());
  owner_.step_.require_sync();
}

void Rebuilder::Pass::replace(Pending& write, Mutation rebuilt) {
  Mutation& mutation = write.mutation;
  // Under last-writer-wins, a patch is later than the commits that it now includes, and so is a
  // write behind it. Any other write keeps its time; the one tick tells OwnView that it changed.
  const bool rebased =
      rebuilt.context != mutation.context ||
      !std::ranges::equal(rebuilt.entries, mutation.entries, {}, &Entry::seen, &Entry::seen);
  rebuilt.hlc = rebased ? owner_.step_.timestamp() : Hlc{mutation.hlc.bits + 1};
  owner_.count(mutation, false);
  mutation = std::move(rebuilt);
  owner_.count(mutation, true);
  if (write.remake || !write.intent.patch.empty())
    for (const Entry& entry : mutation.entries) received_.note_write(mutation, entry, true);
  owner_.step_.count("writes_rebuilt");
  owner_.outbox_.rewrite(write, owner_.step_.rows());
  owner_.step_.require_sync();
}

bool Rebuilder::Pass::rebuild(const Pending& write, Entry& entry, KeyState& state) {
  const bool edit = has_positions(write.mutation, entry) && state.moved;
  if (!edit && !is_computed(write.mutation, entry)) return true;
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

bool Rebuilder::Pass::rebuild_patch(const Pending& write, Entry& entry, KeyState& state) {
  const Intent& intent = write.intent;
  const auto* mine = std::get_if<ExpectMine>(&entry.expect);
  const bool lost_condition =
      mine != nullptr && intent.condition_replaced &&
      std::ranges::count(state.refused, OwnThrough{write.mutation.incarnation, mine->seq}) > 0;
  if (!write.remake && intent.patch.empty()) return !lost_condition && !state.replay->differs();
  if (!lost_condition && !state.replay->register_differs(field_path(entry.op))) return true;
  const auto document = [&](const Record* record) {
    return value_at(record, field_path(entry.op), ValueType::kRegister);
  };
  if (positions_differ(intent.patch, document(state.replay->believed()),
                       document(state.replay->actual())))
    return false;
  std::optional<Op> patched = patch_again(write, entry, state.replay->actual());
  if (!patched) return false;
  entry.op = *std::move(patched);
  if (lost_condition) entry.expect = intent.expected_unchanged ? ExpectUnchanged{} : Expect();
  if (tree::is_field(entry.key, tree::Field::kMeta) && state.replay->actual() == nullptr)
    entry.metadata[tree::kFirstMetadata] = "true";

  const Follower& follower = owner_.follower_;
  const Context& context = write.mutation.context;
  const Revision now = follower.cursor_of(entry.key).value_or(Revision());
  if (intent.follows_view && !state.hidden && context.epoch == follower.replica().cursor().epoch &&
      now > revision_seen(write.mutation, entry)) {
    entry.seen = now;
    entry.saw_absent = !follower.replica().find(entry.key) && !follower.incomplete();
  }
  return true;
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
  if (edit != entries.end() || write.remake || !write.intent.patch.empty()) {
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
