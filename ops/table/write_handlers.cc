#include "ops/table/write_handlers.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "ops/builders.h"
#include "ops/dependencies.h"
#include "ops/field_values.h"
#include "ops/op_fields.h"
#include "ops/op_words.h"
#include "ops/parse_number.h"
#include "ops/queries/records.h"
#include "protocol/keyspace.h"
#include "protocol/request_note.h"
#include "protocol/time_to_live.h"
#include "resolver/update.h"

namespace waggle::cli {
namespace {

std::optional<Cursor> parse_full_cursor(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at != 16) return std::nullopt;
  const auto epoch = parse_number<std::uint64_t>(text.substr(0, at), 16);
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
  Entry entry{Key(arguments.text("key")), *condition,
              within(arguments.texts("field"), std::move(op)), std::move(metadata)};
  if (Status added = add_dependencies(arguments, entry); !added)
    return std::unexpected(added.error());
  return entry;
}

Status set_ephemeral(Request& request, Entry entry) {
  for (const char* name : {"beside", "field", "if_version", "if_absent", "if_mine", "if_unchanged",
                           "depends_on", "token"})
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
Status set_update(Request& request, std::function<Result<Op>(const Record*)> derive,
                  UpdateCommand command) {
  auto entry = make_entry(request.arguments, {});
  if (!entry) return std::unexpected(entry.error());
  auto make = [base = *entry,
               derive = std::move(derive)](const Record* current) -> Result<std::vector<Entry>> {
    auto op = derive(current);
    if (!op) return std::unexpected(op.error());
    std::vector<Entry> entries = {base};
    entries.front().op = *std::move(op);
    return entries;
  };
  command.key = entry->key;
  command.make = std::move(make);
  command.fence = FenceToken(request.arguments.natural("token"));
  request.command = std::move(command);
  return {};
}

ValueType chosen_type(const Request& request) {
  const std::string_view verb = request.operation->name;
  return request.arguments.has("type") ? *type_for(verb, request.arguments.text("type"))
                                       : types_of(verb).front();
}

std::string shown_key(const Request& request) {
  return printable(request.arguments.text("key"), 128);
}

Amount given_amount(const Request& request) {
  return *parse_amount(request.arguments.text("amount"));
}

Status set_escrow(Request& request, EscrowVerb verb, std::string_view agent = "to") {
  const Amount amount = given_amount(request);
  if (amount <= 0)
    return wrong_type("amount", "a number above 0", *request.arguments.find("amount"));
  return set_write(request, EscrowOp{verb, amount, AgentId(request.arguments.text(agent))});
}

Status set_extreme(Request& request, ValueType type) {
  const Arguments& arguments = request.arguments;
  const Json* value = arguments.find("value");
  if (arguments.text("kind") == "bytes") {
    if (value != nullptr && value->text() == nullptr)
      return wrong_type("value", R"(a string, as "kind" is bytes)", *value);
    const auto content = register_of(arguments.json());
    if (!content) return std::unexpected(content.error());
    return set_write(request, RaiseOp{Scalar(content->bytes), type});
  }
  if (value == nullptr || !value->is_number() || arguments.has("base64"))
    return wrong(R"(expected a number in "value"; use "kind":"bytes" to compare text or bytes)");
  const Result<Scalar> scalar = scalar_of(value->dump(), arguments.text("kind"));
  if (!scalar) return wrong("\"value\": " + scalar.error().text);
  return set_write(request, RaiseOp{*scalar, type});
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

Result<Entry> group_entry(const Json& entry, const AgentId& agent) {
  Arguments call(entry);
  if (call.has("token") && !call.find("token")->is_null())
    return wrong(R"(a token applies to the whole group; put it next to "entries")");
  // MCP tools name their operation in "action".
  if (call.has("action") && (!call.has("op") || call.find("op")->is_null())) {
    call.set("op", *call.find("action"));
    call.erase("action");
  }
  const auto member = make_request(call.json(), agent);
  if (!member) return std::unexpected(member.error());
  if (member->arguments.flag("ephemeral"))
    return wrong("an ephemeral key cannot be part of a group; write it separately");
  const auto* write = member->command ? get_if<WriteCommand>(&*member->command) : nullptr;
  if (write == nullptr || !member->arguments.has("key"))
    return wrong(fmt::format("\"{}\" cannot be part of a group; send it separately",
                             member->operation->name));
  return write->entries.front();
}

}  // namespace

Status build_put(Request& request) {
  auto value = register_of(request.arguments.json());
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
  request.not_found = fmt::format("the set '{}' holds none of these elements", shown_key(request));
  return set_write(request, SetRemoveOp{sorted_unique(*std::move(elements)), chosen_type(request)});
}

Status build_incr(Request& request) {
  return set_write(request, IncrOp{given_amount(request), chosen_type(request)});
}

Status build_reset(Request& request) {
  return set_write(request, ResetOp{});
}

Status build_reserve(Request& request) {
  return set_escrow(request, EscrowVerb::kReserve);
}

Status build_release(Request& request) {
  return set_escrow(request, EscrowVerb::kRelease);
}

Status build_handover(Request& request) {
  return set_escrow(request, EscrowVerb::kHandOver);
}

Status build_reclaim(Request& request) {
  return set_escrow(request, EscrowVerb::kReclaim, "from");
}

Status build_max(Request& request) {
  return set_extreme(request, ValueType::kMax);
}

Status build_min(Request& request) {
  return set_extreme(request, ValueType::kMin);
}

Status build_once(Request& request) {
  return set_write(request, FlagOp{true, ValueType::kOnceFlag});
}

Status build_on(Request& request) {
  return set_write(request, FlagOp{true, chosen_type(request)});
}

Status build_off(Request& request) {
  return set_write(request, FlagOp{false, chosen_type(request)});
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
  const auto derive = [added = *std::move(edit),
                       path = request.arguments.texts("field")](const Record* current) {
    return append_op(current, path, added.edits.front().inserted, added.type);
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
  const auto condition = write_condition(arguments);
  if (!condition) return std::unexpected(condition.error());
  // The patched document replaces the whole value, so by default it must not hide another write.
  const bool by_default = *condition == Expect() && !arguments.has("if_unchanged");
  if (by_default) arguments.set("if_unchanged", true);
  const auto derive = [form, patch, path = arguments.texts("field")](const Record* current) {
    return patch_op(current, path, *form, patch);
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
  if (Status added = add_dependencies(request.arguments, write.entries.front()); !added)
    return added;
  request.command = std::move(write);
  return {};
}

Result<Reply> call_delete_prefix(ClientExecutor& executor, const Request& request) {
  const std::string prefix = request.arguments.text("prefix");
  std::vector<std::vector<Entry>> batches;
  const auto collect = [&](const Change& change) {
    const std::string& key = change.key.value();
    // The listing treats * and ? in the prefix as wildcards, so it may return too much.
    if (!key.starts_with(prefix) || is_own_key(key) || change.record->ephemeral) return;
    if (batches.empty() || batches.back().size() == limits::kGroupEntries) batches.emplace_back();
    batches.back().push_back({change.key, {}, DeleteOp{}, {}});
  };
  const std::string glob = prefix.substr(0, limits::kKeyBytes - 1) + '*';
  if (const auto valid = each_record(executor.client(), glob, executor.options(), collect); !valid)
    return std::unexpected(valid.error());

  Result<Reply> reply = failed(
      Code::kNotFound,
      fmt::format("no key starts with '{}'{}", printable(prefix, 128),
                  prefix.ends_with('*') ? "; a prefix is not a pattern, so omit the *" : ""));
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

}  // namespace waggle::cli
