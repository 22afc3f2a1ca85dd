#pragma once

// Computes the net effect of a run of log entries. Only a key's last whole image and the
// differences after it are kept, so overwritten values are never decoded.

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "memory/log/log_format.h"

namespace waggle::oplog {

class KeyReplay {
 public:
  void add(const LoggedOp& op);
  // Starts loading what the next add() overwrites into the processor's cache.
  void prefetch() const;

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

// The replays of all keys, by their row key in the `state` family.
class LogReplay {
 public:
  struct Item {
    std::string row_key;
    KeyReplay steps{};
  };

  void add(const SwarmId& swarm, const LogEntry& entry);
  [[nodiscard]] std::size_t size() const { return items_.size(); }
  // Valid until the next add().
  [[nodiscard]] std::vector<Item*> sorted_by_key();

 private:
  // Open addressing, so that the cache misses of an entry's keys can overlap.
  struct Slot {
    std::size_t hash = 0;
    Item* item = nullptr;
  };

  void reserve(std::size_t keys);
  [[nodiscard]] Item& item_of(std::string_view prefix, std::string_view key, std::size_t hash);

  std::deque<Item> items_;
  std::vector<Slot> slots_;  // a power of two, at most half full
};

}  // namespace waggle::oplog
