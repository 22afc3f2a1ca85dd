#pragma once

// Each agent's last report for a key that a round has weighed. Its last offer is noted too if a
// vote left it undecided, or under `vector` if the agent has not read the key. That tells a round
// what is new, whatever the agent remembers. Only hashes are kept, so a note outlasts its key's
// purge.

#include <cstdint>
#include <unordered_map>

#include "base/hash.h"
#include "coordinator/state/ledger.h"

namespace waggle::coord {

struct LastOffer {
  std::uint64_t content = 0;  // the hash of a report, or the id of an offer
  Hlc round_time;             // of the round that first weighed it
  Hlc stamp;                  // its timestamp in that round
  Revision seen;              // the head after that round
  bool lost = false;          // as a whole or in part
  bool key_existed = false;   // after that round
  bool overruled = false;     // an edit has ended its part in votes

  friend bool operator==(const LastOffer&, const LastOffer&) = default;
  friend void layout(Fields& fields, LastOffer& last) {
    fields.fixed(last.content);
    fields.fixed(last.round_time);
    fields.fixed(last.stamp);
    fields.number(last.seen);
    fields.flags({&last.lost, &last.key_existed, &last.overruled});
  }
};

class LastOffers final : public SwarmService {
 public:
  explicit LastOffers(SideTables& tables,
                      std::size_t limit = side_table(AuxTable::kLastOffers).entries)
      : tables_(tables), limit_(limit) {}

  [[nodiscard]] static Hash128 id_of(const Key& key, const AgentId& agent, bool is_report);
  // Of a second note, by which a report is found after its member's assigned name has changed.
  [[nodiscard]] static Hash128 id_of_content(const Key& key, std::uint64_t content);
  // Null if there is none. The pointer is valid until the next change.
  [[nodiscard]] const LastOffer* find(const Hash128& id) const;
  // True once a missing note may have been evicted.
  [[nodiscard]] bool has_forgotten() const { return notes_.contains(kEvicted); }
  void put(const Hash128& id, const LastOffer& last);
  // For an offer that a vote left undecided. Its note changes only when it is first outvoted.
  void put_standing(const Hash128& id, const LastOffer& last);
  void erase(const Hash128& id);

  void restore() override;
  void on_clear() override { notes_.clear(); }

 private:
  static constexpr Hash128 kEvicted{};
  struct LowBits {
    std::size_t operator()(const Hash128& id) const { return id.low; }
  };

  void evict();

  SideTables& tables_;
  const std::size_t limit_;
  std::unordered_map<Hash128, LastOffer, LowBits> notes_;
};

}  // namespace waggle::coord
