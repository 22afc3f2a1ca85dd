#pragma once

// An ordered map that finds most keys by their hash, without walking the tree.
//
// The hash table is only a cache of tree positions, which try_emplace() fills. So it grows without
// rehashing, and colliding keys cost no more than a lookup in the tree.

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <utility>
#include <vector>

namespace waggle {

template <typename K, typename V, typename Hash = std::hash<K>>
class HashedMap {
 public:
  using Ordered = std::map<K, V>;
  using Entry = typename Ordered::value_type;

  HashedMap() = default;
  HashedMap(const HashedMap& other) : ordered_(other.ordered_) {}
  HashedMap(HashedMap&&) noexcept = default;
  HashedMap& operator=(HashedMap other) noexcept {
    ordered_.swap(other.ordered_);
    buckets_.swap(other.buckets_);
    return *this;
  }
  ~HashedMap() = default;

  [[nodiscard]] const Ordered& ordered() const { return ordered_; }
  [[nodiscard]] std::size_t size() const { return ordered_.size(); }

  // Returns null if the key is absent. An entry keeps its address until it is erased.
  [[nodiscard]] const Entry* find(const K& key) const {
    if (const Entry* entry = cached(key, Hash{}(key))) return entry;
    const auto found = ordered_.find(key);
    return found == ordered_.end() ? nullptr : &*found;
  }

  // Never walks the tree, so it may miss a key that is present.
  [[nodiscard]] const Entry* find_cached(const K& key) const { return cached(key, Hash{}(key)); }

  // Returns the key's entry, and whether it is new.
  std::pair<Entry*, bool> try_emplace(const K& key) {
    const std::size_t hash = Hash{}(key);
    if (Entry* entry = cached(key, hash)) return {entry, false};
    // The hint makes loading in order fast, and otherwise costs one comparison.
    const std::size_t before = size();
    const auto position = ordered_.try_emplace(ordered_.end(), key);
    const bool added = size() > before;
    if (size() > kLoad * buckets_.size()) buckets_.assign(std::bit_ceil(size() / kLoad + 1), {});
    Bucket& bucket = buckets_[index_of(hash)];
    std::size_t way = 0;
    while (way < kWays - 1 && bucket.tags[way] != 0) ++way;  // a full bucket reuses its last way
    bucket.tags[way] = tag_of(hash);
    bucket.entries[way] = &*position;
    return {&*position, added};
  }

  void erase(const Entry& entry) {
    if (!buckets_.empty()) {
      Bucket& bucket = buckets_[index_of(Hash{}(entry.first))];
      for (std::size_t way = 0; way < kWays; ++way)
        if (bucket.entries[way] == &entry) bucket.tags[way] = 0;
    }
    ordered_.erase(ordered_.find(entry.first));
  }
  void clear() { *this = {}; }

  // Starts loading the key's entry into the processor's cache. Calling this for a batch of keys
  // lets their cache misses overlap.
  void prefetch(const K& key) const {
    if (buckets_.empty()) return;
    const std::size_t hash = Hash{}(key);
    const Bucket& bucket = buckets_[index_of(hash)];
    std::size_t match = 0;
    for (std::size_t way = 1; way < kWays; ++way)
      match |= way * static_cast<std::size_t>(bucket.tags[way] == tag_of(hash));
    const Entry* const entry = bucket.entries[match % kWays];
    if (entry == nullptr) return;
    __builtin_prefetch(entry);
    __builtin_prefetch(reinterpret_cast<const char*>(entry + 1) - 1);
  }

 private:
  static constexpr std::size_t kWays = 7;
  static constexpr std::size_t kLoad = 4;  // the most keys per bucket, on average

  // Fills one cache line.
  struct alignas(64) Bucket {
    std::array<Entry*, kWays> entries{};
    std::array<std::uint8_t, kWays> tags{};  // 0 marks a free way
  };

  static std::uint8_t tag_of(std::size_t hash) {
    return static_cast<std::uint8_t>(hash >> (std::numeric_limits<std::size_t>::digits - 8) | 1U);
  }
  [[nodiscard]] std::size_t index_of(std::size_t hash) const {
    return hash & (buckets_.size() - 1);
  }
  [[nodiscard]] Entry* cached(const K& key, std::size_t hash) const {
    if (buckets_.empty()) return nullptr;
    const Bucket& bucket = buckets_[index_of(hash)];
    for (std::size_t way = 0; way < kWays; ++way)
      if (bucket.tags[way] == tag_of(hash) && bucket.entries[way]->first == key)
        return bucket.entries[way];
    return nullptr;
  }

  Ordered ordered_;
  std::vector<Bucket> buckets_;  // a power of two, or none
};

}  // namespace waggle
