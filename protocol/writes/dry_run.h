#pragma once

// A dry run asks whether a write would commit, and changes no key. It is a mutation whose first
// entry depends on a reserved key.
//
// Each entry must be a put, replacement or deletion with a version condition. If the write would
// commit, the outcome's text is a tally of what it would use of the swarm's limits. Passing the
// tally to the next dry run checks that one as if the earlier writes had committed.

#include <optional>
#include <string>
#include <string_view>

#include "protocol/writes/mutation.h"

namespace waggle {

// No claim can have such a key. The tally follows it.
inline constexpr std::string_view kDryRunKeys = "~claim/~dry-run/";

inline void mark_dry_run(Entry& first, std::string_view tally) {
  first.dependencies = {{Key(std::string(kDryRunKeys).append(tally)), Revision(1)}};
}

// Returns nothing unless the mutation is a dry run. The result points into the mutation.
[[nodiscard]] inline std::optional<std::string_view> dry_run_tally(const Mutation& mutation) {
  if (mutation.entries.empty() || mutation.entries.front().dependencies.size() != 1)
    return std::nullopt;
  const std::string_view key = mutation.entries.front().dependencies.front().key.value();
  if (!key.starts_with(kDryRunKeys)) return std::nullopt;
  return key.substr(kDryRunKeys.size());
}

}  // namespace waggle
