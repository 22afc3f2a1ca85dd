#include "cli/args/options.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/args/command_info.h"
#include "cli/args/option_parts.h"
#include "cli/process/output.h"
#include "ops/durations.h"
#include "ops/nearest.h"
#include "protocol/shape.h"

namespace waggle::cli {
namespace {

// Texts of the user's own; an empty one is as good as another.
constexpr std::string_view kMayBeEmpty[] = {"PREFIX", "comment"};

constexpr const char* kAbout =
    "Waggle keeps the state of a swarm of agents the same everywhere: one coordinator orders,\n"
    "stores and publishes what they write, and brings those who were away up to date.";

constexpr const char* kFooter =
    "Try:\n"
    "  waggle serve                            a coordinator, on this machine only\n"
    "  waggle state put plan 'go north'        write; `waggle state get plan` reads it back\n"
    "  waggle agent run --id scout-1           an agent: JSON lines in, JSON lines out\n"
    "  waggle tail                             watch what changes\n"
    "  waggle help state put                   help on one command\n"
    "\n"
    "Exit codes: 0 done, 1 failure, 2 usage, 3 not found, 4 conflict, 5 unreachable, 6 timed out,\n"
    "7 denied, 8 partial, 130 and 143 interrupted.";

// Builds the parser over one CommandLine and says which verb was named.
class Parser {
 public:
  Parser() : app_(kAbout, "waggle") {
    app_.footer(kFooter);
    app_.require_subcommand(1);
    app_.fallthrough();  // common flags may stand behind the command
    app_.set_help_flag("-h,--help", "Show this help");
    app_.set_version_flag("--version", [] { return std::string("waggle " WAGGLE_VERSION); });
    common();
    add_table_commands(app_, commands_);
    serve();
    agent();
    follow();
    add_stores(app_, line_, commands_);
    keys();
    audit();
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
      line_.verb = Verb::kVersion;
      return line_;
    } catch (const CLI::ParseError& error) {
      return std::unexpected(fail_usage(explain(words, error), line_.json));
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
    for (const CLI::Option* option : app.get_options()) {
      if (&app != &app_ && option == app.get_help_ptr()) continue;
      OptionInfo& one = info.options.emplace_back();
      for (const std::string& name : option->get_snames()) one.flags.push_back("-" + name);
      for (const std::string& name : option->get_lnames()) one.flags.push_back("--" + name);
      const std::string type = option->get_items_expected_max() > 0 ? option->get_type_name() : "";
      if (type.contains('|')) one.choices = CLI::detail::split(type, '|');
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
    line_.verb = chosen->verb;
    line_.operation = chosen->operation;
    line_.arguments = *std::move(arguments);
    if (line_.verb == Verb::kStateReseal)
      line_.state = {line_.arguments.text("glob"), line_.arguments.natural("token")};
    if (line_.arguments.has("swarm")) {
      if (line_.swarm && *line_.swarm != line_.arguments.text("swarm"))
        return failed(Code::kRejected, "--swarm names a different swarm");
      line_.swarm = line_.arguments.text("swarm");
    }
    return {};
  }

  // CLI11 gives a meaning to some values: "++", "%%", "{}", "[a,b]", "" and the names of commands.
  // Marking every word that is neither a command nor an option name hides them all.
  std::vector<std::string> mark_values(const std::vector<std::string>& words) {
    std::vector<std::string> out;
    CLI::App* app = &app_;
    bool options_ended = false;
    for (std::size_t i = 0; i < words.size(); ++i) {
      const std::string& word = words[i];
      const std::string name = word.substr(0, word.find('='));
      const bool is_option =
          word.size() > 1 && word[0] == '-' && !std::string_view("0123456789.").contains(word[1]);
      if (CLI::App* sub = find_command(*app, word)) {
        app = sub;
        out.push_back(word);
      } else if (options_ended || !is_option) {
        out.push_back(kValueMark + word);
      } else if (word == "--") {
        options_ended = true;
      } else if (!takes_value(*app, name)) {
        out.push_back(word);
      } else if (name != word) {
        out.insert(out.end(), {name, kValueMark + word.substr(name.size() + 1)});
      } else {
        out.push_back(word);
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
    if (declared != commands_.end() && !declared->parameters.empty()) return;
    for (CLI::Option* option : app.get_options()) {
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

  CLI::App* command(CLI::App& parent, Verb verb, const char* name, const char* about) {
    return cli::command(parent, commands_, verb, name, about);
  }
  void common() {
    const char* group = "Of all commands";
    app_.add_flag("--json", line_.json, "Machine-readable output")->group(group);
    app_.add_option("--coordinator", line_.coordinator,
                    "The coordinator to ask [WAGGLE_COORDINATOR, tcp://127.0.0.1:4600]")
        ->type_name("ENDPOINT")
        ->group(group);
    app_.add_option("--swarm", line_.swarm, "The swarm [WAGGLE_SWARM, default]")
        ->type_name("NAME")
        ->group(group);
    duration(app_, "--timeout", line_.timeout_millis, "How long to wait [WAGGLE_TIMEOUT, 5s]")
        ->group(group);
    app_.add_option("--key", line_.key,
                    "This side's secret key, as `waggle keys new` made it [WAGGLE_KEY; of serve: "
                    "WAGGLE_SERVE_KEY]")
        ->type_name("FILE")
        ->group(group);
    app_.add_option("--coordinator-key", line_.coordinator_key,
                    "The coordinator's public key [WAGGLE_COORDINATOR_KEY]")
        ->type_name("FILE")
        ->group(group);
    app_.add_option("--group-key", line_.group_keys,
                    "Seals and opens values that the coordinator can't read, of the keys that it "
                    "is for; may be repeated, the first one seals [WAGGLE_GROUP_KEYS]")
        ->type_name("FILE")
        ->allow_extra_args(false)
        ->group(group);
    app_.add_option("--config", line_.config, "Configuration [WAGGLE_CONFIG]")
        ->type_name("FILE")
        ->group(group);
  }

  void serve() {
    CLI::App& app = *command(app_, Verb::kServe, "serve", "Run a coordinator until TERM or INT");
    auto& serve = line_.serve;
    app.add_option("--listen", serve.listen,
                   "Where to listen [WAGGLE_LISTEN, tcp://127.0.0.1:4600]; port 0 takes a free one")
        ->type_name("ENDPOINT");
    auto* data = app.add_option("--data", serve.data,
                                "Data directory [WAGGLE_DATA, ~/.local/share/waggle/coordinator]")
                     ->type_name("DIR");
    app.add_flag("--memory", serve.memory, "Keep everything in memory only; gone at the end")
        ->excludes(data);
    store_key(app, line_,
              "Encrypt the data directory with this secret key, as of waggle keys new "
              "[WAGGLE_STORE_KEY]");
    authorized_keys(app);
    app.add_option("--access-rules", serve.access_rules,
                   "Who may do what; without, whoever is let in may do everything "
                   "[WAGGLE_ACCESS_RULES]")
        ->type_name("FILE");
    app.add_option("--access-log", serve.access_log,
                   "Write who was refused and who administered there [WAGGLE_ACCESS_LOG]")
        ->type_name("FILE");
    app.add_flag("--insecure-listen", serve.insecure_listen,
                 "Listen where other machines reach it, without encryption or authentication");
    app.add_flag("--accept-rollback", serve.accept_rollback,
                 "Open a store that lost acknowledged writes, and begin a new epoch");
    app.footer(
        "With --key FILE every connection is encrypted, and only keys of the authorized keys file "
        "are\n"
        "let in. HUP reads keys and access rules again, and opens the access log anew; without any "
        "of\n"
        "these HUP ends the coordinator as TERM does.");
  }

  void authorized_keys(CLI::App& app) {
    app.add_option("--authorized-keys", line_.authorized_keys,
                   "Who is let in [WAGGLE_AUTHORIZED_KEYS, authorized_keys beside the "
                   "coordinator's key]")
        ->type_name("FILE");
  }

  void keys() {
    auto& keys = line_.keys;
    CLI::App& family_app = *subcommand(app_, "keys");
    command(family_app, Verb::kKeysNew, "new", "Make a secret key FILE and its public key FILE.pub")
        ->add_option("FILE", keys.key, "Where to")
        ->required();
    command(family_app, Verb::kKeysShow, "show", "Print the public key of a file")
        ->add_option("FILE", keys.key, "A secret or a public key")
        ->required();
    CLI::App& group = *command(family_app, Verb::kKeysGroup, "group",
                               "Make a group key FILE, with which agents share values that the "
                               "coordinator can't read");
    group.add_option("FILE", keys.key, "Where to")->required();
    group
        .add_option("--for", keys.patterns,
                    "Of keys whose values it seals: * any text, ? one byte; may be repeated")
        ->type_name("GLOB")
        ->allow_extra_args(false)
        ->required();
    group.footer(
        "Copy the file to each agent of the group, and give it with --group-key; the coordinator\n"
        "never gets it. A policy with `sealed = true` refuses what is not sealed.");
    CLI::App& authorize = *command(family_app, Verb::kKeysAuthorize, "authorize",
                                   "Let a key in, for one agent; with --swarm only there");
    CLI::App& revoke = *command(family_app, Verb::kKeysRevoke, "revoke",
                                "Let a key in no more, or all keys of an agent");
    CLI::App& list = *command(family_app, Verb::kKeysList, "ls", "List the keys that are let in");
    authorize.add_option("KEY", keys.key, "A public key, or a file that holds one")->required();
    revoke.add_option("KEY", keys.key, "A public key, its fingerprint, or a file that holds one");
    authorize.add_option("--id", keys.agent, "The agent that it speaks for")
        ->type_name("NAME")
        ->required();
    revoke.add_option("--id", keys.agent, "All keys of this agent")->type_name("NAME");
    authorize.add_option("--comment", keys.comment, "Kept in the file")->type_name("TEXT");
    for (CLI::App* app : {&authorize, &revoke, &list}) {
      authorized_keys(*app);
      app->footer("A running coordinator reads the file again on HUP.");
    }
  }

  void audit() {
    CLI::App& family_app = *subcommand(app_, "audit");
    CLI::App& app = *command(family_app, Verb::kAuditVerify, "verify",
                             "Check the signatures of registers with the keys at hand");
    app.add_option("GLOB", line_.audit.glob, "Of keys that match: * any text, ? one byte [*]");
    app.add_flag("--strict", line_.audit.strict, "What is not signed is wrong too");
    authorized_keys(app);
    app.footer(
        "With a key an agent signs each register that it puts. The signature is kept with the "
        "value, "
        "so\n"
        "this trusts the public keys and not the coordinator. Exit code 1: something is wrong.");
  }

  void agent() {
    CLI::App& family_app = *subcommand(app_, "agent");
    CLI::App& app =
        *command(family_app, Verb::kAgentRun, "run",
                 "An agent: JSON lines on standard input, JSON lines on standard output");
    auto& agent = line_.agent;
    app.add_option("--id", agent.id, "Its id, unique in the swarm")->type_name("NAME")->required();
    auto* data =
        app.add_option("--data", agent.data,
                       "Keeps unsent writes and the state over a restart; without: in memory")
            ->type_name("DIR");
    store_key(app, line_, "Encrypt --data with this secret key, as of waggle keys new").needs(data);
    app.add_option(
           "--on-change", agent.on_change,
           "Run this with /bin/sh for each change; the change is JSON on its standard input")
        ->type_name("CMD");
    app.add_option("--on-proposal", agent.on_proposal,
                   "Run this for each open proposal on which it may vote: the proposal is JSON on "
                   "its standard input, the vote what it prints: for, against, abstain, of options "
                   "NAME,NAME,..., or nothing")
        ->type_name("CMD");
    choice<bool>(
        app, "--role", {{"member", false}, {"observer", true}},
        [&agent](bool observer) { agent.observer = observer; },
        "An observer sees everything, never writes and answers no round [member]");
    app.add_flag("--changes", agent.changes, "Print every change, as after {\"op\":\"watch\"}");
    app.add_flag("--initial", agent.initial,
                 "Count the state that is there at the first start as changes too");
    app.add_flag("--no-stdin", agent.no_stdin, "Read no operations; run until TERM or INT");
    duration(app, "--drain", agent.drain_millis,
             "At the end of input wait so long for unanswered writes [5s]");
    app.add_flag("--strict", agent.strict, "Exit with a non-zero code if any operation fails");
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
    CLI::App& tail = *command(app_, Verb::kTail, "tail", "Follow the changes, as JSON lines");
    tail.add_option("PREFIX", follow.prefix, "Only keys that begin so");
    tail.add_option("--from", follow.cursor,
                    "Begin behind this cursor; 0: with the state as it is [only what is new]")
        ->type_name("CURSOR");
    tail.add_flag("--ephemeral", follow.ephemeral,
                  "Ephemeral keys too: as they are, then changes; without a cursor, not counted");
    natural(tail, "--count", follow.count, 1, "End after so many changes");
    tail.footer(
        "Every line names the cursor behind it; the last one is {\"event\":\"cursor\",...}. To go "
        "on\n"
        "without a hole: waggle tail --from CURSOR. It is a feed of the state: each key comes at "
        "its\n"
        "latest, values in between may be skipped.");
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
      if (sub->get_name() == name) return sub;
    return nullptr;
  }
  static std::string joined(const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
    return text;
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
    std::vector<std::string> nested;
    for (const DeclaredCommand& one : commands_)
      if (app == &app_ &&
          (one.app->get_name() == stray || (row != nullptr && one.operation == row)))
        nested.push_back(fmt::format("'{}'", path_of(*one.app)));
    if (!nested.empty() && stray != "watch")
      hint = fmt::format(", did you mean {}?", fmt::join(nested, " or "));
    const std::string family_name = app == &app_ ? std::string() : " " + app->get_name();
    return fmt::format("unknown command '{}{}'{}{}",
                       family_name.empty() ? "" : app->get_name() + " ", printable(stray, 64), hint,
                       hint.empty() ? fmt::format("; expected one of: {}", joined(known)) : "");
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
          return fmt::format("{} takes no '{}' here{}", name, printable(extra, 64), help_hint);
        const std::string flag = extra.substr(0, extra.find('='));
        const std::string hint = did_you_mean(flag, known);
        return fmt::format("{} has no flag {}{}", name, printable(flag, 64),
                           hint.empty() ? help_hint : hint);
      }
    }
    if (dynamic_cast<const CLI::RequiredError*>(&error) != nullptr && !commands_of(*app).empty())
      return fmt::format("{} needs a command: {}", name, joined(commands_of(*app)));
    return fmt::format("{}: {}{}", name, error.what(), help_hint);
  }

  int print_help(const CLI::App& app) const {
    const std::string above = &app == &app_ ? std::string() : path_of(*app.get_parent());
    std::string text = app.help(above);
    if (&app != &app_)
      text +=
          "\nOf all commands: --json --coordinator --swarm --timeout --key --coordinator-key "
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
    if (line_.verb == Verb::kKeysRevoke && line_.keys.key.empty() == line_.keys.agent.empty())
      return "waggle keys revoke: name a key, or with --id an agent, and not both";
    if (line_.verb == Verb::kAgentRun && line_.agent.observer && !line_.agent.on_proposal.empty())
      return "waggle agent run: an observer does not vote, so --on-proposal does nothing";
    if (line_.verb == Verb::kAgentRun && line_.agent.no_stdin && line_.agent.observer &&
        line_.agent.on_change.empty() && !line_.agent.changes)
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
  return Parser().parse(argc, argv);
}

}  // namespace waggle::cli
