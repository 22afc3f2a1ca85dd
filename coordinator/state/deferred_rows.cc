#include "coordinator/state/deferred_rows.h"

namespace waggle::coord {

std::vector<AuxRow> DeferredRows::restore(AuxTable table) {
  std::vector<AuxRow> rows = ledger_.take_restored(table);
  for (const AuxRow& row : rows) stored_.emplace(table, row.key);
  return rows;
}

void DeferredRows::put(AuxTable table, std::string key, std::string value) {
  pending_[{table, std::move(key)}] = std::move(value);
}

void DeferredRows::erase(AuxTable table, std::string key) {
  const Place place{table, std::move(key)};
  pending_.erase(place);
  if (stored_.contains(place)) pending_.try_emplace(place);
}

void DeferredRows::store() {
  if (ledger_.state().row().deleted) {
    pending_.clear();
    for (const Place& place : stored_) pending_.try_emplace(place);
  }
  if ((!std::exchange(is_due_, false) && !step_.needs_sync()) || !step_.may_delete()) return;
  for (auto& [place, value] : pending_) {
    if (value.empty())
      stored_.erase(place);
    else
      stored_.insert(place);
    step_.rows().emplace_back(AuxRow{ledger_.id(), place.first, place.second, std::move(value)});
  }
  pending_.clear();
}

}  // namespace waggle::coord
