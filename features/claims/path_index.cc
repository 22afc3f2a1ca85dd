#include "features/claims/path_index.h"

#include <iterator>

#include "features/claims/claim_line.h"
#include "features/claims/path_list.h"

namespace waggle {

void PathIndex::add(const Claim& claim) {
  for (const std::string& path : claim.extent()) {
    if (is_path_list(path)) continue;  // its paths are unknown
    const PathPattern pattern(path);
    by_root_.emplace(pattern.root(), Entry{pattern, &claim});
  }
}

void PathIndex::remove(const Claim& claim) {
  for (const std::string& path : claim.extent()) {
    if (is_path_list(path)) continue;
    auto [entry, end] = by_root_.equal_range(PathPattern(path).root());
    while (entry != end)
      entry = entry->second.claim == &claim ? by_root_.erase(entry) : std::next(entry);
  }
}

template <typename Matches>
const Claim* PathIndex::find_from_top(std::string_view root, const Matches& matches) const {
  for (std::size_t length = 0;; length = root.find('/', length) + 1) {
    const std::string_view above = root.substr(0, length);
    const auto end = by_root_.upper_bound(above);
    for (auto entry = by_root_.lower_bound(above); entry != end; ++entry)
      if (matches(entry->second)) return entry->second.claim;
    if (length == root.size()) return nullptr;
  }
}

const Claim* PathIndex::find_overlapping(std::string_view pattern,
                                         const std::function<bool(const Claim&)>& accepts) const {
  const PathPattern wanted(pattern);
  const auto matches = [&](const Entry& entry) {
    return wanted.overlaps(entry.pattern) && accepts(*entry.claim);
  };
  const std::string root = wanted.root();
  if (const Claim* found = find_from_top(root, matches)) return found;
  for (auto below = by_root_.upper_bound(root);
       below != by_root_.end() && below->first.starts_with(root); ++below)
    if (matches(below->second)) return below->second.claim;
  return nullptr;
}

const Claim* PathIndex::find_covering(std::string_view path) const {
  const Claim* oldest = nullptr;
  const Claim* const covering = find_from_top(std::string(path) + '/', [&](const Entry& entry) {
    if (!entry.pattern.matches(path)) return false;
    if (oldest == nullptr || entry.claim->token < oldest->token) oldest = entry.claim;
    return entry.pattern.covers(path);
  });
  return covering != nullptr ? covering : oldest;
}

}  // namespace waggle
