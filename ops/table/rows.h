#pragma once

// The sections of the operation table, one per source file.

#include <cstdint>
#include <string>
#include <vector>

#include "ops/operation.h"
#include "ops/table/touches.h"

namespace waggle {
enum class ClaimVerb : std::uint8_t;
}  // namespace waggle

namespace waggle::cli {

[[nodiscard]] std::vector<Operation> read_rows();
[[nodiscard]] std::vector<Operation> write_rows();
[[nodiscard]] std::vector<Operation> typed_write_rows();  // a part of write_rows()
[[nodiscard]] std::vector<Operation> history_rows();
[[nodiscard]] std::vector<Operation> tree_rows();
[[nodiscard]] std::vector<Operation> round_rows();
[[nodiscard]] std::vector<Operation> schedule_rows();
[[nodiscard]] std::vector<Operation> claim_rows();
[[nodiscard]] std::vector<Operation> task_rows();
[[nodiscard]] std::vector<Operation> task_tree_rows();
[[nodiscard]] std::vector<Operation> message_rows();
[[nodiscard]] std::vector<Operation> guard_rows();
[[nodiscard]] std::vector<Operation> proposal_rows();
[[nodiscard]] std::vector<Operation> presence_rows();
[[nodiscard]] std::vector<Operation> realtime_rows();
[[nodiscard]] std::vector<Operation> conflict_rows();
[[nodiscard]] std::vector<Operation> inspection_rows();
[[nodiscard]] std::vector<Operation> session_rows();
[[nodiscard]] std::vector<Operation> subscription_rows();
[[nodiscard]] std::vector<Operation> admin_rows();

// Builds a ClaimCommand from the arguments that claims and tasks share.
[[nodiscard]] Status set_claim_command(Request& request, ClaimVerb verb, std::string pattern);
// Adds the parameters for acquiring a claim or a task.
[[nodiscard]] std::vector<Parameter> acquiring(std::vector<Parameter> own);

// Parameters that several sections share.
[[nodiscard]] inline Parameter key_parameter() {
  return Parameter{"key", ParameterType::kKey, "KEY", "Key name"}.required();
}
[[nodiscard]] inline Parameter field_parameter() {
  return {"field", ParameterType::kFieldPath, "--field NAME",
          "Use this field of the map, or this path through nested maps"};
}
[[nodiscard]] inline Parameter token_parameter() {
  return {"token", ParameterType::kPositive, "--token N", "Fencing token of the claim"};
}
[[nodiscard]] inline Parameter dependencies_parameter() {
  return {"depends_on", ParameterType::kNumberMap, "--depends-on KEY=VERSION",
          "Write only if these keys have these versions; 0 means absent"};
}
[[nodiscard]] inline Parameter expires_parameter() {
  return {"expires", ParameterType::kDuration, "--expires TIME",
          "Refuse the write unless it arrives within this time"};
}
// A command takes the default from WAGGLE_AGENT.
[[nodiscard]] inline Parameter acting_parameter() {
  return {"agent", ParameterType::kString, "--as NAME", "Act as this agent"};
}
[[nodiscard]] inline Parameter metadata_parameter() {
  return {"metadata", ParameterType::kStringMap, "", "Annotations to store with the value"};
}
[[nodiscard]] inline Parameter base64_parameter() {
  return {"base64", ParameterType::kString, "", "The value in base64, for binary data"};
}
[[nodiscard]] inline Parameter content_parameter() {
  return Parameter{"type", ParameterType::kString, "--type",
                   "Content type; a string is text by default"}
      .one_of({"text", "json", "bytes"});
}

}  // namespace waggle::cli
