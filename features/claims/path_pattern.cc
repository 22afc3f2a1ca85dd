#include "features/claims/path_pattern.h"

#include <algorithm>
#include <bitset>
#include <ranges>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/text.h"
#include "features/claims/limits.h"

namespace waggle {
namespace {

constexpr std::string_view kAnyDirectories = "**";

std::vector<std::string_view> split_path(std::string_view path) {
  std::vector<std::string_view> names;
  for (const auto name : std::views::split(path, '/'))
    if (!name.empty()) names.emplace_back(name.data(), name.size());
  return names;
}

bool is_only_stars(std::string_view name) {
  return name.find_first_not_of('*') == std::string_view::npos;
}

bool has_extension(std::string_view name) {
  return name.find('.', 1) != std::string_view::npos;
}

bool has_file_mark(std::string_view claim) {
  return is_path_claim(claim) && claim.substr(kPathClaims.size()).starts_with(kFileMark);
}

std::string_view path_in(std::string_view claim) {
  return claim.substr(kPathClaims.size() + (has_file_mark(claim) ? kFileMark.size() : 0));
}

// The texts between a name's wildcards, up to its first bracket or escape.
void add_literals(std::string_view name, std::vector<std::string_view>& literals) {
  name = name.substr(0, name.find_first_of("[\\"));
  while (!name.empty()) {
    const std::string_view literal = name.substr(0, name.find_first_of("*?"));
    if (!literal.empty()) literals.push_back(literal);
    name.remove_prefix(std::max<std::size_t>(literal.size(), 1));
  }
}

// Most claims differ in a leading directory, which is seen without parsing them.
bool plain_directories_differ(std::string_view one, std::string_view other) {
  const auto plain = [](std::string_view claim) {
    const std::string_view path = path_in(claim);
    const std::size_t special = path.find_first_of(kPatternBytes);
    return special == std::string_view::npos ? path : path.substr(0, path.rfind('/', special) + 1);
  };
  const auto [a, b] = std::ranges::mismatch(one = plain(one), other = plain(other));
  return a != one.end() && b != other.end();
}

}  // namespace

Result<std::string> normalize_path(std::string_view path) {
  const auto refused = [&](std::string_view why) {
    return failed(Code::kRejected, fmt::format("the path '{}' {}", printable(path, 128), why));
  };
  if (path.empty() || path.contains('\0')) return refused("is not a file name");
  if (path.starts_with('/'))
    return refused("is absolute; give it relative to the root of the repository");
  std::vector<std::string_view> names;
  for (const std::string_view name : split_path(path)) {
    if (name == ".") continue;
    if (name != "..") {
      names.push_back(name);
    } else if (names.empty()) {
      return refused("is outside the repository");
    } else {
      names.pop_back();
    }
  }
  return fmt::format("{}", fmt::join(names, "/"));
}

Result<std::string> path_claim(std::string_view pattern) {
  const auto refused = [&](std::string_view why) {
    return failed(Code::kRejected, fmt::format("the path '{}' {}", printable(pattern, 128), why));
  };
  if (pattern.starts_with(kFileMark)) pattern.remove_prefix(kFileMark.size());
  if (pattern.starts_with(":/")) pattern.remove_prefix(2);
  if (pattern.starts_with(":(") || pattern.starts_with(":!") || pattern.starts_with('!'))
    return refused("uses pathspec magic or negation, which claims do not support");
  if (pattern.size() + kPathClaims.size() > limits::kClaimBytes)
    return refused(fmt::format("exceeds {} bytes", limits::kClaimBytes - kPathClaims.size()));
  const Result<std::string> path = normalize_path(pattern);
  if (!path) return path;
  std::vector<std::string_view> names;
  for (std::string_view name : split_path(*path)) {
    if (name.size() > 1 && is_only_stars(name)) name = kAnyDirectories;
    if (name != kAnyDirectories || names.empty() || names.back() != name) names.push_back(name);
  }
  if (names.size() > limits::kPathSegments)
    return refused(fmt::format("has more than {} levels", limits::kPathSegments));
  // "src/", "src/*", "src/**" and "src/**/*" cover the same files as "src".
  bool directory = pattern.ends_with('/');
  const auto drop_last = [&](std::string_view name) {
    if (names.empty() || names.back() != name) return;
    names.pop_back();
    directory = true;
  };
  if (!directory && names.size() >= 2 && names[names.size() - 2] == kAnyDirectories) drop_last("*");
  const bool spanned = !names.empty() && names.back() == kAnyDirectories;
  if (spanned || !directory) drop_last(spanned ? kAnyDirectories : "*");
  if (names.empty()) return fmt::format("{}{}", kPathClaims, kAnyDirectories);
  // Only a pattern that could be taken for a file, or match one, keeps its slash.
  const auto has_wildcard = [](std::string_view name) {
    return name.find_first_of("*?[") != std::string_view::npos;
  };
  directory =
      directory && (has_extension(names.back()) || std::ranges::any_of(names, has_wildcard));
  // A first name that looks like magic must not be read as such again.
  const bool shielded = names.front().starts_with('!') || names.front().starts_with(':');
  return fmt::format("{}{}{}{}", kPathClaims, shielded ? "\\" : "", fmt::join(names, "/"),
                     directory ? "/" : "");
}

std::string with_file_mark(std::string_view claim) {
  return fmt::format("{}{}{}", kPathClaims, kFileMark, path_in(claim));
}

std::string without_file_mark(std::string_view claim) {
  return has_file_mark(claim) ? fmt::format("{}{}", kPathClaims, path_in(claim))
                              : std::string(claim);
}

std::string other_spelling(std::string_view claim) {
  if (claim.ends_with('/')) return std::string(claim.substr(0, claim.size() - 1));
  return std::string(claim) + '/';
}

PathPattern::PathPattern(std::string_view claim) : directory_(claim.ends_with('/')) {
  for (const std::string_view name : split_path(path_in(claim))) {
    names_.emplace_back(name);
    add_literals(name, literals_);
  }
  WAGGLE_CHECK(!names_.empty() && names_.size() <= limits::kPathSegments);
  file_ = !directory_ && (has_file_mark(claim) || has_extension(names_.back().text()));
}

bool PathPattern::spans(std::size_t at) const {
  return names_[at].text() == kAnyDirectories;
}

std::string PathPattern::root() const {
  std::string root;
  for (const NamePattern& name : names_) {
    if (!name.is_plain()) break;
    root.append(name.text()) += '/';
  }
  return root;
}

bool PathPattern::match(std::string_view path, bool strict) const {
  for (const std::string_view literal : literals_)
    if (!path.contains(literal)) return false;
  const std::size_t count = names_.size();
  // matched[i]: the first i names of the pattern match the part of the path that has been read.
  std::bitset<limits::kPathSegments + 1> matched = 1;
  while (!path.empty() && matched.any()) {
    const std::string_view name = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(name.size() + 1, path.size()));
    for (std::size_t i = 0; i < count; ++i)
      if (matched[i] && spans(i)) matched[i + 1] = true;
    if (matched[count] && (!strict || !file_ || spans(count - 1))) return true;
    matched[count] = false;
    for (std::size_t i = count; i-- > 0;) {
      if (!matched[i] || spans(i)) continue;
      matched[i] = false;
      if (strict && names_[i].is_route() ? names_[i].text() == name : names_[i].matches(name))
        matched[i + 1] = true;
    }
  }
  return matched[count] && !directory_;
}

// Walks two patterns along one path. A state is the number of names that each has matched.
class PathPattern::OverlapSearch {
 public:
  OverlapSearch(const PathPattern& a, const PathPattern& b) : a_(a), b_(b) {}

  bool from(std::size_t i, std::size_t j) {
    // One pattern has matched a directory, below which the rest of the other can match.
    if (i == a_.names_.size() || j == b_.names_.size()) return true;
    const std::size_t state = i * limits::kPathSegments + j;
    if (seen_[state]) return false;
    seen_[state] = true;
    if (a_.spans(i) && from(i + 1, j)) return true;
    if (b_.spans(j) && from(i, j + 1)) return true;
    if (a_.spans(i)) return !b_.is_file(j) && from(i, j + 1);
    if (b_.spans(j)) return !a_.is_file(i) && from(i + 1, j);
    if (passes_through_file(a_, i, b_, j) || passes_through_file(b_, j, a_, i)) return false;
    return a_.names_[i].overlaps(b_.names_[j]) && from(i + 1, j + 1);
  }

 private:
  // True if only a bare `*` would make a directory of the name that `file` ends with.
  static bool passes_through_file(const PathPattern& file, std::size_t i, const PathPattern& other,
                                  std::size_t j) {
    return file.is_file(i) && (j + 1 < other.names_.size() || other.directory_) &&
           is_only_stars(other.names_[j].text());
  }

  const PathPattern& a_;
  const PathPattern& b_;
  std::bitset<limits::kPathSegments * limits::kPathSegments> seen_;
};

bool PathPattern::overlaps(const PathPattern& other) const {
  return OverlapSearch(*this, other).from(0, 0);
}

bool path_claims_overlap(std::string_view one, std::string_view other) {
  return !plain_directories_differ(one, other) && PathPattern(one).overlaps(PathPattern(other));
}

}  // namespace waggle
