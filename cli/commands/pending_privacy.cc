#include "cli/commands/pending_privacy.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <fmt/format.h>

#include "base/hash.h"
#include "features/presence/blocking.h"
#include "ops/config/config_file.h"
#include "ops/worktree/git.h"

namespace waggle::cli {
namespace {

// Empty if the user has no home directory.
std::filesystem::path pending_privacy_file(const Request& request, const Config& config,
                                           const std::string& entity) {
  const std::filesystem::path directory = user_state_directory();
  const std::string name = fmt::format("{}\n{}\n{}\n{}", config.coordinator, config.swarm,
                                       request.arguments.text("space"), entity);
  return directory.empty() ? directory : directory / "pending-privacy" / to_hex(hash128(name));
}

}  // namespace

Status begin_presence_call(const Request& request, const Config& config) {
  if (request.operation->name != "presence_set") return {};
  for (const std::string& entity : request.arguments.texts("entity")) {
    const std::filesystem::path file = pending_privacy_file(request, config, entity);
    if (!request.on_failure.empty()) {
      // If this fails, the error of an undelivered call still has a warning.
      std::error_code ignored;
      std::filesystem::create_directories(file.parent_path(), ignored);
      std::ofstream(file).close();
    } else if (!request.arguments.has("privacy") && is_present(file)) {
      return presence::update_blocked(request.arguments.text("space"), entity);
    }
  }
  return {};
}

void end_presence_call(const Request& request, const Config& config) {
  const std::string_view name = request.operation->name;
  if (name != "presence_set" && name != "presence_remove") return;
  std::error_code ignored;
  for (const std::string& entity : request.arguments.texts("entity"))
    std::filesystem::remove(pending_privacy_file(request, config, entity), ignored);
}

}  // namespace waggle::cli
