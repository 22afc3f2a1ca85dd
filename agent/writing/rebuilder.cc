#include "agent/writing/rebuilder.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/key_replay.h"
#include "protocol/shape.h"
#include "protocol/tree_keys.h"
#include "resolver/own_view.h"
#include "resolver/returned_value.h"
#include "resolver/update.h"
#include "tree/rules.h"

namespace waggle::agent_core {
namespace {

// Each refusal rebuilds all writes behind it. A long queue with many refusals is handed back once
// it has cost about this many rebuilds.
constexpr std::size_t kRebuildsOfQueueMax = std::size_t{1} << 20;
constexpr std::size_t kDoubtfulKeysMax = 65'536;

bool has_positions(const Mutation& mutation, const Entry& entry) {
  return mutation.kind != MutationKind::kAppend && is_edit(entry.op);
}

bool is_computed(const Mutation& mutation, const Entry& entry) {
  return mutation.kind == MutationKind::kComputed &&
         std::holds_alternative<PutOp>(op_at_path(entry.op));
}

bool is_rebuildable(const Pending& write) {
  const Mutation& mutation = write.mutation;
  return !write.answered && !write.void_write() &&
         std::ranges::any_of(mutation.entries, [&](const Entry& entry) {
           return has_positions(mutation, entry) || is_computed(mutation, entry);
         });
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
  explicit Pass(Rebuilder& owner) : owner_(owner) {}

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
  };

  KeyState& track(const Key& key, const Pending& refused);
  void refuse(const Refusal& refusal);
  void keep(Pending& write);
  [[nodiscard]] bool rebuild(const Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] bool rebuild_patch(const Pending& write, Entry& entry, KeyState& state);
  [[nodiscard]] bool in_replica(const Pending& write, const Key& key) const {
    return write.decided_at && write.decided_at <= owner_.follower_.cursor_of(key);
  }
  [[nodiscard]] Author author(const Mutation& mutation, const Entry& entry) const {
    return own_author(owner_.step_.options().agent, mutation, entry);
  }

  Rebuilder& owner_;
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
  for (const auto& [key, state] : keys_) {
    if (state.prefix.unlimited()) continue;
    std::map<Key, Doubt>& doubts = owner_.doubts_;
    if (doubts.size() >= kDoubtfulKeysMax && !doubts.contains(key)) doubts.erase(doubts.begin());
    doubts[key].since = newest_;
    doubts[key].prefix.exclude(state.prefix);
  }
}

Rebuilder::Pass::KeyState& Rebuilder::Pass::track(const Key& key, const Pending& refused) {
  const auto [slot, fresh] = keys_.try_emplace(key);
  KeyState& state = slot->second;
  // An older coordinator may have applied the later writes already.
  if (!fresh || owner_.link_.lacks(kFeatureRebuilding)) return state;
  Outbox& outbox = owner_.outbox_;
  const Outbox::Place place = outbox.place_of(refused);
  std::vector<Pending*> writes = outbox.writes_of(key);
  while (!writes.empty() && !is_rebuildable(*writes.back())) writes.pop_back();
  if (writes.empty() || outbox.place_of(*writes.back()) <= place) return state;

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
    if (state.replay) state.replay->refuse(entry.op, author(mutation, entry));
  }
}

void Rebuilder::Pass::keep(Pending& write) {
  Mutation& mutation = write.mutation;
  std::vector<Entry> rebuilt = mutation.entries;
  bool possible = true;
  for (Entry& entry : rebuilt) {
    const auto state = keys_.find(entry.key);
    if (possible && !write.answered && state != keys_.end() && state->second.replay)
      possible = rebuild(write, entry, state->second);
  }
  const bool changed = !possible || rebuilt != mutation.entries;
  if (changed && (!possible || !check_entries(rebuilt))) {
    refuse({&write, newest_, false, {}});
    mutation.kind = MutationKind::kWithdrawn;
    owner_.step_.count("writes_withdrawn");
  } else {
    for (std::size_t i = 0; i < rebuilt.size(); ++i) {
      const Entry& written = mutation.entries[i];
      const auto found = keys_.find(written.key);
      if (found == keys_.end() || !found->second.replay) continue;
      KeyState& state = found->second;
      const bool decided = in_replica(write, written.key);
      // Behind a refused edit or removal, the coordinator has committed no other.
      if (decided && moves_positions(written.op) && !state.moved) {
        if (!write.answered) state.replay->lose_positions();
        continue;
      }
      state.replay->apply(written.op, rebuilt[i].op, author(mutation, written));
      if (!decided && register_in(written.op) &&
          revision_seen(mutation, rebuilt[i]) < owner_.follower_.cursor_of(written.key))
        state.hidden = true;
      if (mutation.kind == MutationKind::kAppend) continue;
      if (state.prefix.contains(written.op))
        state.prefix.include(written.op);
      else
        state.prefix.exclude(written.op);
    }
    if (!changed) return;
    mutation.entries = std::move(rebuilt);
    mutation.hlc = owner_.step_.timestamp();
    ++write.rebuilds;
    owner_.step_.count("writes_rebuilt");
  }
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
  if (translated) entry.op = *std::move(translated);
  return translated.has_value();
}

bool Rebuilder::Pass::rebuild_patch(const Pending& write, Entry& entry, KeyState& state) {
  const Intent& intent = write.intent;
  const auto* mine = std::get_if<ExpectMine>(&entry.expect);
  const bool lost_condition =
      mine != nullptr && intent.condition_replaced &&
      std::ranges::count(state.refused, OwnThrough{write.mutation.incarnation, mine->seq}) > 0;
  if (!write.remake && intent.patch.empty()) return !lost_condition && !state.replay->differs();
  if (!lost_condition && !state.replay->register_differs(field_path(entry.op))) return true;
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

bool Rebuilder::has_dependents(const Pending& write) const {
  const Outbox::Place place = outbox_.place_of(write);
  return std::ranges::any_of(write.mutation.entries, [&](const Entry& entry) {
    return std::ranges::any_of(outbox_.writes_of(entry.key), [&](const Pending* other) {
      return is_rebuildable(*other) && outbox_.place_of(*other) > place;
    });
  });
}

void Rebuilder::note(Pending& write, const Outcome& outcome) {
  if (outcome.code == Code::kCommitted || outcome.code == Code::kDuplicate ||
      write.intent.superseded || write.mutation.kind == MutationKind::kWithdrawn)
    return;
  const bool no_effect =
      outcome.reason == Reason::kOutOfRange || outcome.reason == Reason::kTypeMismatch;
  refusals_.push_back(
      {&write, outcome.revision, outcome.code == Code::kUnknown, no_effect ? outcome.key : Key()});
}

void Rebuilder::rebuild() {
  if (!refusals_.empty()) Pass(*this).run(std::exchange(refusals_, {}));
}

Status Rebuilder::check_positions(const std::vector<Entry>& entries) {
  if (doubts_.empty()) return {};
  const auto doubtful = std::ranges::find_if(entries, [this](const Entry& entry) {
    const auto doubt = doubts_.find(entry.key);
    return doubt != doubts_.end() && !doubt->second.prefix.contains(entry.op);
  });
  for (const Entry& entry : entries) {
    const auto doubt = doubts_.find(entry.key);
    if (doubt == doubts_.end()) continue;
    CommonPrefix& prefix = doubt->second.prefix;
    if (doubtful == entries.end())
      prefix.include(entry.op);
    else
      prefix.exclude(entry.op);
    if (prefix.unlimited()) doubts_.erase(doubt);
  }
  if (doubtful == entries.end()) return {};
  return failed(Code::kConflict,
                fmt::format("an earlier write to '{}' was refused, and the positions of this edit "
                            "may count on it; read the key and edit it again",
                            doubtful->key.value()));
}

void Rebuilder::on_received(const Key& key, Revision at) {
  if (const auto doubt = doubts_.find(key); doubt != doubts_.end() && at > doubt->second.since)
    doubts_.erase(doubt);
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
