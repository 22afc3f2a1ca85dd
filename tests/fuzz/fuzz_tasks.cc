// Task documents, reports, rates, the outcomes in a grant, the filters of listings, the settings
// of groups, schedules, cron expressions and the delays of retries.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "coordinator/schedules/cron.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/tasks/group_settings.h"
#include "features/tasks/rate.h"
#include "features/tasks/task.h"
#include "features/tasks/task_filter.h"
#include "ops/input/timestamp.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_tasks {
namespace {

constexpr const char* kDocument = R"({"title":"t","after":["a"],"always":true,"needs":["gpu"]})";

void try_settings(std::string_view input) {
  constexpr Instant kNow{1'000};
  (void)recover_group(input, kNow, 5'000);
  if (const auto settings = change_group({}, input, kNow))
    WAGGLE_CHECK(
        recover_group(to_json(*settings, AgentId("a"), kNow, 5'000), kNow, 5'000).value() ==
        *settings);
  WAGGLE_CHECK(cli::parse_delay(input, 5'000).value_or(0) >= 0);
  const auto normal = [](const Json& document) {
    const auto read = read_schedule_document("s", SwarmId("s"), *document.object());
    return read ? check_schedule(*read) : read;
  };
  if (const Result<Json> given = parse_json_document(input); given && given->object() != nullptr)
    if (const Result<Schedule> schedule = normal(*given)) {
      const Json stored = schedule_document(*schedule);
      WAGGLE_CHECK(schedule_document(normal(stored).value()).canonical() == stored.canonical());
    }
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  try_settings(input);
  (void)dependency_outcomes(input);
  (void)read_task_report(input);
  if (const std::optional<TaskAttempt> attempt = parse_attempt(input); attempt && *attempt)
    WAGGLE_CHECK(check_task_id(attempt->task).has_value());
  WAGGLE_CHECK(check_task_id(child_id("parent", input)).has_value());
  if (const Result<Task> stored = recover_task("t", input); stored && !stored->by.empty())
    WAGGLE_CHECK(recover_task("t", to_json(*stored)).has_value());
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
  return {
      {"seed_task", kDocument},
      {"seed_attempt", "resize@7"},
      {"seed_step", R"({"state":"step","name":"plan","result":[1]})"},
      {"seed_charge", R"({"state":"charge","amount":0.03,"number":2})"},
      {"seed_child", R"({"title":"t","parent":"p","after_tree":["a"],"budget":2.5,"fair":"c",)"
                     R"("state":"open","by":"a","cost":1e-7,"charges":{"7":2},"deleted_tasks":1})"},
      {"seed_limit", R"({"state":"limited","rates":["1/s","9/h"],"concurrency":2})"},
      {"seed_pause", R"({"state":"paused","for_ms":5,"until":9,"at":1})"},
      {"seed_schedule", R"({"cron":"CRON_TZ=Asia/Tokyo 0 9 * * *","task":{"title":"t"}})"},
      {"seed_round", R"({"every":50,"keys":["a*"],"priority":"high"})"},
      {"seed_date", R"(Sun, 06 Nov 1994 08:49:37 GMT)"},
      {"seed_rate", "500/15m"},
      {"seed_change", R"({"state":"open","priority":1,"delay_ms":5})"},
      {"seed_cron", "*/15 2,22-1 1-28/3 mar-oct sun,7"},
      {"seed_outcomes", R"({"outcomes":{"a":{"state":"dead","why":"x"}}})"},
      {"seed_filter", R"({"stage":["open"],"of":"*","title":"T","bodies":false})"}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_tasks", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_tasks
