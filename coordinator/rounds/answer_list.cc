#include "coordinator/rounds/answer_list.h"

#include <algorithm>
#include <utility>

namespace waggle {

struct AnswerPool::PooledKey : NamedKey {
  PooledKey(AnswerPool& owner, std::string text) : NamedKey{std::move(text)}, pool(owner) {
    pool.bytes_ += cost();
  }
  PooledKey(const PooledKey&) = delete;
  PooledKey& operator=(const PooledKey&) = delete;
  ~PooledKey() {
    pool.bytes_ -= cost();
    pool.keys_.erase(name);
  }
  [[nodiscard]] std::size_t cost() const { return 2 * sizeof(PooledKey) + name.size(); }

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

std::shared_ptr<NamedKey> AnswerPool::name(const SwarmId& swarm, const Key& key) {
  name_.assign(swarm.value()).append(1, '\0').append(key.value());
  if (const auto known = keys_.find(name_); known != keys_.end()) return known->second.lock();
  std::shared_ptr<NamedKey> named = std::make_shared<PooledKey>(*this, name_);
  keys_.emplace(named->name, named);
  return named;
}

std::shared_ptr<const Answer> AnswerPool::copy(const Answer& answer) {
  return std::make_shared<const PooledAnswer>(*this, answer);
}

void AnswerList::add(ListedAnswer entry) {
  offers += entry.is_offer() ? 1 : 0;
  entries.push_back(std::move(entry));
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

std::vector<Word> AnswerMerge::take(const Key& key) {
  while (!heads_.empty() && heads_.begin()->first < key.value()) (void)take_first();
  if (heads_.empty() || heads_.begin()->first != key.value()) return {};
  std::vector<Word> words = take_first();
  if (!std::ranges::is_sorted(words, {}, &Word::member))
    std::ranges::sort(words, {}, &Word::member);
  return words;
}

std::vector<Word> AnswerMerge::take_first() {
  std::vector<Word> words = std::move(heads_.extract(heads_.begin()).mapped());
  // Members often report the same keys, and then need one lookup between them.
  const NamedKey* last = nullptr;
  std::vector<Word>* head = nullptr;
  for (const Word& word : words) {
    const ListedAnswer* const next = word.entry + 1;
    if (next == ends_[word.member]) continue;
    if (head == nullptr || next->named.get() != last) {
      head = &heads_[next->key().value()];
      if (head->empty() && last == nullptr) head->reserve(words.size());
      last = next->named.get();
    }
    head->push_back({word.member, next});
  }
  return words;
}

}  // namespace waggle
