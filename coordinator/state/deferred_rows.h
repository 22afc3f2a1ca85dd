#pragma once

// Auxiliary rows that are not worth a disk sync of their own. They join the swarm's current or next
// synced batch, so a crash can lose them only if nothing was committed with or after them.

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/state/ledger.h"

namespace waggle::coord {

class DeferredRows {
 public:
  DeferredRows(StepContext& step, Ledger& ledger) : step_(step), ledger_(ledger) {}

  // The table's rows at the start. The caller now owns them.
  [[nodiscard]] std::vector<AuxRow> restore(AuxTable table);
  void put(AuxTable table, std::string key, std::string value);
  void erase(AuxTable table, std::string key);
  // For a row that only says something by being there.
  void mark(AuxTable table, std::string key, bool present) {
    present ? put(table, std::move(key), "1") : erase(table, std::move(key));
  }
  // The current group stores the rows even if it has no others, unless the disk is full.
  void hasten() { is_due_ = is_due_ || step_.writable(); }
  // The same, also on a full disk, where it uses the reserve for deletions.
  void force() { is_due_ = true; }
  // Call it at the end of each group. A deleted swarm loses all of its rows.
  void store();

 private:
  using Place = std::pair<AuxTable, std::string>;

  StepContext& step_;
  Ledger& ledger_;
  std::map<Place, std::string> pending_;  // empty: delete the row
  std::set<Place> stored_;
  bool is_due_ = false;
};

}  // namespace waggle::coord
