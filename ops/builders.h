#pragma once

// Typed builders for writes, shared by the operation table and the C++ API.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "crdt/op.h"
#include "protocol/calls/reads.h"

namespace waggle::cli {

// Applies `op` to a field of a map, or to the key itself if the path is empty.
[[nodiscard]] Op within(std::vector<std::string> path, Op op);
// Set operations need their elements in this form.
[[nodiscard]] std::vector<std::string> sorted_unique(std::vector<std::string> elements);
// A text takes one string, a list one string per element.
[[nodiscard]] EditOp insertion(std::uint64_t at, std::vector<std::string> inserted, ValueType type);
[[nodiscard]] EditOp erasure(std::uint64_t at, std::uint64_t count, ValueType type);

// Validated reports to put on a task's key. Empty arguments are left out.
[[nodiscard]] Result<std::string> task_done_report(std::string_view result_json,
                                                   std::string_view writes_json);
// Converts the task's "deadline" and "backoff", if they are durations, to the fields in
// milliseconds.
[[nodiscard]] Result<Json> with_task_durations(Json task);
// `why` and `output` may be any bytes; the start of one and the end of the other are kept, with
// this process's secrets masked.
[[nodiscard]] Result<std::string> task_failed_report(
    std::string_view why, bool retry, std::optional<std::int64_t> retry_after_millis = {},
    std::string_view output = {}, bool throttled = false);
[[nodiscard]] std::string task_retry_report();
[[nodiscard]] std::string timed_pause_report(std::int64_t millis);
// `kind` is "charge", "budget" or "step".
[[nodiscard]] Result<std::string> task_amendment(const char* kind, Json::Object fields);
// `fields` has any of "priority", "not_before" and "delay_ms".
[[nodiscard]] Result<std::string> task_change_report(Json::Object fields);

// A read of the keys of a scan. Fails if its glob ends with half an escape.
[[nodiscard]] Result<ReadCommand> list_command(const KeyScan& scan);

}  // namespace waggle::cli
