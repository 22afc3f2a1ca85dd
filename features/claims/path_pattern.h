#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

// Claims on the files of a repository, named "~path/PATTERN". A pattern matches as a line of
// .gitignore does that starts with '/': `*`, `?` and `[...]` stay within a name, `**` spans
// directories, and a directory covers its contents. As in a pathspec, a name also matches its own
// text, so "app/[id].tsx" needs no escapes.
namespace waggle {

inline constexpr std::string_view kPathClaims = "~path/";

[[nodiscard]] inline bool is_path_claim(std::string_view pattern) {
  return pattern.starts_with(kPathClaims);
}

// Removes ".", ".." and repeated slashes from a path that is relative to the repository's root.
// Fails with kRejected if it is absolute or leaves the repository.
[[nodiscard]] Result<std::string> normalize_path(std::string_view path);

// The one name that all spellings of a pattern have as a claim. Fails with kRejected.
[[nodiscard]] Result<std::string> path_claim(std::string_view pattern);

// path_claim() for a name that starts with kPathClaims. Returns any other name unchanged.
[[nodiscard]] Result<std::string> normalize_claim_name(std::string_view name);

// The same name with or without its final '/'. Only a front end that sees the files can tell that
// "conf.d" is a directory, so a held claim is also found under this name.
[[nodiscard]] std::string other_spelling(std::string_view claim);

// Both take names that path_claim() returned. `path` is normalized, and is not a pattern.
[[nodiscard]] bool path_claim_covers(std::string_view claim, std::string_view path);
// True if some file is covered by both. A last name with an extension is taken for a file, unless
// it ends with '/' or the other pattern names it as a directory. Otherwise "**/*.md" and "**/*.c"
// would overlap in "a.md/b.c".
[[nodiscard]] bool path_claims_overlap(std::string_view one, std::string_view other);

}  // namespace waggle
