// Cancelled tasks, withdrawn waits, dead dependencies and start times.

#include <string>
#include <utility>

#include <boost/test/unit_test.hpp>

#include "features/tasks/ended_tasks.h"
#include "features/tasks/limits.h"
#include "protocol/calls/claim_end.h"
#include "tests/coordinator/task_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(task_life_cycle)

constexpr const char* kAlone = R"(,"group":"g","concurrency":1)";
constexpr const char* kOneShot = "~client-1";

// A worker holds "first", which is cancelled; "second" is next in the group.
struct Stopping : TaskBench {
  explicit Stopping(std::string name = "b", const std::string& fields = "")
      : worker(std::move(name)) {
    if (worker == kOneShot) enter(worker, 1, Role::kClient);
    add("first", kAlone + fields);
    add("second", kAlone);
    taken = take(worker, "~task/first");
    BOOST_REQUIRE(cancel("first").changed);
  }
  ClaimResult renew() { return tell(worker, ClaimVerb::kRenew, taken.pattern, taken.token); }

  std::string worker;
  ClaimResult taken;
};

BOOST_AUTO_TEST_CASE(a_worker_is_told_at_once_and_keeps_its_place_until_it_releases_the_claim) {
  for (const char* worker : {"b", kOneShot}) {
    Stopping bench(worker);
    const auto* notice = bench.to<ClaimResult>(worker);
    BOOST_REQUIRE(notice != nullptr);
    BOOST_TEST((!notice->request && notice->token == bench.taken.token));
    BOOST_TEST(to_text(claim_end_cause(notice->text)) == "cancelled");
    BOOST_TEST(!bench.held("~task/first"));
    BOOST_TEST(bench.put(worker, "k", bench.taken.token) == "stale_token");
    BOOST_TEST((bench.take(worker, "~task/first").code == Code::kNotFound));
    BOOST_TEST(!bench.starts("second"));
    const auto released = bench.tell(worker, ClaimVerb::kRelease, "~task/first", bench.taken.token);
    BOOST_TEST((released.code == Code::kCommitted && !bench.exists("~claim/~task/first")));
    BOOST_TEST(bench.starts("second"));
  }
}

BOOST_AUTO_TEST_CASE(only_a_report_under_the_token_frees_the_place) {
  Stopping bench;
  bench.put_json("c", "~task/first", R"({"state":"done"})");
  BOOST_TEST(!bench.starts("second"));
  BOOST_TEST((bench.report("b", bench.taken, R"({"state":"done"})").reason == Reason::kClosed));
  BOOST_TEST(bench.starts("second"));
}

BOOST_AUTO_TEST_CASE(refused_renewals_keep_the_place_which_then_runs_out) {
  Stopping bench;
  for (int i = 0; i < 3; ++i) {
    bench.pass(8'000);
    const ClaimResult refusal = bench.renew();
    BOOST_TEST((refusal.reason == Reason::kStaleToken));
    BOOST_TEST(to_text(claim_end_cause(refusal.text)) == "cancelled");
    BOOST_TEST(!bench.starts("second"));
  }
  bench.pass(ClaimBench::kTtl);
  BOOST_TEST(bench.starts("second"));
}

BOOST_AUTO_TEST_CASE(the_place_does_not_outlast_the_deadline) {
  Stopping bench("b", R"(,"deadline_ms":3000)");
  bench.pass(8'000);
  bench.renew();
  BOOST_TEST(!bench.starts("second"));
  bench.pass(1'200);
  BOOST_TEST(bench.starts("second"));
}

BOOST_AUTO_TEST_CASE(the_place_survives_a_restart_and_ends_when_its_worker_leaves) {
  const Stopping before;
  TaskBench bench(CoreBench::defaults(), before.stored());
  BOOST_TEST(!bench.starts("second"));
  BOOST_TEST(!bench.put_json("a", "~task/x", R"({"title":"t","after":["first"]})").changed);
  bench.receive("b", Bye{bench.sessions.at("b").session});
  bench.close();
  BOOST_TEST(bench.starts("second"));
}

BOOST_AUTO_TEST_CASE(a_clean_up_waits_until_timed_out_work_has_stopped) {
  TaskBench bench;
  bench.add("t", R"(,"deadline_ms":1000,"retries":0)");
  bench.add("next", R"(,"after":["t"])");
  bench.add("tidy", R"(,"after":["next"],"always":true)");
  BOOST_TEST(bench.starts("t"));
  bench.pass(1'200);
  BOOST_TEST((bench.task("t").state == TaskState::kDead));
  BOOST_TEST(!bench.starts("tidy"));
  bench.pass(limits::kTaskStopMillis);
  BOOST_TEST(bench.starts("tidy"));
}

BOOST_AUTO_TEST_CASE(a_retry_waits_until_timed_out_work_has_stopped) {
  for (const bool manual : {false, true}) {
    TaskBench before;
    before.add("t", fmt::format(R"(,"deadline_ms":1000,"retries":{})", manual ? 0 : 1));
    before.take("b", "~task/t");
    before.pass(1'200);
    if (manual) BOOST_TEST(before.put_json("a", "~task/t", R"({"state":"open"})").changed);
    TaskBench restarted(CoreBench::defaults(), before.stored());
    before.now.wall_millis += 60'000;
    for (TaskBench* bench : {&before, &restarted}) {
      bench->pass(limits::kTaskStopMillis - 1'000);
      BOOST_TEST(!bench->starts("t"));
      bench->pass(1'200);
      BOOST_TEST(bench->starts("t"));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_clean_up_waits_for_cancelled_work_across_a_restart) {
  TaskBench before;
  before.add("t");
  before.add("tidy", R"(,"after":["t"],"always":true)");
  const ClaimResult taken = before.take("b", "~task/t");
  BOOST_TEST(before.cancel("t", true).changed);
  TaskBench bench(CoreBench::defaults(), before.stored());
  BOOST_TEST(!bench.starts("tidy"));
  bench.tell("b", ClaimVerb::kRelease, taken.pattern, taken.token);
  const ClaimResult grant = bench.take("c", "~task/tidy");
  BOOST_TEST(dependency_outcomes(grant.task.value().bytes).at("t").state == "cancelled");
}

BOOST_AUTO_TEST_CASE(a_clean_up_waits_for_the_work_at_the_start_of_a_cancelled_chain) {
  for (const bool timed_out : {false, true}) {
    TaskBench before;
    before.add("t", timed_out ? R"(,"deadline_ms":1000)" : "");
    before.add("next", R"(,"after":["t"])");
    before.add("tidy", R"(,"after":["next"],"always":true)");
    const ClaimResult taken = before.take("b", "~task/t");
    before.pass(1'200);
    BOOST_TEST(before.cancel("t", true).changed);
    TaskBench restarted(CoreBench::defaults(), before.stored());
    for (TaskBench* bench : {&before, &restarted}) {
      BOOST_TEST(!bench->starts("tidy"));
      if (timed_out)
        bench->pass(limits::kTaskStopMillis);
      else
        bench->tell("b", ClaimVerb::kRelease, taken.pattern, taken.token);
      BOOST_TEST(bench->starts("tidy"));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_reused_id_does_not_keep_cancelled_tasks_for_ever) {
  EndedTasks ended;
  ended.add({"a", 1});
  ended.note_cancelled("b", {{"a"}, {}});
  ended.add({"b", 2});
  BOOST_TEST(ended.take_due(1, 0, 9).size() == 1U);
  ended.pin("b");
  ended.note_cancelled("a", {{"b"}, {}});
  ended.unpin("b");
  ended.add({"a", 3});
  BOOST_TEST(ended.take_due(3, 0, 9).size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_clean_up_waits_for_the_other_dependencies_of_a_task_that_cannot_run) {
  for (const bool cancelled : {false, true}) {
    CoordinatorOptions options = CoreBench::defaults();
    options.ended_task_bytes = 1;
    TaskBench before(options);
    before.add("broken");
    before.add("slow");
    before.add("join", R"(,"after":["broken","slow"])");
    before.add("next", R"(,"after":["join"])");
    before.add("tidy", R"(,"after":["next"],"always":true)");
    const ClaimResult slow = before.take("b", "~task/slow");
    before.kill("broken");
    if (cancelled) BOOST_TEST(before.cancel("broken", true).changed);
    before.add("late", R"(,"after":["next"],"always":true)");
    TaskBench restarted(options, before.stored());
    for (TaskBench* bench : {&before, &restarted}) {
      BOOST_TEST((!bench->starts("tidy") && !bench->starts("late")));
      BOOST_TEST(bench->report("b", slow, R"({"state":"done"})").changed);
      BOOST_TEST((bench->starts("tidy") && bench->starts("late")));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_running_clean_up_can_finish_after_its_dependency_is_retried) {
  TaskBench bench;
  bench.add("t");
  bench.add("tidy", R"(,"after":["t"],"always":true)");
  bench.kill("t");
  const ClaimResult grant = bench.take("c", "~task/tidy");
  BOOST_TEST(dependency_outcomes(grant.task.value().bytes).at("t").why == "it failed");
  BOOST_TEST(bench.put_json("a", "~task/t", R"({"state":"open"})").changed);
  const ClaimResult again = bench.take("c", "~task/tidy");
  BOOST_TEST(dependency_outcomes(again.task.value().bytes).at("t").state == "open");
  BOOST_TEST(bench.report("c", grant, R"({"state":"done"})").changed);
  bench.complete("t");
}

BOOST_AUTO_TEST_CASE(a_worker_is_told_that_its_deadline_has_passed) {
  TaskBench bench;
  bench.add("t", R"(,"deadline_ms":1000)");
  const ClaimResult taken = bench.take("b", "~task/t");
  bench.pass(1'200);
  BOOST_TEST(to_text(claim_end_cause(bench.told.at("b").text)) == "deadline");
  const ClaimResult refusal = bench.tell("b", ClaimVerb::kRenew, "~task/t", taken.token);
  BOOST_TEST(to_text(claim_end_cause(refusal.text)) == "deadline");
}

BOOST_AUTO_TEST_CASE(a_release_counts_as_an_attempt_only_after_the_deadline) {
  for (const bool overdue : {false, true}) {
    TaskBench before;
    before.add("t", R"(,"deadline_ms":4000)");
    const ClaimResult taken = before.take("b", "~task/t");
    TaskBench bench(CoreBench::defaults(), before.stored());
    if (overdue) bench.now.wall_millis += 4'000;
    const auto released = bench.tell("b", ClaimVerb::kRelease, taken.pattern, taken.token);
    BOOST_TEST((released.code == Code::kCommitted));
    BOOST_TEST(bench.task("t").attempts == (overdue ? 1U : 0U));
  }
}

BOOST_AUTO_TEST_CASE(a_worker_does_not_get_its_timed_out_attempt_back) {
  TaskBench before;
  before.add("t", R"(,"deadline_ms":4000)");
  BOOST_REQUIRE((before.take("b", "~task/t").code == Code::kCommitted));
  TaskBench bench(CoreBench::defaults(), before.stored());
  bench.now.wall_millis += 4'000;
  BOOST_TEST((bench.take("b", "~task/t").code == Code::kNotFound));
  BOOST_TEST(bench.task("t").attempts == 1U);
}

BOOST_AUTO_TEST_CASE(a_task_waits_briefly_for_the_queued_writes_of_a_restarted_worker) {
  for (const bool reports : {false, true}) {
    TaskBench bench;
    bench.add("t");
    ClaimRequest request = CoreBench::takes(bench.sessions.at("b"), "~task/t");
    request.ttl_millis = 3'600'000;
    const ClaimResult taken = bench.ask("b", request);
    Hello hello = CoreBench::hello("b");
    hello.incarnations = {Incarnation(1), Incarnation(2)};
    bench.receive("b", hello);
    bench.close();
    bench.sessions.at("b") = *bench.to<Welcome>("b");
    BOOST_TEST(bench.task("t").attempts == 0U);
    if (reports) BOOST_TEST(bench.report("b", taken, R"({"state":"done"})").changed);
    bench.pass(limits::kQueuedReportMillis + 200);
    BOOST_TEST(bench.task("t").attempts == (reports ? 0U : 1U));
  }
}

BOOST_AUTO_TEST_CASE(a_claim_that_outlives_its_session_is_reported_by_the_next_process) {
  TaskBench before;
  before.add("t");
  ClaimRequest request = CoreBench::takes(before.sessions.at("b"), "~task/t");
  request.outlives_session = true;
  const ClaimResult taken = before.ask("b", request);
  TaskBench bench(CoreBench::defaults(), before.stored());
  bench.enter("b", 2);
  BOOST_TEST(bench.report("b", taken, R"({"state":"done"})").changed);
  BOOST_TEST(bench.task("t").attempts == 0U);
}

BOOST_AUTO_TEST_CASE(a_chain_is_cancelled_as_a_whole_or_not_at_all) {
  TaskBench bench;
  bench.checks = false;
  bench.add("other");
  bench.add("0");
  for (int i = 1; i <= 1'200; ++i)
    bench.add(std::to_string(i), fmt::format(R"(,"after":["{}","other"])", i - 1));
  BOOST_TEST((bench.cancel("0").code == Code::kConflict));
  BOOST_REQUIRE(bench.put_json("b", "~task/foreign", R"({"title":"t","after":["7"]})").changed);
  BOOST_TEST((bench.cancel("0", true).code == Code::kDenied));
  BOOST_TEST(to_text(bench.task("1200").state) == "open");
  BOOST_REQUIRE(bench.write("b", {task_key("foreign"), {}, DeleteOp{}, {}}).changed);
  BOOST_TEST(bench.cancel("0", true).changed);
  for (int i = 0; i <= 1'200; ++i)
    BOOST_TEST_REQUIRE(to_text(bench.task(std::to_string(i)).state) == "cancelled");
  BOOST_TEST(bench.starts("other"));
  bench.core.check_invariants();
}

BOOST_AUTO_TEST_CASE(dependents_are_cancelled_only_on_request_and_within_a_bound) {
  TaskBench bench;
  bench.checks = false;
  bench.add("root");
  for (std::size_t i = 0; i <= limits::kCancelledDependents; ++i)
    bench.add(std::to_string(i), R"(,"after":["root"])");
  const Entry declined{task_key("root"), {}, DeleteOp{}, {{kDependentsMetadata, "false"}}};
  BOOST_TEST((bench.write("a", declined).code == Code::kConflict));
  BOOST_TEST((bench.cancel("root", true).reason == Reason::kTooMany));
  BOOST_TEST(to_text(bench.task("0").state) == "open");
}

BOOST_AUTO_TEST_CASE(a_chain_is_not_cancelled_if_its_clean_ups_would_inherit_too_much) {
  TaskBench bench;
  bench.checks = false;
  bench.add("link0");
  for (int link = 0; link < 4; ++link) {
    std::string after = fmt::format(R"("link{}")", link);
    for (int i = link * 250; i < (link + 1) * 250; ++i) {
      bench.add(std::to_string(i));
      after += fmt::format(R"(,"{}")", i);
    }
    bench.add(fmt::format("link{}", link + 1), fmt::format(R"(,"after":[{}])", after));
  }
  for (int i = 0; i < 1'000; ++i)
    bench.add(fmt::format("tidy{}", i), R"(,"after":["link4"],"always":true)");
  BOOST_TEST((bench.cancel("link0", true).reason == Reason::kTooMany));
  BOOST_TEST(to_text(bench.task("link4").state) == "open");
  for (int i = 1; i < 1'000; ++i) bench.cancel(fmt::format("tidy{}", i));
  BOOST_TEST(bench.cancel("link0", true).changed);
  BOOST_TEST(!bench.starts("tidy0"));
}

BOOST_AUTO_TEST_CASE(a_withdrawn_grant_that_would_outlive_its_session_is_returned) {
  TaskBench bench;
  bench.add("t", R"(,"retries":0)");
  ClaimRequest request = CoreBench::takes(bench.sessions.at("b"), "~task/*");
  request.outlives_session = true;
  bench.withdraw("b", bench.ask("b", request).request.value());
  BOOST_TEST(bench.starts("t"));
}

BOOST_AUTO_TEST_CASE(a_withdrawn_request_leaves_its_queue) {
  TaskBench bench;
  const ClaimResult held = bench.take("a", "k");
  BOOST_TEST(bench.take("b", "k", 60'000, 1).place == 1U);
  BOOST_TEST(bench.take("b", "~task/*", 60'000, 2).place == 1U);
  bench.await("b", 3, {.subject = AwaitSubject::kMessages});
  for (const std::uint64_t request : {1, 2, 3}) bench.withdraw("b", request);
  bench.tell("a", ClaimVerb::kRelease, "k", held.token);
  bench.add("t");
  BOOST_TEST((!bench.held("k") && !bench.held("~task/t")));
  bench.wait(10'000);
  BOOST_TEST(bench.to<QueryResult>("b") == nullptr);
}

BOOST_AUTO_TEST_CASE(a_client_that_goes_away_leaves_the_queue) {
  TaskBench bench;
  for (const char* client : {kOneShot, "~client-2"}) {
    bench.enter(client, 1, Role::kClient);
    BOOST_TEST(bench.take(client, "~task/*", 60'000).place > 0U);
  }
  bench.receive(kOneShot, Bye{bench.sessions.at(kOneShot).session});
  bench.feed(PeerLost{PeerId("~client-2")});
  BOOST_TEST(bench.take("b", "~task/*", 60'000).place == 1U);
}

BOOST_AUTO_TEST_CASE(a_grant_that_crosses_the_withdrawal_of_a_client_is_returned) {
  TaskBench bench;
  bench.enter(kOneShot, 1, Role::kClient);
  bench.add("t", R"(,"retries":0)");
  bench.tell("a", ClaimVerb::kRelease, "k", bench.take("a", "k").token, "half");
  bench.take(kOneShot, "~task/*", 0, 1);
  bench.take(kOneShot, "k", 0, 2);
  bench.withdraw(kOneShot, 1);
  BOOST_TEST((bench.starts("t") && bench.task("t").attempts == 0 && bench.held("k")));
  bench.withdraw(kOneShot, 2);
  BOOST_TEST((!bench.held("k") && bench.checkpoint("k") == "half"));
}

BOOST_AUTO_TEST_CASE(a_wait_ends_when_all_its_tasks_are_behind_dead_ones_at_the_same_time) {
  TaskBench bench;
  for (const std::string chain : {"x", "y"}) {
    bench.add(chain + "0");
    bench.add(chain + "1", fmt::format(R"(,"after":["{}0"])", chain));
    bench.add(chain + "2", fmt::format(R"(,"after":["{0}0","{0}1"])", chain));
  }
  bench.await_tasks({"x2", "y2"});
  bench.kill("x0");
  BOOST_TEST(bench.to<QueryResult>("c") == nullptr);
  bench.put_json("a", "~task/x0", R"({"state":"open"})");
  bench.kill("y0");
  BOOST_TEST(bench.to<QueryResult>("c") == nullptr);
  bench.kill("x0");
  const auto* result = bench.to<QueryResult>("c");
  BOOST_REQUIRE(result != nullptr && result->changes.size() == 2);
  BOOST_TEST(result->changes[0].record->metadata.at("blocked_by") == "x0");
  BOOST_TEST(result->changes[1].record->metadata.at("blocked_by") == "y0");
}

BOOST_AUTO_TEST_CASE(a_start_time_follows_the_wall_clock_both_ways) {
  constexpr std::int64_t kHour = 3'600'000;
  TaskBench bench;
  bench.now.wall_millis += 10 * kHour;
  bench.add("soon", R"(,"delay_ms":2000)");
  bench.add("retried", R"(,"backoff_ms":2000)");
  bench.report("b", bench.take("b", "~task/retried"), R"({"state":"failed"})");
  bench.now.wall_millis -= kHour;
  bench.pass(3'000);
  BOOST_TEST(bench.starts("retried"));
  BOOST_TEST(bench.take("b", "~task/soon", 60'000).place == 1U);
  bench.now.wall_millis += 2 * kHour;
  bench.pass(1'400);
  BOOST_TEST(bench.held("~task/soon").has_value());
}

BOOST_AUTO_TEST_CASE(a_task_names_the_token_of_its_last_report_but_not_of_an_expired_claim) {
  TaskBench bench;
  bench.add("t", R"(,"backoff_ms":0)");
  const ClaimResult first = bench.take("b", "~task/t");
  bench.report("b", first, R"({"state":"failed"})");
  bench.take("b", "~task/t");
  bench.pass(ClaimBench::kTtl + 200);
  BOOST_TEST((bench.task("t").attempts == 2 && bench.task("t").reported_under == first.token));
}

BOOST_AUTO_TEST_CASE(a_chained_request_takes_no_task_before_its_report_is_decided) {
  TaskBench bench;
  bench.add("first");
  bench.add("minor");
  bench.add("urgent", R"(,"after":["first"],"priority":9)");
  const ClaimResult first = bench.take("b", "~task/*");
  ClaimRequest next;
  next.pattern = "~task/*";
  next.ttl_millis = ClaimBench::kTtl;
  next.after = {Incarnation(77), Seq(1)};
  BOOST_TEST((bench.ask("b", next).code == Code::kGap));
  BOOST_TEST(!bench.held("~task/minor").has_value());
  BOOST_REQUIRE(bench.report("b", first, R"({"state":"done"})").changed);
  BOOST_TEST(bench.ask("b", next).pattern == "~task/urgent");
}

BOOST_AUTO_TEST_CASE(only_the_last_failure_keeps_its_output) {
  TaskBench bench;
  bench.add("t", R"(,"backoff_ms":0)");
  for (const char* output : {"one", "two"})
    bench.report("b", bench.take("b", "~task/t"),
                 fmt::format(R"({{"state":"failed","output":"{}"}})", output));
  const std::vector<TaskFailure> failures = bench.task("t").failures;
  BOOST_TEST((failures.at(0).output.empty() && failures.at(1).output == "two"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
