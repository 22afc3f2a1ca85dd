#include "coordinator/rounds/offer_results.h"

#include <cstdint>
#include <iterator>
#include <utility>

#include "base/limits.h"

namespace waggle::coord {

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

RecordPtr OfferResults::merged_record(const Key& key) const {
  if (!settlement_.joined.contains(key) || settlement_.unused.contains(key)) return nullptr;
  RecordPtr record = ledger_.find(key);
  if (!record || !record->live() || type_of(*record->value) == ValueType::kRegister) return nullptr;
  return record;
}

void OfferResults::add(const Settlement::Named& named) {
  const RecordPtr merged = merged_record(named.key);
  for (const Word& word : named.words) {
    const AnswerList& list = *round_.answers[word.member].list;
    if (!merged || !word.entry->stamped_by_round || list.digest == Hash128{}) {
      if (word.entry->is_offer()) add_outcome(word);
      continue;
    }
    const auto position = static_cast<std::uint32_t>(word.entry - list.entries.data());
    std::vector<MergedOffers>& runs = results_[word.member].merged;
    if (runs.empty() || runs.back().first + runs.back().count != position ||
        runs.back().version != merged->version)
      runs.push_back({position, 0, merged->version});
    ++runs.back().count;
  }
}

void OfferResults::add_parked(const Settlement::Named& named, const ConflictInbox& inbox) {
  for (const Word& word : named.words)
    if (word.entry->is_offer() &&
        inbox.holds(named.key, round_.roster[word.member], word.entry->answer->offer.value))
      add_outcome(word);
}

void OfferResults::add_outcome(const Word& word) {
  results_[word.member].outcomes.push_back(
      committer_.offer_outcome(settlement_, round_.roster[word.member], *word.entry->answer));
}

void OfferResults::send(StepContext& step) {
  for (std::size_t member = 0; member < results_.size(); ++member) {
    OfferResult& result = results_[member];
    if (result.outcomes.empty() && result.merged.empty()) continue;
    // The agent may have a new session since it answered.
    const Session* session = step.sessions().holder(round_.swarm, round_.roster[member]);
    if (session == nullptr) continue;
    result.round = round_.id;
    if (!result.merged.empty()) result.digest = round_.answers[member].list->digest;
    send_offer_result(step, *session, std::move(result));
  }
}

}  // namespace waggle::coord
