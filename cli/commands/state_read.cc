// `waggle state get` and `waggle state ls`.

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "cli/process/value_files.h"
#include "ops/json/field_values.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kListPreviewBytes = 60;

bool saves_to_file(const Invocation& call) {
  return call.line.arguments.has("file") && call.line.arguments.text("file") != "-";
}

int print_value(const Invocation& call, const Value& value) {
  if (!saves_to_file(call))
    return print(plain_text(value, output_is_terminal())) ? kExitDone : kExitFailure;
  const Status saved = save_value(call.line.arguments.text("file"), plain_text(value, false));
  return saved ? kExitDone : fail(saved.error(), false);
}

// Returns nothing if the key must be read again.
std::optional<int> print_large_value(const Invocation& call, const Key& key, const Stub& stub,
                                     ReadAttempts& attempts) {
  if (const Status readable = check_readable(key, stub, !call.options.group_keys.empty());
      !readable)
    return fail(readable.error(), false);
  const bool to_file = saves_to_file(call);
  const bool shows_progress = to_file || !output_is_terminal();
  const auto read = [&](const ValueSink& sink, ByteRange range) {
    ValueProgress progress("receiving", stub.size);
    std::uint64_t received = range.offset;
    const auto take = [&](std::string_view bytes) {
      received += bytes.size();
      if (shows_progress) progress.show(received);
      return sink(bytes);
    };
    return to_status(call.client.read_value(key, stub, take, call.options.timeout_millis, range));
  };
  bool printed = true;
  const auto print_piece = [&](std::string_view bytes) -> Status {
    printed = print(bytes);
    return printed ? Status() : failed(Code::kInternal, {});
  };
  const Status done = to_file ? download_value(call.line.arguments.text("file"), stub, read)
                              : read(attempts.watch(print_piece), {});
  if (!printed) return kExitFailure;
  if (!done && attempts.may_repeat(done.error())) return std::nullopt;
  return done ? kExitDone : fail(done.error(), false);
}

// The fields of a path, within the record that was read.
int print_fields(const Invocation& call, const Change& read, std::string_view revision) {
  const std::vector<std::string> path = call.arguments.texts("field");
  const bool live = read.record && read.record->live();
  const std::vector<NamedField> found =
      live ? fields_at(*read.record->value, path) : std::vector<NamedField>();
  const std::string key = printable(read.key.value(), 128);
  if (found.empty()) {
    if (const auto part = live ? document_part(*read.record->value, path) : std::nullopt)
      return print_value(call, *part);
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
  return print_value(call, found.front().field->value->value);
}

std::optional<int> get_once(const Invocation& call, ReadAttempts& attempts) {
  Change read;
  const Result<Reply> reply = call.read([&](std::span<const Change> records) {
    read = records.front();
    return true;
  });
  if (!reply) return fail(reply.error(), call.line.json);
  const std::string key = printable(read.key.value(), 128);
  const std::optional<Stub> stub = stub_in(reply->body);
  if (stub && call.arguments.has("field"))
    return fail(
        {Code::kRejected,
         fmt::format(
             "'{}' holds more than 1 MiB, so it can only be read as a whole; leave out --field",
             key)},
        call.line.json);
  if (call.line.json) return print_reply(reply, true);
  if (stub) return print_large_value(call, read.key, *stub, attempts);
  const std::string& cursor = *reply->body.find("cursor")->text();
  const std::string revision = cursor.substr(cursor.find('@') + 1);
  if (call.arguments.has("field")) return print_fields(call, read, revision);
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
  return print_value(call, *read.record->value);
}

}  // namespace

int run_get(const Invocation& call) {
  if (call.line.json && call.line.arguments.has("file"))
    return fail_usage("--output saves the value itself, so it excludes --json", true);
  for (ReadAttempts attempts;;)
    if (const std::optional<int> exit = get_once(call, attempts)) return *exit;
}

int print_keys(const Invocation& call) {
  const std::string glob = call.arguments.text("glob");
  const bool long_list = call.line.arguments.flag("long");
  if (long_list && call.arguments.flag("keys_only"))
    return fail_usage("--long shows values, so it excludes --keys-only", false);
  TableRows rows = {{"KEY", "VERSION", "TYPE", "WRITER", "VALUE"}};
  bool any = false;
  bool printed = true;
  Request listing = call.request;
  listing.arguments.set("keys_only", !long_list);
  listing.take_records = [&](std::span<const Change> page) {
    any = any || !page.empty();
    std::string keys;
    for (const Change& change : page) {
      if (long_list) {
        const Record& record = *change.record;
        rows.push_back({printable(change.key.value()), std::to_string(record.version.value()),
                        std::string(type_word(*record.value)), writer_word(shown_writer(record)),
                        preview(*record.value, kListPreviewBytes)});
      } else {
        keys += printable(change.key.value()) + '\n';
      }
    }
    printed = print(keys);
    return printed;
  };
  const Result<Reply> listed = call.executor.execute(listing);
  if (!listed) return fail(listed.error(), false);
  if (!printed || (rows.size() > 1 && !print(table(rows)))) return kExitFailure;
  if (!any && !glob.empty() && is_plain_key(glob))
    say(fmt::format("there is no key '{0}'; to list by prefix, use '{0}*'", printable(glob, 128)));
  return kExitDone;
}

}  // namespace waggle::cli
