#pragma once

// The Model Context Protocol, without a transport. Revisions up to 2025-11-25 begin with
// "initialize". Revision 2026-07-28 has no handshake: each request names it in "_meta".

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/mcp/rpc.h"
#include "gateway/mcp/tool_runner.h"

namespace waggle::cli::mcp {

class Server {
 public:
  using Send = std::function<void(const Json&)>;
  // An observer gets only the tools that read.
  Server(ToolRunner& runner, std::string_view version, Send send);

  void receive(std::string_view line);

 private:
  void dispatch(const RpcRequest& request, bool stateless);
  void call_tool(const RpcRequest& request, bool stateless);
  void respond(const Json& id, bool stateless, Json result) const;
  [[nodiscard]] Json introduction() const;

  ToolRunner& runner_;
  std::vector<Tool> tools_;
  Json server_info_;
  Send send_;
};

}  // namespace waggle::cli::mcp
