// Operations that write keys.

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "base/element.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "ops/builders.h"
#include "ops/field_values.h"
#include "ops/op_fields.h"
#include "ops/op_words.h"
#include "ops/operation.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "ops/value_json.h"
#include "protocol/detached.h"
#include "protocol/keyspace.h"
#include "protocol/request_note.h"
#include "protocol/time_to_live.h"
#include "resolver/update.h"

namespace waggle::cli {
namespace {

std::optional<Cursor> parse_full_cursor(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at == std::string_view::npos) return std::nullopt;
  const auto epoch = parse_hex_id(text.substr(0, at));
  const auto revision = parse_number<std::uint64_t>(text.substr(at + 1));
  if (!epoch || *epoch == 0 || !revision || *revision > limits::kNumberMax) return std::nullopt;
  return Cursor{Epoch(*epoch), Revision(*revision)};
}

Result<Expect> write_condition(const Arguments& arguments) {
  std::vector<Expect> given;
  if (arguments.has("if_version"))
    given.emplace_back(ExpectVersion{Revision(arguments.natural("if_version"))});
  if (arguments.flag("if_absent")) given.emplace_back(ExpectVersion{});
  if (given.size() > 1) return wrong(R"("if_absent" excludes "if_version")");
  if (arguments.has("if_mine")) given.emplace_back(ExpectMine{Seq(arguments.natural("if_mine"))});
  if (arguments.flag("if_unchanged")) given.emplace_back(ExpectUnchanged{});
  if (given.size() > 1)
    return wrong(R"(give only one of "if_version", "if_absent", "if_mine" and "if_unchanged")");
  return given.empty() ? Expect() : given.front();
}

Result<Entry> make_entry(const Arguments& arguments, Op op) {
  // The coordinator would take the write for a note, and report success.
  if (arguments.text("key") == kRequestNoteKey)
    return wrong(fmt::format("the key '{}' is reserved", kRequestNoteKey));
  const auto condition = write_condition(arguments);
  if (!condition) return std::unexpected(condition.error());
  Metadata metadata = arguments.text_map("metadata");
  if (arguments.has("ttl")) {
    if (arguments.millis("ttl") == 0) return wrong(R"("ttl" must be at least 1ms)");
    metadata[std::string(kTtlMetadata)] = std::to_string(arguments.millis("ttl"));
  }
  if (arguments.flag("detach")) metadata[kDetachMetadata] = kDetachWanted;
  Entry entry{Key(arguments.text("key")), *condition,
              within(arguments.texts("field"), std::move(op)), std::move(metadata)};
  if (arguments.has("base")) {
    if (arguments.has("as_of") || is_one_of<ExpectVersion, ExpectMine>(entry.expect))
      return wrong(R"("base" excludes "as_of", "if_version", "if_absent" and "if_mine")");
    entry.base.given = Revision(arguments.natural("base"));
  }
  if (Status added = add_dependencies(arguments, entry.dependencies); !added)
    return std::unexpected(added.error());
  return entry;
}

Status set_ephemeral(Request& request, Entry entry) {
  for (const char* name : {"beside", "field", "base", "if_version", "if_absent", "if_mine",
                           "if_unchanged", "depends_on", "token", "detach", "stub"})
    if (request.arguments.has(name))
      return wrong(
          fmt::format(R"("{}" cannot be used with "ephemeral": the last write always wins)", name));
  EphemeralCommand command{{}, entry.key, std::nullopt, std::move(entry.metadata)};
  if (auto* put = std::get_if<PutOp>(&entry.op))
    command.value = Register{put->content, std::move(put->bytes)};
  request.command = std::move(command);
  return {};
}

Status set_write(Request& request, Op op) {
  const Arguments& arguments = request.arguments;
  auto entry = make_entry(arguments, std::move(op));
  if (!entry) return std::unexpected(entry.error());
  if (arguments.flag("ephemeral")) return set_ephemeral(request, *std::move(entry));
  WriteCommand write;
  write.entries.push_back(*std::move(entry));
  write.fence = FenceToken(arguments.natural("token"));
  // A client resolves the cursor when it is connected, because it accepts a shortened epoch.
  if (const Json* as_of = arguments.find("as_of"); as_of != nullptr && !request.agent.empty()) {
    write.as_of = as_of->text() != nullptr ? parse_full_cursor(*as_of->text())
                                           : Cursor{{}, Revision(arguments.natural("as_of"))};
    if (!write.as_of) return wrong_type("as_of", "a revision, or a cursor EPOCH@REVISION", *as_of);
  }
  request.command = std::move(write);
  return {};
}

// For a write that is derived from the key's current record.
Status set_update(Request& request,
                  std::function<Result<std::vector<Entry>>(Entry, const Record*)> derive,
                  UpdateCommand command) {
  auto entry = make_entry(request.arguments, {});
  if (!entry) return std::unexpected(entry.error());
  command.key = entry->key;
  command.make = std::bind_front(std::move(derive), *entry);
  command.fence = FenceToken(request.arguments.natural("token"));
  request.command = std::move(command);
  return {};
}

ValueType chosen_type(const Request& request) {
  return request.arguments.has("type") ? *value_type_of(request.arguments.text("type"))
                                       : request.operation->types.front();
}

std::string shown_key(const Request& request) {
  return printable(request.arguments.text("key"), 128);
}

Amount given_amount(const Request& request) {
  return *parse_amount(request.arguments.text("amount"));
}

template <EscrowVerb kVerb>
Status build_escrow(Request& request) {
  const Amount amount = given_amount(request);
  if (amount <= 0)
    return wrong_type("amount", "a number above 0", *request.arguments.find("amount"));
  const char* const agent = kVerb == EscrowVerb::kReclaim ? "from" : "to";
  return set_write(request, EscrowOp{kVerb, amount, AgentId(request.arguments.text(agent))});
}

template <ValueType kType>
Status build_extreme(Request& request) {
  const Arguments& arguments = request.arguments;
  const Json* value = arguments.find("value");
  if (arguments.text("kind") == "bytes") {
    if (value != nullptr && value->text() == nullptr)
      return wrong_type("value", R"(a string, as "kind" is bytes)", *value);
    const auto content = register_of(arguments.json());
    if (!content) return std::unexpected(content.error());
    return set_write(request, RaiseOp{Scalar(content->bytes), kType});
  }
  if (value == nullptr || !value->is_number() || arguments.has("base64"))
    return wrong(R"(expected a number in "value"; use "kind":"bytes" to compare text or bytes)");
  const Result<Scalar> scalar = scalar_of(value->dump(), arguments.text("kind"));
  if (!scalar) return wrong("\"value\": " + scalar.error().text);
  return set_write(request, RaiseOp{*scalar, kType});
}

Result<EditOp> requested_insertion(const Arguments& arguments) {
  if (arguments.has("text") == arguments.has("elements"))
    return wrong(R"(expected either "text" or, for a list, "elements")");
  const std::uint64_t at = arguments.natural("at");
  if (arguments.has("text")) return insertion(at, {arguments.text("text")}, ValueType::kText);
  auto elements = elements_of(arguments.json());
  if (!elements) return std::unexpected(elements.error());
  return insertion(at, *std::move(elements), ValueType::kList);
}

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

Status build_add(Request& request) {
  auto elements = elements_of(request.arguments.json());
  if (!elements) return std::unexpected(elements.error());
  return set_write(request, SetAddOp{sorted_unique(*std::move(elements)), chosen_type(request)});
}

Status build_remove(Request& request) {
  auto elements = elements_of(request.arguments.json());
  if (!elements) return std::unexpected(elements.error());
  // Version 0.3.0 stored some numbers in another spelling.
  for (const Json& item : *request.arguments.find("elements")->array())
    if (item.object() != nullptr && !is_binary_element(item))
      elements->push_back(object_element(to_json(item)));
  if (!elements->empty())
    request.not_found =
        fmt::format("the set '{}' holds none of these elements", shown_key(request));
  return set_write(request, SetRemoveOp{sorted_unique(*std::move(elements)), chosen_type(request)});
}

Status build_incr(Request& request) {
  return set_write(request, IncrOp{given_amount(request), chosen_type(request)});
}

Status build_reset(Request& request) {
  return set_write(request, ResetOp{});
}

Status build_once(Request& request) {
  return set_write(request, FlagOp{true, ValueType::kOnceFlag});
}

template <bool kOn>
Status build_flag(Request& request) {
  return set_write(request, FlagOp{kOn, chosen_type(request)});
}

Status build_erase(Request& request) {
  return set_write(request, erasure(request.arguments.natural("at"),
                                    request.arguments.natural("count"), chosen_type(request)));
}

Status build_insert(Request& request) {
  auto edit = requested_insertion(request.arguments);
  if (!edit) return std::unexpected(edit.error());
  return set_write(request, *std::move(edit));
}

Status build_append(Request& request) {
  auto edit = requested_insertion(request.arguments);
  if (!edit) return std::unexpected(edit.error());
  const auto derive = [added = *std::move(edit), path = request.arguments.texts("field")](
                          Entry entry, const Record* current) {
    entry.op = append_op(current, path, added.edits.front().inserted, added.type);
    // An append goes to the end, whatever its author saw.
    if (std::holds_alternative<std::monostate>(entry.expect)) entry.base.given.reset();
    return Result<std::vector<Entry>>(std::vector{std::move(entry)});
  };
  UpdateCommand command;
  command.appends = true;
  return set_update(request, derive, std::move(command));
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
  const auto derive = [patch](Entry entry, const Record* current) {
    return patch_entries(std::move(entry), current, patch);
  };
  UpdateCommand command;
  command.retry = by_default;
  command.patch = patch;
  return set_update(request, derive, std::move(command));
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

// Adds the parameters that every write has.
std::vector<Parameter> keyed(std::vector<Parameter> own) {
  using enum ParameterType;
  own.insert(own.begin(), key_parameter());
  if (std::ranges::find(own, "field", &Parameter::name) == own.end())
    own.push_back(field_parameter());
  own.insert(own.end(),
             {token_parameter(),
              {"base", kNatural, "--base VERSION",
               "The version that the author saw; the key's policy settles later changes"},
              {"if_version", kNatural, "--if-version VERSION",
               "Write only if the key has this version; 0 means absent"},
              {"if_mine", kPositive, "",
               "Write only if the current value is this agent's write with this seq"},
              {"if_unchanged", kFlag, "",
               "Write only if nobody else changed the key since the writer saw it"},
              dependencies_parameter()});
  return own;
}

// For a write that leaves a value behind.
std::vector<Parameter> updating(std::vector<Parameter> own) {
  own = keyed(std::move(own));
  own.push_back({"ttl", ParameterType::kDuration, "--ttl TIME",
                 "Delete the key after this time, unless it is put again"});
  own.push_back(metadata_parameter());
  return own;
}

// For a write that can also create the key.
std::vector<Parameter> creating(std::vector<Parameter> own) {
  own = updating(std::move(own));
  own.push_back(
      {"if_absent", ParameterType::kFlag, "--if-absent", "Write only if the key does not exist"});
  return own;
}

constexpr std::array kCounters = {ValueType::kCounter, ValueType::kGrowCounter,
                                  ValueType::kResettableCounter, ValueType::kBoundedCounter};
// Removing from a grow-set is refused later, by check_entry().
constexpr std::array kSets = {ValueType::kOrSet, ValueType::kGrowSet, ValueType::kRemoveWinsSet};
constexpr std::array kFlags = {ValueType::kEnableFlag, ValueType::kDisableFlag};
constexpr std::array kSequences = {ValueType::kText, ValueType::kList};

Parameter crdt_parameter(std::span<const ValueType> types, std::string_view syntax = "--type") {
  std::vector<std::string> names;
  for (const ValueType type : types) names.emplace_back(to_text(type));
  return Parameter{"type", ParameterType::kString, syntax,
                   "CRDT type; a new key gets the first one by default"}
      .one_of(std::move(names));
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
  const Parameter amount = Parameter{"amount", kAmount, "", "Number of units"}.required();
  const Parameter elements = Parameter{"elements", kElements, "ELEMENT", "Set elements"}.required();
  const Parameter candidate =
      Parameter{"value", kValue, "VALUE", "A number, or a string if the kind is bytes"}
          .required_on_cli()
          .may_be_empty();
  const Parameter kind = Parameter{"kind", kString, "--kind",
                                   "How to compare values; by default the first kind that fits"}
                             .one_of({"integer", "natural", "real", "bytes"});
  const Parameter field_name =
      Parameter{"name", kFieldPath, "FIELD", "Field name, or a path such as /home/city"}
          .required()
          .cli_only();
  const Parameter at =
      Parameter{"at", kNatural, "AT", "Position from 0, in Unicode scalar values or list elements"}
          .required();
  const Parameter as_of = {"as_of", kCursor, "--as-of CURSOR",
                           "The state that the position refers to"};
  const Parameter text = {"text", kString, "", "String to insert into a text"};
  const Parameter items =
      Parameter{"elements", kElements, "TEXT", "Content to insert; several elements for a list"}
          .required_on_cli()
          .may_be_empty();
  const Parameter list =
      Parameter{"list", kFlag, "--list", "The key holds a list, not a text"}.cli_only();
  const Parameter objects =
      Parameter{"objects", kFlag, "--objects", "Each element is a JSON object"}.cli_only();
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
      {.name = "incr",
       .command = "state incr",
       .summary = "Add to a counter",
       .parameters = creating(
           {Parameter{"amount", kAmount, "AMOUNT", "Amount to add; may be negative or decimal"}
                .defaults_to(1),
            crdt_parameter(kCounters)}),
       .example = R"({"key":"visits","amount":3})",
       .cli_example = "visits 3",
       .cli_help = "Prints the new revision. Use `waggle state get` to read the counter.",
       .build = build_incr,
       .types = kCounters},
      {.name = "reset",
       .command = "state reset",
       .summary = "Reset a resettable counter, keeping concurrent increments",
       .parameters = updating({}),
       .example = R"({"key":"errors"})",
       .cli_example = "errors",
       .build = build_reset},
      {.name = "reserve",
       .summary = "Reserve units of a bounded counter for this agent",
       .needs_agent = true,
       .parameters = updating({amount}),
       .example = R"({"key":"fuel","amount":2})",
       .build = build_escrow<EscrowVerb::kReserve>},
      {.name = "release",
       .summary = "Return reserved units to a bounded counter",
       .needs_agent = true,
       .parameters = updating({amount}),
       .example = R"({"key":"fuel","amount":2})",
       .build = build_escrow<EscrowVerb::kRelease>},
      {.name = "handover",
       .summary = "Transfer reserved units to another agent",
       .needs_agent = true,
       .parameters = updating({amount, Parameter{"to", kString, "", "Receiving agent"}.required()}),
       .example = R"({"key":"fuel","amount":2,"to":"scout"})",
       .build = build_escrow<EscrowVerb::kHandOver>},
      {.name = "reclaim",
       .command = "state reclaim",
       .summary = "Free the units that another agent has reserved in a bounded counter",
       .effect = Effect::kAdmin,
       .parameters = updating(
           {Parameter{"amount", kAmount, "AMOUNT", "Number of units"}.required(),
            Parameter{"from", kString, "--from AGENT", "Agent that reserved them"}.required()}),
       .example = R"({"key":"fuel","amount":2,"from":"scout"})",
       .cli_example = "fuel 2 --from scout",
       .cli_help = "For an agent that will not return. Needs the administer permission on the key.",
       .build = build_escrow<EscrowVerb::kReclaim>},
      {.name = "add",
       .command = "state add",
       .summary = "Add elements to a set",
       .parameters = creating({elements, objects, crdt_parameter(kSets)}),
       .example = R"({"key":"tags","elements":["red","round"]})",
       .cli_example = "tags red round",
       .build = build_add,
       .types = kSets},
      {.name = "remove",
       .command = "state remove",
       .summary = "Remove elements from a set",
       .parameters = updating({elements, objects, crdt_parameter(kSets)}),
       .example = R"({"key":"tags","elements":["red"]})",
       .cli_example = "tags red",
       .build = build_remove,
       .types = kSets},
      {.name = "max",
       .command = "state max",
       .summary = "Keep the highest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"best","value":7.5})",
       .cli_example = "best 7.5",
       .build = build_extreme<ValueType::kMax>,
       .compares_value = true},
      {.name = "min",
       .command = "state min",
       .summary = "Keep the lowest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"fastest","value":12})",
       .cli_example = "fastest 12",
       .build = build_extreme<ValueType::kMin>,
       .compares_value = true},
      {.name = "once",
       .command = "state once",
       .summary = "Set a flag permanently",
       .parameters = creating({}),
       .example = R"({"key":"migrated"})",
       .cli_example = "migrated",
       .build = build_once},
      {.name = "on",
       .command = "state on",
       .summary = "Turn a flag on",
       .parameters = creating({crdt_parameter(kFlags)}),
       .example = R"({"key":"alarm"})",
       .cli_example = "alarm",
       .cli_help = "After concurrent on and off, an enable-flag is on and a disable-flag is off.",
       .build = build_flag<true>,
       .types = kFlags},
      {.name = "off",
       .command = "state off",
       .summary = "Turn a flag off",
       .parameters = creating({crdt_parameter(kFlags)}),
       .example = R"({"key":"alarm"})",
       .cli_example = "permitted --type disable-flag",
       .build = build_flag<false>,
       .types = kFlags},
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
      {.name = "insert",
       .command = "state insert",
       .summary = "Insert into a text or a list",
       .parameters = creating({at, text, items, list, objects, as_of}),
       .example = R"({"key":"song","at":0,"text":"hum "})",
       .cli_example = "song 0 'hum '",
       .cli_help = "The position is adjusted for concurrent edits.",
       .build = build_insert,
       .types = kSequences},
      {.name = "erase",
       .command = "state erase",
       .summary = "Erase part of a text or a list",
       .parameters = updating(
           {at,
            Parameter{"count", kPositive, "COUNT", "Number of characters or elements"}.defaults_to(
                1),
            crdt_parameter(kSequences, ""), list, as_of}),
       .example = R"({"key":"song","at":0,"count":2})",
       .cli_example = "song 0 2",
       .build = build_erase,
       .types = kSequences},
      {.name = "append",
       .command = "state append",
       .summary = "Append to a text or a list",
       .parameters = creating({text, items, list, objects}),
       .example = R"({"key":"song","text":" and hum"})",
       .cli_example = "steps build test --list",
       .build = build_append,
       .types = kSequences},
      {.name = "group",
       .summary = "Commit several writes atomically",
       .parameters = {Parameter{"entries", kWrites, "", "Write operations, each on a different key"}
                          .required(),
                      token_parameter(), dependencies_parameter()},
       .example = R"({"entries":[{"op":"put","key":"a","value":1},{"op":"incr","key":"b"}]})",
       .build = build_group},
  };
  for (Operation& row : rows)
    if (row.effect != Effect::kAdmin) row.effect = Effect::kWrite;
  return rows;
}

}  // namespace waggle::cli
