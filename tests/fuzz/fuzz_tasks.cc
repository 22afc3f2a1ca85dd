// Task documents, the outcomes in a grant, and the filters of listings.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "features/tasks/task.h"
#include "features/tasks/task_filter.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_tasks {
namespace {

constexpr const char* kDocument = R"({"title":"t","after":["a"],"always":true,"needs":["gpu"]})";

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  (void)dependency_outcomes(input);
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
          {"seed_outcomes", R"({"outcomes":{"a":{"state":"dead","why":"x"}}})"},
          {"seed_filter", R"({"stage":["open"],"of":"*","title":"T","bodies":false})"}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_tasks", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_tasks
