#pragma once

// The number of a store's format. It is in the store's `meta`, in its snapshots and in each entry
// of a shard's log. A store of a newer format is refused; see rocksdb_migration.h for older ones.

#include <cstdint>

namespace waggle {

// Of coordinators, shards and agents.
inline constexpr std::uint64_t kStoreFormat = 9;
inline constexpr std::uint64_t kProviderStoreFormat = 2;

inline constexpr std::uint64_t kOldestStoreFormat = 1;
// The first formats with a coordinator's operation log, and with the family of detached values.
inline constexpr std::uint64_t kFirstLogStoreFormat = 3;
inline constexpr std::uint64_t kDetachedStoreFormat = 5;

}  // namespace waggle
