#pragma once

// Finds the claims on files that concern a file or a pattern, without comparing it with all of
// them.

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "features/claims/path_pattern.h"

namespace waggle {

struct Claim;

class PathIndex {
 public:
  // The claim must not move or change until it is removed.
  void add(const Claim& claim);
  void remove(const Claim& claim);

  // The first overlapping claim that `accepts` takes, or null.
  [[nodiscard]] const Claim* find_overlapping(
      std::string_view pattern, const std::function<bool(const Claim&)>& accepts) const;
  // `path` is normalized, and is not a pattern.
  // If no claim covers it, the oldest that matches it, since its holder may have meant the file.
  [[nodiscard]] const Claim* find_covering(std::string_view path) const;

 private:
  struct Entry {
    PathPattern pattern;
    const Claim* claim;
  };

  // Searches the entries whose root is this one or a directory above it.
  template <typename Matches>
  [[nodiscard]] const Claim* find_from_top(std::string_view root, const Matches& matches) const;

  std::multimap<std::string, Entry, std::less<>> by_root_;  // see PathPattern::root()
};

}  // namespace waggle
