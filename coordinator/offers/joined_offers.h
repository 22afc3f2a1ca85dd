#pragma once

// Remembers which offers the values of a round's keys include, so that the next round over the same
// keys decides only what has changed. Skipping an offer must never change a round's result.
//
// An offer is skipped if its member repeats it under the same rights, and the key's record is still
// the one that the previous round left. Policies do not change while a coordinator runs. Claims,
// quotas and schemas affect only a value that changes; the round then calls reopen().

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "coordinator/offers/answer_list.h"
#include "coordinator/state/sessions.h"
#include "protocol/sessions/access.h"
#include "resolver/policy.h"

namespace waggle {

// Counts offers by MemberAnswer::rest of their members.
class OfferCounts {
 public:
  std::uint32_t& operator[](AnswerKind rest) { return counts_[std::to_underlying(rest)]; }
  std::uint32_t operator[](AnswerKind rest) const { return counts_[std::to_underlying(rest)]; }
  [[nodiscard]] std::uint32_t total() const {
    return counts_[0] + counts_[1] + counts_[2] + counts_[3];
  }

 private:
  std::array<std::uint32_t, std::to_underlying(AnswerKind::kOffer)> counts_{};
};

struct JoinedKey {
  std::shared_ptr<const Key> shared_key;
  OfferCounts offers;  // the repeatable ones
  // The record that includes them; version 0: none. A counter's shares can change without a new
  // version, but not without a receipt.
  Revision version = {};
  std::uint32_t receipts = 0;

  [[nodiscard]] const Key& key() const { return *shared_key; }
  [[nodiscard]] bool included_in(const Record* record) const {
    return record != nullptr && record->version == version && record->receipts == receipts;
  }
};

// A round calls compare(), then note() for each of its keys in ascending order, then finish().
class JoinedOffers {
 public:
  struct Member {
    AgentId agent;
    MemberAnswer answer;
    RightsPtr rights;  // null if it may read every key of the round
  };
  // Takes the answers of a new round, in the order of its roster. Afterwards, the keys count only
  // the offers that are repeated, and every other entry is a change.
  void compare(std::vector<Member> members);
  [[nodiscard]] std::span<const JoinedKey> keys_after(const Key& after) const;
  [[nodiscard]] AnswerMerge merge_changes(const Key& after) const;
  // No offer for this key is skipped in this round. REQUIRES: keys_after() lists it.
  void reopen(const Key& key);

  // `words` are the key's entries that were not skipped. `merged` is its record if that now
  // includes all of its offers, and null otherwise.
  void note(const Key& key, const std::vector<Word>& words, const OfferCounts& skipped,
            const Record* merged, const Policy& policy);
  // Returns false if the next round could skip nothing.
  [[nodiscard]] bool finish();

  [[nodiscard]] const std::vector<Member>& members() const { return members_; }

 private:
  // Either member may be without an answer.
  [[nodiscard]] AnswerListPtr compare_answers(const Member& before, const Member& now);

  std::vector<Member> members_;
  std::vector<JoinedKey> keys_;         // sorted; each has an offer
  std::vector<AnswerListPtr> changes_;  // by member; null: none
  std::vector<JoinedKey> next_keys_;
  std::size_t noted_ = 0;  // of `keys_`
};

// What the latest rounds of each swarm have joined, by Round::scope. Losing an item costs one full
// evaluation. Its answers count towards limits::kAnswerMemoryBytes.
class JoinedOffersCache {
 public:
  // Returns an empty one if there is none. Without `remove`, it returns a copy.
  [[nodiscard]] std::shared_ptr<JoinedOffers> get(const SwarmId& swarm, std::uint64_t scope,
                                                  bool remove);
  void put(const SwarmId& swarm, std::uint64_t scope, std::shared_ptr<JoinedOffers> joined);
  // Drops those whose members have all left.
  void sweep(Sessions& sessions);
  void clear() { swarms_.clear(); }

 private:
  struct Item {
    std::uint64_t scope;
    std::shared_ptr<JoinedOffers> joined;
  };
  std::map<SwarmId, std::deque<Item>> swarms_;  // the most recently used last
};

}  // namespace waggle
