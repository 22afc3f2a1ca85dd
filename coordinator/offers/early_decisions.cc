#include "coordinator/offers/early_decisions.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {

namespace {

struct StoredDecision {
  EarlyDecisions::Decision decision;
  std::vector<AgentId> missing;
};

void layout(Fields& fields, StoredDecision& row) {
  fields.fixed(row.decision.round);
  fields.number(row.decision.head);
  fields.fixed(row.decision.asked);
  fields.fixed(row.decision.decided);
  fields.list(row.decision.keys, limits::kRoundKeys, [&](EarlyDecisions::DecidedKey& key) {
    fields.string(key.key);
    fields.number(key.version);
    fields.fixed(key.content);
    fields.flags({&key.detached, &key.by_silence});
  });
  fields.list(row.missing, SIZE_MAX, [&](AgentId& member) { fields.string(member); });
}

}  // namespace

void EarlyDecisions::add(Decision decision, std::vector<AgentId> missing) {
  if (decision.keys.empty()) return;
  // A decision is dropped with its last missing member, and its keys are searched.
  WAGGLE_CHECK(!missing.empty() && std::ranges::is_sorted(decision.keys, {}, &AskedKey::key));
  StoredDecision row{std::move(decision), std::move(missing)};
  std::string bytes = encode_fields(row);
  const std::string row_key =
      fmt::format("{:016x}{:016x}", row.decision.asked.bits, hash128(bytes).low);
  tables_.put(AuxTable::kEarlyDecisions, row_key, std::move(bytes));
  // The caller is about to hear of the decision, and nothing else may show that it was made.
  tables_.hasten();
  insert(row_key, std::move(row.decision), row.missing);
}

void EarlyDecisions::restore() {
  tables_.restore<StoredDecision>(
      AuxTable::kEarlyDecisions, [this](const std::string& key, StoredDecision row) {
        const auto is_valid = [](const AskedKey& asked) {
          return check_key(asked.key.value()).has_value();
        };
        if (row.missing.empty() || !std::ranges::all_of(row.decision.keys, is_valid)) return false;
        // If the clock was set back, new offers would look older than the decision.
        if (HlcClock::too_far_ahead(row.decision.decided, step_.wall_millis()))
          tables_.erase(AuxTable::kEarlyDecisions, key);
        else
          insert(key, std::move(row.decision), row.missing);
        return true;
      });
}

void EarlyDecisions::insert(const std::string& row_key, Decision decision,
                            const std::vector<AgentId>& missing) {
  constexpr std::size_t kItemBytes = 128;
  std::size_t bytes = (4 + decision.keys.size()) * kItemBytes;
  // The stored row also keeps the names of the members that have answered since.
  for (const AgentId& member : missing) bytes += member.value().size();
  for (const AskedKey& key : decision.keys) bytes += 2 * key.key.value().size();
  const auto kept =
      decisions_.emplace(row_key, Kept{std::move(decision), missing.size(), bytes}).first;
  for (const AgentId& member : missing) missed_.emplace(member, Missed{kept});
  constexpr std::size_t kBytesMax = side_table(AuxTable::kEarlyDecisions).bytes;
  for (bytes_ += bytes; bytes_ + missed_.size() * kItemBytes > kBytesMax;) {
    // A quarter at a time, so that the scan is rare.
    const std::string last = std::next(decisions_.begin(), std::ssize(decisions_) / 4)->first;
    for (auto next = missed_.begin(); next != missed_.end();)
      next = next->second.decision->first <= last ? erase(next) : std::next(next);
  }
}

EarlyDecisions::ByMember::iterator EarlyDecisions::erase(ByMember::iterator missed) {
  if (const auto decision = missed->second.decision; --decision->second.missing == 0) {
    bytes_ -= decision->second.bytes;
    tables_.erase(AuxTable::kEarlyDecisions, decision->first);
    decisions_.erase(decision);
    WAGGLE_CHECK(decisions_.empty() == (bytes_ == 0) &&
                 decisions_.empty() == (missed_.size() == 1));
  }
  return missed_.erase(missed);
}

bool EarlyDecisions::misses(const AgentId& member, RoundId round) const {
  const auto [first, last] = missed_.equal_range(member);
  return std::any_of(
      first, last, [round](const auto& one) { return one.second.decision->second.round == round; });
}

// An offer in the answer to another round must be older than the request, because an agent stamps
// its later offers after that. Only the prompt answer is compared with the coordinator's logical
// clock: an agent that was away or has restarted does not know how far ahead that is.
std::optional<EarlyDecisions::Late> EarlyDecisions::outcome_of(const AgentId& member, RoundId round,
                                                               const Answer& answer) const {
  const Offer& offer = answer.offer;
  for (auto [next, last] = missed_.equal_range(member); next != last; ++next) {
    const Decision& decision = next->second.decision->second;
    const bool is_answer = decision.round == round;
    if (!is_answer && (offer.hlc == Hlc{} || offer.hlc > decision.asked)) continue;
    const std::uint64_t until = is_answer && !next->second.asked_again ? decision.latest_millis()
                                                                       : decision.decided.millis();
    if (offer.hlc.millis() > until || offer.based_on > decision.head) continue;
    const auto key = std::ranges::lower_bound(decision.keys, answer.key, {}, &AskedKey::key);
    if (key == decision.keys.end() || key->key != answer.key) continue;
    if (key->detached)
      return Late{{decision.round,
                   refused_outcome(answer, key->version, Reason::kInvalid, kOnlyWholeWrites)}};
    const bool took = content_hash(offer.value) == key->content;
    return Late{{decision.round, compared_outcome(answer, took, key->version)},
                key->by_silence && !took,
                &decision};
  }
  return std::nullopt;
}

void EarlyDecisions::on_answer(const AgentId& member, RoundId round) {
  for (auto [next, last] = missed_.equal_range(member); next != last;)
    next = next->second.decision->second.round == round ? erase(next) : std::next(next);
}

std::vector<const EarlyDecisions::Decision*> EarlyDecisions::on_heartbeat(
    const AgentId& member, const AgentHeartbeat& heartbeat) {
  constexpr std::size_t kAskedAtOnce = 16;
  std::vector<const Decision*> due;
  for (auto [next, last] = missed_.equal_range(member); next != last;) {
    const auto missed = next++;
    const Decision& decision = missed->second.decision->second;
    if (heartbeat.oldest_offer.millis() > decision.latest_millis()) {
      erase(missed);
    } else if (due.size() < kAskedAtOnce && is_due_again(missed->second.heartbeats, heartbeat)) {
      missed->second.asked_again = true;
      due.push_back(&decision);
    }
  }
  return due;
}

}  // namespace waggle::coord
