// Task documents, reports, rates, the outcomes in a grant, the filters of listings, and cron
// expressions.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "coordinator/schedules/cron.h"
#include "features/tasks/rate.h"
#include "features/tasks/task.h"
#include "features/tasks/task_filter.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_tasks {
namespace {

constexpr const char* kDocument = R"({"title":"t","after":["a"],"always":true,"needs":["gpu"]})";

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  (void)dependency_outcomes(input);
  (void)read_task_report(input);
  if (const Result<Rate> rate = parse_rate(input))
    WAGGLE_CHECK(parse_rate(to_text(*rate)).value() == *rate);
  if (const auto starts = RecentStarts::decode(input, Instant{1}, 1'000'000))
    WAGGLE_CHECK(starts->room_at({2, 1'000}) <= Instant{1'001});
  if (const Result<Cron> cron = Cron::parse(input, "Europe/Berlin")) {
    constexpr std::int64_t kBeforeSummerTime = 1'774'745'000'000;
    const std::int64_t due = cron->next_after(kBeforeSummerTime);
    WAGGLE_CHECK(due > kBeforeSummerTime && cron->next_after(due - 1) == due);
  }
  if (const Result<TaskFilter> filter = read_task_filter(input))
    WAGGLE_CHECK(!filter->matches(read_task("t", kDocument).value(), "ready") ||
                 filter->wants_stage("ready"));
  if (const Result<Task> task = read_task("t", input)) {
    TaskFilter own;
    own.title = task->title;
    WAGGLE_CHECK(own.matches(*task, "ready"));
  }
}

testing::Seeds seeds() {
  return {{"seed_task", kDocument},
          {"seed_rate", "500/15m"},
          {"seed_change", R"({"state":"open","priority":1,"delay_ms":5})"},
          {"seed_cron", "*/15 2,22-1 1-28/3 mar-oct sun,7"},
          {"seed_outcomes", R"({"outcomes":{"a":{"state":"dead","why":"x"}}})"},
          {"seed_filter", R"({"stage":["open"],"of":"*","title":"T","bodies":false})"}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_tasks", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_tasks
