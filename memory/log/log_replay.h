#pragma once

// Computes the net effect of a run of log entries. Only a key's last whole image and the
// differences after it are kept, so overwritten values are never decoded.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "memory/log/log_format.h"

namespace waggle::oplog {

// Recovery holds one for each key of the log, so it is no larger than the key's place in memory.
class KeyReplay {
 public:
  // The key's row key in the `state` family is `prefix` followed by `key`.
  KeyReplay(std::string_view prefix, std::string_view key, std::size_t image_bytes);

  void add(const LoggedOp& op);
  // Starts loading what the next add() compares and overwrites into the processor's cache.
  void prefetch() const;

  [[nodiscard]] std::string_view row_key() const { return {bytes_.data(), key_size_}; }
  // True if the result depends on the key's record from before these operations.
  [[nodiscard]] bool needs_base() const { return !replaced_; }
  // Returns the key's final record, or null if it was removed. `superseded` receives the versions
  // that were passed on the way, oldest first.
  [[nodiscard]] Result<RecordPtr> finish(
      RecordPtr base, const std::function<void(const RecordPtr&)>& superseded = {}) const;
  // Frees the images. From then on it stands for a removal.
  void release() { replace({}); }

 private:
  void replace(std::string_view image);

  std::string bytes_;  // the row key, then the last whole image unless the key was removed
  std::unique_ptr<std::vector<std::string>> differences_;
  std::uint32_t key_size_;
  bool replaced_ = false;
};

// The replays of all keys.
class LogReplay {
 public:
  void add(const SwarmId& swarm, const LogEntry& entry);
  [[nodiscard]] std::size_t size() const { return items_.size(); }
  // Valid until the next add().
  [[nodiscard]] std::vector<KeyReplay*> sorted_by_key();
  // Returns null if the key has no operations. `prefix` is the part of the row key before `key`.
  [[nodiscard]] KeyReplay* find(std::string_view prefix, std::string_view key);
  // Passes the items to `take` until it fails. Frees them in the order of their allocation, so that
  // `take` can reuse the memory.
  [[nodiscard]] Status drain(const std::function<Status(KeyReplay&)>& take);

 private:
  // Open addressing, so that the cache misses of an entry's keys can overlap.
  struct Slot {
    std::uint32_t hash = 0;
    std::uint32_t number = 0;  // the position in `items_` plus one; 0 if the slot is empty
  };

  void reserve(std::size_t keys);
  // The key's slot, or the empty one where it belongs.
  [[nodiscard]] Slot& slot_of(std::string_view prefix, std::string_view key, std::uint32_t hash);

  std::deque<KeyReplay> items_;
  std::vector<Slot> slots_;  // a power of two, at most half full
};

}  // namespace waggle::oplog
