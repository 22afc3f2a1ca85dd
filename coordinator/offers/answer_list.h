#pragma once

// A member's answer to a round, sorted by key. Consecutive answers of one member share the entries
// that did not change, and the lists of all members share one copy of each key, so that they can be
// merged by comparing pointers.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/messages/rounds.h"
#include "protocol/rounds/offer.h"

namespace waggle {

// Shares keys, and counts the memory of all lists. It must outlive them.
class AnswerPool {
 public:
  [[nodiscard]] std::shared_ptr<const Key> share(const Key& key);
  [[nodiscard]] std::shared_ptr<const Answer> copy(const Answer& answer);
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct PooledKey;
  struct PooledAnswer;

  std::unordered_map<std::string_view, std::weak_ptr<const Key>> keys_;
  std::size_t bytes_ = 0;
};

struct ListedAnswer {
  std::shared_ptr<const Key> shared_key;
  std::shared_ptr<const Answer> answer;
  bool stamped_by_round = false;  // an offer whose `hlc` is zero
  bool repeatable = false;        // such an offer that has no observation time either
  bool admitted = false;          // it passed checks whose result cannot change

  [[nodiscard]] const Key& key() const { return *shared_key; }
  [[nodiscard]] bool is_offer() const { return answer->kind == AnswerKind::kOffer; }
};

struct AnswerList {
  std::vector<ListedAnswer> entries;
  bool all_repeatable = true;
  Hash128 digest;  // zero unless the agent knows the entries by their positions

  void add(ListedAnswer entry);
  // Null if the list does not name the key.
  [[nodiscard]] const ListedAnswer* find(const Key& key) const;
};
using AnswerListPtr = std::shared_ptr<const AnswerList>;

struct MemberAnswer {
  AnswerKind rest = AnswerKind::kSame;  // for every key that is not in the list
  AnswerListPtr list = {};              // null: the member has not answered
  bool usable = false;                  // with `min_offers`: it has an offer that counts
  bool incomplete = false;              // see StateResponse
  Incarnation process = {};
  RunId run = 0;
  bool assigned_name = false;  // see SessionOptions
};

// One member's entry for a key.
struct Word {
  std::size_t member;  // its position in the roster
  const ListedAnswer* entry;
};

// std::partition_point by exponential search: the cost depends on the distance from `first`.
template <typename Iterator, typename Predicate>
[[nodiscard]] Iterator skip_while(Iterator first, Iterator last, const Predicate& holds) {
  for (std::ptrdiff_t step = 1; step < last - first; first += step, step *= 2)
    if (!holds(first[step - 1])) return std::partition_point(first, first + step - 1, holds);
  return std::partition_point(first, last, holds);
}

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
  // Moves the lists with the least key on to their first entry that is not `passed`.
  template <typename Predicate>
  std::vector<Word> advance(const Predicate& passed);

  std::map<std::string_view, std::vector<Word>> heads_;  // each list's next entry
  std::vector<const ListedAnswer*> ends_;                // by member
};

}  // namespace waggle
