#include "coordinator/state/stored_offers.h"

#include <algorithm>
#include <charconv>

#include "resolver/three_way.h"

namespace waggle {
namespace {

constexpr std::size_t kRecordOverheadBytes = 256;  // beside its value
constexpr const char* kNextWrite = "next_write";   // in the metadata of an offer

// An offer is stored like a merged write of an agent that cannot exist, so that the row is valid
// and has no effect in versions that keep no offers.
constexpr std::string_view kOfferWriterPrefix = "~offer.";
constexpr std::string_view kReportWriterPrefix = "~report.";

AgentId offer_writer(const AgentId& agent, std::string_view prefix = kOfferWriterPrefix) {
  return AgentId(std::string(prefix) + to_hex(hash128(agent.value())));
}

// One record for each key lists the agents whose offers were evicted. Short tags bound its size.
constexpr const char* kEvictedWriter = "~evicted";

Key place_of_evicted(const Key& key) {
  return place_of_written(key, AgentId(kEvictedWriter));
}

// REQUIRES: `name` ends with an offer_writer().
std::string eviction_tag(const std::string& name) {
  return name.substr(name.size() - 3) + ' ';
}

bool any_record(const Record& /*record*/) {
  return true;
}

RecordPtr to_stored_offer(const Record& offered, const AgentId& writer) {
  auto stored = std::make_shared<Record>(offered);
  stored->metadata[kOfferedBy] = offered.writer.agent.value();
  stored->writer.agent = writer;
  return stored;
}

RecordPtr from_stored_offer(const Record& stored) {
  auto offered = std::make_shared<Record>(stored);
  offered->writer.agent = AgentId(offered->metadata[kOfferedBy]);
  offered->metadata.erase(kOfferedBy);
  return offered;
}

}  // namespace

std::string places_of_written(const Key& key) {
  return key.value() + '\xff';
}

Key place_of_written(const Key& key, const AgentId& agent) {
  return Key(places_of_written(key) + agent.value());
}

void set_next_write(Record& offer, Revision version) {
  offer.metadata[kNextWrite] = std::to_string(version.value());
}

Revision next_write(const Record& offer) {
  std::uint64_t version = 0;
  if (const auto found = offer.metadata.find(kNextWrite); found != offer.metadata.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), version);
  return Revision(version);
}

Revision complete_through(const Record& offer) {
  const Revision next = next_write(offer);
  return next ? std::min(offer.version, Revision(next.value() - 1)) : offer.version;
}

bool is_report_row(const HistoryRow& row) {
  return row.record->writer.agent.value().starts_with(kReportWriterPrefix);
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
  if (row.record->writer.agent.value().starts_with(kOfferWriterPrefix))
    offers_.add(row.key, from_stored_offer(*row.record), kept_bytes(*row.record), 1, dropped);
  else if (is_report_row(row))
    reports_.add(row.key, from_stored_offer(*row.record), kept_bytes(*row.record), 1, dropped);
  else if (row.record->writer.agent.value() == kEvictedWriter)
    evicted_.add(row.key, row.record, kept_bytes(*row.record), 1, dropped);
  else
    return false;
  return true;
}

void StoredOffers::set(const Key& key, const RecordPtr& offered, std::vector<Row>& rows) {
  replace(offers_, key, offer_writer(offered->writer.agent), offered, rows);
}

void StoredOffers::set_report(const Key& key, const RecordPtr& reported, std::vector<Row>& rows) {
  replace(reports_, key, offer_writer(reported->writer.agent, kReportWriterPrefix), reported, rows);
}

void StoredOffers::replace(VersionChains& kept, const Key& key, const AgentId& writer,
                           const RecordPtr& record, std::vector<Row>& rows) {
  const Key place = place_of_written(key, writer);
  std::vector<VersionChains::Dropped> dropped;
  kept.forget(place, dropped);
  kept.add(place, record, kept_bytes(*record), 1, dropped);
  // The previous row goes first, because it may have the same version.
  for (const VersionChains::Dropped& one : dropped) {
    rows.emplace_back(HistoryRow{swarm_, one.key, one.version, nullptr});
    if (one.key != place && &kept == &offers_) note_eviction(one, rows);
  }
  rows.emplace_back(HistoryRow{swarm_, place, record->version, to_stored_offer(*record, writer)});
}

void StoredOffers::note_eviction(const VersionChains::Dropped& offer, std::vector<Row>& rows) {
  const std::string& name = offer.key.value();
  const Key place = place_of_evicted(Key(name.substr(0, name.rfind('\xff'))));
  const RecordPtr before = evicted_.newest(place, any_record);
  std::string tags = before ? register_in(before.get())->bytes : std::string();
  if (!tags.contains(eviction_tag(name))) tags += eviction_tag(name);
  const auto note = std::make_shared<Record>();
  note->version = std::max(offer.version, before ? before->version : Revision());
  note->writer.agent = AgentId(kEvictedWriter);
  note->value = Register{ContentType::kText, std::move(tags)};
  note->content = content_hash(*note->value);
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
  next->metadata.erase(kNextWrite);
  for (const RecordPtr& later : versions)
    if (later->version > written.version && later->writer.agent == written.writer.agent)
      set_next_write(*next, later->version);
  set(key, next, rows);
}

RecordPtr StoredOffers::find(const Key& key, const AgentId& agent) const {
  return offers_.newest(place_of_written(key, offer_writer(agent)), any_record);
}

RecordPtr StoredOffers::find_report(const Key& key, const AgentId& agent) const {
  return reports_.newest(place_of_written(key, offer_writer(agent, kReportWriterPrefix)),
                         any_record);
}

Revision StoredOffers::evicted(const Key& key, const AgentId& agent) const {
  if (evicted_.bytes() == 0 || find(key, agent)) return {};
  const RecordPtr note = evicted_.newest(place_of_evicted(key), [&](const Record& one) {
    return register_in(&one)->bytes.contains(eviction_tag(offer_writer(agent).value()));
  });
  return note ? note->version : Revision();
}

}  // namespace waggle
