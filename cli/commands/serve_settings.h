#pragma once

// The settings and files that `waggle serve` starts from.

#include <expected>
#include <memory>
#include <optional>

#include "cli/commands/serve_http.h"
#include "cli/snapshots/snapshot_schedule.h"
#include "cluster/options.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle::cli {

struct ServeSettings {
  CoordinatorRuntimeOptions options;
  cluster::ClusterOptions cluster;
  std::optional<HttpSettings> http;
  std::unique_ptr<SnapshotSchedule> snapshots;  // may be null; not started
};

// What `serve` reads and checks before it opens its server. `config check` calls it too, so it
// must have no side effects. Reports a failure, and returns the exit code.
[[nodiscard]] std::expected<ServeSettings, int> read_serve_settings(const CommandLine& line,
                                                                    const Config& config,
                                                                    const OnMissing& missing);

}  // namespace waggle::cli
