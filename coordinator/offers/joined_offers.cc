#include "coordinator/offers/joined_offers.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>

#include "base/limits.h"
#include "coordinator/state/record_terms.h"

namespace waggle {
namespace {

// True if a repeated offer changes nothing, whatever its timestamp and whatever others offered in
// between. Maps compare timestamps, and a multi-register can evict a sibling.
bool ignores_repeated_offers(ValueType type) {
  return type != ValueType::kRegister && type != ValueType::kMultiRegister &&
         type != ValueType::kMap && type != ValueType::kList && type != ValueType::kText &&
         type != ValueType::kResettableCounter;
}

// True if JoinedKey::offers counts this entry of the member.
bool is_counted(const JoinedOffers::Member& member, const ListedAnswer& entry) {
  return entry.repeatable &&
         (!member.rights || member.rights->allows(Act::kRead, entry.key().value()));
}

std::span<const ListedAnswer> entries_of(const JoinedOffers::Member& member) {
  if (!member.answer.list) return {};
  return member.answer.list->entries;
}

}  // namespace

void JoinedOffers::compare(std::vector<Member> members) {
  std::unordered_map<std::string_view, const Member*> previous;
  for (const Member& member : members_) previous.emplace(member.agent.value(), &member);
  const Member absent;
  std::size_t longest = 0;
  for (const Member& member : members) {
    const auto before = previous.extract(member.agent.value());
    changes_.push_back(compare_answers(before ? *before.mapped() : absent, member));
    longest = std::max(longest, entries_of(member).size());
  }
  for (const auto& [name, member] : previous) (void)compare_answers(*member, absent);
  std::erase_if(keys_, [](const JoinedKey& key) { return key.offers.total() == 0; });
  members_ = std::move(members);
  next_keys_.reserve(std::max(longest, keys_.size()));
}

AnswerListPtr JoinedOffers::compare_answers(const Member& before, const Member& now) {
  const AnswerListPtr& list = now.answer.list;
  const bool same_rest = before.answer.rest == now.answer.rest;
  if (list && list == before.answer.list && list->all_repeatable && same_rest && !before.rights &&
      !now.rights)
    return nullptr;

  const std::span<const ListedAnswer> entries = entries_of(now);
  std::vector<bool> repeated(entries.size());
  auto entry = entries.begin();
  auto joined = keys_.begin();
  for (const ListedAnswer& old : entries_of(before)) {
    const auto is_below = [&old](const auto& one) {
      return one.shared_key != old.shared_key && one.key() < old.key();
    };
    if (!is_counted(before, old)) continue;
    entry = skip_while(entry, entries.end(), is_below);
    const bool repeats =
        entry != entries.end() && entry->answer == old.answer && before.rights == now.rights;
    if (repeats) repeated[entry - entries.begin()] = true;
    if (repeats && same_rest) continue;
    joined = skip_while(joined, keys_.end(), is_below);
    if (joined == keys_.end() || joined->shared_key != old.shared_key) continue;
    --joined->offers[before.answer.rest];
    if (repeats) ++joined->offers[now.answer.rest];
  }

  if (std::ranges::find(repeated, true) == repeated.end()) return list;
  auto changes = std::make_shared<AnswerList>();
  for (std::size_t i = 0; i < entries.size(); ++i)
    if (!repeated[i]) changes->add(entries[i]);
  return changes;
}

std::span<const JoinedKey> JoinedOffers::keys_after(const Key& after) const {
  return {std::ranges::upper_bound(keys_, after, {}, &JoinedKey::key), keys_.end()};
}

AnswerMerge JoinedOffers::merge_changes(const Key& after) const {
  AnswerMerge merge;
  for (std::size_t member = 0; member < changes_.size(); ++member)
    if (changes_[member]) merge.add(member, *changes_[member], after);
  return merge;
}

void JoinedOffers::reopen(const Key& key) {
  std::ranges::lower_bound(keys_, key, {}, &JoinedKey::key)->version = {};
}

void JoinedOffers::note(const Key& key, const std::vector<Word>& words, const OfferCounts& skipped,
                        const Record* merged, const Policy& policy) {
  JoinedKey joined{{}, skipped};
  for (const Word& word : words)
    if (word.entry->repeatable) ++joined.offers[members_[word.member].answer.rest];
  if (joined.offers.total() == 0) return;
  while (noted_ < keys_.size() && keys_[noted_].key() < key) ++noted_;
  joined.shared_key = words.empty() ? keys_[noted_].shared_key : words.front().entry->shared_key;
  // A repeated offer renews a time to live.
  if (merged != nullptr && ignores_repeated_offers(type_of(*merged->value)) &&
      !effective_ttl(policy, merged->metadata)) {
    joined.version = merged->version;
    joined.receipts = merged->receipts;
  }
  next_keys_.push_back(std::move(joined));
}

bool JoinedOffers::finish() {
  keys_ = std::exchange(next_keys_, {});
  changes_.clear();
  noted_ = 0;
  return std::ranges::any_of(keys_, [](const JoinedKey& key) { return key.version != Revision{}; });
}

std::shared_ptr<JoinedOffers> JoinedOffersCache::get(const SwarmId& swarm, std::uint64_t scope,
                                                     bool remove) {
  std::deque<Item>& items = swarms_[swarm];
  const auto item = std::ranges::find(items, scope, &Item::scope);
  if (item == items.end()) return std::make_shared<JoinedOffers>();
  if (!remove) return std::make_shared<JoinedOffers>(*item->joined);
  std::shared_ptr<JoinedOffers> joined = std::move(item->joined);
  items.erase(item);
  return joined;
}

void JoinedOffersCache::put(const SwarmId& swarm, std::uint64_t scope,
                            std::shared_ptr<JoinedOffers> joined) {
  std::deque<Item>& items = swarms_[swarm];
  if (items.size() == limits::kAnswerScopes) items.pop_front();
  items.push_back({scope, std::move(joined)});
}

void JoinedOffersCache::sweep(Sessions& sessions) {
  for (auto& [swarm, items] : swarms_) {
    const auto is_present = [&](const JoinedOffers::Member& member) {
      return !entries_of(member).empty() && sessions.holder(swarm, member.agent) != nullptr;
    };
    std::erase_if(items, [&](const Item& item) {
      return std::ranges::none_of(item.joined->members(), is_present);
    });
  }
  std::erase_if(swarms_, [](const auto& swarm) { return swarm.second.empty(); });
}

}  // namespace waggle
