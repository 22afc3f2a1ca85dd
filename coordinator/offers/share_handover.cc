#include "coordinator/offers/share_handover.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"

namespace waggle {
namespace {

constexpr std::uint64_t kEarlierRunsKept = 64;  // of all agents, for each key

// The shares of earlier processes are named "~1", "~2" and so on. 0 for an agent's name.
std::uint64_t retirement_number(const AgentId& name) {
  const std::string_view text = name.value();
  return text.starts_with('~') ? parse_number<std::uint64_t>(text.substr(1)).value_or(0) : 0;
}

}  // namespace

bool repeats_deleted_share(const Record* current, const RoundInput& input) {
  if (current == nullptr || !current->merge_state || !input.is_report) return false;
  const MergeState& state = *current->merge_state;
  const auto share = state.shares.find({kRootPath, input.agent});
  return share != state.shares.end() && share->second.was_deleted() &&
         (share->second.run == input.run || input.offer.hints.total != TotalKind::kSinceStart) &&
         parse_amount(input.offer.value.bytes) == state.share_of(kRootPath, input.agent);
}

RecordPtr hand_over_shares(const Record* current, const std::vector<RoundInput>& answers) {
  if (current == nullptr || !current->merge_state) return nullptr;
  const MergeState::Shares& before = current->merge_state->shares;
  const bool has_deleted =
      std::ranges::any_of(before, [](const auto& one) { return one.second.was_deleted(); });
  std::map<AgentId, RunId> runs;
  std::map<RunId, AgentId> agents;
  for (const RoundInput& input : answers) {
    const bool counts_anew = input.offer.hints.total == TotalKind::kSinceStart;
    if (input.kind != AnswerKind::kOffer || !(counts_anew || has_deleted)) continue;
    const auto found = before.find({kRootPath, input.agent});
    const OfferedTotal share = found != before.end() ? found->second : OfferedTotal{};
    if (found != before.end() && share.run == input.run) continue;
    if (!counts_anew && (!share.was_deleted() || repeats_deleted_share(current, input))) continue;
    runs.emplace(input.agent, input.run);
    agents.emplace(input.run, input.agent);
  }
  const auto changes_hands = [&](const auto& one) {
    const auto own = agents.find(one.second.run);
    return own != agents.end() ? own->second != one.first.second : runs.contains(one.first.second);
  };
  if (runs.empty() || std::ranges::none_of(before, changes_hands)) return nullptr;

  std::uint64_t last = 0;
  for (const auto& [id, share] : before) last = std::max(last, retirement_number(id.second));
  std::map<AgentId, std::uint64_t> retired;
  std::vector<MergeState::Shares::value_type> shares(before.begin(), before.end());
  for (auto& [id, share] : shares) {
    if (const auto own = agents.find(share.run); own != agents.end()) {
      id.second = own->second;
    } else if (runs.contains(id.second)) {
      std::uint64_t& number = retired[id.second];
      if (number == 0) number = ++last;
      id.second = AgentId(fmt::format("~{}", number));
    }
  }
  std::erase_if(shares, [last](const auto& one) {
    const std::uint64_t number = retirement_number(one.first.second);
    return number != 0 && last - number >= kEarlierRunsKept;
  });
  MergeState state{{}, current->merge_state->stamps, current->merge_state->clock};
  state.set_shares(std::move(shares));
  auto record = std::make_shared<Record>(*current);
  record->merge_state = share_state(std::move(state));
  return record;
}

}  // namespace waggle
