#include "protocol/storage/side_tables.h"

#include <variant>

namespace waggle {

bool needs_sync(const std::vector<Row>& rows) {
  return std::ranges::any_of(rows, [](const Row& row) {
    const auto* aux = std::get_if<AuxRow>(&row);
    return aux == nullptr || side_table(aux->table).write != SideTable::Write::kUnsynced;
  });
}

void SideTables::load(AuxRow row) {
  stored_[{row.table, std::move(row.key)}] = std::move(row.value);
}

void SideTables::restore_bytes(AuxTable table,
                               const std::function<bool(const std::string&, std::string)>& take) {
  for (auto row = stored_.lower_bound({table, {}});
       row != stored_.end() && row->first.first == table; ++row)
    if (!row->second.empty() && !take(row->first.second, std::exchange(row->second, {})))
      count_(side_table(table).unreadable);
}

void SideTables::put(AuxTable table, std::string key, std::string value) {
  pending(side_table(table).write)[{table, std::move(key)}] = std::move(value);
}

void SideTables::erase(AuxTable table, std::string key) {
  const Place place{table, std::move(key)};
  Rows& changes = pending(side_table(table).write);
  changes.erase(place);
  if (const auto row = stored_.find(place); row != stored_.end()) {
    row->second.clear();
    changes.try_emplace(place);
  }
}

void SideTables::erase_tables(std::uint8_t trait) {
  const auto is_chosen = [trait](const Rows::value_type& row) {
    return (side_table(row.first.first).traits & trait) == trait;
  };
  for (Rows& changes : pending_) std::erase_if(changes, is_chosen);
  for (const auto& row : stored_)
    if (is_chosen(row)) erase(row.first.first, row.first.second);
}

bool SideTables::store(std::vector<Row>& rows, Disk disk) {
  using enum SideTable::Write;
  const bool synced = !pending(kSynced).empty();
  const bool is_due = forced_ || (hastened_ && disk.writable);
  hastened_ = forced_ = false;
  store(kSynced, rows);
  if (!disk.may_delete) return synced;
  store(kUnsynced, rows);
  if (!pending(kDeferred).empty() && (is_due || needs_sync(rows))) store(kDeferred, rows);
  return synced;
}

void SideTables::store(SideTable::Write write, std::vector<Row>& rows) {
  for (auto& [place, value] : pending(write)) {
    if (value.empty())
      stored_.erase(place);
    else
      stored_.try_emplace(place);
    rows.emplace_back(AuxRow{swarm_, place.first, place.second, std::move(value)});
  }
  pending(write).clear();
}

}  // namespace waggle
