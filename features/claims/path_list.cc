#include "features/claims/path_list.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/hash.h"
#include "base/text.h"
#include "features/claims/limits.h"
#include "features/claims/path_pattern.h"

namespace waggle {
namespace {

constexpr std::string_view kListMark = "//+";
constexpr std::size_t kListHashDigits = 16;
constexpr std::size_t kListSuffixBytesMax = 32;

// A final slash depends on whether the directory exists, so the name ignores it.
std::string path_list_name(const std::map<std::string, bool>& paths) {
  std::set<std::string> names;
  for (const auto& [path, is_file] : paths)
    names.insert(path.ends_with('/') ? other_spelling(path) : path);
  const std::string_view first = *names.begin();
  const std::string all = fmt::to_string(fmt::join(names, std::string(1, '\0')));
  return fmt::format("{}{}{}-{}",
                     first.size() + kListSuffixBytesMax > limits::kClaimBytes ? kPathClaims : first,
                     kListMark, names.size() - 1, to_hex(hash128(all)).substr(0, kListHashDigits));
}

// True for a shell's "{a,b}", "{1..3}" or "@(a|b)", which git matches literally.
bool has_alternatives(std::string_view path) {
  std::vector<std::string> open;  // each unclosed group, from its opening byte
  for (std::size_t at = 0; at < path.size(); at += path[at] == '\\' ? 2 : 1) {
    const char byte = path[at];
    if (const std::size_t end = byte == '[' ? path.find(']', at) : std::string_view::npos;
        end != std::string_view::npos) {
      if (has_alternatives(path.substr(at + 1, end - at - 1))) return true;
      at = end;
    } else if (byte == '{' || byte == '(') {
      open.emplace_back(1, byte);
    } else if (!open.empty() && byte == (open.back().front() == '{' ? '}' : ')')) {
      const std::string& inner = open.back();
      const bool range = inner.contains("..") && !inner.contains("...");
      if (byte == '}' ? inner.contains(',') || range : inner.contains('|')) return true;
      open.pop_back();
    } else if (!open.empty()) {
      open.back() += byte;
    }
  }
  return false;
}

// True if the text ends with an extension, or as a directory does.
bool ends_like_path(std::string_view text) {
  const std::size_t dot = text.find_last_not_of("abcdefghijklmnopqrstuvwxyz");
  return text.ends_with('/') || text.ends_with("/*") || text.ends_with("**") ||
         (dot < text.size() - 1 && text[dot] == '.');
}

// True for "a.c, b.c" and "src/a,src/b". A comma alone proves nothing, since files have names such
// as "qcom,gcc.yaml" and "Smith, John.md".
bool has_several_paths(std::string_view path) {
  if (path.contains('\n') || (path.starts_with("[\"") && path.ends_with("\"]"))) return true;
  const std::string_view directory = path.substr(0, path.find('/') + 1);
  std::size_t complete = 0;
  std::size_t in_directory = 0;
  for (const auto between : std::views::split(path, ',')) {
    std::string_view part(between);
    while (part.starts_with(' ')) part.remove_prefix(1);
    if (part.ends_with('\\') || part.contains(' ')) continue;
    if (ends_like_path(part)) ++complete;
    if (!directory.empty() && part.starts_with(directory)) ++in_directory;
  }
  return complete > 1 || in_directory > 1;
}

Status name_paths(ClaimRequest& request, const std::vector<std::string>& given) {
  if (given.empty() || given.size() > limits::kClaimPaths)
    return failed(
        Code::kRejected,
        fmt::format("a claim has 1 to {} paths, got {}; a directory or pattern counts as one",
                    limits::kClaimPaths, given.size()));
  std::map<std::string, bool> paths;  // whether each is known to be a file
  for (const std::string& path : given) {
    if (!is_utf8(path))
      return failed(Code::kRejected,
                    fmt::format("the path '{}' is not UTF-8", printable(path, 128)));
    const Result<std::string> name = path_claim(path);
    if (!name) return std::unexpected(name.error());
    // The name of "src/*" is that of the directory, which must not get the mark.
    paths.try_emplace(*name, true).first->second &=
        path.starts_with(kFileMark) && !path.ends_with("/*") && !path.ends_with("/**");
  }
  request.pattern = paths.size() == 1 ? paths.begin()->first : path_list_name(paths);
  request.paths.clear();
  if (request.verb != ClaimVerb::kTake || (paths.size() == 1 && !paths.begin()->second)) return {};
  for (const auto& [path, is_file] : paths)
    request.paths.push_back(is_file ? with_file_mark(path) : path);
  return {};
}

}  // namespace

bool is_path_list(std::string_view name) {
  const std::size_t mark = is_path_claim(name) ? name.rfind(kListMark) : std::string_view::npos;
  if (mark == std::string_view::npos) return false;
  const std::string_view suffix = name.substr(mark + kListMark.size());
  return suffix.size() > kListHashDigits &&
         suffix.find_first_not_of("0123456789abcdef-") == std::string_view::npos;
}

Status set_claimed_paths(ClaimRequest& request, const std::vector<std::string>& given) {
  if (Status named = name_paths(request, given); !named || request.verb != ClaimVerb::kTake)
    return named;
  for (const std::string& path : given) {
    if (path.starts_with(kFileMark) && !path.contains('*')) continue;
    if (has_alternatives(path))
      return failed(Code::kRejected,
                    fmt::format("the path '{}' has alternatives, which are not expanded; give a "
                                "path for each, or put a backslash before a literal '{{' or '('",
                                printable(path, 128)));
    if (has_several_paths(path))
      return failed(Code::kRejected,
                    fmt::format("the path '{}' is a list inside a string; give the list itself, or "
                                "repeat --path; if it is one file, put '{}' before it",
                                printable(path, 128), kFileMark));
  }
  return {};
}

Status set_claimed_name(ClaimRequest& request, std::string_view name) {
  if (is_path_claim(name) && !is_path_list(name))
    return set_claimed_paths(request, {std::string(name.substr(kPathClaims.size()))});
  request.pattern = name;
  return {};
}

Status check_claimed_paths(const ClaimRequest& request) {
  if (request.verb != ClaimVerb::kTake || (request.paths.empty() && !is_path_list(request.pattern)))
    return {};
  std::vector<std::string> given;
  for (const std::string& path : request.paths)
    if (is_path_claim(path)) given.push_back(path.substr(kPathClaims.size()));
  ClaimRequest expected;
  if (name_paths(expected, given) && expected.pattern == request.pattern &&
      expected.paths == request.paths)
    return {};
  return failed(Code::kRejected,
                fmt::format("claim: to take '{}', give the paths that it stands for",
                            printable(request.pattern, 128)));
}

}  // namespace waggle
