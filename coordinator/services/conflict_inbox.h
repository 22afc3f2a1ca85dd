#pragma once

// The conflicts of one swarm that wait for a person. A key has at most one: whoever writes it while
// it waits, without having seen what was parked, adds a side. Bounds: limits::kConflicts, and about
// limits::kConflictsBytes of values: what comes last may bring its ancestor beyond it.

#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "protocol/storage/row.h"
#include "protocol/writes/conflict.h"

namespace waggle {

class ConflictInbox {
 public:
  explicit ConflictInbox(SwarmId swarm) : swarm_(std::move(swarm)) {}

  void restore(ParkedConflict conflict);

  [[nodiscard]] std::size_t size() const { return by_id_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }  // of all their values
  [[nodiscard]] std::uint64_t detached_bytes() const { return detached_bytes_; }
  [[nodiscard]] const ParkedConflict* find(ConflictId id) const;
  [[nodiscard]] const ParkedConflict* of_key(const Key& key) const;
  // True iff another side of that key, with a value of so many bytes, can be taken in.
  [[nodiscard]] bool has_room(const Key& key, std::size_t bytes) const;

  // True iff what that agent wanted under that stamp waits among the sides of the key's conflict.
  [[nodiscard]] bool holds(const Key& key, const AgentId& agent, const Register& value) const;

  // A new conflict, or sides added to the one that the key has; of several those that still fit.
  // The ancestor goes where a side needs its room, or has another one.
  // REQUIRES: has_room(key, 0), and that an id for a new one is given.
  const ParkedConflict& park(ParkedConflict conflict, std::vector<Row>& rows);
  // Puts the last side of `update` in the place of the author's own earlier side, on which it
  // builds. Returns null if there is no such side, or the new value does not fit.
  const ParkedConflict* replace_side(const ParkedConflict& update, const Author& author,
                                     std::vector<Row>& rows);
  using IsEarlier = std::function<bool(const ConflictSide&)>;
  const ParkedConflict* replace_side(const ParkedConflict& update, const IsEarlier& is_earlier,
                                     std::vector<Row>& rows);
  void close(ConflictId id, std::vector<Row>& rows);
  void close_all(std::vector<Row>& rows);

  // By id, above `after`, whose keys match the glob.
  [[nodiscard]] std::vector<const ParkedConflict*> list(std::string_view glob,
                                                        ConflictId after) const;

 private:
  void add_to_totals(const ParkedConflict& conflict);
  void subtract_from_totals(const ParkedConflict& conflict);

  const SwarmId swarm_;
  std::map<ConflictId, ParkedConflict> by_id_;
  std::map<Key, ConflictId> by_key_;
  std::size_t bytes_ = 0;  // of all values
  std::uint64_t detached_bytes_ = 0;
};

}  // namespace waggle
