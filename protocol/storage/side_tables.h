#pragma once

// Stored state of a coordinator or an agent that, unlike a record, has no revision or history and
// is not sent to replicas. Each table is a row of kSideTables, and other code tests its traits,
// never its id. One component owns a table: it has the layout() of the values, and evicts at the
// bound.
//
// These hold for every table:
// - Snapshots, takeovers and moves include it. Deleting the swarm erases it.
// - A row that cannot be read at the start is counted and kept, since a later release may have
//   written it.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "protocol/storage/row.h"

namespace waggle {

struct SideTable {
  // When a change is stored. On a full disk, it uses the reserve for deletions. Once that is used
  // up too, only kSynced changes go on.
  enum class Write : std::uint8_t {
    kUnsynced,  // with its group, without forcing a sync
    kSynced,    // with its group
    kDeferred,  // with the next synced group, so a crash loses it only if nothing came after it
  };
  enum Trait : std::uint8_t {
    kOfAgent = 1,
    kErasedByClear = 2,
    kPrunedByClear = 4,  // its owner erases the rows that are not in use
    kHoldsValues = 8,    // its owner erases a key's rows when it is purged or leaves the replica
    kKeptWhileReadOnly = 16,  // its changes wait in memory until the store can be written
  };

  AuxTable id;
  Write write;
  std::uint8_t traits = 0;
  // The bounds, or 0 if the comment on its row names another.
  std::size_t entries = 0;
  std::size_t bytes = 0;
  const char* unreadable = "unreadable_side_rows";  // the counter

  [[nodiscard]] constexpr bool has(Trait trait) const { return (traits & trait) != 0; }
};

inline constexpr auto kSideTables = [] {
  using enum AuxTable;
  using enum SideTable::Write;
  using enum SideTable::Trait;
  constexpr std::size_t kMiB = std::size_t{1} << 20;
  return std::to_array<SideTable>({
      // Evicts the longest idle tenth. Connected members always fit, or a restart would shrink
      // the roster.
      {kMembers, kSynced, kPrunedByClear | kKeptWhileReadOnly, limits::kMailboxes, 0,
       "unreadable_member_rows"},
      // Evicts the oldest period, whose cursors then get the whole state.
      {kReadRules, kDeferred, 0, 256, kMiB},
      // One for each unacknowledged message.
      {kDeliveries, kUnsynced, kErasedByClear},
      // Evicts the longest idle upload.
      {kUploads, kSynced, kErasedByClear | kHoldsValues, 1'024},
      // Evicts those of connected members first, but absent ones keep at most half.
      {kSpentOffers, kDeferred, 0, 0, 64 * kMiB, "unreadable_round_rows"},
      // Evicts the oldest quarter, and notes that it did.
      {kLastOffers, kDeferred, kErasedByClear, 2'000'000, 0, "unreadable_round_rows"},
      // Evicts the oldest quarter.
      {kEarlyDecisions, kDeferred, 0, 0, 64 * kMiB, "unreadable_round_rows"},
      // The bound is for all swarms. Evicts those whose callers have had the most reports since.
      {kRoundReports, kDeferred, 0, 0, 32 * kMiB, "unreadable_round_rows"},
      // Refuses further private entities and WGS84 spaces.
      {kPresenceMarkers, kDeferred, kErasedByClear, 2'000'000},
      // Further entities share one row for their owner.
      {kBlockedEntities, kDeferred, kErasedByClear, limits::kBlockedEntities},
      // Further spaces share one row.
      {kTrailGaps, kDeferred, 0, 4'096},
      // One for each rate of a group, until its window has passed.
      {kTaskStarts, kDeferred},
      // Until the next start.
      {kMigratedRecords, kDeferred, kErasedByClear},
      {kLaterPurges, kSynced, kErasedByClear},
      {kLaterPrivacy, kSynced, kErasedByClear},
      // One row.
      {kRestores, kSynced, 0, 1},
      // Evicts the oldest quarter.
      {kResendGuard, kSynced, 0, 1'000'000},
      // Evicts the longest idle, first among those that are not stored, and notes that it did.
      {kRemoteOutboxes, kSynced, 0, 100'000},
      // One for each added schedule.
      {kSchedules, kDeferred, kErasedByClear},
      // The bound is for absent keys. Merges the older half of them into one row.
      {kEphemeralWriters, kDeferred, 0, 100'000},
      // Evicts the less recently used half.
      {kReports, kUnsynced, kOfAgent, 2 * limits::kOffersPerAgent, 2 * limits::kOfferBytes},
      // Evicts the oldest, with a warning.
      {kRefusedWork, kSynced, kOfAgent, 10'000, 64 * kMiB},
      // One for each of those. The bound is for the lost writes, and evicts the oldest likewise.
      {kResendable, kSynced, kOfAgent | kHoldsValues, 0, 128 * kMiB},
      // Evicts the oldest, and notes that it did. A row replaces that of the outbox in one batch.
      {kAcknowledged, kUnsynced, kOfAgent | kHoldsValues, 0, 64 * kMiB},
      // Merges the older half into one row.
      {kReceivedVersions, kUnsynced, kOfAgent, 0, 4 * kMiB},
      // One row each.
      {kSignatures, kUnsynced, kOfAgent, 1},
      {kClockOffset, kUnsynced, kOfAgent, 1},
      // The bound is for deleted keys. Replaces all rows with a clear and the replica's keys.
      {kChangeBacklog, kUnsynced, kOfAgent, 100'000},
      // Evicts the least recently used.
      {kCachedValues, kUnsynced, kOfAgent | kErasedByClear | kHoldsValues, 0, 32 * kMiB},
  });
}();

// A later release's table has no traits.
[[nodiscard]] constexpr SideTable side_table(AuxTable id) {
  const auto* const table = std::ranges::find(kSideTables, id, &SideTable::id);
  return table != kSideTables.end() ? *table : SideTable{id, SideTable::Write::kDeferred};
}

// A change of a record that a store's migration leaves to the coordinator, which alone can give it
// a revision and send it to the replicas.
struct MigratedRecord {
  Revision version;  // another version is left alone
  // Replaces the metadata. If it is empty, the key is deleted.
  std::vector<std::pair<std::string, std::string>> metadata{};

  friend void layout(Fields& fields, MigratedRecord& row) {
    fields.number(row.version);
    fields.list(row.metadata, SIZE_MAX, [&](auto& pair) {
      fields.string(pair.first);
      fields.string(pair.second);
    });
  }
};

// False if the rows are only those of unsynced side tables.
[[nodiscard]] bool needs_sync(const std::vector<Row>& rows);

// The side tables of one swarm in a coordinator, or of one agent.
class SideTables {
 public:
  struct Disk {
    bool writable = true;
    bool may_delete = true;
  };

  SideTables(SwarmId swarm, std::function<void(const char* counter)> count)
      : swarm_(std::move(swarm)), count_(std::move(count)) {}

  // Keeps a stored row until its owner restores it.
  void load(AuxRow row);
  // Calls `take(key, value)` for each loaded row, in the order of keys. It returns false for a row
  // that it cannot read.
  void restore_bytes(AuxTable table,
                     const std::function<bool(const std::string&, std::string)>& take);
  // The same, with values decoded by their layout.
  template <typename Value>
  void restore(AuxTable table, const auto& take, const auto&... context) {
    restore_bytes(table, [&](const std::string& key, const std::string& bytes) {
      Result<Value> value = decode_fields<Value>(bytes, context...);
      return value && take(key, *std::move(value));
    });
  }

  // REQUIRES: the value is not empty.
  void put(AuxTable table, std::string key, std::string value);
  void erase(AuxTable table, std::string key);
  // Erases the tables with this trait, or all for 0.
  void erase_tables(std::uint8_t trait = 0);

  // The current group stores the deferred changes even if it has no others, unless the disk is
  // full.
  void hasten() { hastened_ = true; }
  // The same, also on a full disk.
  void force() { forced_ = true; }
  // Adds the changes that are due to the group's rows. Returns true if one is of a synced table.
  bool store(std::vector<Row>& rows, Disk disk);

 private:
  using Place = std::pair<AuxTable, std::string>;
  using Rows = std::map<Place, std::string>;

  [[nodiscard]] Rows& pending(SideTable::Write write) {
    return pending_.at(std::to_underlying(write));
  }
  void store(SideTable::Write write, std::vector<Row>& rows);

  SwarmId swarm_;
  std::function<void(const char*)> count_;
  Rows stored_;                  // a value is kept only until it is restored
  std::array<Rows, 3> pending_;  // an empty value erases the row
  bool hastened_ = false;
  bool forced_ = false;
};

}  // namespace waggle
