#include "crdt/merge_state.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/hash.h"

namespace waggle {
namespace {

constexpr std::size_t kMergeEntryBytes = 32;

void collect_paths(const Map& map, PathHash parent, bool fractions, std::set<PathHash>& paths) {
  for (const auto& [id, field] : map.fields) {
    const PathHash path = child_path(parent, id.name);
    paths.insert(path);
    if (fractions) paths.insert(fraction_path(path));
    if (const auto* inner = std::get_if<Map>(&field.value->value))
      collect_paths(*inner, path, fractions, paths);
  }
}

}  // namespace

std::size_t size_of(const VectorClock& clock) {
  std::size_t bytes = 0;
  for (const auto& [name, count] : clock) bytes += kMergeEntryBytes + name.size();
  return bytes;
}

PathHash child_path(PathHash parent, std::string_view name) {
  CanonicalBytes bytes;
  bytes.u64(parent);
  bytes.text(name);
  return bytes.hash().low;
}

PathHash fraction_path(PathHash counter) {
  return child_path(counter, "");
}

Amount MergeState::share_of(PathHash path, const AgentId& agent) const {
  const auto part = [&](PathHash of) {
    const auto found = shares.find({of, agent});
    return found == shares.end() ? 0 : found->second.total;
  };
  const auto fraction = static_cast<std::uint64_t>(part(fraction_path(path)));
  return part(path) + Amount::of_fraction(fraction % Amount::kScale);
}

void MergeState::set_shares(std::vector<Shares::value_type> changes) {
  if (!std::ranges::is_sorted(changes, {}, &Shares::value_type::first))
    std::ranges::stable_sort(changes, {}, &Shares::value_type::first);
  Shares added;
  auto next = shares.begin();
  for (auto& [owner, share] : changes) {
    while (next != shares.end() && next->first < owner) ++next;
    if (next != shares.end() && next->first == owner)
      next->second = share;
    else
      added.insert_or_assign(added.end(), std::move(owner), share);
  }
  if (shares.empty())
    shares = std::move(added);
  else if (!added.empty())
    shares.insert(std::sorted_unique, added.begin(), added.end());
}

std::size_t MergeState::bytes() const {
  std::size_t total = size_of(clock) + kMergeEntryBytes * stamps.size();
  for (const auto& [owner, share] : shares) total += kMergeEntryBytes + owner.second.value().size();
  return total;
}

Hlc MergeState::stamp_or(PathHash path, Hlc fallback) const {
  const auto found = stamps.find(path);
  return found == stamps.end() ? fallback : found->second;
}

MergeStatePtr share_state(MergeState state) {
  return state.empty() ? nullptr : std::make_shared<const MergeState>(std::move(state));
}

MergeStatePtr carry_over(const MergeStatePtr& state, const Value& value) {
  if (!state || type_of(value) == ValueType::kRegister) return nullptr;
  const auto* map = std::get_if<Map>(&value);
  if (map == nullptr) return state;
  std::set<PathHash> paths;
  collect_paths(*map, kRootPath, !state->shares.empty(), paths);
  const auto share_is_gone = [&](const auto& one) { return !paths.contains(one.first.first); };
  const auto stamp_is_gone = [&](const auto& one) { return !paths.contains(one.first); };
  // The operation log recognizes an unchanged state by its address, and then omits it.
  if (std::ranges::none_of(state->shares, share_is_gone) &&
      std::ranges::none_of(state->stamps, stamp_is_gone))
    return state;
  MergeState kept = *state;
  std::erase_if(kept.shares, share_is_gone);
  std::erase_if(kept.stamps, stamp_is_gone);
  return share_state(std::move(kept));
}

MergeStatePtr after_deletion(const MergeStatePtr& state, const Value& value) {
  if (!state || !is_counter(type_of(value))) return nullptr;
  MergeState kept{state->shares, {}, {}};
  for (auto [owner, share] : kept.shares) share.refused = OfferedTotal::kDeleted;
  return share_state(std::move(kept));
}

}  // namespace waggle
