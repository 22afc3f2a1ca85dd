#include "agent/writing/stored_write.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse_number.h"
#include "features/tasks/task.h"
#include "protocol/keys/keyspace.h"
#include "protocol/values/detached.h"
#include "protocol/writes/packed_mutations.h"
#include "resolver/overwrite.h"

namespace waggle::agent_core {
namespace {

// What a stored write takes besides its packed bytes, here and in the index of the side tables.
constexpr std::size_t kStoredWriteOverhead = 256;

std::size_t stored_bytes(const StoredWrite& write) {
  return kStoredWriteOverhead + write.packed.size();
}

}  // namespace

std::string_view to_text(Obstacle obstacle) {
  constexpr auto kTexts = std::to_array<std::string_view>({
      "",
      "it builds on other writes to its key, which are not sent with it",
      "its condition names a version that was lost",
      "a value of more than 1 MiB is not kept",
      "its key was purged",
      "it may have been applied, at least in part",
      "it would erase what was written since",
      "it was saved by an older release",
      "it has expired, or its claim has ended",
      "it was refused when it was resent",
      "an agent keeps only the writes of two days, within 64 MiB",
      "a task whose children were lost runs again, and spawns them again",
  });
  return kTexts.at(std::to_underlying(obstacle));
}

void layout(Fields& fields, StoredWrite& write) {
  fields.fixed(write.id.incarnation);
  fields.number(write.id.seq);
  fields.fixed(write.at.epoch);
  fields.number(write.at.revision);
  fields.number(write.wall_millis);
  fields.fixed(write.lost_in);
  fields.number(write.predecessors);
  fields.number(write.obstacle, Obstacle::kRunsAgain);
  fields.string(write.packed);
}

std::optional<Mutation> StoredWrite::mutation() const {
  Submit submit;
  submit.packed = packed;
  Result<std::vector<Mutation>> all = unpack_mutations(submit);
  return all && all->size() == 1 ? std::optional(std::move(all->front())) : std::nullopt;
}

void StoredWrite::set(const Mutation& mutation) {
  packed = pack_mutations({mutation});
  packed.shrink_to_fit();
}

bool StoredWrite::purge(const Purges& purges) {
  std::optional<Mutation> write = mutation();
  if (!write) return false;
  bool changed = false;
  for (Entry& entry : write->entries) {
    const auto purge = purges.find(entry.key);
    if (purge == purges.end() || purge->second < at.revision ||
        std::holds_alternative<DeleteOp>(entry.op))
      continue;
    entry = {entry.key, {}, DeleteOp{.purge = true}, {}};
    changed = true;
  }
  if (!changed) return false;
  set(*write);
  obstacle = Obstacle::kPurged;
  return true;
}

void WriteTable::restore(Step& step, AuxTable table,
                         const std::function<void(std::uint64_t, StoredWrite)>& load) {
  step.tables().restore<StoredWrite>(table, [&](const std::string& key, StoredWrite write) {
    const std::optional<std::uint64_t> number = parse_number<std::uint64_t>(key);
    if (number) load(*number, std::move(write));
    return number.has_value();
  });
}

void WriteTable::load(std::uint64_t number, StoredWrite write) {
  const auto [slot, added] = writes_.try_emplace(number);
  if (!added) bytes_ -= stored_bytes(slot->second);
  slot->second = std::move(write);
  bytes_ += stored_bytes(slot->second);
}

void WriteTable::put(std::uint64_t number, StoredWrite write) {
  if (step_.options().stored)
    step_.tables().put(table_, std::to_string(number), encode_fields(write));
  load(number, std::move(write));
}

StoredWrite WriteTable::take(std::uint64_t number) {
  if (step_.options().stored) step_.tables().erase(table_, std::to_string(number));
  StoredWrite write = std::move(writes_.extract(number).mapped());
  bytes_ -= stored_bytes(write);
  return write;
}

void WriteTable::purge(const Purges& purges) {
  for (const auto& [number, write] : writes_) {
    if (purges.size() == 1 && !write.packed.contains(purges.begin()->first.value())) continue;
    if (StoredWrite purged = write; purged.purge(purges)) put(number, std::move(purged));
  }
}

bool needs_predecessors(const Mutation& write) {
  return std::ranges::any_of(write.entries, [&](const Entry& entry) {
    return (is_edit(entry.op) && write.kind != MutationKind::kAppend) ||
           std::holds_alternative<ExpectMine>(entry.expect);
  });
}

Obstacle own_obstacle(const Mutation& write) {
  if (write.kind == MutationKind::kWithdrawn) return Obstacle::kPositions;
  for (const Entry& entry : write.entries) {
    if (task_write_of(entry) == TaskWrite::kSpawn) return Obstacle::kRunsAgain;
    if (puts_stub(entry)) return Obstacle::kLargeValue;
    if (is_purge(entry.op) || std::holds_alternative<ClearOp>(entry.op)) return Obstacle::kErases;
  }
  return Obstacle::kNone;
}

Cursor newest_base(const Mutation& write) {
  Cursor newest{write.context.epoch, std::max(write.context.seen, write.context.heard)};
  for (const Entry& entry : write.entries) {
    newest.revision =
        std::max({newest.revision, revision_seen(write, entry), entry.base.counted_at()});
    for (const Dependency& one : entry.dependencies)
      newest.revision = std::max(newest.revision, one.version);
    // The condition of a message only keeps it from being stored as an ordinary key.
    if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
        expected != nullptr && !is_own_key(entry.key.value()))
      newest.revision = std::max(newest.revision, expected->version);
  }
  return newest;
}

Obstacle rebase(Mutation& write, const Cursor& shared) {
  const auto is_lost = [&](Revision version) { return version > shared.revision; };
  Obstacle obstacle = Obstacle::kNone;
  write.context.epoch = shared.epoch;
  write.context.seen = std::min(write.context.seen, shared.revision);
  write.context.heard = {};
  for (Entry& entry : write.entries) {
    entry.seen = std::min(entry.seen, shared.revision);
    BaseDetails& base = entry.base;
    if (base.given) base.given = std::min(*base.given, shared.revision);
    if (is_lost(base.counted_at()) || std::holds_alternative<BaseDetails::Overwrite>(base.subject))
      base.subject = {};
    base.online = false;
    const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
    if ((expected != nullptr && is_lost(expected->version) && !is_own_key(entry.key.value())) ||
        std::ranges::any_of(entry.dependencies, is_lost, &Dependency::version))
      obstacle = Obstacle::kCondition;
  }
  return obstacle;
}

}  // namespace waggle::agent_core
