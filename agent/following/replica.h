#pragma once

// What an agent holds of the swarm: the committed state at one cursor, its digest, and the overlay
// of its own writes that the cursor does not reflect yet.
//
//   view = committed state at the cursor + own writes not yet reflected in it, applied again
//
// That one rule gives offline work, reads of one's own writes, and reconciliation: when the cursor
// moves, the overlay is applied to what is there now.
//
// Tombstones are not kept: the coordinator's floor says from where it can still name deletions.

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/collections/hashed_map.h"
#include "base/hash.h"
#include "base/ids.h"
#include "protocol/values/record.h"

namespace waggle {

class Replica {
 public:
  // Recovery.
  void restore(const Key& key, RecordPtr record);
  void restore(const Cursor& cursor) { cursor_ = cursor; }

  [[nodiscard]] const Cursor& cursor() const { return cursor_; }
  [[nodiscard]] bool holds_state() const { return static_cast<bool>(cursor_.epoch); }
  [[nodiscard]] const Hash128& digest() const { return digest_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] std::uint64_t keys() const { return records_.size(); }
  // Null: absent.
  [[nodiscard]] RecordPtr find(const Key& key) const;
  // What a record adds to the sums is kept with it: a change then costs its own hash only.
  class Held {
   public:
    [[nodiscard]] const RecordPtr& record() const;

    Hash128 part;
    std::size_t bytes = 0;

   private:
    friend Replica;
    // A Record takes about 400 bytes before its value, so a restored plain register stays packed
    // until it is first read. Exactly one of these is set.
    mutable RecordPtr record_;
    mutable std::vector<char> packed_;
  };
  [[nodiscard]] const std::map<Key, Held>& records() const { return records_.ordered(); }
  // Speeds up an apply() that follows soon.
  void prefetch(const Key& key) const { records_.prefetch(key); }

  // Sets one key; a tombstone removes it.
  void apply(const Change& change);
  // Everything is gone.
  void clear();
  // Moves the cursor. REQUIRES: all changes up to it were applied.
  void advance(const Cursor& cursor) { cursor_ = cursor; }
  // The durability of the store that the state came from; kNone if that is unknown.
  [[nodiscard]] Level source_level() const { return source_level_; }
  void set_source_level(Level level) { source_level_ = level; }

  // Recomputes the digest. Costly: for tests and the simulator.
  // The cursor of a partial replica is only that of its slowest subscription.
  void check_invariants(bool partial = false) const;

 private:
  // Makes the sums count the record instead of the key's previous one.
  Held& count(const Key& key, const Record& record);

  Cursor cursor_;
  Level source_level_ = Level::kNone;
  HashedMap<Key, Held> records_;
  Hash128 digest_;
  std::uint64_t bytes_ = 0;
};

}  // namespace waggle
