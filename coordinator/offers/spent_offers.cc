#include "coordinator/offers/spent_offers.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include <fmt/format.h>

#include "base/check.h"
#include "coordinator/limits.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

// DO NOT CHANGE the bits.
constexpr std::uint8_t kSpentTook = 1;
constexpr std::uint8_t kSpentNewDecision = 2;
constexpr std::size_t kSpentOfferBytes = side_table(AuxTable::kSpentOffers).bytes;
constexpr std::size_t kSpentRowBytes = std::size_t{256} << 10;
constexpr std::size_t kObsoleteLogBytes = std::size_t{1} << 20;

std::size_t spent_bytes(const SpentOffers::Spent& spent) {
  constexpr std::size_t kNodeBytes = 80;
  return kNodeBytes + sizeof spent + 2 * spent.outcome.key.value().size() +
         spent.outcome.text.size();
}

}  // namespace

OfferOutcome compared_outcome(const Answer& answer, bool is_equal, Revision version) {
  return {.key = answer.key,
          .hlc = answer.offer.id(),
          .took = is_equal,
          .version = version,
          .fate = is_equal ? OfferFate::kTaken : OfferFate::kLost};
}

OfferOutcome refused_outcome(const Answer& answer, Revision version, Reason reason,
                             std::string text) {
  return {answer.key,      answer.offer.id(),  false, version, reason,
          std::move(text), OfferFate::kRefused};
}

void send_offer_result(StepContext& step, const Session& session, OfferResult result) {
  std::vector<OfferOutcome>& outcomes = result.outcomes;
  auto first = outcomes.begin();
  for (constexpr auto kPart = std::ptrdiff_t{limits::kMessageOffers};
       outcomes.end() - first > kPart; first += kPart) {
    OfferResult part{session.id, result.round, {}};
    std::move(first, first + kPart, std::back_inserter(part.outcomes));
    step.send(session.peer, make_message(std::move(part)));
  }
  outcomes.erase(outcomes.begin(), first);
  result.session = session.id;
  if (!outcomes.empty() || !result.merged.empty())
    step.send(session.peer, make_message(std::move(result)));
}

void send_offer_results(StepContext& step, const Session& session, OutcomesByRound outcomes) {
  for (auto& [round, of_round] : outcomes)
    send_offer_result(step, session, {session.id, round, std::move(of_round)});
}

bool is_due_again(std::uint32_t& heartbeats, const AgentHeartbeat& heartbeat) {
  if (heartbeat.number == 1) heartbeats = 1;
  return std::has_single_bit(heartbeats++);
}

void SpentOffers::add(const Process& process, Spent spent) {
  if (spent.outcome.hlc == Hlc{}) return;
  append(process, spent);
  insert(process, std::move(spent));
}

void SpentOffers::insert(const Process& process, Spent spent) {
  Member& member = members_[process];
  member.last_used = ++uses_;
  const auto [entry, added] = member.entries.try_emplace(spent.outcome.key);
  const std::size_t replaced = added ? 0 : spent_bytes(entry->second);
  member.bytes = member.bytes - replaced + spent_bytes(spent);
  bytes_ = bytes_ - replaced + spent_bytes(spent);
  entry->second = std::move(spent);
}

const SpentOffers::Spent* SpentOffers::last(const Process& process, const Key& key) const {
  const auto member = members_.find(process);
  if (member == members_.end()) return nullptr;
  const auto entry = member->second.entries.find(key);
  return entry != member->second.entries.end() ? &entry->second : nullptr;
}

bool SpentOffers::add_superseded(const Process& process, const Key& key, Hlc id, RoundId round,
                                 Revision version) {
  if (const Spent* spent = last(process, key); spent != nullptr && spent->outcome.hlc >= id)
    return false;
  add(process,
      {round, {.key = key, .hlc = id, .version = version, .fate = OfferFate::kSuperseded}});
  return true;
}

void SpentOffers::supersede(const Session& writer, const Entry& entry, Revision version) {
  const Process process{writer.offer_owner(), writer.agent};
  if (add_superseded(process, entry.key, entry.base.after_offer(), {}, version))
    send_offer_result(step_, writer, {writer.id, {}, {last(process, entry.key)->outcome}});
}

void SpentOffers::on_heartbeat(const Session& member, const AgentHeartbeat& heartbeat,
                               const std::function<bool(const Key&)>& in_use) {
  const auto found = members_.find({member.offer_owner(), member.agent});
  if (found == members_.end() || heartbeat.oldest_offer == Hlc{}) return;
  OutcomesByRound missed;
  auto& entries = found->second.entries;
  for (auto next = entries.begin(); next != entries.end();) {
    const auto entry = next++;
    Spent& spent = entry->second;
    if (spent.outcome.hlc >= heartbeat.oldest_offer) {
      if (is_due_again(spent.heartbeats, heartbeat)) missed[spent.round].push_back(spent.outcome);
    } else if (!in_use(entry->first)) {
      found->second.bytes -= spent_bytes(spent);
      bytes_ -= spent_bytes(spent);
      entries.erase(entry);
    }
  }
  WAGGLE_CHECK(entries.empty() == (found->second.bytes == 0));
  if (entries.empty()) members_.erase(found);
  send_offer_results(step_, member, std::move(missed));
}

void SpentOffers::on_catch_up(const Session& member, Revision since) {
  const auto found = members_.find({member.offer_owner(), member.agent});
  if (found == members_.end()) return;
  OutcomesByRound missed;
  for (auto& [key, spent] : found->second.entries)
    if (std::exchange(spent.broadcast, false) && spent.outcome.version > since)
      missed[spent.round].push_back(spent.outcome);
  send_offer_results(step_, member, std::move(missed));
}

// Frees a quarter at a time, so that the scan is rare.
void SpentOffers::evict() {
  using ByAge = std::map<std::uint64_t, decltype(members_)::iterator>;
  ByAge connected;
  ByAge absent;
  std::size_t absent_bytes = 0;
  for (auto member = members_.begin(); member != members_.end(); ++member) {
    const auto& [process, agent] = member->first;
    const bool is_absent = step_.sessions().of_offer_owner(ledger_.id(), agent, process) == nullptr;
    (is_absent ? absent : connected).emplace(member->second.last_used, member);
    if (is_absent) absent_bytes += member->second.bytes;
  }
  while (bytes_ > kSpentOfferBytes / 4 * 3) {
    const bool is_absent = absent_bytes > kSpentOfferBytes / 2;
    ByAge& group = is_absent ? absent : connected;
    const auto member = group.extract(group.begin()).mapped();
    if (is_absent) absent_bytes -= member->second.bytes;
    bytes_ -= member->second.bytes;
    step_.count("spent_offers_forgotten", member->second.entries.size());
    members_.erase(member);
  }
}

// ---- storage -----------------------------------------------------------------------------------

void SpentOffers::flush() {
  if (bytes_ > kSpentOfferBytes) evict();
  WAGGLE_CHECK(bytes_ <= kSpentOfferBytes && members_.empty() == (bytes_ == 0));
  end_row();
  // On a full disk, a rewrite would use the reserve for deletions.
  const std::size_t allowed = step_.writable() ? kObsoleteLogBytes : kSpentOfferBytes;
  if (bytes_ > 0 && logged_bytes_ <= 4 * bytes_ + allowed) return;
  for (std::string& key : std::exchange(row_keys_, {}))
    tables_.erase(AuxTable::kSpentOffers, std::move(key));
  logged_bytes_ = 0;
  for (const auto& [process, member] : members_)
    for (const auto& [key, spent] : member.entries) append(process, spent);
  end_row();
}

void SpentOffers::append(const Process& process, const Spent& spent) {
  const OfferOutcome& outcome = spent.outcome;
  const bool is_new = row_.view().empty() || spent.round != previous_.round ||
                      outcome.key != previous_.outcome.key ||
                      outcome.version != previous_.outcome.version;
  row_.u8((outcome.took ? kSpentTook : 0) | (is_new ? kSpentNewDecision : 0));
  if (is_new) {
    previous_ = spent;
    row_.fixed64(spent.round.value());
    row_.string(outcome.key.value());
    row_.number(outcome.version.value());
  }
  row_.fixed64(process.first.value());
  row_.string(process.second.value());
  row_.fixed64(outcome.hlc.bits);
  row_.number(std::to_underlying(outcome.fate));
  row_.number(std::to_underlying(outcome.reason));
  logged_bytes_ += spent_bytes(spent);
  if (row_.view().size() >= kSpentRowBytes) end_row();
}

void SpentOffers::end_row() {
  if (row_.view().empty()) return;
  row_keys_.push_back(fmt::format("{:08x}", row_keys_.size()));
  tables_.put(AuxTable::kSpentOffers, row_keys_.back(), std::string(row_.view()));
  row_.clear();
}

void SpentOffers::restore() {
  // The rows are numbered without gaps, so an unreadable one stays until the log is rewritten.
  tables_.restore_bytes(AuxTable::kSpentOffers,
                        [this](const std::string& key, const std::string& row) {
                          read_row(row);
                          row_keys_.push_back(key);
                          return true;
                        });
}

void SpentOffers::read_row(std::string_view bytes) {
  Spent spent;
  OfferOutcome& outcome = spent.outcome;
  for (ByteReader in("spent offers", bytes); !in.at_end();) {
    const std::uint8_t flags = in.u8();
    if ((flags & kSpentNewDecision) != 0) {
      spent.round = RoundId(in.fixed64());
      outcome.key.assign(in.string(limits::kKeyBytes));
      outcome.version = Revision(in.number(ledger_.head().value()));
    }
    const Process process{Incarnation(in.fixed64()), AgentId(in.string(limits::kIdBytes))};
    outcome.took = (flags & kSpentTook) != 0;
    outcome.hlc = {in.fixed64()};
    outcome.fate = in.enumerator(OfferFate::kSuperseded);
    outcome.reason = in.enumerator(kLastReason);
    outcome.text = outcome.fate == OfferFate::kRefused ? kUnusedOfferText : "";
    if (in.failed() || !check_key(outcome.key.value()))
      return step_.count(side_table(AuxTable::kSpentOffers).unreadable);
    logged_bytes_ += spent_bytes(spent);
    insert(process, spent);
  }
}

}  // namespace waggle::coord
