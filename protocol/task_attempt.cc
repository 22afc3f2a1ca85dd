#include "protocol/task_attempt.h"

#include <array>
#include <utility>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "protocol/work_keys.h"

namespace waggle {

std::optional<TaskAttempt> parse_attempt(std::string_view text) {
  if (text.empty()) return TaskAttempt();
  const std::size_t at = text.find('@');
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view task = text.substr(0, at);
  const std::uint64_t token = parse_number<std::uint64_t>(text.substr(at + 1)).value_or(0);
  if (token == 0 || token > limits::kNumberMax || !check_document_id("task", task, kTaskIdMarks))
    return std::nullopt;
  return TaskAttempt{std::string(task), FenceToken(token)};
}

std::string_view to_text(AttemptEnd end) {
  constexpr auto kTexts = std::to_array<std::string_view>(
      {"", "done", "failed", "throttled", "cancelled", "timed out", "lost", "given back"});
  return kTexts.at(std::to_underlying(end));
}

}  // namespace waggle
