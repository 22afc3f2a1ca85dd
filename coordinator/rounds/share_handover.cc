#include "coordinator/rounds/share_handover.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "protocol/actor.h"

namespace waggle {
namespace {

using ShareId = std::pair<PathHash, AgentId>;

// Returns the new name of each share that changes hands.
std::map<ShareId, AgentId> find_successors(Sessions& sessions, const Round& round,
                                           const MergeState::Shares& before,
                                           const MergeState::Shares& after) {
  std::set<PathHash> fractions;
  for (const auto& [id, total] : after) fractions.insert(fraction_path(id.first));
  std::map<ShareId, std::vector<const Session*>> newcomers;  // by counter and agent
  for (const auto& [id, total] : after) {
    if (fractions.contains(id.first) || before.find(id) != before.end()) continue;
    if (const Session* session = sessions.holder(round.swarm, id.second))
      newcomers[{id.first, owner_of_instance(id.second)}].push_back(session);
  }
  std::multimap<Instant, ShareId, std::greater<>> departed;  // the latest first
  for (const auto& [id, total] : before)
    if (newcomers.contains({id.first, owner_of_instance(id.second)}) &&
        sessions.holder(round.swarm, id.second) == nullptr && round.answer_of(id.second) == nullptr)
      departed.emplace(sessions.silent_since(round.swarm, id.second), id);

  std::map<ShareId, AgentId> successors;
  for (const auto& [silent_since, id] : departed) {
    const AgentId owner = owner_of_instance(id.second);
    std::vector<const Session*>& candidates = newcomers.at({id.first, owner});
    // Without keys, "worker~1" and "worker~2" may be separate agents.
    const auto successor = std::ranges::find_if(candidates, [&](const Session* session) {
      return session->opened >= silent_since &&
             (id.second == owner || coord::voter_of(sessions, *session) == owner);
    });
    if (successor == candidates.end()) continue;
    successors[id] = successors[{fraction_path(id.first), id.second}] = (*successor)->agent;
    candidates.erase(successor);
  }
  return successors;
}

}  // namespace

RecordPtr hand_over_shares(Sessions& sessions, const Round& round, const Record& current,
                           const MergeState& joined) {
  if (!current.live() || !current.merge_state) return nullptr;
  const MergeState::Shares& before = current.merge_state->shares;
  const auto of_instance = [](const auto& share) { return is_instance(share.first.second); };
  if (joined.shares.size() <= before.size() || std::ranges::none_of(joined.shares, of_instance))
    return nullptr;
  const auto successors = find_successors(sessions, round, before, joined.shares);
  if (successors.empty()) return nullptr;
  std::vector<MergeState::Shares::value_type> shares(before.begin(), before.end());
  for (auto& [id, total] : shares)
    if (const auto found = successors.find(id); found != successors.end())
      id.second = found->second;
  MergeState state = *current.merge_state;
  state.shares = {};
  state.shares.merge(std::move(shares));
  auto renamed = std::make_shared<Record>(current);
  renamed->merge_state = share_state(std::move(state));
  return renamed;
}

}  // namespace waggle
