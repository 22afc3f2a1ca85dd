#pragma once

// Computes the net effect of a run of log entries. Only a key's last whole image and the
// differences after it are kept, so overwritten values are never decoded.

#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "memory/log_format.h"

namespace waggle::oplog {

class KeyReplay {
 public:
  void add(const LoggedOp& op);

  // True if the result depends on the key's record from before these operations.
  [[nodiscard]] bool needs_base() const { return !replaced_; }
  // Returns the key's final record, or null if it was removed. `superseded` receives the versions
  // that were passed on the way, oldest first.
  [[nodiscard]] Result<RecordPtr> finish(
      RecordPtr base, const std::function<void(const RecordPtr&)>& superseded = {}) const;

 private:
  bool replaced_ = false;
  std::string whole_;  // empty if the key was removed
  std::vector<std::string> differences_;
};

// Indexed by the row key in the `state` family.
using LogReplay = std::unordered_map<std::string, KeyReplay>;

void replay_entry(const SwarmId& swarm, const LogEntry& entry, LogReplay& replay);
[[nodiscard]] std::vector<LogReplay::value_type*> sorted_by_key(LogReplay& replay);

}  // namespace waggle::oplog
