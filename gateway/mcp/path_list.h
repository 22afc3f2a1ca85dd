#pragma once

// Takes, renews or releases the claims on a list of paths, with one operation for each.

#include <chrono>
#include <cstddef>
#include <vector>

#include "gateway/mcp/tool_call.h"

namespace waggle::gateway::mcp {

// Takes the values of path_list_parameters().
[[nodiscard]] Result<std::vector<ListedPath>> read_path_list(const Arguments& list);
// Refuses a call that could share a grant with an open call of the same caller, if either has a
// list. The list could give that claim back while the other call reports it as held.
[[nodiscard]] Status check_no_shared_path(const ToolCall& call, const ToolCall& open);

// It takes all claims or none. Like std::lock, it waits only while it holds none of them, so that
// two lists cannot deadlock. A renewal or release goes on after a failure.
class PathList {
 public:
  // Borrows the call.
  explicit PathList(const ToolCall& call);

  // `age` is that of the tool call.
  [[nodiscard]] Json next_call(std::chrono::milliseconds age) const;
  [[nodiscard]] bool is_at_first() const { return position_ == 0; }
  // Takes the result of next_call(). Returns false if the grants so far must be given back.
  [[nodiscard]] bool accept(Json result, std::chrono::milliseconds age);
  // Null until it is finished.
  [[nodiscard]] const Json& result() const { return result_; }

 private:
  [[nodiscard]] std::int64_t wait_left(std::chrono::milliseconds age) const;
  [[nodiscard]] Json combined_result() const;

  const ToolCall& call_;
  std::vector<std::size_t> order_;  // indexes of the call's paths
  std::size_t position_ = 0;        // in order_
  Json::Array results_;             // in the order of the call's paths
  Json result_;
};

}  // namespace waggle::gateway::mcp
