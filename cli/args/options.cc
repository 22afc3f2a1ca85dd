#include "cli/args/options.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <ranges>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/args/aliases.h"
#include "cli/args/command_info.h"
#include "cli/args/option_parts.h"
#include "cli/args/partial_replica.h"
#include "cli/args/serve_settings.h"
#include "cli/commands/cluster.h"
#include "cli/process/output.h"
#include "ops/input/interval_mode.h"
#include "ops/input/nearest.h"

namespace waggle::cli {
namespace {

// Texts of the user's own; an empty one is as good as another.
constexpr std::string_view kMayBeEmpty[] = {"PREFIX", "comment"};

constexpr const char* kAbout =
    "Waggle keeps a swarm of agents in sync. A coordinator orders, stores and publishes\n"
    "their writes, and brings agents up to date when they reconnect.";

constexpr const char* kFooter =
    "Examples:\n"
    "  waggle serve                            start a coordinator on this machine\n"
    "  waggle state put plan 'go north'        write a value\n"
    "  waggle agent run --id scout-1           run an agent driven by JSON lines\n"
    "  waggle tail                             follow changes\n"
    "  waggle help state put                   show help for a command\n"
    "\n"
    "Aliases: list for ls; --as for an agent's --id; --data and --store; --since and --from;\n"
    "--can for any flag that names capabilities.\n"
    "\n"
    "Exit codes: 0 done, 1 failure, 2 usage, 3 not found, 4 conflict, 5 unreachable or busy,\n"
    "6 timed out, 7 denied, 8 partial, 130 and 143 interrupted.";

// The layout of CLI11 2.1. Later versions drop the word "Usage", and rewrap examples and tables.
template <typename Base>
class HelpFormat : public Base {
 public:
  HelpFormat() {
    if constexpr (requires { this->enable_footer_formatting(false); }) {
      this->enable_description_formatting(false);
      this->enable_footer_formatting(false);
      this->right_column_width(1'000);
    }
  }
  std::string make_usage(const CLI::App* app, std::string name) const override {
    const std::string usage = Base::make_usage(app, name);
    return "Usage: " + usage.substr(usage.find(name));
  }
};

// From version 2.6 on, get_options() also returns those that the command inherits.
template <typename App>
auto own_options(App& app) {
  auto options = app.get_options();
  if (app.get_parent() != nullptr)
    for (const CLI::Option* inherited : app.get_parent()->get_options())
      std::erase(options, inherited);
  return options;
}

// Builds the parser over one CommandLine and says which verb was named.
class Parser {
 public:
  // Declaring every command takes several milliseconds, so a known one is declared alone.
  explicit Parser(std::string_view first = "", std::string_view second = "")
      : app_(kAbout, "waggle") {
    app_.formatter(std::make_shared<HelpFormat<CLI::Formatter>>());
    app_.footer(kFooter);
    app_.require_subcommand(1);
    app_.fallthrough();  // common flags may stand behind the command
    app_.set_help_flag("-h,--help", "Show this help");
    app_.set_version_flag("--version", [] { return std::string("waggle " WAGGLE_VERSION); });
    common();
    const std::string both = fmt::format("{} {}", first, second);
    const auto only = std::ranges::find_if(operations(), [&](const Operation& row) {
      return !first.empty() && (row.command == first || row.command == both);
    });
    if (only == operations().end() || only->command == first) add_top_level_commands(app_);
    if (only != operations().end()) {
      add_operation_command(app_, commands_, *only);
    } else if (first == "serve") {
      serve();
    } else if (first == "keys") {
      keys();
    } else if (both == "agent run") {
      agent();
    } else {
      add_table_commands(app_, commands_);
      serve();
      relay();
      agent();
      follow();
      add_stores(app_, line_, commands_);
      keys();
      audit();
    }
    check_values(app_);
  }

  std::expected<CommandLine, int> parse(int argc, char** argv) {
    std::vector<std::string> words(argv + 1, argv + argc);
    for (const std::string& word : words) {
      if (word == "--") break;
      line_.json = line_.json || word == "--json";  // also for what goes wrong below
    }
    if (words.empty()) {
      say("a command is needed");
      (void)fputs(app_.help().c_str(), stderr);
      return std::unexpected(kExitUsage);
    }
    if (named(words)->get_name() == "help")
      return help({std::ranges::find(words, "help"), words.end()});
    if (const std::string wrong = unknown_command(words); !wrong.empty())
      return std::unexpected(fail_usage(wrong, line_.json));
    try {
      const std::vector<std::string> marked = mark_values(words);
      app_.parse(std::vector<std::string>(marked.rbegin(), marked.rend()));
      if (const Status taken = take_command(); !taken)
        throw CLI::ValidationError(taken.error().text);
    } catch (const CLI::CallForHelp&) {
      return std::unexpected(print_help(*named(words)));
    } catch (const CLI::CallForVersion&) {
      line_.run = version;
      line_.needs_config = false;
      return line_;
    } catch (const CLI::ParseError& error) {
      const std::string text = explain(words, error);
      if (dynamic_cast<const CLI::ExtrasError*>(&error) == nullptr || !take_failed_call(text))
        return std::unexpected(fail_usage(text, line_.json));
    }
    if (const std::string wrong = contradiction(); !wrong.empty())
      return std::unexpected(fail_usage(wrong, line_.json));
    return line_;
  }

  std::vector<CommandInfo> describe() const {
    std::vector<CommandInfo> all;
    describe(app_, all);
    return all;
  }

 private:
  void describe(const CLI::App& app, std::vector<CommandInfo>& all) const {
    CommandInfo info{path_of(app), app.get_description(), app.get_footer(), {}, commands_of(app)};
    for (const CLI::Option* option : own_options(app)) {
      if (&app != &app_ && option == app.get_help_ptr()) continue;
      OptionInfo& one = info.options.emplace_back();
      for (const std::string& name : option->get_snames()) one.flags.push_back("-" + name);
      for (const std::string& name : option->get_lnames()) one.flags.push_back("--" + name);
      const std::string type = option->get_items_expected_max() > 0 ? option->get_type_name() : "";
      if (type.contains('|'))
        for (const auto choice : std::views::split(type, '|'))
          one.choices.emplace_back(choice.begin(), choice.end());
      one.placeholder = one.flags.empty() && one.choices.empty() ? option->get_single_name() : type;
      one.help = option->get_description();
      one.required = option->get_required();
      one.variadic = one.flags.empty() && option->get_items_expected_max() > 1;
    }
    all.push_back(std::move(info));
    for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; }))
      describe(*sub, all);
  }

  Status take_command() {
    const auto chosen = std::ranges::find_if(
        commands_, [](const DeclaredCommand& one) { return one.app->parsed(); });
    if (chosen == commands_.end()) return failed(Code::kRejected, "a command is needed");
    Result<Arguments> arguments = collect_arguments(*chosen);
    if (!arguments) return std::unexpected(arguments.error());
    line_.run = chosen->run;
    line_.needs_config = chosen->needs_config;
    line_.operation = chosen->operation;
    line_.arguments = *std::move(arguments);
    if (line_.arguments.has("swarm")) {
      if (line_.swarm && *line_.swarm != line_.arguments.text("swarm"))
        return failed(Code::kRejected, "--swarm names a different swarm");
      line_.swarm = line_.arguments.text("swarm");
    }
    return {};
  }

  // True if the command must run to report its failure; see Operation::on_failure.
  bool take_failed_call(const std::string& error) {
    const auto reports = [](const DeclaredCommand& one) {
      return one.app->parsed() && one.operation != nullptr && one.operation->on_failure != nullptr;
    };
    if (std::ranges::none_of(commands_, reports) || !take_command()) return false;
    for (const std::string& extra : app_.remaining(true))
      if (extra.starts_with("--")) line_.arguments.set(extra.substr(2, extra.find('=') - 2), true);
    line_.arguments.set(kConversionError, error);
    return line_.operation->on_failure(line_.arguments.json()).has_value();
  }

  // CLI11 gives a meaning to some values: "++", "%%", "{}", "[a,b]", "" and the names of commands.
  // Marking every word that is neither a command nor an option name hides them all.
  std::vector<std::string> mark_values(const std::vector<std::string>& words) {
    std::vector<std::string> out;
    CLI::App* app = &app_;
    bool options_ended = false;
    for (std::size_t i = 0; i < words.size(); ++i) {
      const std::string& word = words[i];
      const std::size_t equals = word.find('=');
      const bool is_option =
          word.size() > 1 && word[0] == '-' && !std::string_view("0123456789.").contains(word[1]);
      const std::string name = is_option ? real_flag(*app, word.substr(0, equals)) : word;
      if (CLI::App* sub = find_command(*app, word)) {
        app = sub;
        out.push_back(sub->get_name());
      } else if (options_ended || !is_option) {
        out.push_back(kValueMark + word);
      } else if (word == "--") {
        options_ended = true;
      } else if (!takes_value(*app, name)) {
        out.push_back(word);
      } else if (equals != std::string::npos) {
        out.insert(out.end(), {name, kValueMark + word.substr(equals + 1)});
      } else {
        out.push_back(name);
        if (++i < words.size()) out.push_back(kValueMark + words[i]);
      }
    }
    return out;
  }

  static bool takes_value(const CLI::App& app, const std::string& name) {
    for (const CLI::App* at = &app; at != nullptr; at = at->get_parent())
      if (const CLI::Option* option = at->get_option_no_throw(name); option != nullptr)
        return option->get_items_expected_max() > 0;
    return false;
  }

  // For options bound to variables: removes the mark, and refuses an empty value, which is most
  // likely an unset shell variable. collect_arguments() does the same for Parameters.
  void check_values(CLI::App& app) {
    const auto declared = std::ranges::find(commands_, &app, &DeclaredCommand::app);
    for (CLI::Option* option : own_options(app)) {
      if (declared != commands_.end() &&
          std::ranges::any_of(declared->parameters,
                              [&](const auto& one) { return one.second == option; }))
        continue;
      const std::string name = option->get_single_name();
      const bool may_be_empty = std::ranges::find(kMayBeEmpty, name) != std::end(kMayBeEmpty);
      option->transform(CLI::Validator(
          [may_be_empty](std::string& text) {
            std::erase(text, kValueMark);
            return std::string(text.empty() && !may_be_empty ? "expected a value, got an empty one"
                                                             : "");
          },
          ""));
    }
    for (CLI::App* sub : app.get_subcommands([](CLI::App*) { return true; })) check_values(*sub);
  }

  CLI::App* command(CLI::App& parent, CommandFunction* function, const char* name,
                    const char* about) {
    return cli::command(parent, commands_, function, name, about);
  }
  void common() {
    const char* group = "Global options";
    app_.add_flag("--json", line_.json, "Print JSON")->group(group);
    app_.add_option("--coordinator", line_.coordinator,
                    "Coordinator address, or A,B,C for a cluster "
                    "[WAGGLE_COORDINATOR, tcp://127.0.0.1:4600]")
        ->type_name("ENDPOINT")
        ->group(group);
    app_.add_option("--swarm", line_.swarm, "Swarm name [WAGGLE_SWARM, default]")
        ->type_name("NAME")
        ->group(group);
    duration(app_, "--timeout", line_.timeout_millis,
             "Request timeout [WAGGLE_TIMEOUT, 5s without progress]")
        ->group(group);
    app_.add_option("--key", line_.key,
                    "Secret key from `waggle keys new` [WAGGLE_KEY; for serve, WAGGLE_SERVE_KEY]")
        ->type_name("FILE")
        ->group(group);
    app_.add_option("--coordinator-key", line_.coordinator_key,
                    "The coordinator's public key [WAGGLE_COORDINATOR_KEY]")
        ->type_name("FILE")
        ->group(group);
    app_.add_option("--group-key", line_.group_keys,
                    "Key for end-to-end encrypted (sealed) values; repeatable, the first match "
                    "encrypts [WAGGLE_GROUP_KEYS]")
        ->type_name("FILE")
        ->allow_extra_args(false)
        ->group(group);
    app_.add_option("--config", line_.config, "Configuration file [WAGGLE_CONFIG]")
        ->type_name("FILE")
        ->group(group);
  }

  void serve() {
    CLI::App& app = *command(app_, cli::serve, "serve", "Run a coordinator");
    auto& serve = line_.serve;
    app.add_option("--listen", serve.listen,
                   "Listen address; port 0 picks a free port [WAGGLE_LISTEN, tcp://127.0.0.1:4600]")
        ->type_name("ENDPOINT");
    auto* data = app.add_option("--data", serve.data,
                                "Data directory [WAGGLE_DATA, ~/.local/share/waggle/coordinator]")
                     ->type_name("DIR");
    app.add_flag("--memory", serve.memory, "Keep the state in memory only; it is lost on exit")
        ->excludes(data);
    store_key(app, line_,
              "Encrypt the data directory with this key from `waggle keys new` "
              "[WAGGLE_STORE_KEY]");
    authorized_keys(app);
    app.add_option("--access-rules", serve.access_rules,
                   "Access rules; without them, every client has full access [WAGGLE_ACCESS_RULES]")
        ->type_name("FILE");
    app.add_option("--access-log", serve.access_log,
                   "Log denied and administrative requests to this file [WAGGLE_ACCESS_LOG]")
        ->type_name("FILE");
    app.add_flag("--insecure-listen", serve.insecure_listen,
                 "Allow a non-loopback address without encryption or authentication");
    auto* beacon = app.add_flag("--beacon", serve.beacon,
                                "Announce this coordinator on the LAN for --coordinator auto");
    natural(app, "--beacon-port", serve.beacon_port, 1, "UDP port of the beacon [4600]")
        ->check(CLI::Range(1, 65'535).description(""))
        ->needs(beacon);
    app.add_flag("--accept-rollback", serve.accept_rollback,
                 "Open a store that lost acknowledged writes, and start a new epoch");
    add_parameters(commands_.back(), serve_setting_parameters());
    add_parameters(commands_.back(), server_process_parameters());
    add_parameters(commands_.back(), serve_cluster_parameters());
    app.footer(
        "With --key, connections are encrypted and only authorized keys may connect.\n"
        "TERM and INT stop the coordinator. Authorized keys, access rules, HTTP tokens and TLS\n"
        "files are reloaded when they change. HUP reloads them too, and reopens the access log.");
  }

  void relay() {
    CLI::App& app = *command(app_, relay_serve, "relay", "Carry many agents to a coordinator");
    app.add_option("--listen", line_.serve.listen, "Address for agents; port 0 picks a free port")
        ->type_name("ENDPOINT")
        ->required();
    app.add_flag("--insecure-listen", line_.serve.insecure_listen,
                 "Allow a non-loopback address without encryption or authentication");
    add_parameters(commands_.back(), {{"name", ParameterType::kString, "--name NAME",
                                       "Name of a relay that has no key [relay]"}});
    add_parameters(commands_.back(), server_process_parameters());
    app.footer(
        "The coordinator must name the relay in --accept-relays. With --key, agents pass the\n"
        "relay's public key as their --coordinator-key. TERM and INT stop the relay.");
  }

  void authorized_keys(CLI::App& app) {
    app.add_option("--authorized-keys", line_.authorized_keys,
                   "Authorized keys file [WAGGLE_AUTHORIZED_KEYS, authorized_keys next to the "
                   "coordinator's key]")
        ->type_name("FILE");
  }

  void keys() {
    auto& keys = line_.keys;
    CLI::App& family_app = *subcommand(app_, "keys");
    command(family_app, keys_new, "new", "Create a secret key FILE and its public key FILE.pub")
        ->add_option("FILE", keys.key, "File to create")
        ->required();
    command(family_app, keys_show, "show", "Print the public key of a file")
        ->add_option("FILE", keys.key, "A secret or a public key")
        ->required();
    CLI::App& group = *command(family_app, keys_group, "group",
                               "Create a group key for values that the coordinator cannot read");
    group.add_option("FILE", keys.key, "File to create")->required();
    group.add_option("--for", keys.patterns, "Encrypt the values of keys that match (repeatable)")
        ->type_name("GLOB")
        ->allow_extra_args(false)
        ->required();
    group.footer(
        "Give the file to each agent with --group-key, and never to the coordinator.\n"
        "A policy with `sealed = true` rejects unencrypted values.");
    CLI::App& authorize = *command(family_app, keys_authorize, "authorize",
                                   "Authorize a key for an agent; --swarm limits it to one swarm");
    CLI::App& revoke =
        *command(family_app, keys_revoke, "revoke", "Revoke a key, or all keys of an agent");
    CLI::App& list = *command(family_app, keys_list, "ls", "List authorized keys");
    authorize.add_option("KEY", keys.key, "A public key, or a file that holds one")->required();
    revoke.add_option("KEY", keys.key, "A public key, its fingerprint, or a file that holds one");
    authorize.add_option("--id", keys.agent, "Agent that the key identifies")
        ->type_name("NAME")
        ->required();
    revoke.add_option("--id", keys.agent, "All keys of this agent")->type_name("NAME");
    authorize.add_option("--comment", keys.comment, "Comment to store with the key")
        ->type_name("TEXT");
    for (CLI::App* app : {&authorize, &revoke, &list}) {
      authorized_keys(*app);
      app->footer("A running coordinator applies changes within two seconds.");
    }
  }

  void audit() {
    CLI::App& family_app = *subcommand(app_, "audit");
    CLI::App& app = *command(family_app, cli::audit, "verify",
                             "Verify the signatures of registers against the authorized keys");
    app.add_option("GLOB", line_.audit.glob, "Only keys that match [*]");
    app.add_flag("--strict", line_.audit.strict, "Treat unsigned values as failures");
    authorized_keys(app);
    app.footer(
        "An agent with a key signs the registers it writes, so this check does not need to\n"
        "trust the coordinator. Exits with 1 if verification fails or nothing is signed.");
  }

  void agent() {
    CLI::App& family_app = *subcommand(app_, "agent");
    CLI::App& app =
        *command(family_app, agent_run, "run", "Run an agent that reads and writes JSON lines");
    auto& agent = line_.agent;
    app.add_option("--id", agent.id, "Agent id, unique in the swarm")
        ->type_name("NAME")
        ->required();
    auto* data =
        app.add_option("--data", agent.data,
                       "Keep the replica and unsent writes here across restarts [in memory]")
            ->type_name("DIR");
    store_key(app, line_, "Encrypt --data with this key from `waggle keys new`").needs(data);
    app.add_flag("--accept-new-store", agent.accept_new_store,
                 "Discard the replica in --data if the coordinator has a new, unrelated store");
    app.add_option(
           "--on-change", agent.on_change,
           "Shell command to run for each change, with the change as JSON on standard input")
        ->type_name("CMD");
    app.add_option("--on-state-request", agent.on_state_request,
                   "Shell command that answers each sync round: it reads the request as JSON and "
                   "prints one offer per line")
        ->type_name("CMD");
    app.add_option("--on-proposal", agent.on_proposal,
                   "Shell command that votes: it reads a proposal as JSON and prints for, against, "
                   "abstain, OPTION,OPTION,... or nothing")
        ->type_name("CMD");
    const auto set_role = [&agent](const std::string& role) {
      if (role != "member" && role != "observer")
        throw CLI::ValidationError("--role",
                                   fmt::format("'{}' is not one of member|observer", role));
      agent.observer = role == "observer";
    };
    app.add_option_function<std::string>(
           "--role", set_role, "An observer only reads and takes no part in rounds [member]")
        ->type_name("member|observer");
    app.add_flag("--changes", agent.changes, "Print every change, as after {\"op\":\"watch\"}");
    app.add_flag("--initial", agent.initial, "On the first start, report existing keys as changes");
    app.add_flag("--no-stdin", agent.no_stdin, "Read no operations; run until TERM or INT");
    duration(app, "--drain", agent.drain_millis,
             "How long to wait for pending writes after input ends [5s without progress]");
    app.add_flag("--strict", agent.strict,
                 "Also fail if a read or claim fails, or a refused write is kept");
    add_parameters(commands_.back(), interval_parameters());
    add_parameters(commands_.back(), partial_replica_parameters());
    std::string footer =
        "Send one JSON object per line. An \"id\" member is echoed in every reply:\n"
        R"(  {"op":"put","key":"plan","value":{"go":"north"},"id":1})"
        "\n\nOperations (see `waggle reference operations`):";
    for (const Operation& row : operations())
      footer += fmt::format("\n  {:<20}{}", row.name, row.summary);
    app.footer(footer);
  }

  void follow() {
    auto& follow = line_.follow;
    CLI::App& tail = *command(app_, cli::tail, "tail", "Stream changes as JSON lines");
    tail.add_option("PREFIX", follow.prefix, "Only keys with this prefix, or that match this glob");
    tail.add_option("--from", follow.cursor,
                    "Start after this cursor; 0 starts with the current state [new changes only]")
        ->type_name("CURSOR");
    tail.add_flag("--ephemeral", follow.ephemeral,
                  "Include ephemeral keys; they have no cursor and are not counted");
    tail.add_flag("--every-change", follow.every_change,
                  "Read the operation log, so that no intermediate value is skipped");
    natural(tail, "--count", follow.count, 1, "Stop after N changes, at the end of a commit");
    tail.footer(
        "Each line carries a cursor; resume without gaps with --from CURSOR.\n"
        "Without --every-change, intermediate values of a key may be skipped.");
  }

  // ---- what went wrong -------------------------------------------------------------------------

  static std::vector<std::string> commands_of(const CLI::App& app) {
    std::vector<std::string> names;
    for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; }))
      names.push_back(sub->get_name());
    return names;
  }
  static CLI::App* find_command(CLI::App& app, const std::string& name) {
    for (CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; }))
      if (sub->get_name() == real_command(name)) return sub;
    return nullptr;
  }

  // The words that are commands, from the first; flags of all commands may stand between.
  CLI::App* named(const std::vector<std::string>& words, std::string* stray = nullptr) {
    CLI::App* app = &app_;
    for (std::size_t i = 0; i < words.size(); ++i) {
      const std::string& word = words[i];
      if (word.starts_with("-")) {
        const CLI::Option* option = app_.get_option_no_throw(word);
        if (option != nullptr && option->get_items_expected_max() > 0) ++i;  // its value
        continue;
      }
      CLI::App* sub = find_command(*app, word);
      if (sub == nullptr) {
        if (stray != nullptr && !commands_of(*app).empty()) *stray = word;
        break;
      }
      app = sub;
    }
    return app;
  }

  std::string unknown_command(const std::vector<std::string>& words) {
    std::string stray;
    const CLI::App* app = named(words, &stray);
    if (stray.empty()) return {};
    const std::vector<std::string> known = commands_of(*app);
    std::string hint = did_you_mean(stray, known);
    const Operation* row = find_operation(stray);
    if (app->get_name() == "state" && row != nullptr && row->command.empty())
      hint = fmt::format(R"(; write {{"op":"{}",...}} to waggle agent run)", stray);
    if (app->get_name() == "task" && (stray == "result" || stray == "output"))
      hint = "; `waggle task wait ID` prints a task's result";
    std::vector<std::string> nested;
    for (const DeclaredCommand& one : commands_)
      if (app == &app_ &&
          (one.app->get_name() == stray || (row != nullptr && one.operation == row)))
        nested.push_back(fmt::format("'{}'", path_of(*one.app)));
    // A bare verb that `state` has under the same name most likely means that one.
    if (!nested.empty() && row != nullptr && row->command == "state " + stray)
      nested = {fmt::format("'waggle {}'", row->command)};
    if (!nested.empty() && stray != "watch")
      hint = fmt::format(", did you mean {}?", fmt::join(nested, " or "));
    const std::string family_name = app == &app_ ? std::string() : " " + app->get_name();
    return fmt::format(
        "unknown command '{}{}'{}{}", family_name.empty() ? "" : app->get_name() + " ",
        printable(stray, 64), hint,
        hint.empty() ? fmt::format("; expected one of: {}", fmt::join(known, ", ")) : "");
  }

  std::string explain(const std::vector<std::string>& words, const CLI::ParseError& error) {
    CLI::App* app = named(words);
    const std::string name = app == &app_ ? "waggle" : path_of(*app);
    const std::string help_hint = fmt::format("; see {} --help", name);
    if (dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr) {
      std::vector<std::string> known;
      for (const CLI::App* at = app; at != nullptr; at = at->get_parent())
        for (const CLI::Option* option : at->get_options())
          for (const std::string& flag : option->get_lnames()) known.push_back("--" + flag);
      for (std::string extra : app_.remaining(true)) {
        if (extra == "--") continue;
        if (std::erase(extra, kValueMark) > 0 || !extra.starts_with("-"))
          return fmt::format("{}: unexpected argument '{}'{}", name, printable(extra, 64),
                             help_hint);
        const std::string flag = extra.substr(0, extra.find('='));
        const std::string hint = flag == "--id" && std::ranges::count(known, "--as") > 0
                                     ? "; to act as an agent, use --as NAME" + help_hint
                                     : did_you_mean(flag, known);
        return fmt::format("{} has no flag {}{}", name, printable(flag, 64),
                           hint.empty() ? help_hint : hint);
      }
    }
    if (dynamic_cast<const CLI::RequiredError*>(&error) != nullptr && !commands_of(*app).empty())
      return fmt::format("{} needs a command: {}", name, fmt::join(commands_of(*app), ", "));
    return fmt::format("{}: {}{}", name, error.what(), help_hint);
  }

  int print_help(CLI::App& app) const {
    app.fallthrough(false);  // leaves the global options out
    const std::string above = &app == &app_ ? std::string() : path_of(*app.get_parent());
    std::string text = app.help(above);
    if (&app != &app_)
      text +=
          "\nGlobal options: --json --coordinator --swarm --timeout --key --coordinator-key "
          "--group-key\n--config; see waggle --help\n";
    return print(text) ? kExitDone : kExitFailure;
  }

  [[nodiscard]] std::string path_of(const CLI::App& app) const {
    if (&app == &app_) return "waggle";
    return path_of(*app.get_parent()) + " " + app.get_name();
  }

  std::expected<CommandLine, int> help(std::vector<std::string> words) {
    words.erase(words.begin());
    if (const std::string wrong = unknown_command(words); !wrong.empty())
      return std::unexpected(fail_usage(wrong));
    return std::unexpected(print_help(*named(words)));
  }

  [[nodiscard]] std::string contradiction() const {
    if (line_.run == keys_revoke && line_.keys.key.empty() == line_.keys.agent.empty())
      return fmt::format("waggle keys revoke: give either KEY or --id{}",
                         line_.keys.key.empty() ? "" : ", but not both");
    if (line_.agent.observer && !line_.agent.on_proposal.empty())
      return "waggle agent run: an observer does not vote, so --on-proposal does nothing";
    if (line_.agent.observer && !line_.agent.on_state_request.empty())
      return "waggle agent run: rounds do not ask observers, so --on-state-request does nothing";
    if (line_.agent.no_stdin && line_.agent.observer && line_.agent.on_change.empty() &&
        !line_.agent.changes)
      return "waggle agent run: an observer with --no-stdin does nothing; add --changes or "
             "--on-change";
    return {};
  }

  CommandLine line_;
  CLI::App app_;
  Commands commands_;
};

}  // namespace

std::vector<CommandInfo> describe_commands() {
  return Parser().describe();
}

std::expected<CommandLine, int> parse_command_line(int argc, char** argv) {
  return Parser(argc > 1 ? argv[1] : "", argc > 2 ? argv[2] : "").parse(argc, argv);
}

}  // namespace waggle::cli
