// Reads the command line and the configuration, and runs one command.

#include <fmt/format.h>

#include "cli/args/options.h"
#include "cli/commands/commands.h"
#include "cli/config/config.h"
#include "cli/guard/hooks.h"
#include "cli/guard/settings.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "cli/source_commit.h"
#include "client/inherited_attempt.h"
#include "features/time_zones/time_zone.h"
#include "ops/json/record_json.h"
#include "ops/workers/secret_masking.h"
#include "protocol/message.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {

ClientOptions client_options(const Config& config) {
  ClientOptions options{config.coordinator, config.swarm,           config.timeout_millis,
                        config.key,         config.coordinator_key, config.group_keys};
  options.transfers = {!config.timeout_given, show_progress};
  return options;
}

Result<std::unique_ptr<RequestClient>> dial(const Config& config) {
  auto client = connect_client(client_options(config));
  if (client) (*client)->work_for(inherited_attempt());
  return client;
}

AgentRuntimeOptions agent_options(const Config& config) {
  AgentRuntimeOptions options;
  options.coordinator = config.coordinator;
  options.swarm = SwarmId(config.swarm);
  options.key = config.key;
  options.coordinator_key = config.coordinator_key;
  options.group_keys = config.group_keys;
  options.explain = true;
  options.attempt = inherited_attempt();
  if (config.timeout_given) options.claim_timeout = Millis{config.timeout_millis};
  return options;
}

int version(const CommandLine& line, const Config& /*config*/) {
  const std::string& zones = time_zone_version();
  const std::string text = fmt::format("waggle {} (commit {})\ntime zone database {}\n",
                                       WAGGLE_VERSION, source_commit(), zones);
  Json out;
  out.set("program", "waggle").set("version", WAGGLE_VERSION).set("commit", source_commit());
  out.set("protocol", static_cast<unsigned>(kProtocolVersion)).set("contract", kContract);
  out.set("time_zone_version", zones);
  return print_report(Report{out, text}, line.json);
}

int config_default(const CommandLine& /*line*/, const Config& /*config*/) {
  return print(default_config_text()) ? kExitDone : kExitFailure;
}

namespace {

// The settings of a section, with the guards that its policy inherits.
Json effective_settings(Json settings, const Policy& policy) {
  if (policy.sealed) settings.set("sealed", true);
  if (policy.signed_writes) settings.set("signed", true);
  if (policy.schema && settings.find("schema") == nullptr)
    settings.set("schema", policy.schema->text());
  if (policy.vote_permille > 0 && settings.find("vote") == nullptr)
    settings.set("vote", policy.vote_permille / 1000.0);
  Json voters;
  for (const AgentId& voter : policy.voters) voters.push(voter.value());
  if (!voters.is_null()) settings.set("voters", std::move(voters));
  return settings;
}

}  // namespace

int config_check(const CommandLine& line, const Config& /*config*/) {
  std::optional<std::string> path = line.config;
  if (line.arguments.has("file")) path = line.arguments.text("file");
  std::string used;
  const Result<Config> config = load_config(path, &used);
  if (!config) return fail_usage(config.error().text, line.json);
  if (const int exit = check_serve_settings(line, *config); exit != kExitDone) return exit;
  const std::uint64_t count = config->policy_sections.size();
  std::string text =
      used.empty()
          ? fmt::format("no configuration file at {}; using the defaults\n", default_config_path())
          : fmt::format("{}: valid, {} {}\n", used, count, count == 1 ? "policy" : "policies");
  Json effective = Json::Array();
  for (const auto& [prefix, section] : config->policy_sections) {
    Json settings = effective_settings(section, config->policies.of(prefix));
    text += fmt::format("  {}\n", settings.dump());
    effective.push(std::move(settings));
  }
  const Json out = Json::object({{"ok", true},
                                 {"file", used.empty() ? Json() : Json(used)},
                                 {"policies", count},
                                 {"effective", std::move(effective)}});
  return print_report(Report{out, text}, line.json);
}

namespace {

// Flags over what was loaded.
Status apply_flags(const CommandLine& line, Config& config) {
  if (line.coordinator) {
    if (const auto endpoint = check_coordinator_address(*line.coordinator); !endpoint)
      return failed(Code::kRejected, "--coordinator: " + endpoint.error().text);
    config.coordinator = *line.coordinator;
  }
  if (line.swarm) {
    if (const Status shape = check_swarm_id(*line.swarm); !shape)
      return failed(Code::kRejected, "--swarm: " + shape.error().text);
    config.swarm = *line.swarm;
  }
  if (line.timeout_millis) {
    if (*line.timeout_millis == 0)
      return failed(Code::kRejected, "--timeout: must be greater than 0");
    config.timeout_millis = *line.timeout_millis;
    config.timeout_given = true;
  }
  if (line.key) (line.run == serve ? config.serve_key : config.key) = expand_home(*line.key);
  if (line.coordinator_key) config.coordinator_key = expand_home(*line.coordinator_key);
  if (!line.group_keys.empty() && line.run == serve)
    return failed(Code::kRejected,
                  "--group-key: a coordinator must not have group keys; give them to agents only");
  if (!line.group_keys.empty()) config.group_keys.clear();
  for (const std::string& file : line.group_keys) config.group_keys.push_back(expand_home(file));
  if (line.authorized_keys) config.authorized_keys = expand_home(*line.authorized_keys);
  if (line.store_key) config.store_key = expand_home(*line.store_key);
  if (line.serve.access_rules) config.access_rules = expand_home(*line.serve.access_rules);
  if (line.serve.access_log) config.access_log = expand_home(*line.serve.access_log);
  if (line.serve.listen) config.listen = *line.serve.listen;
  if (line.serve.data) config.data = expand_home(*line.serve.data);
  for (const auto& [name, value] : line.arguments.json().members())
    if (name.contains('.'))
      if (Status set = apply_setting(name, line.arguments.text(name), config); !set) return set;
  return {};
}

bool runs_guard(const CommandLine& line) {
  return line.run == guard_status || line.operation == find_operation("guard_check");
}

NamedSettings repository_settings(const CommandLine& line) {
  if (line.run == relay_serve) return {};
  // Invalid settings must not prevent their own removal.
  if (line.run == serve || (line.run == install_guard && line.arguments.flag("remove"))) return {};
  const bool for_guard = line.run == install_guard || runs_guard(line);
  const WorktreePtr worktree = acting_worktree();
  if (!worktree) return {};
  if (worktree->hooks.empty() &&
      is_present(worktree->common_directory / guard::kTransactionScriptName))
    say(fmt::format("ignoring the guard's settings, because git is missing or cannot read '{}'",
                    worktree->root.string()));
  return guard::read_settings(*worktree, for_guard);
}

Status enter_claimed_worktree(const CommandLine& line) {
  if (!line.arguments.has("path")) return {};
  const bool taking = line.operation == find_operation("claim");
  Status entered = act_on_claimed_paths(line.arguments.texts("path"), taking);
  if (entered && taking) guard::warn_if_unchecked(acting_worktree());
  return entered;
}

Result<Config> load_command_config(const CommandLine& line, const NamedSettings& repository) {
  // A named file overrides the repository's settings, but a hook only inherits WAGGLE_CONFIG.
  std::optional<std::string> file = line.config;
  if (std::string named = variable_or_empty("WAGGLE_CONFIG");
      !file && !named.empty() && !runs_guard(line))
    file = std::move(named);
  Result<Config> config = load_config(file, nullptr, repository);
  if (!config) return config;
  if (const Status applied = apply_flags(line, *config); !applied)
    return std::unexpected(applied.error());
  return config;
}

}  // namespace

Result<Config> command_config(const CommandLine& line) {
  NamedSettings repository = repository_settings(line);
  Result<Config> config = load_command_config(line, repository);
  if (!config || runs_guard(line) || !drop_foreign_keys(repository, config->coordinator))
    return config;
  return load_command_config(line, repository);
}

int run(int argc, char** argv) {
  const auto line = parse_command_line(argc, argv);
  if (!line) return line.error();
  if (!line->needs_config) return line->run(*line, Config());
  if (const Status entered = enter_claimed_worktree(*line); !entered)
    return fail_usage(entered.error().text, line->json);
  const Result<Config> config = command_config(*line);
  if (!config) return fail_usage(config.error().text, line->json);
  if (line->run == serve) disable_secret_masking();
  return line->run(*line, *config);
}

}  // namespace waggle::cli
