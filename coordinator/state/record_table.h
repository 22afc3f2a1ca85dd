#pragma once

// The newest record of each key, ordered by key and by version.
//
// A Record takes about 400 bytes before its value. A small register without metadata or receipts is
// therefore kept packed, and its Record is rebuilt when it is read.
//
// Reads update caches, so even const methods must be called from one thread at a time.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/collections/hashed_map.h"
#include "protocol/values/record.h"

namespace waggle {

class RecordTable {
 public:
  // 64 bytes, so that a tree node with its key takes 128.
  class Slot {
   public:
    [[nodiscard]] Revision version() const { return version_; }
    [[nodiscard]] bool live() const { return live_; }
    [[nodiscard]] bool packed() const { return bytes_ != nullptr; }

   private:
    friend RecordTable;
    std::unique_ptr<char[]> bytes_;
    Revision version_;
    std::int64_t wall_millis_ = 0;
    Hlc hlc_;
    Hash128 content_;
    std::uint32_t seq_ = 0;
    std::uint32_t handle_ = 0;    // in `writers_` if packed, otherwise in `unpacked_`
    std::uint32_t position_ = 0;  // in `by_version_`
    std::uint16_t size_ = 0;
    ContentType content_type_ = ContentType::kText;
    bool live_ : 1 = false;
    bool detach_option_ : 1 = false;  // the only metadata that a packed record can have
  };
  using Item = std::pair<const Key, Slot>;

  [[nodiscard]] const std::map<Key, Slot>& by_key() const { return slots_.ordered(); }
  [[nodiscard]] std::size_t size() const { return slots_.size(); }
  // Returns null if the key is absent.
  [[nodiscard]] const Item* find(const Key& key) const { return slots_.find(key); }
  [[nodiscard]] RecordPtr record(const Slot& slot) const;
  void prefetch(const Key& key) const { slots_.prefetch(key); }
  // Call it after prefetch() has had time to take effect.
  void prefetch_value(const Key& key) const;
  // Visits the items newer than `since`, oldest first, until `visit` returns false.
  void for_each_since(Revision since, const std::function<bool(const Item&)>& visit) const;

  struct Replaced {
    RecordPtr record;  // null if the key is new
    bool was_packed = false;
  };
  Replaced put(const Key& key, const RecordPtr& next);
  void erase(const Item& item);

  void check_invariants() const;

 private:
  // Values addressed by small numbers, which are reused.
  template <typename T>
  struct Pool {
    std::vector<T> values;
    std::vector<std::uint32_t> unused;

    std::uint32_t add(T value);
    void remove(std::uint32_t handle);
  };
  struct SharedWriter {
    AgentId agent;
    Incarnation incarnation;
    std::size_t uses = 0;
  };
  struct Versioned {
    Revision version;
    Item* item = nullptr;  // null once the key has a newer version
  };

  void store(Slot& slot, const RecordPtr& next);
  void release(bool packed, std::uint32_t handle);
  [[nodiscard]] std::uint32_t share_writer(const Writer& writer);
  void rebuild_version_order() const;

  HashedMap<Key, Slot> slots_;
  Pool<RecordPtr> unpacked_;
  Pool<SharedWriter> writers_;
  std::map<std::pair<Incarnation, AgentId>, std::uint32_t> writer_handles_;
  std::uint32_t last_writer_ = 0;
  mutable std::deque<Versioned> by_version_;
  mutable bool sorted_ = true;  // recovery adds records in the order of their keys
  // A write reads its key more than once.
  mutable const Slot* last_slot_ = nullptr;
  mutable std::shared_ptr<Record> last_record_;
};

using RecordTables = std::map<SwarmId, RecordTable>;

}  // namespace waggle
