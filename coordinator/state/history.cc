#include "coordinator/state/history.h"

#include <algorithm>
#include <charconv>
#include <ranges>
#include <string>
#include <utility>

#include "resolver/three_way.h"

namespace waggle {
namespace {

constexpr std::size_t kRecordOverheadBytes = 256;  // beside its value
// For each agent and key. A pending offer may be based on an earlier one than the last.
constexpr std::uint32_t kMergedWritesKept = 16;

// Where the last writes that were merged lie, by agent: no key of anybody holds this byte, which is
// no UTF-8.
std::string places_of_written(const Key& key) {
  return key.value() + '\xff';
}

Key place_of_written(const Key& key, const AgentId& agent) {
  return Key(places_of_written(key) + agent.value());
}

// An offer is stored like a merged write of an agent that cannot exist, so that the row is valid
// and has no effect in versions that keep no offers.
constexpr std::string_view kOfferWriterPrefix = "~offer.";

AgentId offer_writer(const AgentId& agent) {
  return AgentId(std::string(kOfferWriterPrefix) + to_hex(hash128(agent.value())));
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

RecordPtr to_stored_offer(const Record& offered) {
  auto stored = std::make_shared<Record>(offered);
  stored->metadata[kOfferedBy] = offered.writer.agent.value();
  stored->writer.agent = offer_writer(offered.writer.agent);
  return stored;
}

RecordPtr from_stored_offer(const Record& stored) {
  auto offered = std::make_shared<Record>(stored);
  offered->writer.agent = AgentId(offered->metadata[kOfferedBy]);
  offered->metadata.erase(kOfferedBy);
  return offered;
}

// In the metadata of an offer: the version of its agent's first later write that it does not
// include.
constexpr const char* kNextWrite = "next_write";

Revision next_write(const Record& offer) {
  std::uint64_t version = 0;
  if (const auto found = offer.metadata.find(kNextWrite); found != offer.metadata.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), version);
  return Revision(version);
}

// The agent's writes after this version are not in the offer. Some may precede its round.
Revision complete_through(const Record& offer) {
  const Revision next = next_write(offer);
  return next ? std::min(offer.version, Revision(next.value() - 1)) : offer.version;
}

std::size_t kept_bytes(const Record& record) {
  return kRecordOverheadBytes + size_of(*record.value);
}

// Null if the values cannot be merged.
std::shared_ptr<Record> with_change(const Record& known, const Record& from, const Record& to) {
  if (register_in(&known) == nullptr || register_in(&from) == nullptr ||
      register_in(&to) == nullptr)
    return nullptr;
  MergeRule rule;
  rule.favor = MergeFavor::kTheirs;
  // A disputed move would take all of `to`, including the changes that the author has not seen.
  rule.legacy_moves = true;
  const std::optional<ThreeWay> patched =
      merge_three_way(*register_in(&from), *register_in(&known), *register_in(&to), rule);
  if (!patched) return nullptr;
  auto next = std::make_shared<Record>(known);
  next->value = patched->value;
  next->content = content_hash(*next->value);
  next->signature = nullptr;
  return next;
}

}  // namespace

void History::restore(const HistoryRow& row, std::uint32_t kept) {
  if (kept == 0 || !row.record->live()) {
    dropped_.push_back({row.key, row.version});
    return;
  }
  if (row.record->writer.agent.value().starts_with(kOfferWriterPrefix))
    offers_.add(row.key, from_stored_offer(*row.record), kept_bytes(*row.record), 1, dropped_);
  else if (row.record->writer.agent.value() == kEvictedWriter)
    evicted_.add(row.key, row.record, kept_bytes(*row.record), 1, dropped_);
  else
    chains_.add(row.key, row.record, kept_bytes(*row.record), kept, dropped_);
}

void History::add(const Key& key, const RecordPtr& record, std::uint32_t kept,
                  std::vector<Row>& rows) {
  if (kept == 0 || !record->live() || type_of(*record->value) != ValueType::kRegister) {
    forget(key, rows);
    return;
  }
  if (offers_.bytes() > 0) fold_into_offers(key, *record, kept, rows);
  rows.emplace_back(HistoryRow{swarm_, key, record->version, record});
  chains_.add(key, record, kept_bytes(*record), kept, dropped_);
  tell(rows);
}

// Applies each change that is about to leave the history to its writer's earlier offer. The other
// bounds drop changes without that, so the offer also names the next one that it needs.
void History::fold_into_offers(const Key& key, const Record& added, std::uint32_t kept,
                               std::vector<Row>& rows) {
  if (const RecordPtr offer = offered(key, added.writer.agent);
      offer && added.version > offer->version && !next_write(*offer)) {
    const auto marked = std::make_shared<Record>(*offer);
    marked->metadata[kNextWrite] = std::to_string(added.version.value());
    set_offered(key, marked, rows);
  }
  std::vector<const Record*> versions{&added};  // newest first
  (void)chains_.newest(key, [&](const Record& one) {
    versions.push_back(&one);
    return false;
  });
  for (std::size_t i = versions.size() - 1; i >= kept; --i) {
    const Record& written = *versions[i - 1];
    const RecordPtr offer = offered(key, written.writer.agent);
    if (!offer || written.version <= complete_through(*offer)) continue;
    if (const Revision needed = next_write(*offer); needed && needed < written.version) continue;
    if (const auto next = with_change(*offer, *versions[i], written)) {
      next->writer = written.writer;
      next->metadata.erase(kNextWrite);
      for (const Record* later : versions)
        if (later->version > written.version && later->writer.agent == written.writer.agent)
          next->metadata[kNextWrite] = std::to_string(later->version.value());
      set_offered(key, next, rows);
    }
  }
}

void History::forget(const Key& key, std::vector<Row>& rows) {
  if (offers_.bytes() > 0) offers_.forget_all(places_of_written(key), dropped_);
  if (evicted_.bytes() > 0) evicted_.forget(place_of_evicted(key), dropped_);
  if (chains_.bytes() == 0) return tell(rows);
  chains_.forget(key, dropped_);
  chains_.forget_all(places_of_written(key), dropped_);
  tell(rows);
}

void History::forget_all(std::vector<Row>& rows) {
  chains_.forget_all({}, dropped_);
  offers_.forget_all({}, dropped_);
  evicted_.forget_all({}, dropped_);
  tell(rows);
}

void History::add_written(const Key& key, const RecordPtr& written, std::vector<Row>& rows) {
  add(place_of_written(key, written->writer.agent), written, kMergedWritesKept, rows);
}

void History::set_offered(const Key& key, const RecordPtr& offered, std::vector<Row>& rows) {
  const Key place = place_of_written(key, offer_writer(offered->writer.agent));
  // The previous row goes first, because it may have the same version.
  offers_.forget(place, dropped_);
  tell(rows);
  rows.emplace_back(HistoryRow{swarm_, place, offered->version, to_stored_offer(*offered)});
  offers_.add(place, offered, kept_bytes(*offered), 1, dropped_);
  const std::vector<VersionChains::Dropped> evicted = dropped_;
  tell(rows);
  for (const VersionChains::Dropped& one : evicted) note_eviction(one, rows);
}

void History::note_eviction(const VersionChains::Dropped& offer, std::vector<Row>& rows) {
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
  evicted_.forget(place, dropped_);
  tell(rows);
  rows.emplace_back(HistoryRow{swarm_, place, note->version, note});
  evicted_.add(place, note, kept_bytes(*note), 1, dropped_);
}

std::optional<RecordPtr> History::ancestor_after_eviction(const Key& key, const AgentId& agent,
                                                          Revision known,
                                                          const Record& current) const {
  if (evicted_.bytes() == 0 || offered(key, agent)) return std::nullopt;
  const RecordPtr note = evicted_.newest(place_of_evicted(key), any_record);
  if (!note || note->version <= known ||
      !register_in(note.get())->bytes.contains(eviction_tag(offer_writer(agent).value())))
    return std::nullopt;
  const auto by_other = [&](const Record& one) { return one.writer.agent != agent; };
  const RecordPtr last =
      by_other(current) ? std::make_shared<const Record>(current) : chains_.newest(key, by_other);
  if (!last || last->writer.agent.value() != kCoordinatorName) return RecordPtr();
  const auto winner = last->metadata.find(kOfferedBy);
  return winner != last->metadata.end() && winner->second == agent.value() ? last : nullptr;
}

void History::note_later_patch(const Key& key, const Offer& offer, const Record& current,
                               Record& offered) const {
  const OfferBasis& basis = offer.basis;
  const auto visit = [&](const Record& one) {
    if (one.version <= offer.based_on) return true;
    const bool later = one.writer.incarnation == basis.own.incarnation
                           ? one.writer.seq > std::max(basis.own.seq, basis.last_write)
                           : one.hlc > offer.hlc;
    if (later && !one.as_put && one.writer.agent == offered.writer.agent)
      offered.metadata[kNextWrite] = std::to_string(one.version.value());
    return false;
  };
  if (!visit(current)) (void)chains_.newest(key, visit);
}

RecordPtr History::offered(const Key& key, const AgentId& agent) const {
  return offers_.newest(place_of_written(key, offer_writer(agent)), any_record);
}

void History::tell(std::vector<Row>& rows) {
  for (const VersionChains::Dropped& one : dropped_)
    rows.emplace_back(HistoryRow{swarm_, one.key, one.version, nullptr});
  dropped_.clear();
}

RecordPtr History::known_to(const Key& key, const Author& author) const {
  if (chains_.bytes() == 0) return nullptr;
  RecordPtr written = chains_.newest(
      place_of_written(key, author.sender()),
      [&](const Record& one) { return one.version > author.seen && author.wrote(one.writer); });
  RecordPtr committed = chains_.newest(key, [&author](const Record& one) {
    return one.version <= author.seen || author.own(one.writer);
  });
  const bool later = written && (!committed || committed->version < written->version);
  return later ? written : committed;
}

// Only an offer or a merged write can outlast the versions that follow it.
bool History::lacks_patch(const Key& key, const RecordPtr& known, const Record& current,
                          const Author& author) const {
  const bool is_offer = known == offered(key, author.agent);
  const Revision oldest = oldest_version(key, current);
  if ((is_offer ? complete_through(*known) : known->version) >= oldest) return false;
  if (oldest == current.version && author.wrote(current.writer)) return true;
  if (is_offer) return next_write(*known) && next_write(*known) <= oldest;
  const auto own =
      std::ranges::find(author.own_through, author.incarnation, &OwnThrough::incarnation);
  if (own == author.own_through.end() || known->writer.incarnation != author.incarnation ||
      !chains_.newest(place_of_written(key, author.sender()),
                      [&](const Record& one) { return &one == known.get(); }))
    return false;
  // The author's context stops before its first patch.
  const Seq first(std::max(own->seq, known->writer.seq).value() + 1);
  const auto is_first = [&](const Record& one) {
    return one.version > oldest && one.writer.seq == first && author.wrote(one.writer);
  };
  return first < author.seq && !is_first(current) && !chains_.newest(key, is_first);
}

RecordPtr History::with_own_patches(const Key& key, RecordPtr known, const Record& current,
                                    const Author& author) const {
  if (lacks_patch(key, known, current, author)) return nullptr;
  std::vector<std::pair<const Record*, const Record*>> patches;  // before and after, newest first
  const Revision through =
      known == offered(key, author.agent) ? complete_through(*known) : known->version;
  const Record* after = &current;
  (void)chains_.newest(key, [&](const Record& before) {
    if (after->version <= through) return true;
    if (author.wrote(after->writer)) patches.emplace_back(&before, after);
    after = &before;
    return false;
  });
  for (const auto& [from, to] : patches | std::views::reverse) {
    RecordPtr next = with_change(*known, *from, *to);
    if (!next) break;
    known = std::move(next);
  }
  return known;
}

Revision History::oldest_version(const Key& key, const Record& current) const {
  Revision oldest = current.version;
  (void)chains_.newest(key, [&](const Record& one) {
    oldest = one.version;
    return false;
  });
  return oldest;
}

RecordPtr History::at(const Key& key, Revision version) const {
  return chains_.newest(key, [version](const Record& one) { return one.version <= version; });
}

}  // namespace waggle
