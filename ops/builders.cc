#include "ops/builders.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "ops/input/durations.h"
#include "ops/workers/secret_masking.h"

namespace waggle::cli {
namespace {

Result<std::string> validated_report(Json::Object fields) {
  std::string document = to_json(std::move(fields));
  if (const auto report = read_task_report(document); !report)
    return std::unexpected(report.error());
  return document;
}

bool is_continuation_byte(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0) == 0x80;
}

// These return valid UTF-8 of at most `most` bytes, with secrets masked.
std::string start_of_text(std::string_view bytes, std::size_t most) {
  std::string text = to_utf8(mask_secrets(bytes).substr(0, most + 4));
  if (text.size() <= most) return text;
  while (is_continuation_byte(text[most])) --most;
  return text.substr(0, most);
}

std::string end_of_text(std::string_view bytes, std::size_t most) {
  const std::string text =
      to_utf8(mask_secrets(bytes, bytes.size() - std::min(bytes.size(), most + 4)));
  std::size_t start = text.size() - std::min(text.size(), most);
  while (start < text.size() && is_continuation_byte(text[start])) ++start;
  return text.substr(start);
}

}  // namespace

Op within(std::vector<std::string> path, Op op) {
  if (path.empty()) return op;
  return field_op(std::move(path), std::move(op));
}

std::vector<std::string> sorted_unique(std::vector<std::string> elements) {
  std::ranges::sort(elements);
  elements.erase(std::unique(elements.begin(), elements.end()), elements.end());
  return elements;
}

EditOp insertion(std::uint64_t at, std::vector<std::string> inserted, ValueType type) {
  return {{{.at = at, .removed = 0, .inserted = std::move(inserted)}}, type};
}

EditOp erasure(std::uint64_t at, std::uint64_t count, ValueType type) {
  return {{{.at = at, .removed = count, .inserted = {}}}, type};
}

Result<std::string> task_done_report(std::string_view result_json, std::string_view writes_json) {
  Json::Object fields;
  fields["state"] = "done";
  for (const auto& [name, json] :
       {std::pair{"result", result_json}, std::pair{"writes", writes_json}}) {
    if (json.empty()) continue;
    Result<Json> value = parse_json_document(json);
    if (!value) return std::unexpected(value.error());
    fields[name] = *std::move(value);
  }
  return validated_report(std::move(fields));
}

Result<std::string> task_failed_report(std::string_view why, bool retry,
                                       std::optional<std::int64_t> retry_after_millis,
                                       std::string_view output, bool throttled) {
  Json::Object fields;
  fields["state"] = "failed";
  if (throttled) fields["throttled"] = true;
  if (!why.empty()) fields["why"] = start_of_text(why, limits::kTaskWhyBytes);
  if (!output.empty()) fields["output"] = end_of_text(output, limits::kTaskOutputBytes);
  fields["retry"] = retry;
  if (retry_after_millis)
    fields["retry_after_ms"] = std::min(*retry_after_millis, limits::kClaimMillisMax);
  return validated_report(std::move(fields));
}

Result<Json> with_task_durations(Json task) {
  for (const std::string name : {"deadline", "backoff"}) {
    const Json* const given = task.find(name);
    if (given == nullptr || given->text() == nullptr || task.find(name + "_ms") != nullptr)
      continue;
    const Result<std::int64_t> millis = parse_duration(*given->text());
    if (!millis) return failed(Code::kRejected, name + ": " + millis.error().text);
    task.set(name + "_ms", *millis).erase(name);
  }
  return task;
}

std::string timed_pause_report(std::int64_t millis) {
  return Json::object({{"state", "paused"}, {"for_ms", millis}}).canonical();
}

std::string task_retry_report() {
  return R"({"state":"open"})";
}

Result<std::string> task_amendment(const char* kind, Json::Object fields) {
  fields["state"] = kind;
  return validated_report(std::move(fields));
}

Result<std::string> task_change_report(Json::Object fields) {
  if (fields.empty()) return failed(Code::kRejected, R"(give "priority" or "not_before")");
  fields["state"] = "open";
  return validated_report(std::move(fields));
}

Result<ReadCommand> list_command(const KeyScan& scan) {
  if (scan.escaped && !has_complete_escapes(scan.glob))
    return failed(Code::kRejected,
                  R"(the pattern ends with a lone backslash; write \\ for a literal one)");
  ReadCommand read;
  read.glob = scan.bounding_glob();
  read.after = scan.after;
  read.reverse = scan.reverse;
  if (scan.escaped) read.escaped_glob = scan.glob;
  return read;
}

}  // namespace waggle::cli
