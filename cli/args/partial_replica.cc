#include "cli/args/partial_replica.h"

#include <string>

#include "ops/input/delivery_parameters.h"
#include "ops/input/durations.h"
#include "protocol/keys/decision_keys.h"

namespace waggle::cli {

std::vector<Parameter> partial_replica_parameters() {
  using enum ParameterType;
  return with_delivery_parameters(
      {{"partial", kFlag, "--partial", "Hold only subscribed keys, starting with none"},
       {"total_bandwidth", kString, "--total-bandwidth SIZE",
        "Bytes per second for all subscriptions together"},
       {"subscribe", kKeys, "--subscribe GLOB",
        "Hold only these keys; the options below apply to them"}});
}

Result<std::optional<PartialReplicaOptions>> partial_replica_from(const CommandLine& line) {
  const Arguments& arguments = line.arguments;
  const std::vector<std::string> patterns = arguments.texts("subscribe");
  const bool is_partial = !patterns.empty() || arguments.flag("partial");
  if (patterns.empty()) {
    for (const Parameter& unused :
         is_partial ? with_delivery_parameters({}) : partial_replica_parameters()) {
      if (!arguments.has(unused.name)) continue;
      return failed(Code::kRejected, std::string(unused.cli_name()) + " requires --subscribe");
    }
  }
  if (!is_partial) return std::nullopt;

  PartialReplicaOptions partial;
  if (arguments.has("total_bandwidth")) {
    const auto bytes = parse_size(arguments.text("total_bandwidth"));
    if (!bytes) return failed(Code::kRejected, "--total-bandwidth: " + bytes.error().text);
    partial.bytes_per_second = *bytes;
  }
  const Result<DeliveryOptions> options = delivery_options_from(arguments);
  if (!options) return std::unexpected(options.error());
  if (!patterns.empty()) partial.subscriptions.push_back({patterns.front(), patterns, *options});
  if (!line.agent.on_proposal.empty()) {
    partial.subscriptions.push_back({"~proposals", {std::string(kProposalKeys) + '*'}});
  }
  if (const Status valid = check_partial_replica(partial); !valid)
    return std::unexpected(valid.error());
  return partial;
}

}  // namespace waggle::cli
