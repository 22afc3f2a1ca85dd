#pragma once

// The keys of proposals and votes: "~proposal/ID" and "~vote/ID/AGENT".

#include <string_view>
#include <utility>

namespace waggle {

inline constexpr std::string_view kProposalKeys = "~proposal/";
inline constexpr std::string_view kVoteKeys = "~vote/";

[[nodiscard]] inline bool is_decision_key(std::string_view key) {
  return key.starts_with(kProposalKeys) || key.starts_with(kVoteKeys);
}

// The id of the proposal and who votes. REQUIRES: the key begins with kVoteKeys.
[[nodiscard]] inline std::pair<std::string_view, std::string_view> parts_of_vote(
    std::string_view key) {
  const std::string_view rest = key.substr(kVoteKeys.size());
  const std::size_t slash = rest.find('/');
  if (slash == std::string_view::npos) return {rest, {}};
  return {rest.substr(0, slash), rest.substr(slash + 1)};
}

}  // namespace waggle
