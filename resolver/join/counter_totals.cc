// Joins the running totals of a plain counter in one pass. This is the bulk of periodic rounds.

#include <iterator>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "crdt/rules/merge_small.h"
#include "resolver/join/join.h"

namespace waggle {
namespace {

// Sums of such numbers cannot overflow, in whichever order they are added.
constexpr std::int64_t kSmallTotal = std::int64_t{1} << 44;
constexpr std::int64_t kSmallSum = std::int64_t{1} << 61;

bool is_small(std::int64_t number) {
  return number > -kSmallTotal && number < kSmallTotal;
}

// The offer's value if it is a small integer in its shortest spelling.
std::optional<std::int64_t> small_total(const Register& value) {
  const std::string& text = value.bytes;
  if (value.content == ContentType::kSealed || text.starts_with("-0") ||
      (text.size() > 1 && text.front() == '0'))
    return std::nullopt;
  const auto total = parse_number<std::int64_t>(text);
  return total && is_small(*total) ? total : std::nullopt;
}

template <typename CounterType>
std::optional<Value> with_sum(const Value* current, std::int64_t sum) {
  const CounterType counter = current != nullptr ? std::get<CounterType>(*current) : CounterType{};
  if (counter.total > kSmallSum) return std::nullopt;
  if constexpr (std::is_same_v<CounterType, Counter>)
    if (counter.total < -kSmallSum) return std::nullopt;
  return increment(sum, counter).value;
}

constexpr std::size_t kFallsNamed = 3;

}  // namespace

TotalEffect effect_of_total(const RoundInput& input, const OfferedTotal* share, bool is_lower) {
  const TotalKind kind = input.offer.hints.total;
  const bool is_own = share != nullptr && input.run != 0 && share->run == input.run;
  if (kind == TotalKind::kSinceStart) return is_own ? TotalEffect::kReplaces : TotalEffect::kAdds;
  if (is_own) return TotalEffect::kReplaces;
  if (input.assigned_name) return TotalEffect::kNameless;
  const bool is_new =
      kind == TotalKind::kSaved && input.run != 0 && share != nullptr && !share->was_deleted();
  // A count from 0 soon passes the share, so the refusal must last.
  return is_new && (is_lower || share->refused == input.run) ? TotalEffect::kAmbiguous
                                                             : TotalEffect::kReplaces;
}

void FallenTotals::add(const AgentId& agent, Amount from, Amount to) {
  if (++count_ <= kFallsNamed)
    named_ += fmt::format("{}the total of {} fell from {} to {}", count_ > 1 ? "; " : "",
                          agent.value(), to_text(from), to_text(to));
}

std::string FallenTotals::text() const {
  return count_ <= kFallsNamed ? named_
                               : fmt::format("{}; {} more fell", named_, count_ - kFallsNamed);
}

std::optional<Join> join_counter_totals(ValueType type, const Record* current,
                                        const std::vector<RoundInput>& inputs) {
  if (type != ValueType::kCounter && type != ValueType::kGrowCounter) return std::nullopt;
  const Value* const value = current != nullptr && current->live() ? &*current->value : nullptr;
  Join join;
  join.state = state_to_join(type, current);
  const MergeState::Shares& shares = join.state.shares;
  // Any other path holds the fraction of a share.
  if (!shares.empty() && shares.keys().back().first != kRootPath) return std::nullopt;
  std::vector<MergeState::Shares::value_type> changed;
  changed.reserve(inputs.size());
  std::int64_t sum = 0;
  auto next = shares.begin();
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    const AgentId& agent = inputs[i].agent;
    const Offer& offer = inputs[i].offer;
    if (inputs[i].kind != AnswerKind::kOffer) continue;
    const std::optional<std::int64_t> total = small_total(offer.value);
    if (!total || !fits_type(offer.hints.crdt.value_or(type), type)) return std::nullopt;
    // The roster is usually in the same order as the shares.
    const auto share = next != shares.end() && next->first.second == agent
                           ? next
                           : shares.find({kRootPath, agent});
    const OfferedTotal* const held = share != shares.end() ? &share->second : nullptr;
    if (held != nullptr) next = share + 1;
    const TotalEffect effect = effect_of_total(inputs[i], held, held && *total < held->total);
    const bool replaces = held != nullptr && effect == TotalEffect::kReplaces;
    const std::int64_t before = replaces ? held->total : 0;
    if (effect > TotalEffect::kAdds || !is_small(before) ||
        (type == ValueType::kGrowCounter && *total < before))
      return std::nullopt;
    sum += *total - before;
    if (replaces && *total < before) join.falls.add(agent, before, *total);
    if (const OfferedTotal offered{*total, inputs[i].run}; replaces && offered == *held)
      join.repeated.push_back(i);
    else
      changed.push_back({{kRootPath, agent}, offered});
  }
  if (changed.empty() && join.repeated.empty()) return std::nullopt;
  join.value = type == ValueType::kCounter ? with_sum<Counter>(value, sum)
                                           : with_sum<GrowCounter>(value, sum);
  if (!join.value) return std::nullopt;
  join.state.set_shares(std::move(changed));
  return join;
}

}  // namespace waggle
