#pragma once

// Translates a tool's arguments to an operation.

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "gateway/mcp/tools.h"

namespace waggle::gateway::mcp {

inline constexpr std::uint64_t kPageSize = 100;
// Clients commonly give up after 30 s.
inline constexpr auto kCallTime = std::chrono::milliseconds(24'500);
inline constexpr std::int64_t kWaitMillisMax = 20'000;

// Converts an absolute path to one from its repository's root if it can, and marks known files
// and directories.
using PathResolver = std::function<std::optional<std::string>(const std::string&)>;

// Whom a request comes from.
struct Client {
  AgentId agent;  // empty if it is not known yet
  SwarmId swarm;
  std::string owner{};  // of long results
  PathResolver resolve_path{};
  // Set if it has no session: how long its agent lives without a call.
  std::optional<Millis> sessionless_ttl{};
};

// A position within a snapshot or a commit.
struct KeyPosition {
  std::string cursor;  // of the snapshot's first page, or of the revision before the commit
  std::string last_key;
  bool in_commit = false;
};

struct ToolCall {
  // {"op":NAME, ...arguments}
  [[nodiscard]] Json json() const;
  // True if this result of `changes` is empty and the call may still wait for another.
  [[nodiscard]] bool keeps_waiting(const Json& result, std::chrono::nanoseconds age) const;

  const Operation* operation = nullptr;
  Arguments arguments{};
  Arguments paging{};     // values of gateway_parameters()
  bool describe = false;  // return the operation's schema instead of running it
  std::optional<KeyPosition> resumed{};
  std::string_view shortened{};  // the parameter that was cut to kWaitMillisMax
  bool takes_claim = false;
  bool pattern_in_worktree = false;  // its first component is a file or a directory there
  bool is_sessionless = false;
};

// Models send null for the options that they do not use.
[[nodiscard]] bool is_given(const Arguments& arguments, std::string_view name);
// A caller's name that no other call has.
[[nodiscard]] std::string new_caller();
// Validates the arguments and shortens waits so that the client does not time out first.
[[nodiscard]] Result<ToolCall> make_tool_call(const Tool& tool, Arguments arguments,
                                              const Client& client);
// The result of a call that has none after kCallTime.
[[nodiscard]] Json timeout_result();

}  // namespace waggle::gateway::mcp
