#include "coordinator/state/offer_rows.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/parse_number.h"

namespace waggle {
namespace {

// DO NOT CHANGE: these are stored.
constexpr std::array<std::string_view, 3> kOfferRowWriters = {"~offer.", "~report.", "~evicted"};
constexpr const char* kNextWrite = "next_write";  // in the metadata of an offer
constexpr char kPlaceSeparator = '\xff';

AgentId offer_row_writer(OfferRow kind, const AgentId& agent) {
  const std::string prefix(kOfferRowWriters.at(std::to_underlying(kind)));
  return AgentId(kind == OfferRow::kEvictions ? prefix : prefix + to_hex(hash128(agent.value())));
}

std::string eviction_tag(const Key& place) {
  return place.value().substr(place.value().size() - 3) + ' ';
}

}  // namespace

std::optional<OfferRow> offer_row_kind(const HistoryRow& row) {
  for (const OfferRow kind : {OfferRow::kOffer, OfferRow::kReport, OfferRow::kEvictions})
    if (row.record->writer.agent.value().starts_with(kOfferRowWriters.at(std::to_underlying(kind))))
      return kind;
  return std::nullopt;
}

std::string places_of_written(const Key& key) {
  return key.value() + kPlaceSeparator;
}

Key place_of_written(const Key& key, const AgentId& agent) {
  return Key(places_of_written(key) + agent.value());
}

Key place_of(OfferRow kind, const Key& key, const AgentId& agent) {
  return place_of_written(key, offer_row_writer(kind, agent));
}

Key key_at(const Key& place) {
  return Key(place.value().substr(0, place.value().rfind(kPlaceSeparator)));
}

RecordPtr encode_offer(OfferRow kind, const Record& offered) {
  auto stored = std::make_shared<Record>(offered);
  stored->metadata[kOfferedBy] = offered.writer.agent.value();
  stored->writer.agent = offer_row_writer(kind, offered.writer.agent);
  return stored;
}

RecordPtr decode_offer(const Record& stored) {
  auto offered = std::make_shared<Record>(stored);
  offered->writer.agent = AgentId(offered->metadata[kOfferedBy]);
  offered->metadata.erase(kOfferedBy);
  return offered;
}

Revision next_write(const Record& offer) {
  const auto found = offer.metadata.find(kNextWrite);
  if (found == offer.metadata.end()) return {};
  return Revision(parse_number<std::uint64_t>(found->second).value_or(0));
}

void set_next_write(Record& offer, Revision version) {
  if (version)
    offer.metadata[kNextWrite] = std::to_string(version.value());
  else
    offer.metadata.erase(kNextWrite);
}

RecordPtr with_eviction(const Record* evictions, const Key& place, Revision version) {
  std::string tags = evictions != nullptr ? register_in(evictions)->bytes : std::string();
  if (!tags.contains(eviction_tag(place))) tags += eviction_tag(place);
  auto next = std::make_shared<Record>();
  next->version = std::max(version, evictions != nullptr ? evictions->version : Revision());
  next->writer.agent = offer_row_writer(OfferRow::kEvictions, {});
  next->value = Register{ContentType::kText, std::move(tags)};
  next->content = content_hash(*next->value);
  return next;
}

bool lists_eviction(const Record& evictions, const Key& place) {
  return register_in(&evictions)->bytes.contains(eviction_tag(place));
}

}  // namespace waggle
