#pragma once

// Finds the last logged amendment of a version, which holds the final shares of its counters. It
// can lie anywhere after the version, so the log is read once and the positions are remembered.
// The index has fewer entries than the log, and must be dropped after a checkpoint.

#include <map>
#include <optional>
#include <utility>

#include "memory/log/rocksdb_log.h"

namespace waggle::oplog {

class AmendmentIndex {
 public:
  // Returns the record as it was last amended. Always pass the log of the same swarm.
  [[nodiscard]] Result<RecordPtr> apply(const SwarmLog& log, const Key& key,
                                        const RecordPtr& record);

 private:
  // Indexes the entries from the one that holds `version` to the end of the log.
  [[nodiscard]] Status cover(const SwarmLog& log, Revision version);
  [[nodiscard]] Status add(const SwarmLog& log, const LogPosition& end, const LogEntry& entry);

  std::optional<Revision> from_;  // the entries that reach this revision are indexed,
  LogPosition through_;           // up to here
  std::map<std::pair<Revision, Key>, LogPosition> entries_;
};

}  // namespace waggle::oplog
