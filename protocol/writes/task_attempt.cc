#include "protocol/writes/task_attempt.h"

#include <array>
#include <ranges>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/hash.h"
#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "protocol/keys/work_keys.h"
#include "protocol/storage/epoch_family.h"

namespace waggle {

SwarmMark swarm_mark(const SwarmId& swarm, Epoch epoch) {
  const std::string name = fmt::format("{} {}", swarm.value(), epoch.value() & kEpochFamilyMask);
  return SwarmMark(hash128(name).low % limits::kNumberMax + 1);
}

std::string to_text(const TaskAttempt& attempt) {
  return fmt::format("{}@{}@{}", attempt.task, attempt.token.value(), attempt.swarm.value());
}

std::optional<TaskAttempt> parse_attempt(std::string_view text) {
  if (text.empty()) return TaskAttempt();
  const auto parts = text | std::views::split('@') | std::ranges::to<std::vector<std::string>>();
  if (parts.size() < 2 || parts.size() > 3) return std::nullopt;
  const std::uint64_t token = parse_number<std::uint64_t>(parts[1]).value_or(0);
  const auto swarm = parse_number<std::uint64_t>(parts.size() == 3 ? parts[2] : "0");
  if (token == 0 || token > limits::kNumberMax || !swarm ||
      !check_document_id("task", parts[0], kTaskIdMarks))
    return std::nullopt;
  return TaskAttempt{parts[0], FenceToken(token), SwarmMark(*swarm)};
}

std::string_view to_text(AttemptEnd end) {
  constexpr auto kTexts = std::to_array<std::string_view>(
      {"", "done", "failed", "throttled", "cancelled", "timed out", "lost", "given back"});
  return kTexts.at(std::to_underlying(end));
}

}  // namespace waggle
