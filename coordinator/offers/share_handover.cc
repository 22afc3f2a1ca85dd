#include "coordinator/offers/share_handover.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/hash.h"
#include "protocol/instance.h"

namespace waggle {
namespace {

using coord::AssignedName;
using coord::Members;

using ShareId = std::pair<PathHash, AgentId>;
// Each departed share is compared with each of these, so that must need no lookup. Their numbers
// are bounded by limits::kMergeStateBytes.
struct Newcomer {
  const AgentId* name;
  Instant joined;
  std::int64_t total;
};
using Newcomers = std::map<ShareId, std::vector<Newcomer>>;  // by counter and owning agent

// A process that offers to a key takes over the shares that its name has there.
void note_offers(Members& members, std::uint64_t key_hash, const std::vector<RoundInput>& answers) {
  for (const RoundInput& answer : answers) {
    const AssignedName* const name = members.assigned(answer.agent);
    if (name == nullptr || answer.kind != AnswerKind::kOffer) continue;
    for (auto share = name->shares.lower_bound({key_hash, 0});
         share != name->shares.end() && share->first.first == key_hash; ++share)
      members.note_share(answer.agent, share->first);
  }
}

// Records each share that an assigned name begins, and returns the members that began them. Returns
// nothing if there is no room for the notes.
std::optional<Newcomers> note_new_shares(Members& members, std::uint64_t key_hash,
                                         const MergeState::Shares& before,
                                         const MergeState::Shares& after) {
  std::set<PathHash> fractions;
  for (const auto& [id, total] : after) fractions.insert(fraction_path(id.first));
  std::vector<ShareId> begun;
  std::size_t unnoted = 0;
  for (const auto& [id, total] : after) {
    if (fractions.contains(id.first) || before.find(id) != before.end()) continue;
    const AssignedName* const name = members.assigned(id.second);
    if (name == nullptr) continue;
    begun.push_back(id);
    if (!name->shares.contains({key_hash, id.first})) ++unnoted;
  }
  if (!members.has_room_for_shares(unnoted)) return std::nullopt;
  Newcomers newcomers;
  for (const ShareId& id : begun) {
    members.note_share(id.second, {key_hash, id.first});
    if (!members.is_connected(id.second)) continue;
    const auto share = after.find(id);
    newcomers[{id.first, owner_of_instance(id.second)}].push_back(
        {&share->first.second, members.assigned(id.second)->joined, share->second});
  }
  return newcomers;
}

// Returns the new name of each share that changes hands.
std::map<ShareId, AgentId> find_successors(Members& members, const Round& round,
                                           std::uint64_t key_hash, const MergeState::Shares& before,
                                           Newcomers newcomers, std::string& text) {
  std::multimap<Instant, ShareId, std::greater<>> departed;  // the latest first
  for (const auto& [id, total] : before) {
    if (!newcomers.contains({id.first, owner_of_instance(id.second)})) continue;
    const AssignedName* const name = members.assigned(id.second);
    if (name == nullptr) continue;
    const auto share = name->shares.find({key_hash, id.first});
    if (share == name->shares.end()) continue;
    if (share->second != Instant::never())
      departed.emplace(share->second, id);
    else if (members.session_of(id.second) == nullptr && !round.answer_of(id.second))
      departed.emplace(members.last_heard(id.second), id);
  }

  std::map<ShareId, AgentId> successors;
  const auto pass_on = [&](const ShareId& id, const auto& continues) {
    auto& candidates = newcomers.at({id.first, owner_of_instance(id.second)});
    const auto successor = std::ranges::find_if(candidates, continues);
    if (successor == candidates.end()) return;
    successors[id] = successors[{fraction_path(id.first), id.second}] = *successor->name;
    candidates.erase(successor);
  };
  for (const auto& [silent_since, id] : departed)
    pass_on(id, [&](const Newcomer& one) { return one.joined >= silent_since; });
  for (const auto& [silent_since, id] : departed) {
    if (successors.contains(id)) continue;
    const std::int64_t total = before.find(id)->second;
    const Instant began = members.assigned(id.second)->began_share;
    const AgentId* guessed = nullptr;
    pass_on(id, [&](const Newcomer& one) {
      if (one.total < total) return false;
      guessed = one.name;
      return one.joined >= began;
    });
    if (guessed != nullptr)
      text = fmt::format(
          "the total of {} {} that of {}, which ran at the same time and has left; give each "
          "worker its own id to avoid this guess",
          guessed->value(), successors.contains(id) ? "replaces" : "is added to",
          id.second.value());
  }
  // A newcomer may also have taken its total from a process that still runs or is forgotten.
  for (const auto& [id, total] : before) {
    const auto added = newcomers.find({id.first, owner_of_instance(id.second)});
    if (added == newcomers.end() || successors.contains(id) || !members.assigned(id.second))
      continue;
    for (const Newcomer& one : added->second)
      if (one.total >= total && text.empty())
        text = fmt::format(
            "the total of {} is added to that of {}; if it continues that count, use one id for "
            "both",
            one.name->value(), id.second.value());
    if (!text.empty()) break;
  }
  return successors;
}

}  // namespace

ShareHandover hand_over_shares(coord::Members& members, const Round& round, const Key& key,
                               const RoundQuestion& question, const MergeState& joined) {
  if (!members.has_assigned_names() || joined.shares.empty()) return {};
  const std::uint64_t key_hash = hash128(key.value()).low;
  note_offers(members, key_hash, question.answers);
  const Record* const current = question.present;
  const MergeState::Shares none{};
  const bool has_state = current != nullptr && current->live() && current->merge_state;
  const MergeState::Shares& before = has_state ? current->merge_state->shares : none;
  if (joined.shares.size() <= before.size()) return {};
  auto newcomers = note_new_shares(members, key_hash, before, joined.shares);
  if (!newcomers) return {.renamed = nullptr, .text = {}, .refused = true};
  std::string text;
  const auto successors =
      find_successors(members, round, key_hash, before, *std::move(newcomers), text);
  if (!has_state || successors.empty()) return {nullptr, text};
  std::vector<MergeState::Shares::value_type> shares(before.begin(), before.end());
  for (auto& [id, total] : shares)
    if (const auto found = successors.find(id); found != successors.end())
      id.second = found->second;
  MergeState state = *current->merge_state;
  state.shares = {};
  state.shares.merge(std::move(shares));
  auto renamed = std::make_shared<Record>(*current);
  renamed->merge_state = share_state(std::move(state));
  return {renamed, text};
}

}  // namespace waggle
