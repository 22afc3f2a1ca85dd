#include "coordinator/rounds/offer_results.h"

#include <algorithm>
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

RecordPtr OfferResults::add(const Settlement::Named& named) {
  RecordPtr record = settlement_.includes_offers(named) ? ledger_.find(named.key) : nullptr;
  if (!record || !record->live() || type_of(*record->value) == ValueType::kRegister) {
    omit();
    for (const Word& word : named.words)
      if (word.entry->is_offer()) add_outcome(word);
    return nullptr;
  }
  if (std::exchange(range_open_, true) && ranges_.back().version == record->version)
    ranges_.back().last = &named.key;
  else
    ranges_.push_back({&named.key, &named.key, record->version});
  return record;
}

void OfferResults::add_merged(std::size_t member) {
  const AnswerList& list = *round_.asking.answers[member].list;
  const AgentId& agent = round_.asking.roster[member];
  const bool has_positions = list.digest != Hash128{};
  const bool uniform =
      has_positions && list.all_repeatable && !round_.asking.restricted.contains(agent);
  OfferResult& result = results_[member];
  auto entry = list.entries.begin();
  const auto add_run = [&](std::ptrdiff_t count, Revision version) {
    const auto position = static_cast<std::uint32_t>(entry - list.entries.begin());
    std::vector<MergedOffers>& runs = result.merged;
    if (runs.empty() || runs.back().first + runs.back().count != position ||
        runs.back().version != version)
      runs.push_back({position, 0, version});
    runs.back().count += static_cast<std::uint32_t>(count);
  };
  for (auto range = ranges_.begin(); entry != list.entries.end(); ++range) {
    range = skip_while(range, ranges_.end(),
                       [&](const MergedRange& one) { return *one.last < entry->key(); });
    if (range == ranges_.end()) break;
    entry = skip_while(entry, list.entries.end(),
                       [&](const ListedAnswer& one) { return one.key() < *range->first; });
    const auto end = skip_while(entry, list.entries.end(),
                                [&](const ListedAnswer& one) { return one.key() <= *range->last; });
    if (uniform && entry != end) {
      add_run(end - entry, range->version);
      entry = end;
    }
    for (; entry != end; ++entry) {
      if (!round_.asks(agent, entry->key())) continue;
      if (has_positions && entry->stamped_by_round)
        add_run(1, range->version);
      else if (entry->is_offer())
        result.outcomes.push_back({entry->key(), entry->answer->offer.hlc, true, range->version});
    }
  }
}

void OfferResults::add_parked(const Settlement::Named& named, const Settlement::Weighed& weighed,
                              const ConflictInbox& inbox) {
  omit();
  for (std::size_t i = 0; i < named.words.size(); ++i) {
    const Word& word = named.words[i];
    if (word.entry->is_offer() &&
        (!weighed.parks(i) || inbox.holds(named.key, round_.asking.roster[word.member],
                                          word.entry->answer->offer.value)))
      add_outcome(word);
  }
}

void OfferResults::add_outcome(const Word& word) {
  results_[word.member].outcomes.push_back(committer_.offer_outcome(
      settlement_, round_.asking.roster[word.member], *word.entry->answer));
}

void OfferResults::send(StepContext& step, Publisher* publisher) {
  for (std::size_t member = 0; member < results_.size(); ++member) {
    OfferResult& result = results_[member];
    const auto others = std::ssize(result.outcomes);
    if (!ranges_.empty() && round_.asking.answers[member].list) add_merged(member);
    if (result.outcomes.empty() && result.merged.empty()) continue;
    std::ranges::inplace_merge(result.outcomes, result.outcomes.begin() + others, {},
                               &OfferOutcome::key);
    // The agent may have a new session since it answered.
    const Session* session =
        step.sessions().holder(round_.request.swarm, round_.asking.roster[member]);
    if (session == nullptr) continue;
    result.round = round_.id;
    if (!result.merged.empty()) result.digest = round_.asking.answers[member].list->digest;
    // The caller's result must precede its report. In a round that has waited, a result also tells
    // an agent that the round is over after it has replaced its offer.
    if (publisher != nullptr && session->id != round_.request.caller_session &&
        round_.request.min_offers == 0 && publisher->include_result(*session, result))
      continue;
    send_offer_result(step, *session, std::move(result));
  }
}

}  // namespace waggle::coord
