// Any bytes as an MCP message, whose parameters then go to every tool.

#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "gateway/mcp/advice.h"
#include "gateway/mcp/long_results.h"
#include "gateway/mcp/rpc.h"
#include "gateway/mcp/tool_call.h"
#include "tests/fuzz/target.h"

namespace waggle::cli::fuzz_mcp {
namespace {

using namespace testing;

Seeds seeds() {
  const std::string start = R"({"jsonrpc":"2.0","id":1,"method":"m","params":)";
  return {{"changes", start + R"({"since":1,"wait":"1h","limit":2}})"},
          {"snapshot", start + R"({"since":"ab@1:aw==","wait":1,"text":"use --all"}})"},
          {"batch", "[" + start + "{}},1]"},
          {"paths", start + R"({"action":"claim_renew","path":["a","b/*"],"tokens":[1,2]}})"},
          {"put", start + R"({"action":"put","key":"k","value":[1]}})"},
          {"advanced", start + R"({"action":"conflict_list","arguments":{"offset":3}}})"}};
}

void try_request(const gateway::mcp::ParsedRequest& request) {
  if (!request) {
    WAGGLE_CHECK(parse_json(request.error().dump()).value().find("error") != nullptr);
    return;
  }
  static const std::vector<waggle::gateway::mcp::Tool> kTools =
      waggle::gateway::mcp::make_tools(false);
  for (const waggle::gateway::mcp::Tool& tool : kTools) {
    const auto call = waggle::gateway::mcp::make_tool_call(tool, Arguments(request->params), {});
    WAGGLE_CHECK(call ? call->operation->effect != Effect::kAdmin : !call.error().text.empty());
    (void)waggle::gateway::mcp::advice_for_model(*tool.actions.front(),
                                                 Arguments(request->params).text("text"));
  }
  Arguments padded(request->params);
  padded.set("padding", std::string(waggle::gateway::mcp::kResultBytesMax, '"'));
  WAGGLE_CHECK(waggle::gateway::mcp::LongResults().fit(padded.json(), {}).dump().size() <=
               waggle::gateway::mcp::kResultBytesMax);
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const auto message = gateway::mcp::parse_rpc({reinterpret_cast<const char*>(data), size});
  WAGGLE_CHECK(message.is_batch || message.requests.size() == 1);
  for (const auto& request : message.requests) try_request(request);
}

const bool kAdded = add_fuzz_target({"fuzz_mcp", try_input, seeds});

}  // namespace
}  // namespace waggle::cli::fuzz_mcp
