#include "features/tasks/task_filter.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/glob.h"
#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/text.h"
#include "protocol/sessions/instance.h"

namespace waggle {
namespace {

constexpr std::array<std::string_view, 13> kStageNames = {
    "waits", "ready",  "held",  "later",  "dead",      "done",       "cancelled",
    "open",  "active", "ended", "paused", "throttled", "over_budget"};

Status check_stage_name(std::string_view name) {
  if (std::ranges::count(kStageNames, name) > 0) return {};
  return failed(Code::kRejected, fmt::format("'{}' is not one of {}", printable(name, 64),
                                             fmt::join(kStageNames, "|")));
}

bool mentions(std::string_view text, std::string_view part) {
  const auto lower = [](char c) { return absl::ascii_tolower(static_cast<unsigned char>(c)); };
  return part.empty() || !std::ranges::search(text, part, {}, lower, lower).empty();
}

bool failed_with(const Task& task, std::string_view text) {
  return !task.failures.empty() &&
         (mentions(task.failures.back().why, text) || mentions(task.failures.back().output, text));
}

}  // namespace

bool TaskFilter::wants_stage(std::string_view name) const {
  const auto has = [this](std::string_view one) { return std::ranges::count(stage, one) > 0; };
  if (stage.empty() || has(name)) return true;
  if (name == "done" || name == "cancelled") return has("ended");
  return has("active") || (name != "dead" && has("open"));
}

bool TaskFilter::matches(const Task& task, std::string_view its_stage) const {
  if (!wants_stage(its_stage) || !mentions(task.title, title)) return false;
  if (!of.empty() && !glob_match(of, task.id)) return false;
  if (!mentions(task.id, search) && !mentions(task.title, search)) return false;
  if (!group.empty() && task.group != group) return false;
  if (!needs.empty() && !task.needs.contains(needs)) return false;
  if (!by.empty() && task.by.value() != by && owner_of_instance(task.by).value() != by)
    return false;
  return why.empty() || failed_with(task, why);
}

Result<TaskFilter> read_task_filter(std::string_view json) {
  // Bounds the time that a search takes.
  constexpr std::size_t kTextBytes = 256;
  if (Status fits = check_length("filter", json, limits::kKeyBytes); !fits)
    return std::unexpected(fits.error());
  const Result<Json::Object> object = document_object("filter", json);
  if (!object) return std::unexpected(object.error());
  const DocumentFields fields("filter", *object);
  TaskFilter filter;
  for (const Status& read :
       {fields.only({"stage", "of", "title", "search", "why", "group", "needs", "by",
                     "newest_first", "by_priority", "bodies"}),
        fields.read_names("stage", 0, kStageNames.size(), check_stage_name, filter.stage),
        fields.read_text("of", kTextBytes, filter.of),
        fields.read_text("title", kTextBytes, filter.title),
        fields.read_text("search", kTextBytes, filter.search),
        fields.read_text("why", kTextBytes, filter.why),
        fields.read_text("group", kTextBytes, filter.group),
        fields.read_text("needs", kTextBytes, filter.needs),
        fields.read_text("by", kTextBytes, filter.by),
        fields.read_flag("newest_first", filter.newest_first),
        fields.read_flag("by_priority", filter.by_priority),
        fields.read_flag("bodies", filter.bodies)})
    if (!read) return std::unexpected(read.error());
  return filter;
}

std::string to_brief_json(Task task) {
  task.body.reset();
  task.result.reset();
  if (!task.failures.empty()) task.failures.back().output.clear();
  return to_json(task);
}

}  // namespace waggle
