#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "features/claims/name_pattern.h"

// Claims on the files of a repository, named "~path/PATTERN". A pattern matches as a line of
// .gitignore does that starts with '/': `*`, `?` and `[...]` stay within a name, `**` spans
// directories, and a directory covers its contents. As in a pathspec, a name also matches its own
// text, so "app/[id].tsx" needs no escapes.
namespace waggle {

inline constexpr std::string_view kPathClaims = "~path/";
// In front of a path, it says that the path is no directory. It is not part of the claim's name.
inline constexpr std::string_view kFileMark = ":(file)";

[[nodiscard]] inline bool is_path_claim(std::string_view pattern) {
  return pattern.starts_with(kPathClaims);
}

// Removes ".", ".." and repeated slashes from a path that is relative to the repository's root.
// Fails with kRejected if it is absolute or leaves the repository.
[[nodiscard]] Result<std::string> normalize_path(std::string_view path);

// The one name that all spellings of a pattern have as a claim. Fails with kRejected.
[[nodiscard]] Result<std::string> path_claim(std::string_view pattern);

// These take a claim's name. The mark follows kPathClaims.
[[nodiscard]] std::string with_file_mark(std::string_view claim);
[[nodiscard]] std::string without_file_mark(std::string_view claim);

// The same name with or without its final '/'. Only a front end that sees the files can tell that
// "conf.d" is a directory, so a held claim is also found under this name.
[[nodiscard]] std::string other_spelling(std::string_view claim);

// A name that path_claim() returned, with or without the file mark. It borrows the text.
class PathPattern {
 public:
  explicit PathPattern(std::string_view claim);

  // Its leading names without wildcards, each followed by '/'. It covers nothing outside of these.
  [[nodiscard]] std::string root() const;
  // `path` is normalized, and is not a pattern. A last name with the mark or an extension covers
  // only files, unless it ends with '/'. Otherwise "**/*.md" and "**/*.c" would share "a.md/b.c".
  [[nodiscard]] bool covers(std::string_view path) const { return match(path, true); }
  // True if git matches the path. That includes all that the pattern covers.
  [[nodiscard]] bool matches(std::string_view path) const { return match(path, false); }
  // True if some file is covered by both, or one names a file of the other as a directory.
  [[nodiscard]] bool overlaps(const PathPattern& other) const;

 private:
  class OverlapSearch;

  [[nodiscard]] bool match(std::string_view path, bool strict) const;
  [[nodiscard]] bool spans(std::size_t at) const;
  [[nodiscard]] bool is_file(std::size_t at) const { return file_ && at + 1 == names_.size(); }

  std::vector<NamePattern> names_;
  std::vector<std::string_view> literals_;  // every path that it covers contains these
  bool directory_ = false;
  bool file_ = false;
};

// PathPattern::overlaps() for a single comparison.
[[nodiscard]] bool path_claims_overlap(std::string_view one, std::string_view other);

}  // namespace waggle
