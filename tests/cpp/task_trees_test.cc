// Trees, steps and fenced work as a user of the library sees them.

#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <waggle/tasks.h>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;
using namespace std::chrono_literals;

BOOST_AUTO_TEST_CASE(a_retry_skips_its_steps_and_a_budget_holds_back_its_children) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  take(board.add({.title = "plan", .backoff = 0ms, .id = "r", .budget = "0.10"}));
  int asked = 0;
  int mailed = 0;
  const auto work = [&](const HeldTask& task,
                        const std::stop_token&) -> std::expected<TaskEnd, WorkFailure> {
    if (task.parent == "r") return TaskEnd{task.body_json};
    const auto topic = board.step(task, "plan", [&] { return std::to_string(++asked); });
    BOOST_TEST(take(board.spawn(task, "0", {.title = "search", .body_json = topic.value()})) ==
               "r.0");
    BOOST_TEST(!board.step(task, "plan", [] { return "1"; }).error().retry);
    const auto mail = board.step(
        task, "mail",
        [&]() -> std::expected<std::string, WorkFailure> {
          ++mailed;
          return std::unexpected(WorkFailure{"no answer"});
        },
        StepRuns::kOnce);
    if (!mail.error().may_have_happened) return std::unexpected(mail.error());
    BOOST_TEST(board.charge(task, "0.1").has_value());
    return TaskEnd{};
  };
  BOOST_TEST(name_of(take(board.run_next(work, {.ids = "r"}))) == "failed");
  BOOST_TEST(name_of(take(board.run_next(work, {.ids = "r"}))) == "done");
  BOOST_TEST((asked == 1 && mailed == 1));
  BOOST_TEST((board.run_next(work).error().code == StatusCode::kOverloaded));
  BOOST_TEST(take(board.tree("r")).back().stage == "over_budget");
  BOOST_TEST(board.set_budget("r", "1").has_value());
  take(board.run_next(work));
  BOOST_TEST(take(board.wait_trees({"r"}, 30s)).front().spent == "0.1");
  BOOST_TEST(take(board.tree("r", true)).back().result_json == "1");
}

BOOST_AUTO_TEST_CASE(a_task_from_claim_uses_a_step_name_once) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  take(board.add({.title = "t", .backoff = 0ms, .id = "t"}));
  for (int attempt = 0; attempt < 2; ++attempt) {
    const HeldTask task = take(board.claim());
    BOOST_TEST(board.step(task, "ask", [] { return "1"; }).value() == "1");
    BOOST_TEST(!board.step(task, "ask", [] { return "2"; }).has_value());
    BOOST_TEST(board.fail(task.id, "again").has_value());
  }
}

BOOST_AUTO_TEST_CASE(work_that_was_replaced_writes_only_outside_its_scope) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  TaskBoard board(*ada);
  take(board.add({.title = "t", .id = "t"}));
  const auto writes = [&](const char* key) {
    return ada->commit(WriteGroup().put(key, "late"), 30s).has_value();
  };
  take(board.run_next([&](const HeldTask& task, const std::stop_token&) {
    BOOST_TEST(writes("early"));
    BOOST_TEST(board.give_back("t").has_value());
    take(TaskBoard(*bob).claim());
    BOOST_TEST(!writes("fenced"));
    bool ran = false;
    BOOST_TEST(!board.step(task, "late", [&] { return std::to_string(ran = true); }).has_value());
    BOOST_TEST(!ran);
    bool in_thread = true;
    std::jthread([&] {
      const TaskScope scope(*ada, task);
      in_thread = writes("thread");
    }).join();
    BOOST_TEST(!in_thread);
    const TaskScope unfenced;
    BOOST_TEST(writes("log"));
    return TaskEnd{};
  }));
  BOOST_TEST(writes("after"));
}
