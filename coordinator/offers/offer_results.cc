#include "coordinator/offers/offer_results.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/check.h"

namespace waggle::coord {

OfferOutcome compare_offer(const Answer& answer, const Record* record) {
  const Register* const value = register_in(record);
  return compared_outcome(answer, value != nullptr && *value == answer.offer.value,
                          record != nullptr && record->live() ? record->version : Revision{});
}

std::optional<OfferOutcome> OfferResults::outcome_of(const Settlement::Named& named,
                                                     std::size_t index, const Record* record,
                                                     const UnusedOffer* unused) const {
  const auto& [member, entry] = named.words[index];
  if (!entry->is_offer()) return std::nullopt;
  if (const auto tracked = std::ranges::lower_bound(named.tracked, index, {}, &TrackedOffer::index);
      tracked != named.tracked.end() && tracked->index == index && tracked->abstains &&
      !entry->stamped_by_round) {
    // Its author may have superseded it since the answer.
    const auto* spent = swarm_.spent_offers.last(round_.process_of(member), named.key);
    if (spent != nullptr && spent->covers(entry->answer->offer.id())) return std::nullopt;
    return compare_offer(*entry->answer, record);
  }
  if (!named.decided) return std::nullopt;
  const Offer& offer = entry->answer->offer;
  const auto is_in = [index](const auto& indexes) {
    return std::ranges::binary_search(indexes, index);
  };
  OfferOutcome outcome = compare_offer(*entry->answer, record);
  if (is_in(named.left_out)) {
    if (!entry->stamped_by_round) return std::nullopt;
    outcome.fate = OfferFate::kSuperseded;
  } else if (unused != nullptr) {
    outcome = refused_outcome(*entry->answer, outcome.version, unused->reason, unused->text);
  } else if (is_in(named.parked)) {
    if (is_in(named.without_room)) return std::nullopt;
    outcome.fate = OfferFate::kParked;
  } else if (!outcome.took) {
    if (named.by_silence) return std::nullopt;
    const Register* const value = register_in(record);
    outcome.took =
        settlement_.joined.contains(named.key) &&
        (value == nullptr || (!offer.hints.crdt && joins_by_structure(*value, offer.value)));
    if (outcome.took || is_in(named.merged)) outcome.fate = OfferFate::kMerged;
  }
  return outcome;
}

RecordPtr OfferResults::add(const Settlement::Named& named) {
  RecordPtr record = swarm_.ledger.find(named.key);
  for (const auto& [member, entry] : named.words)
    if (named.decided && entry->answer->offer.serial != Hlc{})
      swarm_.spent_offers.supersede(round_.process_of(member), *entry->answer, round_.id,
                                    record ? record->version : Revision());
  if (!settlement_.includes_offers(named) || !record || !record->live() ||
      type_of(*record->value) == ValueType::kRegister) {
    range_open_ = false;
    std::unordered_map<std::string_view, const UnusedOffer*> unused;
    if (const auto of_key = settlement_.unused.find(named.key); of_key != settlement_.unused.end())
      for (const UnusedOffer& offer : of_key->second) unused.emplace(offer.agent.value(), &offer);
    for (std::size_t i = 0; i < named.words.size(); ++i) {
      const std::size_t member = named.words[i].member;
      if (auto outcome =
              outcome_of(named, i, record.get(),
                         unused.empty() ? nullptr : unused[round_.asking.roster[member].value()]))
        results_[member].outcomes.push_back(*std::move(outcome));
    }
    return nullptr;
  }
  // An amendment skips keys of the round.
  if (std::exchange(range_open_, kind_ == Kind::kSlice) &&
      ranges_.back().version == record->version)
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
        result.outcomes.push_back({entry->key(),
                                   entry->answer->offer.id(),
                                   true,
                                   range->version,
                                   {},
                                   {},
                                   OfferFate::kMerged});
    }
  }
}

// Every agent receives all tags, so more of them would cost more than the messages that they save.
// In a round that has waited, a result also ends the wait of an agent that has replaced its offer.
bool OfferResults::fits_broadcast() const {
  constexpr std::size_t kTagsMax = 128;
  std::size_t tags = 0;
  for (const Settlement::Named& named : settlement_.named) tags += named.words.size();
  return kind_ == Kind::kSlice && !settlement_.puts.empty() && round_.request.min_offers == 0 &&
         std::max(tags, results_.size()) <= kTagsMax;
}

void OfferResults::send(StepContext& step) {
  const bool may_broadcast = fits_broadcast();
  if (!may_broadcast && !settlement_.named.empty())
    step.expect_sends(settlement_.named.front().words.size());
  for (std::size_t member = 0; member < results_.size(); ++member) {
    OfferResult& result = results_[member];
    const auto others = std::ssize(result.outcomes);
    if (!ranges_.empty() && round_.asking.answers[member].list) add_merged(member);
    if (result.outcomes.empty() && result.merged.empty()) continue;
    std::ranges::inplace_merge(result.outcomes, result.outcomes.begin() + others, {},
                               &OfferOutcome::key);
    const SpentOffers::Process process = round_.process_of(member);
    if (kind_ == Kind::kAmendment || step.options().check_rounds)
      std::erase_if(result.outcomes, [&](const OfferOutcome& outcome) {
        const auto* last = swarm_.spent_offers.last(process, outcome.key);
        if (outcome.hlc == Hlc{} || last == nullptr) return false;
        if (kind_ == Kind::kAmendment) return last->outcome.hlc >= outcome.hlc;
        WAGGLE_CHECK(last->round == round_.id || !last->covers(outcome.hlc),
                     "a round has weighed a spent offer");
        return false;
      });
    // The agent may have a new session since it answered. The caller's result precedes its report.
    const Session* const session =
        step.sessions().of_offer_owner(round_.request.swarm, process.second, process.first);
    const bool broadcast = session != nullptr && may_broadcast &&
                           session->id != round_.request.caller_session &&
                           swarm_.publisher.include_result(*session, result);
    for (const OfferOutcome& outcome : result.outcomes)
      swarm_.spent_offers.add(process, {round_.id, outcome, broadcast});
    if (session == nullptr || broadcast) continue;
    result.round = round_.id;
    if (!result.merged.empty()) result.digest = round_.asking.answers[member].list->digest;
    send_offer_result(step, *session, std::move(result));
  }
}

}  // namespace waggle::coord
