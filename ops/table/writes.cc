// Operations that write registers and fields, delete keys, or group writes.

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "ops/builders.h"
#include "ops/input/op_fields.h"
#include "ops/input/op_words.h"
#include "ops/json/field_values.h"
#include "ops/json/value_json.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "ops/table/write_parts.h"
#include "protocol/keys/keyspace.h"
#include "protocol/values/detached.h"
#include "resolver/update.h"

namespace waggle::cli {
namespace {

Result<Entry> group_entry(Json call, const AgentId& agent) {
  const auto is_given = [&](std::string_view name) {
    return call.find(name) != nullptr && !call.find(name)->is_null();
  };
  if (is_given("token"))
    return wrong(R"(a token applies to the whole group; put it next to "entries")");
  if (is_given("as_of")) return wrong("an edit with as_of cannot be part of a group");
  // MCP tools name their operation in "action".
  if (call.find("action") != nullptr && !is_given("op")) {
    call.set("op", *call.find("action"));
    call.erase("action");
  }
  auto member = make_request(std::move(call), agent);
  if (!member) return std::unexpected(member.error());
  if (member->arguments.flag("ephemeral"))
    return wrong("an ephemeral key cannot be part of a group; write it separately");
  auto* write = member->command ? get_if<WriteCommand>(&*member->command) : nullptr;
  if (write == nullptr || !member->arguments.has("key"))
    return wrong(fmt::format("\"{}\" cannot be part of a group; send it separately",
                             member->operation->name));
  return std::move(write->entries.front());
}

Result<Register> uploaded_value(const Arguments& arguments) {
  if (arguments.has("value") || arguments.has("base64"))
    return wrong(R"("stub" excludes "value" and "base64")");
  if (const std::optional<Stub> stub = parse_stub(arguments.text("stub")))
    return to_register(*stub);
  return wrong(R"("stub": expected the text that an upload or a read of this key returned)");
}

Status build_put(Request& request) {
  const Arguments& arguments = request.arguments;
  auto value = arguments.has("stub") ? uploaded_value(arguments) : register_of(arguments.json());
  if (!value) return std::unexpected(value.error());
  const ValueType type =
      request.arguments.flag("beside") ? ValueType::kMultiRegister : ValueType::kRegister;
  return set_write(request, PutOp{value->content, std::move(value->bytes), type});
}

Status build_delete(Request& request) {
  request.not_found = request.arguments.has("field")
                          ? fmt::format("the map '{}' has no field {}", shown_key(request),
                                        text_of_path(request.arguments.texts("field")))
                          : fmt::format("there is no key '{}'", shown_key(request));
  return set_write(request, DeleteOp{});
}

Status build_rmfield(Request& request) {
  if (Status built = build_delete(request); !built || !request.arguments.has("type")) return built;
  const Result<ValueType> type = field_type_of(request.arguments.text("type"));
  if (!type) return wrong("\"type\": " + type.error().text);
  std::get<FieldOp>(get_as<WriteCommand>(*request.command).entries.front().op).removed_type = *type;
  return {};
}

Status build_patch(Request& request) {
  Arguments& arguments = request.arguments;
  const std::string patch = arguments.find("patch")->dump();
  const auto form = patch_form_of(patch);
  if (!form) return std::unexpected(form.error());
  if (arguments.has("base") && arguments.has("field"))
    return wrong(R"(a patch of a map's field takes no "base"; use "if_version")");
  if (arguments.has("base")) return set_write(request, PatchOp{patch});
  const auto condition = write_condition(arguments);
  if (!condition) return std::unexpected(condition.error());
  // The patched document replaces the whole value, so by default it must not hide another write.
  const bool by_default = *condition == Expect() && !arguments.has("if_unchanged");
  if (by_default) arguments.set("if_unchanged", true);
  const Result<Entry> entry = make_entry(arguments, {});
  if (!entry) return std::unexpected(entry.error());
  UpdateCommand command = patch_command(*entry, patch, by_default);
  command.fence = FenceToken(arguments.natural("token"));
  request.command = std::move(command);
  return {};
}

Status build_group(Request& request) {
  WriteCommand write;
  write.fence = FenceToken(request.arguments.natural("token"));
  for (const Json& call : *request.arguments.find("entries")->array()) {
    Result<Entry> entry = group_entry(call, request.agent);
    if (!entry)
      return wrong(
          fmt::format("entry {} of the group: {}", write.entries.size() + 1, entry.error().text));
    write.entries.push_back(*std::move(entry));
  }
  if (write.entries.empty()) return wrong(R"("entries": expected one or more writes)");
  if (Status added = add_dependencies(request.arguments, write.entries.front().dependencies);
      !added)
    return added;
  if (Status read = read_expiry(request.arguments, write.entries.front().expires_millis); !read)
    return read;
  request.command = std::move(write);
  return {};
}

std::string why_none_deleted(const std::string& prefix, const std::string& skipped) {
  if (skipped.empty())
    return fmt::format("no key starts with '{}'{}", printable(prefix, 128),
                       prefix.ends_with('*') ? "; a prefix is not a pattern, so omit the *" : "");
  const Keyspace* const space = keyspace_of(skipped);
  return fmt::format("nothing was deleted: a deletion by prefix skips {}, such as '{}'{}",
                     space != nullptr ? space->contents : "ephemeral keys", skipped,
                     space != nullptr ? fmt::format("; see `{}`", space->command) : "");
}

Result<Reply> call_delete_prefix(ClientExecutor& executor, const Request& request) {
  const std::string prefix = request.arguments.text("prefix");
  std::vector<std::vector<Entry>> batches;
  std::string skipped;  // the first such key
  const auto collect = [&](const Change& change) {
    const std::string& key = change.key.value();
    // The listing treats * and ? in the prefix as wildcards, so it may return too much.
    if (!key.starts_with(prefix)) return;
    if (is_own_key(key) || change.record->ephemeral) {
      if (skipped.empty()) skipped = key;
      return;
    }
    if (batches.empty() || batches.back().size() == limits::kGroupEntries) batches.emplace_back();
    batches.back().push_back({change.key, {}, DeleteOp{}, {}});
  };
  const std::string glob = prefix.substr(0, limits::kKeyBytes - 1) + '*';
  if (const auto valid = each_record(executor.client(), glob, executor.options(), collect); !valid)
    return std::unexpected(valid.error());

  if (batches.empty()) return failed(Code::kNotFound, why_none_deleted(prefix, skipped));
  Result<Reply> reply;
  std::uint64_t deleted = 0;
  for (const std::vector<Entry>& batch : batches) {
    reply = executor.commit(batch, Json::object({{"prefix", prefix}}));
    if (!reply || !reply->ok()) {
      (reply ? reply->message : reply.error().text) +=
          fmt::format(" (keys deleted before this error: {})", deleted);
      break;
    }
    deleted += batch.size();
  }
  if (reply) reply->body.set("deleted", deleted);
  return reply;
}

}  // namespace

std::vector<Operation> write_rows() {
  using enum ParameterType;
  const Parameter value = Parameter{"value", kValue, "VALUE", "Value to store"}.may_be_empty();
  const Parameter file =
      Parameter{"file", kString, "--file FILE", "Read the content from this file"}.cli_only();
  const Parameter ephemeral = {
      "ephemeral", kFlag, "--ephemeral",
      R"(The key is kept in memory only; its policy must set class = "ephemeral")"};
  const Parameter field_name =
      Parameter{"name", kFieldPath, "FIELD", "Field name, or a path such as /home/city"}
          .required()
          .cli_only();
  std::vector<Operation> rows = {
      {.name = "put",
       .command = "state put",
       .summary = "Write a value",
       .parameters = creating(
           {value,
            file,
            base64_parameter(),
            content_parameter(),
            {"beside", kFlag, "--beside", "Keep concurrent values side by side (a multi-register)"},
            {"detach", kFlag, "--detach",
             "Keep the value on the coordinator's disk only; agents fetch it when they read"},
            {"stub", kString, "", "Instead of a value: the stub of a large one that was uploaded"},
            ephemeral}),
       .example = R"({"key":"plan","value":{"go":"north"}})",
       .cli_example = "plan 'go north'",
       .cli_help =
           "Prints the new revision, except for an ephemeral key. Reads standard input if VALUE\n"
           "is - or missing. Put -- before a value that starts with a dash.",
       .build = build_put},
      {.name = "patch",
       .command = "state patch",
       .summary = "Change part of a JSON document",
       .parameters =
           creating({Parameter{"patch", kValue, "PATCH",
                               "A merge patch (RFC 7396) or a list of operations (RFC 6902)"}
                         .required()
                         .required_on_cli(false),
                     file}),
       .example = R"({"key":"plan","patch":{"status":"done"}})",
       .cli_example = R"(plan '{"status":"done","owner":null}')",
       .cli_help =
           "Reads standard input if PATCH is - or missing. It applies to the latest value.\n"
           "With --base, the key's policy decides the parts that have changed since.",
       .build = build_patch},
      {.name = "delete",
       .command = "state rm",
       .summary = "Delete a key",
       .parameters =
           keyed({ephemeral,
                  Parameter{"prefix", kFlag, "--prefix",
                            "Delete every key that starts with KEY, and print how many"}
                      .cli_only(),
                  Parameter{"purge", kFlag, "--purge",
                            "Also erase the key's history; needs the administer permission"}
                      .cli_only(),
                  Parameter{"wait", kFlag, "--wait",
                            "With --purge: wait until the bytes are gone, at most --timeout [10m]"}
                      .cli_only()}),
       .example = R"({"key":"plan"})",
       .cli_example = "plan",
       .build = build_delete},
      {.name = "delete_prefix",
       .summary = "Delete the stored keys with a prefix, in commits of up to 256 keys",
       .parameters = {Parameter{"prefix", kKey, "",
                                "Literal prefix; claims, tasks and proposals are never deleted"}
                          .required(),
                      token_parameter()},
       .example = R"({"prefix":"job/"})",
       .call = call_delete_prefix,
       .touches = touches::named_keys,
       .only_commits = true},
      {.name = "setfield",
       .command = "state setfield",
       .summary = "Write a field of a map",
       .parameters = creating({field_name, field_parameter().required().required_on_cli(false),
                               value, file, base64_parameter(), content_parameter()}),
       .example = R"({"key":"ada","field":["home","city"],"value":"Ulm"})",
       .cli_example = "ada /home/city Ulm",
       .cli_help =
           "A field that starts with '/' is a path, in which ~1 means '/' and ~0 means '~'.\n"
           "For fields of other types, use --field with incr, add and the other commands.",
       .build = build_put},
      {.name = "rmfield",
       .command = "state rmfield",
       .summary = "Remove a field of a map",
       .parameters = updating({field_name,
                               field_parameter().required().required_on_cli(false),
                               {"type", kString, "--type TYPE",
                                "Remove only the field of this type, if several share the name"}}),
       .example = R"({"key":"ada","field":"mood"})",
       .cli_example = "ada mood",
       .build = build_rmfield},
      {.name = "group",
       .summary = "Commit several writes atomically",
       .parameters = {Parameter{"entries", kWrites, "", "Write operations, each on a different key"}
                          .required(),
                      token_parameter(), dependencies_parameter(), expires_parameter()},
       .example = R"({"entries":[{"op":"put","key":"a","value":1},{"op":"incr","key":"b"}]})",
       .build = build_group},
  };
  std::ranges::move(typed_write_rows(), std::inserter(rows, std::prev(rows.end())));
  for (Operation& row : rows)
    if (row.effect != Effect::kAdmin) row.effect = Effect::kWrite;
  return rows;
}

}  // namespace waggle::cli
