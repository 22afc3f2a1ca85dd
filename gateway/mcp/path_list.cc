#include "gateway/mcp/path_list.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/claims/path_pattern.h"
#include "ops/call_queue.h"
#include "ops/op_fields.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kListedPathsMax = 64;

std::string caller_of(const ToolCall& call) {
  return is_given(call.arguments, "caller") ? call.arguments.text("caller") : std::string();
}

}  // namespace

Result<std::vector<ListedPath>> read_path_list(const Arguments& list) {
  const std::vector<std::string> given = list.texts("path");
  if (given.size() > kListedPathsMax)
    return wrong(
        fmt::format(R"("path": expected at most {} paths; claim a directory)", kListedPathsMax));
  const Json::Array tokens =
      list.has("tokens") ? *list.find("tokens")->array() : Json::Array(given.size());
  if (tokens.size() != given.size()) return wrong(R"("tokens": expected one for each path)");
  std::vector<ListedPath> paths;
  for (const std::string& path : given) {
    Result<std::string> pattern = path_claim(path);
    if (!pattern) return std::unexpected(pattern.error());
    for (std::size_t other = 0; other < paths.size(); ++other)
      if (path_claims_overlap(paths[other].pattern, *pattern))
        return wrong(fmt::format("the paths '{}' and '{}' overlap; give one that covers both",
                                 printable(given[other], 128), printable(path, 128)));
    paths.push_back({*std::move(pattern), tokens[paths.size()]});
  }
  return paths;
}

Status check_no_shared_path(const ToolCall& call, const ToolCall& open) {
  if (!call.takes_claim || !open.takes_claim || caller_of(call) != caller_of(open)) return {};
  const ToolCall& list = call.paths.empty() ? open : call;
  const ToolCall& other = call.paths.empty() ? call : open;
  for (const ListedPath& path : list.paths)
    if (path.pattern == other.taken_pattern ||
        std::ranges::count(other.paths, path.pattern, &ListedPath::pattern) > 0)
      return failed(
          Code::kConflict,
          fmt::format("another call of yours is claiming '{}'; wait for its result", path.pattern));
  return {};
}

// In one order for all callers, so that two lists do not refuse each other.
PathList::PathList(const ToolCall& call)
    : call_(call), order_(call.paths.size()), results_(call.paths.size()) {
  std::iota(order_.begin(), order_.end(), 0);
  std::ranges::sort(order_, {}, [&](std::size_t index) { return call.paths[index].pattern; });
}

std::int64_t PathList::wait_left(std::chrono::milliseconds age) const {
  return std::max<std::int64_t>(call_.arguments.millis("wait") - age.count(), 0);
}

Json PathList::next_call(std::chrono::milliseconds age) const {
  const ListedPath& path = call_.paths[order_[position_]];
  Json call = call_.json();
  call.erase("path");
  call.set("pattern", path.pattern);
  if (!path.token.is_null()) call.set("token", path.token);
  if (call_.takes_claim) call.set("wait", fmt::format("{}ms", is_at_first() ? wait_left(age) : 0));
  return call;
}

bool PathList::accept(Json result, std::chrono::milliseconds age) {
  if (!call_.takes_claim || !is_failure(result)) {
    results_[order_[position_]] = std::move(result);
    if (++position_ == order_.size()) result_ = combined_result();
    return true;
  }
  const Arguments refusal(result);
  if (!is_at_first() && refusal.text("code") == to_text(Code::kConflict) && wait_left(age) > 0) {
    std::swap(order_.front(), order_[std::exchange(position_, 0)]);
  } else {
    result_ = result.set("text", refusal.text("text") + "; this call took none of the paths");
  }
  return false;
}

Json PathList::combined_result() const {
  const auto failure = std::ranges::find_if(results_, is_failure);
  Json result = failure != results_.end() ? *failure : Json::object({{"ok", true}});
  if (call_.takes_claim) {
    Json tokens;
    for (const Json& grant : results_) tokens.push(Arguments(grant).natural("token"));
    result.set("tokens", std::move(tokens));
  }
  return result.set("claims", results_);
}

}  // namespace waggle::gateway::mcp
