#include "coordinator/rounds/round.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>

namespace waggle {

void Round::enroll(const AgentId& member) {
  asking.places.emplace(member, asking.roster.size());
  asking.roster.push_back(member);
  asking.answers.emplace_back();
}

std::size_t Round::drop_missing(const std::function<bool(const AgentId&)>& selected) {
  std::size_t kept = 0;
  for (std::size_t place = 0; place < asking.roster.size(); ++place) {
    if (const AgentId& member = asking.roster[place];
        !asking.answers[place].list && selected(member)) {
      asking.places.erase(member);
      asking.failed.erase(member);
      asking.unsettled.reset();
    } else if (const std::size_t to = kept++; to != place) {
      asking.places[member] = to;
      asking.roster[to] = std::move(asking.roster[place]);
      asking.answers[to] = std::move(asking.answers[place]);
    }
  }
  const std::size_t dropped = asking.roster.size() - kept;
  asking.roster.resize(kept);
  asking.answers.resize(kept);
  return dropped;
}

const MemberAnswer* Round::answer_of(const AgentId& member) const {
  const auto place = asking.places.find(member);
  return place != asking.places.end() && asking.answers[place->second].list
             ? &asking.answers[place->second]
             : nullptr;
}

AnswerMerge Round::merge_answers(const Key& after) const {
  AnswerMerge merge;
  for (std::size_t member = 0; member < asking.answers.size(); ++member)
    if (asking.answers[member].list) merge.add(member, *asking.answers[member].list, after);
  return merge;
}

Offer Round::offer_of(const ListedAnswer& entry) const {
  Offer offer = entry.answer->offer;
  if (entry.stamped_by_round) offer.hlc = asking.hlc;
  return offer;
}

bool Round::misses(const AgentId& member) const {
  const auto place = asking.places.find(member);
  return place != asking.places.end() && !asking.answers[place->second].list;
}

bool Round::awaits(const AgentId& member) const {
  if (is_settling()) return false;
  return request.min_offers > 0 ? asking.places.contains(member) : misses(member);
}

const AgentId& Round::voter(const AgentId& member) const {
  const auto instance = asking.instances.find(member);
  return instance == asking.instances.end() ? member : instance->second;
}

Millis Round::recount_pause() const {
  constexpr std::int64_t kMembersPerStep = 8'192;
  constexpr std::int64_t kStepMillis = 32;
  return Millis{std::ssize(asking.roster) / kMembersPerStep * kStepMillis};
}

bool Round::covers(const Key& key) const {
  return request.all ? matches_any(request.patterns, key)
                     : std::ranges::binary_search(asking.keys, key, {}, &AskedKey::key);
}

bool Round::asks(const AgentId& member, const Key& key) const {
  const auto rights = asking.restricted.find(member);
  return rights == asking.restricted.end() || rights->second->allows(Act::kRead, key.value());
}

}  // namespace waggle
