#pragma once

// The committed state of one swarm, in memory, with the index by revision that makes a delta cost
// what changed and not what is there.
//
//   records   key -> newest record, tombstones included
//   floor     the oldest revision from which a delta can be served
//
// Invariants: the digest is the sum of digest_part over the live records. A tombstone is at or
// below the floor only if it holds a counter's shares, which tell old work from new.

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "base/hash.h"
#include "base/ids.h"
#include "base/key_scan.h"
#include "coordinator/state/earlier_versions.h"
#include "coordinator/state/record_table.h"
#include "protocol/storage/row.h"
#include "protocol/values/record.h"
#include "resolver/policy.h"

namespace waggle {

class SwarmState {
 public:
  explicit SwarmState(SwarmRow row);

  // Recovery: the stored records. Returns their latest timestamp.
  Hlc restore(RecordTable records);
  // Recovery: a record that was replaced since. Call in the order of versions.
  void restore_earlier(const Key& key, RecordPtr record) { earlier_.add(key, std::move(record)); }

  [[nodiscard]] const SwarmRow& row() const { return row_; }
  [[nodiscard]] SwarmRow& row() { return row_; }
  // The row as it is stored: with the digest of the present state.
  [[nodiscard]] SwarmRow stored_row() const;
  [[nodiscard]] const SwarmId& id() const { return row_.swarm; }
  [[nodiscard]] Revision head() const { return row_.head; }
  [[nodiscard]] Revision floor() const { return row_.floor; }
  [[nodiscard]] const Hash128& digest() const { return digest_; }
  [[nodiscard]] std::uint64_t live_keys() const {
    return records_.size() - tombstones_.size() - old_counters_.size();
  }
  // Those above the floor.
  [[nodiscard]] std::uint64_t tombstones() const { return tombstones_.size(); }
  // Those of them whose keyspace is not counted, such as mail.
  [[nodiscard]] std::uint64_t uncounted_tombstones() const { return uncounted_tombstones_.size(); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // Of the records' detached values, which bytes() counts only as stubs.
  [[nodiscard]] std::uint64_t detached_bytes() const { return detached_bytes_; }

  // From now on it is known how many live keys each agent wrote last, clients as one; what the
  // coordinator keeps for itself apart. Else nobody pays for it.
  void count_owners();
  // REQUIRES: they are counted.
  [[nodiscard]] std::uint64_t owned_by(const AgentId& agent) const;

  // When the time to live of a key is over. A function of its record and its policy only, so that
  // it is the same after a restart and whatever the clock does meanwhile.
  struct End {
    std::int64_t wall_millis = std::numeric_limits<std::int64_t>::min();
    Key key;
    friend auto operator<=>(const End&, const End&) = default;
  };
  // From now on it is known which live keys end when; what the coordinator keeps for itself never
  // does. Else nobody pays for it. REQUIRES: the policies outlive this and don't change.
  void note_ends(const Policies& policies);
  // Of live keys, in order, above `after` and up to that time; at most `most`.
  [[nodiscard]] std::vector<End> ended(const End& after, std::int64_t wall_millis,
                                       std::size_t most) const;

  // Null: never written, or forgotten. May be a tombstone. The caller may be its only owner.
  [[nodiscard]] RecordPtr find(const Key& key) const;
  // Speeds up a find() that follows soon.
  void prefetch(const Key& key) const { records_.prefetch(key); }
  void prefetch_value(const Key& key) const { records_.prefetch_value(key); }

  // A commit is apply() for each of its changes, whose version is head + 1, and then advance().
  // Versions above `published` were made in the same group, so no reader is likely to hold them.
  RecordTable::Replaced apply(const Change& change, Revision published = Revision(UINT64_MAX));
  void advance() { row_.head = row_.head.next(); }
  // Replaces a record by one of the same version and content: a receipt was added to it.
  void amend(const Key& key, RecordPtr record, std::vector<Row>& rows);
  // Deletes everything in one commit at head + 1 and raises the floor to it.
  void clear(Hlc hlc, const std::function<void(const Key&, const Record&)>& on_removed);
  // Drops the key's earlier versions from memory.
  void forget_earlier(const Key& key) { earlier_.forget(key); }
  // Raises the floor and forgets at most `most` tombstones at or below it. Returns their keys; the
  // floor moves only as far as tombstones were forgotten.
  std::vector<Key> raise_floor(Revision floor, std::uint64_t most, std::vector<Row>& rows);
  // Forgets the oldest uncounted tombstones and returns their keys. No delta includes them, so the
  // floor stays where it is. REQUIRES: count <= uncounted_tombstones().
  std::vector<Key> forget_uncounted_tombstones(std::uint64_t count, std::vector<Row>& rows);
  // Forgets the oldest tombstones at or below the floor until `kept` are left. Returns their keys.
  std::vector<Key> forget_old_counters(std::uint64_t kept, std::vector<Row>& rows);
  // The version of the last of the oldest tombstones that were all committed before that time, of
  // at most `most`; 0: none.
  [[nodiscard]] Revision newest_tombstone_before(std::int64_t wall_millis, std::size_t most) const;
  // The version of the n-th oldest tombstone among the counted ones.
  // REQUIRES: n < tombstones() - uncounted_tombstones().
  [[nodiscard]] Revision tombstone_version(std::uint64_t n) const;

  // The record that a reader who holds the whole state at `since` has of a key that became `later`,
  // where a delta to it can be made; null otherwise.
  [[nodiscard]] RecordPtr held_at(const Key& key, Revision since, const Record& later) const {
    return earlier_.held_at(key, since, later);
  }

  // The keys changed after `since`, each at its latest, commits never split, about `bytes_max`
  // (at least one commit). `to` is the head when nothing is left. `holds`: the reader has the whole
  // state at `since`, so the changes name what they may be a delta to. `attached`: the
  // reader gets detached values whole, so their bytes count.
  // Keys that a reader may be shown; empty: all. Hidden ones count for no limit.
  using Shown = std::function<bool(const Key&)>;
  struct Scan {
    Revision to;
    bool complete = false;
    std::vector<Change> changes;
    std::size_t looked_at = 0;
  };
  [[nodiscard]] Scan changed_since(Revision since, std::string_view prefix, std::size_t bytes_max,
                                   bool holds = false, const Shown& shown = {},
                                   bool attached = false) const;
  // About the wire_size of all changes after that revision.
  [[nodiscard]] std::uint64_t bytes_since(Revision since, const Shown& shown) const;

  // Live keys above `after` that match the glob, at most `limit` and about `bytes_max`.
  struct Listing {
    std::vector<Change> changes;
    bool more = false;
    std::size_t looked_at = 0;
  };
  [[nodiscard]] Listing list(const KeyScan& scan, std::size_t limit, std::size_t bytes_max,
                             const Shown& shown = {}, bool keys_only = false) const;

  // Keys that begin so, tombstones included, above `after`, at most `most`.
  [[nodiscard]] std::vector<Key> keys_after(std::string_view prefix, const Key& after,
                                            std::size_t most) const;

  // Recomputes everything that is derived, and checks it. Costly: for tests and the simulator.
  void check_invariants() const;

 private:
  // Stores the record and updates everything that is derived from it.
  RecordTable::Replaced replace(const Key& key, const RecordPtr& record);
  void place(const Key& key, const Record& record);
  void displace(const Key& key, const Record& record);
  void forget(const Key& key, std::vector<Row>& rows);
  void note_owner(const Key& key, const Record& record, bool comes);
  // Nothing: it lives until it is deleted.
  [[nodiscard]] std::optional<End> end_of(const Key& key, const Record& record) const;

  SwarmRow row_;
  EarlierVersions earlier_;
  RecordTable records_;
  std::set<std::pair<Revision, Key>> tombstones_;
  std::set<std::pair<Revision, Key>> uncounted_tombstones_;  // a subset
  std::set<std::pair<Revision, Key>> old_counters_;          // the tombstones up to the floor
  std::optional<std::map<AgentId, std::uint64_t>> owned_;
  const Policies* mortality_ = nullptr;  // null: no policy has a time to live
  std::set<End> ends_;
  Hash128 digest_;
  std::uint64_t bytes_ = 0;
  std::uint64_t detached_bytes_ = 0;
};

// What a key adds to a page of a listing, with its record or without one.
[[nodiscard]] std::size_t listed_bytes(const Change& change);

}  // namespace waggle
