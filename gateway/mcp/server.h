#pragma once

// Serves MCP to one client that sends its messages as lines. Not thread-safe.

#include <functional>
#include <string_view>

#include "gateway/mcp/protocol.h"
#include "gateway/mcp/tool_runner.h"

namespace waggle::gateway::mcp {

class Server {
 public:
  using Send = std::function<void(const Json&)>;
  // An observer gets only the tools that read.
  Server(ToolRunner& runner, std::string_view version, PathResolver resolve_path, Send send);

  void receive(std::string_view line);

 private:
  void handle(ParsedRequest request, const Send& send);

  ToolRunner& runner_;
  LongResults long_results_;
  Protocol protocol_;
  PathResolver resolve_path_;
  Send send_;
  bool accepts_batches_ = false;
};

}  // namespace waggle::gateway::mcp
