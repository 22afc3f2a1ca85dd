// The methods of Round, which track its roster, its answers and the keys that it covers.

#include <algorithm>
#include <set>

#include "coordinator/rounds/rounds.h"

namespace waggle {

void Round::enroll(const AgentId& member) {
  places.emplace(member, roster.size());
  roster.push_back(member);
  answers.emplace_back();
}

const MemberAnswer* Round::answer_of(const AgentId& member) const {
  const auto place = places.find(member);
  return place != places.end() && answers[place->second].list ? &answers[place->second] : nullptr;
}

AnswerMerge Round::merge_answers(const Key& after) const {
  AnswerMerge merge;
  for (std::size_t member = 0; member < answers.size(); ++member)
    if (answers[member].list) merge.add(member, *answers[member].list, after);
  return merge;
}

Offer Round::offer_of(const ListedAnswer& entry) const {
  Offer offer = entry.answer->offer;
  if (entry.stamped_by_round) offer.hlc = hlc;
  return offer;
}

bool Round::misses(const AgentId& member) const {
  return places.contains(member) && answer_of(member) == nullptr;
}

bool Round::awaits(const AgentId& member) const {
  if (over) return false;
  return min_offers > 0 ? places.contains(member) : misses(member);
}

const AgentId& Round::voter(const AgentId& member) const {
  const auto instance = instances.find(member);
  return instance == instances.end() ? member : instance->second;
}

std::size_t Round::voters_offering() const {
  if (instances.empty()) return offering.size();
  std::set<AgentId> voters;
  for (const AgentId& member : offering) voters.insert(voter(member));
  return voters.size();
}

bool Round::covers(const Key& key) const {
  return all ? matches_any(patterns, key)
             : std::ranges::binary_search(keys, key, {}, &AskedKey::key);
}

bool Round::asks(const AgentId& member, const Key& key) const {
  const auto rights = restricted.find(member);
  return rights == restricted.end() || rights->second->allows(Act::kRead, key.value());
}

}  // namespace waggle
