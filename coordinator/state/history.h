#pragma once

// Earlier values of keys that their policy keeps, as what a three-way merge begins from. They are
// on disk (the family `history`) and in memory, so that a merge is decided in one step; the bounds
// are the policy's number of versions and kBytesMax of a swarm, the oldest go first. Who began from
// one that is gone is told `base_lost`.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "coordinator/state/stored_offers.h"
#include "coordinator/state/version_chains.h"
#include "crdt/rules/author.h"
#include "protocol/rounds/offer.h"
#include "protocol/storage/row.h"
#include "protocol/values/record.h"

namespace waggle {

// What the author of a put or an offer knew of its key. Its value is merged from the ancestor:
//
//   the author last        | ancestor
//   read the key           | that version
//   put it                 | the value that it put, even if that was merged
//   offered or reported it | the value that the round weighed
//   patched it             | the ancestor before that, with the patch
//   did none of these      | the version in its replica
struct Base {
  // Whether the author's last weighed offer is the ancestor.
  enum class Offered : std::uint8_t { kNo, kIfNewer, kAlways };
  Author author;
  Offered offered = Offered::kNo;
};

class History {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{64} << 20;

  explicit History(SwarmId swarm, RuleOf rule_of = {})
      : swarm_(std::move(swarm)), offers_(swarm_, kBytesMax, std::move(rule_of)) {}

  // Recovery, in the order of the versions; at most `kept` of a key. What passes a bound now goes
  // with the next rows.
  void restore(const HistoryRow& row, std::uint32_t kept);

  // The record is about to be replaced; at most `kept` versions stay. Only registers are kept: the
  // other types merge without an ancestor.
  void add(const Key& key, const RecordPtr& record, std::uint32_t kept, std::vector<Row>& rows);
  // With what was written of it and merged.
  void forget(const Key& key, std::vector<Row>& rows);
  // The same, but the agents' reports stay.
  void forget_versions(const Key& key, std::vector<Row>& rows);
  void forget_all(std::vector<Row>& rows);

  // What `writer` wrote and was merged: nobody committed that, but its next write begins from it,
  // as long as it has not seen what was made of it. Each agent's last 16 stay.
  void add_written(const Key& key, const RecordPtr& written, std::vector<Row>& rows);

  // The value of an agent's last offer that a round has weighed, with the key's version after that
  // round. The agent's next offer is merged from it. The agent's later writes are applied to it
  // when they leave the history, and its `writer` then names the last of them.
  void set_offered(const Key& key, const RecordPtr& offered, std::vector<Row>& rows);
  [[nodiscard]] RecordPtr offered(const Key& key, const AgentId& agent) const;
  // The agent's last report that a round has weighed, as its handler gave it.
  void set_reported(const Key& key, const RecordPtr& reported, std::vector<Row>& rows) {
    tell(rows);
    offers_.set_report(key, reported, rows);
  }
  [[nodiscard]] RecordPtr reported(const Key& key, const AgentId& agent) const {
    return offers_.find_report(key, agent);
  }
  // set_offered() with the patches that the agent made between the offer and its round. `before`
  // holds the versions that were kept before the round's commit.
  void add_offer(const Key& key, const Offer& offer, const std::shared_ptr<Record>& offered,
                 const Versions& before, std::vector<Row>& rows);
  // Whether the byte bound has dropped a version since the last call.
  [[nodiscard]] bool take_overflow() { return std::exchange(overflowed_, false); }
  // True if the agent's offer has won the current version, unless it has patched that offer since.
  [[nodiscard]] bool follows_own_offer(const Key& key, const Record& current,
                                       const AgentId& agent) const;
  // Null if it is lost. `load` finds a version that has left the history, or returns null.
  // REQUIRES: `current` is a register.
  [[nodiscard]] RecordPtr ancestor(const Key& key, const RecordPtr& current, const Base& base,
                                   const std::function<RecordPtr()>& load) const;

  // Empty unless the agent's last offer may be newer than `known` and was evicted. The ancestor is
  // then the version that the offer became, or null if another agent has changed the key.
  [[nodiscard]] std::optional<RecordPtr> ancestor_after_eviction(const Key& key,
                                                                 const AgentId& agent,
                                                                 Revision known,
                                                                 const Record& current) const;

  // What the author knew of the key when it wrote: the newest version that it had seen, or its own.
  [[nodiscard]] RecordPtr known_to(const Key& key, const Author& author) const;
  // Adds what the author's patches have changed since. It knows that, although it has not received
  // their results. Returns null if such a patch is no longer kept. REQUIRES: `known` is a register.
  [[nodiscard]] RecordPtr with_own_patches(const Key& key, RecordPtr known, const Record& current,
                                           const Author& author) const;
  [[nodiscard]] Versions versions(const Key& key, const RecordPtr& current) const;
  // The oldest version that is kept, or else the current one.
  [[nodiscard]] Revision oldest_version(const Key& key, const Record& current) const;
  // What stood at that version or before; null: not kept.
  [[nodiscard]] RecordPtr at(const Key& key, Revision version) const;
  [[nodiscard]] std::size_t bytes() const { return chains_.bytes(); }

 private:
  [[nodiscard]] bool lacks_patch(const Key& key, const RecordPtr& known, const Record& current,
                                 const Author& author) const;
  void tell(std::vector<Row>& rows);

  const SwarmId swarm_;
  VersionChains chains_{kBytesMax};
  StoredOffers offers_;
  std::vector<VersionChains::Dropped> dropped_;
  bool overflowed_ = false;
};

}  // namespace waggle
