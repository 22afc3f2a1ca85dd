#pragma once

// A hash table from names to values that keep their address. Cache misses dominate the cost of
// updating a large fleet. Unlike std::unordered_map, this table needs only two for a lookup, and
// can overlap those of a whole batch. It uses linear probing and is at most half full.

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace waggle::presence {

template <typename T>
class NameTable {
 public:
  using Entry = std::pair<const std::string, T>;

  [[nodiscard]] std::size_t size() const { return size_; }

  // Null if the name is absent.
  [[nodiscard]] T* find(const std::string& name) const {
    Entry* entry = slots_[locate(name, hash_of(name))].entry.get();
    return entry != nullptr ? &entry->second : nullptr;
  }

  // Returns the entry, and whether it was added.
  std::pair<Entry*, bool> try_emplace(const std::string& name) {
    if (2 * size_ >= slots_.size()) grow();
    const std::size_t hash = hash_of(name);
    Slot& slot = slots_[locate(name, hash)];
    if (slot.entry) return {slot.entry.get(), false};
    slot = {hash, std::make_unique<Entry>(name, T{})};
    ++size_;
    return {slot.entry.get(), true};
  }

  // Returns the removed entry, or null.
  std::unique_ptr<Entry> erase(const std::string& name) {
    std::size_t hole = locate(name, hash_of(name));
    std::unique_ptr<Entry> removed = std::move(slots_[hole].entry);
    if (!removed) return nullptr;
    --size_;
    // Move back the entries whose search would otherwise stop at the hole.
    for (std::size_t next = wrap(hole + 1); slots_[next].entry; next = wrap(next + 1)) {
      if (wrap(next - slots_[next].hash) < wrap(next - hole)) continue;
      slots_[hole] = std::move(slots_[next]);
      hole = next;
    }
    return removed;
  }

  // A snapshot in no particular order, so the caller may erase while it iterates.
  [[nodiscard]] std::vector<Entry*> entries() const {
    std::vector<Entry*> all;
    all.reserve(size_);
    for (const Slot& slot : slots_)
      if (slot.entry) all.push_back(slot.entry.get());
    return all;
  }

  // Starts loading the entries named by `name_of(item)` into the processor's cache.
  template <typename Items, typename NameOf>
  void prefetch(const Items& items, const NameOf& name_of) const {
    constexpr std::size_t kCacheLine = 64;
    if (items.size() < 2) return;
    std::vector<std::size_t> hashes;
    hashes.reserve(items.size());
    for (const auto& item : items) hashes.push_back(hash_of(name_of(item)));
    for (const std::size_t hash : hashes) __builtin_prefetch(&slots_[wrap(hash)]);
    for (const std::size_t hash : hashes) {
      std::size_t index = wrap(hash);
      while (slots_[index].entry && slots_[index].hash != hash) index = wrap(index + 1);
      const auto* bytes = reinterpret_cast<const char*>(slots_[index].entry.get());
      if (bytes == nullptr) continue;
      for (std::size_t offset = 0; offset < sizeof(Entry); offset += kCacheLine)
        __builtin_prefetch(bytes + offset);
      __builtin_prefetch(bytes + sizeof(Entry) - 1);
    }
  }

 private:
  struct Slot {
    std::size_t hash = 0;
    std::unique_ptr<Entry> entry;
  };

  static std::size_t hash_of(const std::string& name) { return std::hash<std::string>{}(name); }
  [[nodiscard]] std::size_t wrap(std::size_t index) const { return index & (slots_.size() - 1); }

  // The slot that holds the name, or the empty one where it belongs.
  [[nodiscard]] std::size_t locate(const std::string& name, std::size_t hash) const {
    for (std::size_t index = wrap(hash);; index = wrap(index + 1)) {
      const Slot& slot = slots_[index];
      if (!slot.entry || (slot.hash == hash && slot.entry->first == name)) return index;
    }
  }

  void grow() {
    for (Slot& slot : std::exchange(slots_, std::vector<Slot>(2 * slots_.size()))) {
      if (!slot.entry) continue;
      const std::size_t index = locate(slot.entry->first, slot.hash);
      slots_[index] = std::move(slot);
    }
  }

  std::vector<Slot> slots_ = std::vector<Slot>(8);  // a power of two
  std::size_t size_ = 0;
};

}  // namespace waggle::presence
