#include "coordinator/offers/answer_list.h"

#include <algorithm>
#include <utility>

namespace waggle {

struct AnswerPool::PooledKey : Key {
  PooledKey(AnswerPool& owner, const Key& key) : Key(key), pool(owner) { pool.bytes_ += cost(); }
  PooledKey(const PooledKey&) = delete;
  PooledKey& operator=(const PooledKey&) = delete;
  ~PooledKey() {
    pool.bytes_ -= cost();
    pool.keys_.erase(value());
  }
  // With its entries in `keys_` and in a JoinedOffers.
  [[nodiscard]] std::size_t cost() const { return 4 * sizeof(PooledKey) + value().size(); }

  AnswerPool& pool;
};

struct AnswerPool::PooledAnswer : Answer {
  PooledAnswer(AnswerPool& owner, const Answer& answer) : Answer(answer), pool(owner) {
    pool.bytes_ += cost();
  }
  PooledAnswer(const PooledAnswer&) = delete;
  PooledAnswer& operator=(const PooledAnswer&) = delete;
  ~PooledAnswer() { pool.bytes_ -= cost(); }
  [[nodiscard]] std::size_t cost() const {
    return sizeof(PooledAnswer) + sizeof(ListedAnswer) + key.value().size() + offer.bytes();
  }

  AnswerPool& pool;
};

std::shared_ptr<const Key> AnswerPool::share(const Key& key) {
  if (const auto known = keys_.find(key.value()); known != keys_.end()) return known->second.lock();
  std::shared_ptr<const Key> shared = std::make_shared<const PooledKey>(*this, key);
  keys_.emplace(shared->value(), shared);
  return shared;
}

std::shared_ptr<const Answer> AnswerPool::copy(const Answer& answer) {
  return std::make_shared<const PooledAnswer>(*this, answer);
}

void AnswerList::add(ListedAnswer entry) {
  all_repeatable = all_repeatable && entry.repeatable;
  entries.push_back(std::move(entry));
}

const ListedAnswer* AnswerList::find(const Key& key) const {
  const auto entry = std::ranges::lower_bound(entries, key, {}, &ListedAnswer::key);
  return entry != entries.end() && entry->key() == key ? &*entry : nullptr;
}

void AnswerMerge::add(std::size_t member, const AnswerList& list, const Key& after) {
  const auto first = std::ranges::upper_bound(list.entries, after, {}, &ListedAnswer::key);
  if (first == list.entries.end()) return;
  if (ends_.size() <= member) ends_.resize(member + 1);
  ends_[member] = list.entries.data() + list.entries.size();
  heads_[first->key().value()].push_back({member, &*first});
}

const Key* AnswerMerge::next_key() const {
  return heads_.empty() ? nullptr : &heads_.begin()->second.front().entry->key();
}

template <typename Predicate>
std::vector<Word> AnswerMerge::advance(const Predicate& passed) {
  std::vector<Word> words = std::move(heads_.extract(heads_.begin()).mapped());
  // Members often report the same keys, and then need one lookup between them.
  const Key* last = nullptr;
  std::vector<Word>* head = nullptr;
  for (const Word& word : words) {
    const ListedAnswer* const next = skip_while(word.entry + 1, ends_[word.member], passed);
    if (next == ends_[word.member]) continue;
    if (&next->key() != last) {
      head = &heads_[next->key().value()];
      if (head->empty() && last == nullptr) head->reserve(words.size());
      last = &next->key();
    }
    head->push_back({word.member, next});
  }
  return words;
}

std::vector<Word> AnswerMerge::take(const Key& key) {
  while (!heads_.empty() && heads_.begin()->first < key.value())
    advance([&key](const ListedAnswer& entry) { return entry.key() < key; });
  if (heads_.empty() || heads_.begin()->first != key.value()) return {};
  std::vector<Word> words = advance([](const ListedAnswer&) { return false; });
  if (!std::ranges::is_sorted(words, {}, &Word::member))
    std::ranges::sort(words, {}, &Word::member);
  return words;
}

}  // namespace waggle
