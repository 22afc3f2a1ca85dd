// `waggle state get` and `waggle state ls`.

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/field_values.h"
#include "ops/queries/records.h"
#include "ops/record_json.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kListPreviewBytes = 60;

int print_value(const Value& value) {
  return print(plain_text(value, output_is_terminal())) ? kExitDone : kExitFailure;
}

// The fields of a path, within the record that was read.
int print_fields(const std::vector<std::string>& path, const Change& read,
                 std::string_view revision) {
  const bool live = read.record && read.record->live();
  const std::vector<NamedField> found =
      live ? fields_at(*read.record->value, path) : std::vector<NamedField>();
  const std::string key = printable(read.key.value(), 128);
  if (found.empty()) {
    if (const auto part = live ? document_part(*read.record->value, path) : std::nullopt)
      return print_value(*part);
    const std::optional<Register> whole = register_of(read.record.get());
    const bool is_document = whole && whole->content == ContentType::kJson;
    if (live && !is_document && !std::holds_alternative<Map>(*read.record->value))
      return fail({Code::kNotFound, fmt::format("'{}' is not a map: its type is {}", key,
                                                type_word(*read.record->value))},
                  false);
    return fail({Code::kNotFound, fmt::format("there is no field {} in '{}' at revision {}",
                                              text_of_path(path), key, revision)},
                false);
  }
  if (found.size() > 1) {
    std::string types;
    for (const NamedField& one : found)
      types += fmt::format("{}{}", types.empty() ? "" : ", ", type_word(one.field->value->value));
    say(fmt::format(
        "the field {} has several types: {}; showing the last written, use --json for all",
        text_of_path(path), types));
  }
  return print_value(found.front().field->value->value);
}

}  // namespace

int print_key(const Invocation& call) {
  Change read;
  const Result<Reply> reply = call.read([&](std::span<const Change> records) {
    read = records.front();
    return true;
  });
  if (!reply) return fail(reply.error(), false);
  const std::string& cursor = *reply->body.find("cursor")->text();
  const std::string revision = cursor.substr(cursor.find('@') + 1);
  if (call.arguments.has("field"))
    return print_fields(call.arguments.texts("field"), read, revision);
  const std::string key = printable(read.key.value(), 128);
  if (reply->code == Code::kNotFound)
    return fail({reply->code, fmt::format("there is no key '{}' in swarm '{}' at revision {}", key,
                                          call.options.swarm, revision)},
                false);
  // It stays sealed. Nothing is printed that a script could take for the value.
  if (!reply->ok()) {
    const char* hint = reply->code == Code::kDenied ? "; give its file with --group-key" : "";
    return fail({reply->code, fmt::format("'{}' can't be read: {}{}", key, reply->message, hint)},
                false);
  }
  return print_value(*read.record->value);
}

int print_keys(const Invocation& call) {
  const std::string glob = call.arguments.text("glob");
  const bool long_list = call.line.arguments.flag("long");
  if (long_list && call.arguments.flag("keys_only"))
    return fail_usage("--long shows values, so it excludes --keys-only", false);
  TableRows rows = {{"KEY", "VERSION", "TYPE", "WRITER", "VALUE"}};
  bool any = false;
  bool printed = true;
  const Result<Reply> listed = call.read([&](std::span<const Change> page) {
    any = any || !page.empty();
    std::string keys;
    for (const Change& change : page) {
      if (long_list) {
        const Record& record = *change.record;
        rows.push_back({printable(change.key.value()), std::to_string(record.version.value()),
                        std::string(type_word(*record.value)), writer_word(record.writer.agent),
                        preview(*record.value, kListPreviewBytes)});
      } else {
        keys += printable(change.key.value()) + '\n';
      }
    }
    printed = print(keys);
    return printed;
  });
  if (!listed) return fail(listed.error(), false);
  if (!printed || (rows.size() > 1 && !print(table(rows)))) return kExitFailure;
  if (!any && !glob.empty() && is_plain_key(glob))
    say(fmt::format("there is no key '{0}'; to list by prefix, use '{0}*'", printable(glob, 128)));
  return kExitDone;
}

}  // namespace waggle::cli
