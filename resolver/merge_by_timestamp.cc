#include "resolver/merge_by_timestamp.h"

#include <algorithm>
#include <utility>

#include "resolver/three_way.h"

namespace waggle {

std::optional<TimestampMerge> merge_by_timestamp(const Policy& policy, const StampedValue& current,
                                                 std::vector<StampedValue> offers) {
  const Strategy fallback = policy.strategy == Strategy::kMerge    ? policy.otherwise
                            : policy.otherwise == Strategy::kMerge ? policy.at_last
                                                                   : Strategy::kKeep;
  if (fallback != Strategy::kLww && fallback != Strategy::kFww) return std::nullopt;
  const auto incomplete = [](const StampedValue& offer) {
    return offer.value == nullptr || offer.ancestor == nullptr;
  };
  if (current.value == nullptr || std::ranges::any_of(offers, incomplete)) return std::nullopt;
  std::erase_if(offers, [](const StampedValue& offer) { return *offer.value == *offer.ancestor; });

  std::ranges::sort(offers, {}, &StampedValue::stamp);
  const std::int64_t window = policy.conflict_window_millis;
  for (std::size_t i = 0; i < offers.size(); ++i)
    if (too_close(offers[i].stamp, current.stamp, window) ||
        (i > 0 && too_close(offers[i].stamp, offers[i - 1].stamp, window)))
      return std::nullopt;
  // The offers that lose to the current value go first, the strongest of them leading. Each of the
  // others then wins over all before it. Under fww, the current value was first.
  auto winners = offers.end();
  if (fallback == Strategy::kLww) {
    winners = std::ranges::upper_bound(offers, current.stamp, {}, &StampedValue::stamp);
    std::reverse(offers.begin(), winners);
  }
  TimestampMerge result{*current.value, policy.merging};
  MergeRule rule = policy.merging;
  for (auto offer = offers.begin(); offer != offers.end(); ++offer) {
    rule.favor = offer < winners ? MergeFavor::kOurs : MergeFavor::kTheirs;
    std::optional<ThreeWay> merged =
        merge_three_way(*offer->ancestor, result.value, *offer->value, rule);
    if (!merged) return std::nullopt;
    result.value = std::move(merged->value);
  }
  result.rule.fields = to_text(fallback);
  return result;
}

}  // namespace waggle
