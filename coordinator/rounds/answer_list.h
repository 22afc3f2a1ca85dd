#pragma once

// A member's answer to a round, sorted by key. Consecutive answers of one member share the entries
// that did not change, and the lists of all members share one NamedKey per key, so that they can be
// merged by comparing pointers.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/messages/rounds.h"
#include "protocol/offer.h"

namespace waggle {

// What the last round that joined this key's offers left behind. While the key still has that
// version, an offer that was joined then cannot change it.
struct NamedKey {
  std::string name;  // the swarm and the key
  Revision joined_version = {};
  std::uint64_t joined_scope = 0;
  std::uint64_t generation = 1;  // increases whenever earlier joins stop counting
};

// Shares NamedKeys, and counts the memory of all lists. It must outlive them.
class AnswerPool {
 public:
  [[nodiscard]] std::shared_ptr<NamedKey> name(const SwarmId& swarm, const Key& key);
  [[nodiscard]] std::shared_ptr<const Answer> copy(const Answer& answer);
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct PooledKey;
  struct PooledAnswer;

  std::unordered_map<std::string_view, std::weak_ptr<NamedKey>> keys_;
  std::string name_;  // reused for lookups
  std::size_t bytes_ = 0;
};

struct ListedAnswer {
  std::shared_ptr<NamedKey> named;
  std::shared_ptr<const Answer> answer;
  mutable std::uint64_t joined_in = 0;  // the generation of the key that includes this offer
  bool stamped_by_round = false;        // the offer has no timestamp of its own
  bool admitted = false;                // it passed checks whose result cannot change

  [[nodiscard]] const Key& key() const { return answer->key; }
  [[nodiscard]] bool is_offer() const { return answer->kind == AnswerKind::kOffer; }
};

struct AnswerList {
  std::vector<ListedAnswer> entries;
  std::size_t offers = 0;
  Hash128 digest;  // zero unless the agent knows the entries by their positions

  void add(ListedAnswer entry);
};
using AnswerListPtr = std::shared_ptr<const AnswerList>;

// One member's entry for a key.
struct Word {
  std::size_t member;  // its position in the roster
  const ListedAnswer* entry;
};

// Visits the keys of several lists in ascending order. The lists must outlive it.
class AnswerMerge {
 public:
  // Takes the list's keys above `after`.
  void add(std::size_t member, const AnswerList& list, const Key& after);
  // Null when no key is left.
  [[nodiscard]] const Key* next_key() const;
  // The entries for `key`, in the order of the roster. Skips any keys below it.
  [[nodiscard]] std::vector<Word> take(const Key& key);

 private:
  [[nodiscard]] std::vector<Word> take_first();

  std::map<std::string_view, std::vector<Word>> heads_;  // each list's next entry
  std::vector<const ListedAnswer*> ends_;                // by member
};

}  // namespace waggle
