#include "coordinator/state/stored_offers.h"

#include <algorithm>

#include "resolver/three_way.h"

namespace waggle {
namespace {

constexpr std::size_t kRecordOverheadBytes = 256;  // beside its value

bool any_record(const Record& /*record*/) {
  return true;
}

}  // namespace

Revision complete_through(const Record& offer) {
  const Revision next = next_write(offer);
  return next ? std::min(offer.version, Revision(next.value() - 1)) : offer.version;
}

std::size_t kept_bytes(const Record& record) {
  return kRecordOverheadBytes + size_of(*record.value);
}

std::shared_ptr<Record> StoredOffers::with_change(const Key& key, const Record& known,
                                                  const Record& from, const Record& to) const {
  if (register_in(&known) == nullptr || register_in(&from) == nullptr ||
      register_in(&to) == nullptr)
    return nullptr;
  std::optional<Register> patched =
      apply_change(*register_in(&known), *register_in(&from), *register_in(&to),
                   rule_of_ ? rule_of_(key) : MergeRule());
  if (!patched) return nullptr;
  auto next = std::make_shared<Record>(known);
  next->value = *std::move(patched);
  next->content = content_hash(*next->value);
  next->signature = nullptr;
  return next;
}

bool StoredOffers::restore(const HistoryRow& row, std::vector<VersionChains::Dropped>& dropped) {
  const std::optional<OfferRow> kind = offer_row_kind(row);
  if (!kind) return false;
  if (kind == OfferRow::kEvictions)
    evicted_.add(row.key, row.record, kept_bytes(*row.record), 1, dropped);
  else
    (kind == OfferRow::kOffer ? offers_ : reports_)
        .add(row.key, decode_offer(*row.record), kept_bytes(*row.record), 1, dropped);
  return true;
}

void StoredOffers::set(const Key& key, const RecordPtr& offered, std::vector<Row>& rows) {
  replace(OfferRow::kOffer, key, offered, rows);
}

void StoredOffers::set_report(const Key& key, const RecordPtr& reported, std::vector<Row>& rows) {
  replace(OfferRow::kReport, key, reported, rows);
}

void StoredOffers::replace(OfferRow kind, const Key& key, const RecordPtr& record,
                           std::vector<Row>& rows) {
  VersionChains& kept = kind == OfferRow::kOffer ? offers_ : reports_;
  const Key place = place_of(kind, key, record->writer.agent);
  std::vector<VersionChains::Dropped> dropped;
  kept.forget(place, dropped);
  kept.add(place, record, kept_bytes(*record), 1, dropped);
  // The previous row goes first, because it may have the same version.
  for (const VersionChains::Dropped& one : dropped) {
    rows.emplace_back(HistoryRow{swarm_, one.key, one.version, nullptr});
    if (one.key != place && kind == OfferRow::kOffer) note_eviction(one, rows);
  }
  rows.emplace_back(HistoryRow{swarm_, place, record->version, encode_offer(kind, *record)});
}

void StoredOffers::note_eviction(const VersionChains::Dropped& offer, std::vector<Row>& rows) {
  const Key place = place_of(OfferRow::kEvictions, key_at(offer.key));
  const RecordPtr before = evicted_.newest(place, any_record);
  const RecordPtr note = with_eviction(before.get(), offer.key, offer.version);
  if (before) rows.emplace_back(HistoryRow{swarm_, place, before->version, nullptr});
  rows.emplace_back(HistoryRow{swarm_, place, note->version, note});
  std::vector<VersionChains::Dropped> replaced;
  evicted_.forget(place, replaced);
  evicted_.add(place, note, kept_bytes(*note), 1, replaced);
}

void StoredOffers::forget_all(std::string_view prefix,
                              std::vector<VersionChains::Dropped>& dropped) {
  offers_.forget_all(prefix, dropped);
  reports_.forget_all(prefix, dropped);
  evicted_.forget_all(prefix, dropped);
}

void StoredOffers::note_write(const Key& key, const Record& written, std::vector<Row>& rows) {
  const RecordPtr offer = find(key, written.writer.agent);
  if (!offer || written.version <= offer->version || next_write(*offer)) return;
  const auto marked = std::make_shared<Record>(*offer);
  set_next_write(*marked, written.version);
  set(key, marked, rows);
}

void StoredOffers::fold(const Key& key, const Versions& versions, std::size_t leaving,
                        std::vector<Row>& rows) {
  const Record& written = *versions[leaving - 1];
  const RecordPtr offer = find(key, written.writer.agent);
  if (!offer || written.version <= complete_through(*offer)) return;
  if (const Revision needed = next_write(*offer); needed && needed < written.version) return;
  const auto next = with_change(key, *offer, *versions[leaving], written);
  if (!next) return;
  next->writer = written.writer;
  set_next_write(*next, {});
  for (const RecordPtr& later : versions)
    if (later->version > written.version && later->writer.agent == written.writer.agent)
      set_next_write(*next, later->version);
  set(key, next, rows);
}

RecordPtr StoredOffers::find(const Key& key, const AgentId& agent) const {
  return offers_.newest(place_of(OfferRow::kOffer, key, agent), any_record);
}

RecordPtr StoredOffers::find_report(const Key& key, const AgentId& agent) const {
  return reports_.newest(place_of(OfferRow::kReport, key, agent), any_record);
}

Revision StoredOffers::evicted(const Key& key, const AgentId& agent) const {
  if (evicted_.bytes() == 0 || find(key, agent)) return {};
  const RecordPtr note =
      evicted_.newest(place_of(OfferRow::kEvictions, key), [&](const Record& one) {
        return lists_eviction(one, place_of(OfferRow::kOffer, key, agent));
      });
  return note ? note->version : Revision();
}

}  // namespace waggle
