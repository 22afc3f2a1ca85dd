// `waggle state get` and `waggle state ls`.

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/field_values.h"
#include "ops/queries/history.h"
#include "ops/queries/records.h"
#include "ops/record_json.h"
#include "protocol/sealed.h"
#include "protocol/shape.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kListPreviewBytes = 60;

int print_value(const Value& value) {
  return print(plain_text(value, output_is_terminal())) ? kExitDone : kExitFailure;
}

// The fields of a path, within the record that was read.
int print_fields(const std::vector<std::string>& path, const Change& read, const Cursor& at) {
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
                                              text_of_path(path), key, at.revision.value())},
                false);
  }
  if (found.size() > 1) {
    std::string types;
    for (const NamedField& one : found)
      types += fmt::format("{}{}", types.empty() ? "" : ", ", type_word(one.field->value->value));
    say(fmt::format("the field {} has several types: {}; showing the first, use --json for all",
                    text_of_path(path), types));
  }
  return print_value(found.front().field->value->value);
}

// Nothing is printed that a script could take for the value.
int not_opened(const Change& read, const SealedNote& note) {
  const Code code = note.why == Unopened::kNoKey ? Code::kDenied : Code::kCorrupt;
  return fail(
      {code,
       fmt::format("'{}' can't be read: {}{}", printable(read.key.value(), 128), to_text(note),
                   note.why == Unopened::kNoKey ? "; give its file with --group-key" : "")},
      false);
}

}  // namespace

int print_key(const Invocation& call) {
  const GetQuery ask{call.arguments.keys("key"), Revision(call.arguments.natural("at_least"))};
  const auto result =
      call.arguments.has("at")
          ? get_record_at(call.executor, ask.keys.front(), call.arguments.text("at"))
          : get_records(call.client, ask, call.options.timeout_millis);
  if (!result) return fail(result.error(), false);
  const Change& read = result->changes.front();
  if (call.arguments.has("field"))
    return print_fields(call.arguments.texts("field"), read, result->at);
  if (!read.record || !read.record->live()) {
    return fail({Code::kNotFound, fmt::format("there is no key '{}' in swarm '{}' at revision {}",
                                              printable(read.key.value(), 128), call.options.swarm,
                                              result->at.revision.value())},
                false);
  }
  if (const auto* reg = std::get_if<Register>(&*read.record->value);
      reg != nullptr && reg->content == ContentType::kSealed)
    return not_opened(read, note_of(*reg));
  return print_value(*read.record->value);
}

int print_keys(const Invocation& call) {
  const std::string glob = call.arguments.text("glob");
  const bool long_list = call.line.arguments.flag("long");
  std::vector<std::vector<std::string>> rows = {{"KEY", "VERSION", "TYPE", "WRITER", "VALUE"}};
  bool any = false;
  bool printed = true;
  std::uint64_t left = call.arguments.has("limit") ? call.arguments.natural("limit") : UINT64_MAX;
  const auto print_page = [&](const QueryResult& page) {
    any = any || !page.changes.empty();
    std::string keys;
    for (const Change& change : page.changes) {
      if (left == 0) break;
      --left;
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
    return printed && left > 0;
  };
  const ListQuery ask{glob, {}, 0, Revision(call.arguments.natural("at_least"))};
  const Status listed = each_page(call.client, ask, call.options.timeout_millis, print_page);
  if (!listed) return fail(listed.error(), false);
  if (!printed || (rows.size() > 1 && !print(table(rows)))) return kExitFailure;
  if (!any && !glob.empty() && is_plain_key(glob))
    say(fmt::format("there is no key '{0}'; to list by prefix, use '{0}*'", printable(glob, 128)));
  return kExitDone;
}

}  // namespace waggle::cli
