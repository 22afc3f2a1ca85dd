#include "memory/rows/writer_journal.h"

#include <optional>
#include <utility>
#include <variant>

#include "capnp/records.h"
#include "memory/rows/stored_rows.h"
#include "protocol/writes/compact_outcomes.h"

namespace waggle {
namespace {

// No agent has an empty name.
constexpr std::string_view kJournalMark{"\0j", 2};
// Bounds the time that a checkpoint adds to its commit.
constexpr std::size_t kJournalKeysMax = 1'024;

std::string journal_key(const SwarmId& swarm, std::uint64_t number) {
  return store_keys::state(swarm, Key(kJournalMark)) + store_keys::order(number);
}

std::optional<SwarmId> swarm_of_entry(std::string_view family, std::string_view key) {
  const auto at = family == kWritersFamily ? store_keys::read_state(key) : std::nullopt;
  if (!at || !at->key.value().starts_with(kJournalMark) ||
      at->key.value().size() != kJournalMark.size() + store_keys::kOrderBytes)
    return std::nullopt;
  return at->swarm;
}

std::string stored_outcomes(const OutcomeRow& row) {
  if (row.outcomes.empty()) return {};
  std::optional<std::string> compact = encode_compact_outcomes(row.outcomes, row.followers);
  return compact ? *std::move(compact) : encode_stored(expand_runs(row.outcomes, row.followers));
}

const SwarmId* swarm_losing_history(const Row& row) {
  if (const auto* record = std::get_if<RecordRow>(&row))
    return record->purge ? &record->swarm : nullptr;
  if (const auto* swarm = std::get_if<SwarmRow>(&row))
    return swarm->deleted ? &swarm->swarm : nullptr;
  const auto* compact = std::get_if<CompactRow>(&row);
  return compact != nullptr ? &compact->swarm : nullptr;
}

}  // namespace

Status WriterJournal::restore(std::string_view family, std::string_view key,
                              std::string_view value) {
  if (family == kOutcomesFamily) stored_outcomes_.emplace(key);
  const std::optional<SwarmId> id = swarm_of_entry(family, key);
  if (!id) return {};
  Swarm& swarm = swarms_[*id];
  swarm.entries = store_keys::read_order(key.substr(key.size() - store_keys::kOrderBytes)) + 1;
  swarm.bytes += value.size();
  const Status replayed = replay(*id, value);
  return replayed ? replayed : std::unexpected(stored_rows::bad_value(key, replayed.error()));
}

Status WriterJournal::replay(const SwarmId& id, std::string_view entry) {
  Swarm& swarm = swarms_[id];
  ByteReader in("journal entry", entry);
  while (!in.at_end() && !in.failed()) {
    Changes& changes = in.number(1) == 0 ? swarm.writers : swarm.outcomes;
    std::string key = store_keys::state(id, Key()).append(in.string(in.remaining()));
    changes[std::move(key)] = in.string(in.remaining());
  }
  return in.finish();
}

Status WriterJournal::read(const Scan& scan, std::string_view family, const Visit& visit) const {
  std::map<std::string_view, std::string_view> changes;
  for (const auto& [id, swarm] : swarms_)
    for (const auto& change : family == kWritersFamily ? swarm.writers : swarm.outcomes)
      changes.insert(change);
  auto next = changes.begin();
  const auto visit_until = [&](auto end) {
    Status visited;
    for (; visited && next != end; ++next)
      if (!next->second.empty()) visited = visit(next->first, next->second);
    return visited;
  };
  const Status scanned = scan([&](std::string_view key, std::string_view value) {
    Status visited = visit_until(changes.upper_bound(key));
    if (!visited || changes.contains(key) || swarm_of_entry(family, key)) return visited;
    return visit(key, value);
  });
  return scanned ? visit_until(changes.end()) : scanned;
}

void WriterJournal::change(const SwarmId& id, std::string_view family, std::string key,
                           std::string value) {
  Swarm& swarm = swarms_[id];
  const bool is_outcome = family == kOutcomesFamily;
  swarm.entry.number(is_outcome ? 1 : 0);
  swarm.entry.string(std::string_view(key).substr(1 + id.value().size()));
  swarm.entry.string(value);
  Changes& changes = is_outcome ? swarm.outcomes : swarm.writers;
  if (is_outcome && value.empty() && !stored_outcomes_.contains(key))
    changes.erase(key);
  else
    changes.insert_or_assign(std::move(key), std::move(value));
}

void WriterJournal::add(const WriterRow& row) {
  const store_keys::WriterAt at{row.swarm, row.agent, row.incarnation};
  change(row.swarm, kWritersFamily, store_keys::writer(at), row.gone ? "" : encode_stored(row));
  if (!row.gone) return;
  const auto [begin, end] = store_keys::outcomes_of(at);
  std::set<std::string> keys(stored_outcomes_.lower_bound(begin),
                             stored_outcomes_.lower_bound(end));
  const Changes& recent = swarms_[row.swarm].outcomes;
  for (auto one = recent.lower_bound(begin); one != recent.end() && one->first < end; ++one)
    keys.insert(one->first);
  for (const std::string& key : keys) change(row.swarm, kOutcomesFamily, key, {});
}

void WriterJournal::append(const std::vector<Row>& rows, RowSink& batch) {
  for (const Row& row : rows) {
    if (const auto* writer = std::get_if<WriterRow>(&row))
      add(*writer);
    else if (const auto* done = std::get_if<OutcomeRow>(&row))
      change(done->swarm, kOutcomesFamily,
             store_keys::outcome({{done->swarm, done->agent, done->incarnation}, done->seq}),
             stored_outcomes(*done));
    else if (const SwarmId* swarm = swarm_losing_history(row))
      swarms_[*swarm].erases_history = true;
  }
  for (auto next = swarms_.begin(); next != swarms_.end();) {
    const auto current = next++;
    auto& [id, swarm] = *current;
    if (swarm.entry.view().empty() && !swarm.erases_history) continue;
    swarm.bytes += swarm.entry.view().size();
    if (swarm.erases_history || swarm.bytes >= bytes_max_ ||
        swarm.writers.size() + swarm.outcomes.size() >= kJournalKeysMax) {
      checkpoint(id, swarm, batch);
      swarms_.erase(current);
    } else {
      batch.put(kWritersFamily, journal_key(id, swarm.entries++), swarm.entry.view());
      swarm.entry.clear();
    }
  }
}

void WriterJournal::checkpoint(const SwarmId& id, Swarm& swarm, RowSink& batch) {
  if (swarm.entries > 0)
    batch.remove(kWritersFamily,
                 store_keys::Range{journal_key(id, 0), journal_key(id, swarm.entries)});
  for (const auto& [key, value] : swarm.writers)
    value.empty() ? batch.remove(kWritersFamily, key) : batch.put(kWritersFamily, key, value);
  for (const auto& [key, value] : swarm.outcomes) {
    if (!value.empty()) {
      stored_outcomes_.insert(key);
      batch.put(kOutcomesFamily, key, value);
    } else if (stored_outcomes_.erase(key) > 0) {
      batch.remove(kOutcomesFamily, key);
    }
  }
}

}  // namespace waggle
