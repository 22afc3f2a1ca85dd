#pragma once

// The cluster commands and flags. A parameter named "section.name" overrides that setting.

#include <string>
#include <string_view>
#include <vector>

#include "cli/args/options.h"
#include "ops/input/parameter.h"

namespace waggle::cli {

struct ClusterCommand {
  CommandFunction* run;
  std::string_view path;
  std::string_view summary;
  std::vector<Parameter> parameters;
  std::string footer{};
};

[[nodiscard]] std::vector<ClusterCommand> cluster_commands();
[[nodiscard]] std::vector<Parameter> serve_cluster_parameters();

}  // namespace waggle::cli
