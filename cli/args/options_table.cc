// Generates commands from the operation table, and declares the other commands that use Parameters.

#include <cstdlib>
#include <ranges>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/args/option_parts.h"
#include "cli/args/parameter_words.h"
#include "cli/commands/cluster.h"
#include "client/inherited_attempt.h"
#include "features/tasks/task.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

struct TopLevelCommand {
  const char* group;
  const char* name;
  const char* summary = "";  // only for a family of subcommands
};

// The order and grouping of `waggle --help`. A command that is not listed comes last.
constexpr TopLevelCommand kTopLevel[] = {
    {"Run a swarm", "serve"},
    {"Run a swarm", "relay"},
    {"Run a swarm", "agent", "Run, describe or list agents"},
    {"Run a swarm", "mcp"},
    {"Share state", "state", "Read and write keys"},
    {"Share state", "tree", "Edit and search trees of nodes"},
    {"Share state", "sync"},
    {"Share state", "schedule", "Run rounds and add tasks periodically"},
    {"Share state", "delta"},
    {"Share state", "tail"},
    {"Share state", "presence", "Publish positions and find nearby entities"},
    {"Share state", "realtime", "Share fast-changing state without the disk"},
    {"History", "log"},
    {"History", "diff"},
    {"History", "revert"},
    {"Coordinate work", "message", "Send and receive messages"},
    {"Coordinate work", "claim", "Hold exclusive write access to keys or files"},
    {"Coordinate work", "guard", "Keep commits and edits away from claimed files"},
    {"Coordinate work", "task", "Distribute work through a queue"},
    {"Coordinate work", "why"},
    {"Coordinate work", "propose"},
    {"Coordinate work", "vote"},
    {"Coordinate work", "proposal", "Inspect and cancel proposals"},
    {"Resolve conflicts", "conflict", "Inspect and resolve parked conflicts"},
    {"Resolve conflicts", "receipt", "Explain how conflicts were resolved"},
    {"Resolve conflicts", "what-if"},
    {"Administration", "status"},
    {"Administration", "health"},
    {"Administration", "clear"},
    {"Administration", "swarm", "Manage swarms"},
    {"Administration", "compact"},
    {"Administration", "snapshot", "Back up and restore a coordinator's store"},
    {"Administration", "doctor"},
    {"Administration", "cluster", "Manage a cluster of coordinators"},
    {"Administration", "config", "Check or print a configuration"},
    {"Security", "keys", "Create and authorize cryptographic keys"},
    {"Security", "token", "Manage bearer tokens for HTTP"},
    {"Security", "audit", "Verify the signatures of values"},
    {"Help", "help", "Show help for a command"},
    {"Help", "reference"},
    {"Help", "version"},
};

constexpr const char* kTokenVariable = "WAGGLE_FENCE_TOKEN";

// The option has no callback and keeps its words unconverted for collect_arguments().
CLI::Option* add_parameter(CLI::App& app, const Parameter& parameter) {
  const std::string name(parameter.cli_name());
  std::string help(parameter.help);
  if (parameter.type == ParameterType::kWrites)
    help += "; objects and lists are JSON, and all else is text unless it replaces JSON";
  if (parameter.type == ParameterType::kFlag) return app.add_flag(name)->description(help);
  const bool positional = !name.starts_with('-');
  if (takes_many_words(parameter) && !positional) help += " (repeatable)";
  if (const Json& value = parameter.default_value;
      !value.is_null() && !parameter.is_required_on_cli)
    help += fmt::format(" [{}]", value.text() != nullptr ? *value.text() : value.dump());
  if (parameter.name == "token") help += fmt::format(" [{}]", kTokenVariable);
  if (parameter.names_enclosing_task) help += fmt::format(" [{}]", kTaskVariable);

  CLI::Option* option =
      app.add_option(name)->description(help)->required(parameter.is_required_on_cli);
  option->type_name(name.size() < parameter.syntax.size()
                        ? std::string(parameter.syntax.substr(name.size() + 1))
                        : fmt::format("{}", fmt::join(parameter.choices, "|")));
  if (!takes_many_words(parameter)) return option;
  return positional ? option->expected(1, -1)->allow_extra_args() : option->take_all();
}

DeclaredCommand& declare(CLI::App& root, Commands& commands, CommandFunction* function,
                         std::string_view path, std::string_view summary,
                         const std::vector<Parameter>& parameters, const std::string& footer = {}) {
  CLI::App* app = &root;
  for (const auto name : std::views::split(path, ' ')) {
    app = subcommand(*app, std::string(name.begin(), name.end()));
    if (app->get_description().empty()) app->description(std::string(summary));
  }
  app->footer(footer);
  DeclaredCommand& declared = commands.emplace_back(DeclaredCommand{app, function});
  add_parameters(declared, parameters);
  return declared;
}

std::vector<Parameter> parameters_of(std::string_view operation, std::vector<Parameter> more) {
  const std::vector<Parameter>& own = find_operation(operation)->parameters;
  more.insert(more.begin(), own.begin(), own.end());
  return more;
}

void add_token_commands(CLI::App& app, Commands& commands) {
  using enum ParameterType;
  const Parameter file{"http.tokens", kString, "--tokens FILE", "Token file [WAGGLE_HTTP_TOKENS]"};
  const std::string reload = "A running coordinator applies changes within two seconds.";
  declare(
      app, commands, token_new, "token new",
      "Create and print a token; --swarm limits it to one swarm",
      {Parameter{"agent", kString, "AGENT", "Name that access rules apply to"}.required(), file},
      "The token is shown only once; the file stores its hash.\n" + reload);
  declare(app, commands, token_list, "token ls", "List tokens",
          {file,
           {"coordinator.authorized_keys", kString, "--authorized-keys FILE",
            "Mark the tokens that were revoked with a key of this file [WAGGLE_AUTHORIZED_KEYS]"}});
  declare(app, commands, token_revoke, "token revoke", "Revoke a token, or all tokens of an agent",
          {Parameter{"name", kString, "NAME", "Token id or agent"}.required(), file}, reload);
}

// Commands that run processes, wait or read local files, and so are not operations.
void add_local_commands(CLI::App& app, Commands& commands) {
  using enum ParameterType;
  const Parameter program =
      Parameter{"command", kStrings, "COMMAND", "The command and its arguments, after --"}
          .required()
          .cli_only()
          .may_be_empty();
  declare(
      app, commands, claim_run, "claim run", "Hold a claim while a command runs",
      parameters_of("claim", {program.required_on_cli(false)}),
      "The command gets the fencing token in WAGGLE_FENCE_TOKEN. The claim is renewed while it\n"
      "runs and released afterwards. If the claim is lost, the command gets TERM, then KILL.\n"
      "Exit codes: the command's own, 4 not granted, 6 not granted within --wait, 7 claim lost,\n"
      "126 not executable, 127 not found.\n"
      "\n"
      "Example:\n"
      "  waggle claim run leader --wait 1h -- ./planner")
      .operation = find_operation("claim");
  declare(
      app, commands, task_run, "task run", "Run a command for each task",
      parameters_of("task_claim", {{"count", kPositive, "--count N",
                                    "Stop after N tasks [when none is ready within --wait]"},
                                   {"workers", kPositive, "--workers N", "Run N tasks at once [1]"},
                                   {"grace", kDuration, "--grace TIME",
                                    "After SIGTERM, let running tasks finish for this long [0s]"},
                                   {"keep_output", kFlag, "--keep-output",
                                    "Store the command's standard output as the task's result"},
                                   program}),
      "The command gets the task and its dependencies' `results` as JSON on standard input, and\n"
      "WAGGLE_TASK, WAGGLE_ATTEMPT, WAGGLE_FENCE_TOKEN, WAGGLE_CHECKPOINT and TRACEPARENT in its\n"
      "environment.\n"
      "Exit code 0 marks the task done; any other fails the attempt. The command may also run\n"
      "`waggle task done` itself. It is stopped if the claim is lost or the deadline passes.\n"
      "Exit codes: 0 all done, 1 a command failed or tasks are held back, 3 or 6 there was no "
      "task.\n"
      "\n"
      "Example:\n"
      "  waggle task run --can python --wait 1h -- ./count-words")
      .operation = find_operation("task_claim");
  declare(
      app, commands, task_step, "task step", "Run a part of a task's command only once",
      {Parameter{"name", kString, "NAME", "Name of the step"}.required(),
       {"once", kFlag, "--once", "Do not run it again after a crash or a failure either"},
       program},
      "For the command of `waggle task run`. If COMMAND succeeds, its standard output is stored,\n"
      "and a later attempt prints that instead of running it.\n"
      "Exit codes: the command's own, 4 a step with --once may have happened, 7 task lost.\n"
      "\n"
      "Example:\n"
      "  waggle task step mail --once -- sendmail -t");
  declare(
      app, commands, install_guard, "guard install",
      "Add git hooks that refuse commits of files claimed by others",
      {{"agent", kString, "--as NAME", "Name of the agent that works in this worktree"},
       {"remove", kFlag, "--remove", "Remove the guard and its settings"}},
      "Existing hooks keep running. The guard serves all worktrees and submodules. All commands\n"
      "in the repository then use this coordinator and swarm. WAGGLE_GUARD=off skips the check.\n"
      "\n"
      "Example:\n"
      "  waggle guard install --as ada");
  declare(
      app, commands, guard_status, "guard status",
      "Show whether each worktree's commits are checked", {},
      "Runs the guard through each worktree's hook, without running other hooks.\n"
      "Exit codes: 0 all are checked, 1 some are unchecked, or refused because the check fails.");
  declare(app, commands, reseal, "state reseal", "Re-encrypt sealed values with a new group key",
          {{"glob", kString, "GLOB", "Only keys that match"}, token_parameter()},
          "Give both keys, the new one first. Concurrent writes are not overwritten.\n"
          "\n"
          "Example:\n"
          "  waggle state reseal --group-key new.group --group-key old.group");
  declare(app, commands, run_operation, "swarm ls", "List the swarms, as `waggle status` does", {})
      .operation = find_operation("coordinator_status");
  declare(app, commands, proposal_watch, "proposal watch", "Wait for the outcome",
          parameters_of("proposal_show", {}));
  declare(app, commands, conflict_diff, "conflict diff", "Show where the sides differ",
          parameters_of("conflict_show", {}));
  declare(app, commands, receipt_show, "receipt show",
          "Show the inputs and outcome of a key's receipts", {key_parameter()});
  declare(app, commands, receipt_verify, "receipt verify",
          "Verify a key's receipt chain and replay its decisions", {key_parameter()});
  declare(app, commands, what_if, "what-if", "Replay past conflicts under another policy",
          {Parameter{"policy", kString, "--policy FILE",
                     "Configuration with the [[policy]] sections to try"}
               .required()
               .cli_only(),
           {"since", kNatural, "--since REVISION", "Only decisions from this revision on"}},
          "Changes nothing. Run it before you change a coordinator's policy.");
  declare(
      app, commands, config_check, "config check", "Check a configuration file",
      {Parameter{"file", kString, "FILE", "File to check [the active configuration]"}.cli_only()},
      "Also reads the rules, keys, tokens and certificates that `waggle serve` would read, so run\n"
      "it as the same user. It only warns of an omission that an option of `serve` can supply.\n"
      "It does not open the store, the access log, any port or the cluster's database.")
      .needs_config = false;
  declare(app, commands, mcp_serve, "mcp", "Serve the Model Context Protocol as one agent",
          {{"id", kString, "--id NAME",
            "Agent id; further processes get NAME~2, ... [the key's agent, or mcp]"},
           {"read_only", kFlag, "--read-only", "Join as an observer and hide the writing tools"}},
          "An MCP client starts this command and talks to it over standard input and output.");
  declare(app, commands, config_default, "config default",
          "Print a commented configuration with the defaults", {})
      .needs_config = false;
  declare(app, commands, reference, "reference",
          "Print a reference, the man page or shell completions",
          {Parameter{"topic", kString, "TOPIC", "What to print"}.required().one_of(
              {"cli", "config", "operations", "replies", "openapi", "man", "bash", "zsh", "fish"})},
          "cli, config, operations and replies are Markdown. `operations --json` prints JSON\n"
          "schemas, and openapi describes the HTTP API.\n"
          "\n"
          "Example:\n"
          "  source <(waggle reference bash)")
      .needs_config = false;
  declare(app, commands, version, "version", "Print the version", {}).needs_config = false;
}

}  // namespace

CLI::App* subcommand(CLI::App& parent, const std::string& name) {
  const auto found = parent.get_subcommands([&](CLI::App* app) { return app->get_name() == name; });
  if (!found.empty()) return found.front();
  parent.require_subcommand(1);
  return parent.add_subcommand(name)->footer("")->group(
      parent.get_parent() == nullptr ? "Other commands" : "Commands");
}

void add_parameters(DeclaredCommand& command, const std::vector<Parameter>& parameters) {
  for (const Parameter& parameter : parameters)
    if (!parameter.syntax.empty())
      command.parameters.emplace_back(parameter, add_parameter(*command.app, parameter));
}

void add_operation_command(CLI::App& app, Commands& commands, const Operation& row) {
  std::string footer(row.cli_help);
  if (!row.cli_example.empty())
    footer += fmt::format("{}Example:\n  waggle {} {}", footer.empty() ? "" : "\n\n", row.command,
                          row.cli_example);
  declare(app, commands, run_operation, row.command, row.summary, row.parameters, footer)
      .operation = &row;
}

void add_top_level_commands(CLI::App& app) {
  for (const auto& [group, name, summary] : kTopLevel)
    subcommand(app, name)->group(group)->description(summary);
}

void add_table_commands(CLI::App& app, Commands& commands) {
  for (const Operation& row : operations())
    if (!row.command.empty()) add_operation_command(app, commands, row);
  add_local_commands(app, commands);
  add_token_commands(app, commands);
  for (const ClusterCommand& one : cluster_commands())
    declare(app, commands, one.run, one.path, one.summary, one.parameters, one.footer);
}

namespace {

// A `claim run` inside a task's command replaces WAGGLE_FENCE_TOKEN, so the task has its own
// variable. Null for a write that is fenced as a part of that task, and under no other claim.
const char* token_variable(const Arguments& arguments, const Operation* operation) {
  const char* task = std::getenv(kTaskVariable);
  const char* token = std::getenv(kTaskTokenVariable);
  if (task == nullptr || token == nullptr) return kTokenVariable;
  if (arguments.text("task_id") == task || arguments.text("parent") == task ||
      arguments.text("pattern") == task_key(task).value())
    return kTaskTokenVariable;
  const char* innermost = std::getenv(kTokenVariable);
  const bool is_tasks = innermost != nullptr && std::string_view(innermost) == token;
  return is_tasks && (operation == nullptr || !operation->only_reads()) ? nullptr : kTokenVariable;
}

// With --path there is no PATTERN, so the word in its place begins the COMMAND.
Status complete_claim_arguments(CommandFunction* function, Arguments& arguments) {
  if (!arguments.has("pattern") && !arguments.has("path"))
    return failed(Code::kRejected, "PATTERN is required, or --path for files");
  if (function != claim_run && arguments.has("pattern") && arguments.has("path"))
    return failed(Code::kRejected,
                  "--path excludes PATTERN; repeat --path for each path, and quote wildcards");
  if (function != claim_run) return {};
  std::vector<std::string> words = arguments.texts("command");
  if (arguments.has("pattern") && arguments.has("path")) {
    words.insert(words.begin(), arguments.text("pattern"));
    arguments.erase("pattern");
  }
  arguments.set("command", Json::Array(words.begin(), words.end()));
  return words.empty() ? failed(Code::kRejected, "COMMAND is required") : Status();
}

Result<Json> option_value(const Parameter& parameter, const std::vector<std::string>& words,
                          std::string_view source) {
  if (words.size() > 1 && !takes_many_words(parameter))
    return failed(Code::kRejected, fmt::format("{} is given more than once", source));
  Result<Json> value = parameter_value(parameter, words);
  if (!value) return failed(Code::kRejected, fmt::format("{}: {}", source, value.error().text));
  return value;
}

}  // namespace

Result<Arguments> collect_arguments(const DeclaredCommand& command) {
  Arguments arguments;
  for (const auto& [parameter, option] : command.parameters) {
    std::vector<std::string> words = option->results();
    for (std::string& word : words) std::erase(word, kValueMark);
    std::string_view source = parameter.cli_name();
    const char* variable = parameter.names_enclosing_task ? kTaskVariable : nullptr;
    if (parameter.name == "token") variable = token_variable(arguments, command.operation);
    if (words.empty() && variable != nullptr) {
      const char* text = std::getenv(variable);
      if (text != nullptr && *text != '\0') words.emplace_back(text);
      source = variable;
    }
    if (words.empty()) continue;
    if (parameter.type == ParameterType::kFlag) {
      if (option->as<bool>()) arguments.set(parameter.name, !source.starts_with("--no-"));
      continue;
    }
    Result<Json> value = option_value(parameter, words, source);
    if (!value) {
      if (command.operation == nullptr || command.operation->on_failure == nullptr ||
          parameter.is_cli_only)
        return std::unexpected(value.error());
      arguments.set(kConversionError, value.error().text);
    }
    arguments.set(parameter.name, std::move(value).value_or(Json("")));
  }
  if (command.operation != nullptr && command.operation->names_claim)
    if (const Status complete = complete_claim_arguments(command.run, arguments); !complete)
      return std::unexpected(complete.error());
  return arguments;
}

}  // namespace waggle::cli
