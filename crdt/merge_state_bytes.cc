#include "crdt/merge_state_bytes.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/limits.h"

namespace waggle {
namespace {

// These bits are stored.
constexpr std::uint8_t kKeepsShares = 1;
constexpr std::uint8_t kKeepsStamps = 2;
constexpr std::uint8_t kKeepsClock = 4;
constexpr std::uint8_t kHasRuns = 8;

using ShareEntry = MergeState::Shares::value_type;
using SharePlace = MergeState::Shares::const_iterator;

// Returns nothing if a share of `base` is gone.
std::optional<std::vector<SharePlace>> changed_shares(const MergeState::Shares& base,
                                                      const MergeState::Shares& shares) {
  std::vector<SharePlace> changed;
  auto old = base.begin();
  for (auto share = shares.begin(); share != shares.end(); ++share) {
    const bool known = old != base.end() && old->first == share->first;
    if (!known || old->second != share->second) changed.push_back(share);
    if (known) ++old;
  }
  if (old != base.end()) return std::nullopt;
  return changed;
}

void write_shares(ByteWriter& out, const std::vector<SharePlace>& shares, bool with_runs) {
  for (auto first = shares.begin(); first != shares.end();) {
    const PathHash path = (*first)->first.first;
    const auto end = std::find_if(first, shares.end(),
                                  [path](SharePlace one) { return one->first.first != path; });
    out.number(static_cast<std::uint64_t>(end - first));
    out.number(path);
    for (std::string_view last; first != end; last = (*first++)->first.second.value()) {
      write_next_name(out, (*first)->first.second.value(), last);
      out.signed_number((*first)->second.total);
      if (!with_runs) continue;
      out.number((*first)->second.run);
      out.number((*first)->second.refused);
    }
  }
  out.number(0);
}

std::vector<ShareEntry> read_shares(ByteReader& in, bool with_runs) {
  std::vector<ShareEntry> shares;
  while (std::size_t left = in.count(3)) {
    const PathHash path = in.number();
    for (std::string name; left > 0 && !in.failed(); --left) {
      read_next_name(in, name);
      shares.push_back({{path, AgentId(name)}, {in.signed_number()}});
      if (!with_runs) continue;
      shares.back().second.run = in.number();
      shares.back().second.refused = in.number();
    }
  }
  return shares;
}

}  // namespace

void write_next_name(ByteWriter& out, std::string_view name, std::string_view last) {
  const auto shared =
      static_cast<std::size_t>(std::ranges::mismatch(name, last).in1 - name.begin());
  out.number(shared);
  out.string(name.substr(shared));
}

void read_next_name(ByteReader& in, std::string& last) {
  last.resize(in.number(last.size()));
  last += in.string(limits::kIdBytes - last.size());
}

void write_merge_state(ByteWriter& out, const MergeState& state, const MergeState* base) {
  // Stops compiling when MergeState gains a field.
  const auto& [shares, stamps, clock] = state;
  std::optional<std::vector<SharePlace>> changed;
  if (base != nullptr) changed = changed_shares(base->shares, shares);
  const bool keeps_stamps = base != nullptr && base->stamps == stamps;
  const bool keeps_clock = base != nullptr && base->clock == clock;
  const std::uint8_t kept = (changed ? kKeepsShares : 0) | (keeps_stamps ? kKeepsStamps : 0) |
                            (keeps_clock ? kKeepsClock : 0);
  if (!changed) changed = changed_shares({}, shares);
  const bool with_runs = std::ranges::any_of(
      *changed, [](SharePlace one) { return one->second != OfferedTotal{one->second.total}; });
  out.u8(kept | (with_runs ? kHasRuns : 0));
  write_shares(out, *changed, with_runs);
  if (!keeps_stamps) {
    out.number(stamps.size());
    for (const auto& [path, stamp] : stamps) {
      out.fixed64(path);
      out.fixed64(stamp.bits);
    }
  }
  if (keeps_clock) return;
  out.number(clock.size());
  for (const auto& [name, count] : clock) {
    out.string(name);
    out.number(count);
  }
}

MergeState read_merge_state(ByteReader& in, const MergeState* base) {
  const std::uint64_t kept = in.number(2 * kHasRuns - 1);
  if (base == nullptr && kept % kHasRuns != 0) in.fail("it refers to an earlier state");
  MergeState state;
  if (base != nullptr) {
    if ((kept & kKeepsShares) != 0) state.shares = base->shares;
    if ((kept & kKeepsStamps) != 0) state.stamps = base->stamps;
    if ((kept & kKeepsClock) != 0) state.clock = base->clock;
  }
  state.set_shares(read_shares(in, (kept & kHasRuns) != 0));
  for (std::size_t left = (kept & kKeepsStamps) != 0 ? 0 : in.count(16); left > 0; --left) {
    const PathHash path = in.fixed64();
    state.stamps[path] = {in.fixed64()};
  }
  for (std::size_t left = (kept & kKeepsClock) != 0 ? 0 : in.count(2); left > 0; --left) {
    const std::string name(in.string(limits::kIdBytes));
    state.clock[name] = in.number();
  }
  return state;
}

}  // namespace waggle
