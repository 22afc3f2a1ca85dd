#include "coordinator/offers/last_offers.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace waggle::coord {
namespace {

struct LastOfferKey {
  Hash128 id;
  friend void layout(Fields& fields, LastOfferKey& key) { fields.fixed(key.id); }
};

}  // namespace

Hash128 LastOffers::id_of(const Key& key, const AgentId& agent, bool is_report) {
  CanonicalBytes bytes(key.value().size() + agent.value().size() + 24);
  bytes.text(key.value());
  bytes.text(agent.value());
  bytes.u8(is_report ? 1 : 0);
  return bytes.hash();
}

Hash128 LastOffers::id_of_content(const Key& key, std::uint64_t content) {
  return id_of(key, AgentId("~" + std::to_string(content)), /*is_report=*/true);
}

const LastOffer* LastOffers::find(const Hash128& id) const {
  const auto found = notes_.find(id);
  return found != notes_.end() ? &found->second : nullptr;
}

void LastOffers::put(const Hash128& id, const LastOffer& last) {
  if (notes_.size() >= limit_ && !notes_.contains(id)) evict();
  notes_[id] = last;
  tables_.put(AuxTable::kLastOffers, encode_fields(LastOfferKey{id}), encode_fields(last));
  tables_.hasten();  // a restart must not make the report new
}

void LastOffers::put_standing(const Hash128& id, const LastOffer& last) {
  const LastOffer* const before = find(id);
  if (before == nullptr || before->content != last.content || (last.lost && !before->lost))
    put(id, last);
}

void LastOffers::erase(const Hash128& id) {
  if (notes_.erase(id) > 0) tables_.erase(AuxTable::kLastOffers, encode_fields(LastOfferKey{id}));
}

void LastOffers::evict() {
  std::vector<std::pair<Hlc, Hash128>> by_age;
  by_age.reserve(notes_.size());
  for (const auto& [id, last] : notes_) by_age.emplace_back(last.round_time, id);
  const auto kept = by_age.begin() + std::ssize(by_age) / 4 + 2;
  std::ranges::nth_element(by_age, kept);
  for (auto old = by_age.begin(); old != kept; ++old) erase(old->second);
  put(kEvicted, {});
}

void LastOffers::restore() {
  tables_.restore<LastOffer>(AuxTable::kLastOffers, [this](const std::string& row, LastOffer last) {
    const Result<LastOfferKey> key = decode_fields<LastOfferKey>(row);
    return key && notes_.emplace(key->id, last).second;
  });
}

}  // namespace waggle::coord
