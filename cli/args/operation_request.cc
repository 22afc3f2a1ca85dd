#include "cli/args/operation_request.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/args/parameter_words.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "cli/process/value_files.h"
#include "features/tasks/task.h"
#include "ops/input/op_fields.h"
#include "ops/input/op_words.h"
#include "protocol/calls/writes.h"
#include "protocol/writes/shape.h"
#include "resolver/update.h"

namespace waggle::cli {
namespace {

// `clear KEY` runs another row than its own.
std::string_view select_clear(Arguments& arguments) {
  if (!arguments.has("key")) return "clear";
  arguments.erase("yes");
  arguments.erase("force");
  return "delete";
}

// So do `state rm --purge` and `state rm --prefix`.
std::string_view select_delete(Arguments& arguments) {
  if (arguments.flag("purge")) {
    arguments.erase("purge");
    return "purge";
  }
  if (!arguments.flag("prefix")) return "delete";
  arguments.set("prefix", arguments.text("key"));
  arguments.erase("key");
  return "delete_prefix";
}

// And `task retry` without a task.
std::string_view select_retry(Arguments& arguments) {
  if (arguments.json().members().size() == 1) arguments.erase("order");  // it selects no task
  if (arguments.has("task_id") || arguments.json().members().empty()) return "task_retry";
  arguments.erase("all");
  return "task_retry_all";
}

std::string_view select_cancel(Arguments& arguments) {
  return arguments.has("task_id") || arguments.json().members().empty() ? "task_cancel"
                                                                        : "task_cancel_all";
}

Status check_one_task(Arguments& arguments) {
  if (arguments.json().members().size() == (arguments.has("dependents") ? 2U : 1U)) return {};
  return wrong("give either TASK, or --all or filters such as --title");
}

Status parse_object_elements(Arguments& arguments) {
  Json::Array objects;
  for (const std::string& word : arguments.texts("elements")) {
    Result<Json> parsed = parse_json(word);
    if (!parsed || parsed->object() == nullptr)
      return wrong(fmt::format("--objects: '{}' is not a JSON object{}", printable(word, 64),
                               parsed ? "" : ": " + parsed.error().text));
    objects.push_back(*std::move(parsed));
  }
  arguments.set("elements", std::move(objects));
  return {};
}

// If an option names the recipients, the only word is the body.
Status arrange_message_words(Arguments& arguments) {
  if (arguments.text("capability").contains(','))
    return wrong("--capability takes one name; send the message once for each, with the same --id");
  const bool addressed = arguments.has("recipient") || arguments.has("all") ||
                         arguments.has("capability") || arguments.has("reply_to");
  if (addressed && arguments.has("to") && !arguments.has("body")) {
    arguments.set("body", json_or_text(arguments.text("to")));
    arguments.erase("to");
  }
  if (!arguments.has("recipient")) return {};
  if (arguments.has("to"))
    return wrong("--to excludes TO; put quotes around a body of several words");
  arguments.set("to", arguments.text("recipient"));
  return {};
}

// Such names are valid, but the claim would probably miss the files that were meant.
Status warn_of_literal_paths(Arguments& arguments) {
  for (const std::string& path : arguments.texts("path")) {
    const std::string shown = printable(path, 200);
    const std::size_t escape = path.find('\\');
    if (path.find_first_of(",\n") != std::string::npos && !path.contains('{') &&
        !is_present(path)) {
      say(fmt::format("'{}' is one path; give --path for each of several", shown));
    } else if (escape != std::string::npos &&
               std::isalnum(static_cast<unsigned char>(path[escape + 1])) != 0) {
      say(fmt::format("the backslash in '{}' is an escape; separate directories with '/'", shown));
    }
  }
  return {};
}

Status resolve_claimed_path(Arguments& arguments) {
  Json::Array paths;
  for (const std::string& given : arguments.texts("path")) {
    const std::optional<std::string> path = path_to_claim(given);
    if (!path) return wrong(fmt::format("'{}' is not in a git repository", printable(given, 200)));
    paths.emplace_back(*path);
  }
  arguments.set("path", std::move(paths));
  return {};
}

// As metadata it is only a default.
Status add_trace_context(Arguments& arguments) {
  if (const char* trace = std::getenv("TRACEPARENT"); trace != nullptr && is_traceparent(trace))
    arguments.set("metadata", Json::object({{"traceparent", trace}}));
  return {};
}

Status check_purge_options(Arguments& arguments) {
  if (arguments.has("prefix") || arguments.has("field") || arguments.has("ephemeral"))
    return wrong("--purge erases one whole key; it excludes --prefix, --field and --ephemeral");
  return {};
}

Status wait_for_space(Arguments& arguments) {
  arguments.set("wait", true);
  return {};
}

Status check_delete_options(Arguments& arguments) {
  return arguments.has("wait") ? wrong("--wait needs --purge") : Status();
}

Status extend_field_path(Arguments& arguments) {
  Json path = arguments.has("field") ? *arguments.find("field") : Json();
  for (const std::string& part : arguments.texts("name")) path.push(part);
  arguments.set("field", std::move(path));
  return {};
}

Status parse_compared_number(Arguments& arguments) {
  const std::string number = arguments.text("value");
  if (const auto scalar = scalar_of(number, arguments.text("kind")); !scalar)
    return wrong(scalar.error().text + "; use --kind bytes to compare text");
  arguments.set("value", Json::Number{number});
  return {};
}

Status arrange_inserted_text(Arguments& arguments) {
  if (arguments.flag("list")) return {};
  const std::vector<std::string> words = arguments.texts("elements");
  if (words.size() != 1) return wrong("expected one TEXT; use --list to insert several elements");
  arguments.erase("elements");
  arguments.set("text", words.front());
  return {};
}

Status set_erased_type(Arguments& arguments) {
  if (arguments.flag("list")) arguments.set("type", "list");
  return {};
}

// The file that holds the content, "-" for standard input, or nothing if it is the argument itself.
std::optional<std::string> content_file(const Arguments& arguments, std::string_view name) {
  if (arguments.has("file")) return arguments.text("file");
  if (arguments.has(name) && arguments.text(name) != "-") return std::nullopt;
  if (!arguments.has(name) && isatty(STDIN_FILENO) == 1)
    say("reading the value from the terminal; end it with Ctrl-D");
  return "-";
}

Result<std::string> read_content(const Arguments& arguments, std::string_view name) {
  const std::optional<std::string> file = content_file(arguments, name);
  return file ? read_input(*file) : arguments.text(name);
}

Status load_value(Arguments& arguments) {
  const auto bytes = read_content(arguments, "value");
  return bytes ? set_value(arguments, *bytes) : to_status(bytes);
}

Result<std::optional<ValueSource>> open_value(Arguments& arguments) {
  if (const auto file = content_file(arguments, "value")) return load_file_value(arguments, *file);
  if (const Status loaded = load_value(arguments); !loaded) return std::unexpected(loaded.error());
  return std::nullopt;
}

Status load_message_body(Arguments& arguments) {
  if (arguments.has("body") && arguments.text("body") != "-") return {};
  const auto bytes = read_content(arguments, "body");
  if (!bytes) return std::unexpected(bytes.error());
  if (!is_utf8(*bytes)) return wrong("the message is not UTF-8 text");
  if (bytes->empty()) return wrong("BODY is missing, and standard input is empty");
  arguments.set("body", json_or_text(*bytes));
  return {};
}

Status load_node_content(Arguments& arguments) {
  if (!arguments.has("file")) return {};
  const auto text = read_input(arguments.text("file"));
  if (!text) return std::unexpected(text.error());
  arguments.set("content", *text);
  return {};
}

Status load_patch(Arguments& arguments) {
  const auto bytes = read_content(arguments, "patch");
  if (!bytes) return std::unexpected(bytes.error());
  Result<Json> parsed = parse_json(*bytes);
  if (!parsed) return wrong("the patch is not JSON: " + parsed.error().text);
  if (const auto valid = patch_form_of(parsed->dump()); !valid)
    return std::unexpected(valid.error());
  arguments.set("patch", *std::move(parsed));
  return {};
}

// What the command line does to an operation's arguments, in this order.
struct ArgumentHooks {
  std::string_view (*select)(Arguments&) = nullptr;  // names the operation to run instead
  Status (*expand)(Arguments&) = nullptr;            // its failure is a usage error
  std::string_view timeout_parameter{};              // defaults to --timeout
  Status (*load)(Arguments&) = nullptr;              // reads a file or standard input
  Result<std::optional<ValueSource>> (*open)(Arguments&) = nullptr;  // or streams it
};

ArgumentHooks hooks_of(const Operation& operation) {
  static const std::map<std::string_view, ArgumentHooks> kHooks = {
      {"put", {.load = load_value, .open = open_value}},
      {"patch", {.load = load_patch}},
      {"clear", {.select = select_clear}},
      {"delete", {.select = select_delete, .expand = check_delete_options}},
      {"delete_prefix", {.expand = check_delete_options}},
      {"purge", {.expand = check_purge_options, .timeout_parameter = "timeout"}},
      {"compact", {.expand = wait_for_space, .timeout_parameter = "timeout"}},
      {"setfield", {.expand = extend_field_path, .load = load_value}},
      {"rmfield", {.expand = extend_field_path}},
      {"insert", {.expand = arrange_inserted_text}},
      {"append", {.expand = arrange_inserted_text}},
      {"erase", {.expand = set_erased_type}},
      {"claim", {.expand = warn_of_literal_paths}},
      {"task_add", {.expand = add_trace_context}},
      {"task_retry", {.select = select_retry, .expand = check_one_task}},
      {"task_cancel", {.select = select_cancel, .expand = check_one_task}},
      {"task_wait", {.timeout_parameter = "wait"}},
      {"message_send", {.expand = arrange_message_words, .load = load_message_body}},
      {"node_create", {.load = load_node_content}},
      {"node_update", {.load = load_node_content}},
  };
  const auto row = kHooks.find(operation.name);
  return row != kHooks.end() ? row->second : ArgumentHooks{};
}

bool acts_as_agent(const Operation& operation) {
  return std::ranges::any_of(operation.parameters, [](const Parameter& parameter) {
    return parameter.name == "agent" && parameter.cli_name() == "--as";
  });
}

Status expand_shorthands(const Operation& operation, Arguments& arguments) {
  if (arguments.flag("objects")) return parse_object_elements(arguments);
  if (arguments.has("file") &&
      (arguments.has("value") || arguments.has("patch") || arguments.has("content")))
    return wrong("--file excludes a value on the command line");
  // WAGGLE_FENCE_TOKEN may be set for other writes of the same script.
  if (arguments.flag("ephemeral")) arguments.erase("token");
  if (const auto expand = hooks_of(operation).expand)
    if (Status expanded = expand(arguments); !expanded) return expanded;
  if (operation.compares_value && arguments.text("kind") != "bytes")
    return parse_compared_number(arguments);
  return arguments.has("path") ? resolve_claimed_path(arguments) : Status();
}

// Handlers name a parameter in quotes, as JSON does. Replaces that with the flag.
std::string with_flag_names(std::string text, const CommandLine& line) {
  const bool from_document = line.arguments.has("task") || line.arguments.has("proposal");
  if (from_document && !text.contains(R"("task")") && !text.contains(R"("proposal")"))
    return text;  // the names are the document's own
  if (text.starts_with(R"("token" is required)")) text += ", or set WAGGLE_FENCE_TOKEN";
  for (const Parameter& parameter : line.operation->parameters) {
    const std::string quoted = fmt::format("\"{}\"", parameter.name);
    const std::size_t at = text.find(quoted);
    if (at != std::string::npos && !parameter.syntax.empty())
      text.replace(at, quoted.size(), parameter.cli_name());
  }
  return text;
}

}  // namespace

std::expected<Request, int> request_from(const CommandLine& line,
                                         std::optional<ValueSource>* large) {
  const auto usage_error = [&](const Error& error) {
    return std::unexpected(fail_usage(with_flag_names(error.text, line), line.json));
  };
  Arguments arguments = line.arguments;
  const auto select = hooks_of(*line.operation).select;
  const Operation& operation =
      *find_operation(select != nullptr ? select(arguments) : line.operation->name);
  if (const Status expanded = expand_shorthands(operation, arguments); !expanded)
    return usage_error(expanded.error());
  const ArgumentHooks hooks = hooks_of(operation);
  if (line.timeout_millis && !hooks.timeout_parameter.empty() &&
      !arguments.has(hooks.timeout_parameter))
    arguments.set(hooks.timeout_parameter, fmt::format("{}ms", *line.timeout_millis));
  if (acts_as_agent(operation))
    if (const std::string agent = acting_name(arguments.text("agent")); !agent.empty())
      arguments.set("agent", agent);
  if (hooks.open != nullptr && large != nullptr) {
    Result<std::optional<ValueSource>> opened = hooks.open(arguments);
    if (!opened) return std::unexpected(fail(opened.error(), line.json));
    *large = *std::move(opened);
  } else if (const Status loaded = hooks.load ? hooks.load(arguments) : Status(); !loaded) {
    return std::unexpected(fail(loaded.error(), line.json));
  }

  for (const Parameter& parameter : operation.parameters)
    if (parameter.is_cli_only) arguments.erase(parameter.name);
  if (line.arguments.has("command")) {  // `claim run` and `task run`
    for (const char* name : {"command", "count", "workers", "grace", "keep_output"})
      arguments.erase(name);
  }
  const AgentId agent(operation.needs_agent ? line.arguments.text("agent") : std::string());
  Result<Request> request = make_request(operation, arguments.json(), agent);
  if (!request) return usage_error(request.error());
  if (auto& refusal = request->refusal) refusal->text = with_flag_names(refusal->text, line);
  // Report a malformed write without waiting for a connection.
  if (const auto* write = request->command ? get_if<WriteCommand>(&*request->command) : nullptr) {
    if (const Status valid = check_entries(write->entries); !valid)
      return std::unexpected(fail(valid.error(), line.json));
  }
  return *std::move(request);
}

}  // namespace waggle::cli
