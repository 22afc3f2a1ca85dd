// Output of `waggle task tree`.

#include <algorithm>
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

constexpr std::int64_t kTimelineColumns = 30;

struct Span {
  std::int64_t from = 0;
  std::int64_t until = 0;
};

std::string seconds_text(std::int64_t millis) {
  return fmt::format("{:.1f}s", static_cast<double>(std::max<std::int64_t>(millis, 0)) / 1'000);
}

// What has not ended lasts until `now`.
Span span_of(const Arguments& item, const char* start, const char* end, std::int64_t now) {
  const std::int64_t until = item.has(end) ? item.integer(end) : now;
  return {item.has(start) ? item.integer(start) : until, until};
}

void draw(std::string& line, Span whole, Span part, char mark) {
  const auto column = [&](std::int64_t at) {
    return std::clamp<std::int64_t>(
        (at - whole.from) * kTimelineColumns / std::max<std::int64_t>(whole.until - whole.from, 1),
        0, kTimelineColumns - 1);
  };
  std::fill(line.begin() + column(part.from),
            line.begin() + column(std::max(part.from, part.until)) + 1, mark);
}

}  // namespace

int print_task_tree(const Invocation& call, const Arguments& reply) {
  const std::vector<Arguments> tasks = items_of(reply, "tasks");
  const Arguments& top = tasks.front();
  const std::int64_t now = SystemClock().now().wall_millis;
  Span whole{top.integer("added_at"), 0};
  for (const Arguments& task : tasks)
    whole.until = std::max(whole.until, span_of(task, "added_at", "ended_at", now).until);
  const bool results = call.arguments.flag("results");
  TableRows rows = {{"TASK", "STATE", "TIME", "COST", "TIMELINE", results ? "RESULT" : "TITLE"}};
  for (const Arguments& task : tasks) {
    std::string line(kTimelineColumns, ' ');
    draw(line, whole, span_of(task, "added_at", "ended_at", now), '.');
    std::int64_t worked = 0;
    for (const Arguments& run : items_of(task, "runs")) {
      const Span span = span_of(run, "started_ms", "ended_ms", now);
      worked += span.until - span.from;
      draw(line, whole, span,
           run.text("outcome") == "done" || run.text("outcome") == "held" ? '#' : 'x');
    }
    rows.push_back({std::string(2 * task.natural("depth"), ' ') + task.text("id"),
                    task.text(task.has("held_back") ? "held_back" : "state"), seconds_text(worked),
                    task.text("cost"), '|' + line + '|',
                    printable(task.text(results ? "result" : "title"), 60)});
  }
  const std::uint64_t count = top.natural("tasks");
  std::string summary = fmt::format("{} in {}, spent {}", counted(count, "task"),
                                    seconds_text(whole.until - whole.from), top.text("spent"));
  if (top.has("budget")) summary += " of " + top.text("budget");
  if (top.flag("tree_cancelled")) summary += "; cancelled";
  if (count > tasks.size()) summary += fmt::format("; {} not shown", count - tasks.size());
  return print(table(rows) + summary + '\n') ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
