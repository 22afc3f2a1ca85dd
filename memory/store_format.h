#pragma once

// The number of the stores' format, in `meta` of each of them and in every snapshot of one.

#include <cstdint>

namespace waggle {

// Raised when an old Waggle must not touch the store any more: docs/internals/storage.md says what
// changed. Older formats from the oldest on are read, and raised when the store is opened for
// writing.
inline constexpr std::uint64_t kStoreFormat = 2;
inline constexpr std::uint64_t kOldestStoreFormat = 1;
// A coordinator's store also has an operation log. Its snapshots do not, and stay at kStoreFormat.
inline constexpr std::uint64_t kFirstLogStoreFormat = 3;
// The stores of coordinators and agents have the family of detached values, and a coordinator's has
// a WriterJournal. A snapshot has this format only if it holds a detached value.
inline constexpr std::uint64_t kDetachedStoreFormat = 5;
// Tasks have rates or ':' in their ids, or groups are paused. A coordinator's store and a shard's
// log get this format at the first use, and a snapshot has it only while such tasks or groups
// exist.
inline constexpr std::uint64_t kTaskGroupsStoreFormat = 6;
// In the same way: groups have limits or pauses that end, or schedules were added or paused.
inline constexpr std::uint64_t kSettingsStoreFormat = 7;

}  // namespace waggle
