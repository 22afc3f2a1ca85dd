#include "cli/commands/serve_cluster.h"

#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/commands/cluster.h"
#include "cli/process/output.h"
#include "cluster/node.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {

Status check_cluster_flags(const CommandLine& line, const Config& config) {
  for (const Parameter& flag : serve_cluster_parameters())
    if (config.cluster.database.empty() && line.arguments.has(flag.name))
      return failed(Code::kRejected, fmt::format("{} needs --cluster CONNINFO", flag.cli_name()));
  return {};
}

Result<OpenedServer> open_cluster_node(const cluster::ClusterOptions& settings,
                                       const CoordinatorRuntimeOptions& options) {
  const Instant started = monotonic_now();
  auto opened = cluster::Node::open(settings, options);
  if (!opened) return std::unexpected(opened.error());
  const cluster::Node& node = **opened;
  const Millis elapsed = monotonic_now() - started;

  Json json = Json::object({{"event", "ready"},
                            {"contract", kContract},
                            {"version", WAGGLE_VERSION},
                            {"endpoint", node.endpoint()},
                            {"data", options.data},
                            {"level", to_text(Level::kDurable)},
                            {"pid", getpid()},
                            {"elapsed_ms", elapsed.count},
                            {"cluster", node.cluster_id()},
                            {"node", node.name()}});
  std::string text = fmt::format("waggle {} ready on {} after {}, data {}, node {} of cluster {}",
                                 WAGGLE_VERSION, node.endpoint(), duration_text(elapsed.count),
                                 options.data, node.name(), node.cluster_id());
  if (const std::string key = node.fingerprint(); !key.empty()) {
    json.set("key", key).set("authorized", node.authorized());
    text += fmt::format(", key {} ({} authorized)", key, counted(node.authorized(), "key"));
  }
  return OpenedServer{std::move(*opened), std::move(json), std::move(text), node.cluster_id()};
}

}  // namespace waggle::cli
