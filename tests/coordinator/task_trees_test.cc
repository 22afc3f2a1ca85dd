// Trees of tasks: spawning, joins, cancellation, budgets, fairness, steps, fences and retention.

#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/tasks/limits.h"
#include "tests/coordinator/task_bench.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(task_trees)

struct TreeBench : TaskBench {
  using TaskBench::TaskBench;

  ClaimResult start(const std::string& id) {
    ClaimResult taken = take("b", key(id));
    BOOST_REQUIRE_MESSAGE(taken.code == Code::kCommitted, id << ": " << taken.text);
    return taken;
  }
  // Writes as a part of the attempt.
  Outcome work(const ClaimResult& attempt, const std::string& name, const std::string& json) {
    Mutation mutation = CoreBench::put(++seqs["b"], "k", {}, sessions.at("b"), head());
    mutation.entries = {{Key(name), {}, PutOp{ContentType::kJson, json}, {}}};
    mutation.attempt = {std::string(task_id_of(attempt.pattern)), attempt.token};
    return submit("b", sessions.at("b"), {std::move(mutation)}, seqs["b"] - 1).back().outcome;
  }
  Outcome spawn(const ClaimResult& parent, const std::string& name, const std::string& more = "") {
    const std::string_view id = task_id_of(parent.pattern);
    return work(parent, key(child_id(id, name)),
                fmt::format(R"({{"parent":"{}","title":"t"{}}})", id, more));
  }
  Outcome charge(const ClaimResult& attempt, const std::string& amount) {
    return work(attempt, attempt.pattern,
                fmt::format(R"({{"amount":{},"state":"charge"}})", amount));
  }
  Outcome step(const ClaimResult& attempt, const std::string& fields) {
    return work(attempt, attempt.pattern,
                fmt::format(R"({{"name":"s",{}"state":"step"}})", fields));
  }
  Outcome set_budget(const std::string& id, const std::string& amount) {
    return put_json("a", key(id), fmt::format(R"({{"amount":{},"state":"budget"}})", amount));
  }
  void done(const ClaimResult& attempt) {
    BOOST_REQUIRE(report("b", attempt, R"({"state":"done"})").changed);
  }
  void fail(const ClaimResult& attempt) {
    BOOST_REQUIRE(report("b", attempt, R"({"state":"failed","retry_after_ms":0})").changed);
  }
  // Adds a task that is done, with the children "0", "1" and so on.
  void grow(const std::string& id, std::size_t children, const std::string& fields = "") {
    add(id, fields);
    const ClaimResult root = start(id);
    for (std::size_t n = 0; n < children; ++n)
      BOOST_REQUIRE(spawn(root, std::to_string(n)).changed);
    done(root);
  }
  std::string next() { return std::string(task_id_of(take("b", "~task/*").pattern)); }
};

// Runs the check on the coordinator, and on one that has restarted from its store.
void with_restart(TreeBench& bench, const auto& check,
                  const CoordinatorOptions& options = CoreBench::defaults()) {
  TreeBench restarted(options, bench.stored());
  check(bench);
  check(restarted);
}

BOOST_FIXTURE_TEST_CASE(a_retry_gets_the_same_child_and_one_attempt_cannot_reuse_a_name,
                        TreeBench) {
  add("r", R"(,"priority":5,"fair":"acme")");
  const ClaimResult first = start("r");
  BOOST_TEST(spawn(first, "x", R"(,"body":1)").changed);
  BOOST_TEST((spawn(first, "x", R"(,"body":1)").code == Code::kCommitted));
  BOOST_TEST((spawn(first, "x", R"(,"body":2)").code == Code::kConflict));
  fail(first);
  BOOST_TEST((spawn(first, "late").reason == Reason::kStaleToken));
  const Outcome again = spawn(start("r"), "x", R"(,"body":2)");
  BOOST_TEST((again.code == Code::kCommitted && !again.changed));
  BOOST_TEST((task("r.x").body == Json(1) && task("r.x").priority == 5));
  BOOST_TEST(task("r.x").fair == "acme");
  BOOST_TEST((put_json("a", key("r.y"), R"({"parent":"r","title":"t"})").code == Code::kRejected));
}

BOOST_AUTO_TEST_CASE(different_children_have_different_valid_ids) {
  BOOST_TEST(child_id("a", "b.c") != child_id("a.b", "c"));
  const std::string longest(limits::kIdBytes, 'p');
  BOOST_TEST(child_id(longest, "1") != child_id(longest, "2"));
  for (const char* name : {"1", "what is a bee?", "a/b"})
    BOOST_TEST(check_task_id(child_id(longest, name)).has_value());
}

BOOST_FIXTURE_TEST_CASE(a_join_waits_for_descendants_that_come_later, TreeBench) {
  add("r");
  add("report", R"(,"after_tree":["r"])");
  add("tidy", R"(,"after_tree":["r"],"always":true)");
  const ClaimResult root = start("r");
  BOOST_TEST(spawn(root, "0").changed);
  done(root);
  const ClaimResult child = start("r.0");
  BOOST_TEST(spawn(child, "0").changed);
  done(child);
  with_restart(*this, [](TreeBench& bench) {
    BOOST_TEST((!bench.starts("report") && !bench.starts("tidy")));
    bench.kill("r.0.0");
    BOOST_TEST(!bench.starts("report"));
    const ClaimResult tidy = bench.start("tidy");
    BOOST_TEST(dependency_outcomes(tidy.task.value().bytes).at("r").state == "blocked");
    BOOST_TEST(bench.put_json("a", key("r.0.0"), R"({"state":"open"})").changed);
    bench.complete("r.0.0");
    BOOST_TEST(bench.starts("report"));
  });
}

BOOST_FIXTURE_TEST_CASE(a_child_that_would_wait_for_itself_is_refused, TreeBench) {
  add("r");
  add("report", R"(,"after_tree":["r"])");
  add("publish", R"(,"after":["report"])");
  const ClaimResult root = start("r");
  for (const char* fields : {R"(,"after_tree":["r"])", R"(,"after":["publish"])"})
    BOOST_TEST((spawn(root, "x", fields).code == Code::kRejected));
  BOOST_TEST(spawn(root, "x", R"(,"after":["r"])").changed);
  BOOST_TEST(spawn(root, "y", R"(,"after_tree":["r.x"])").changed);
}

BOOST_FIXTURE_TEST_CASE(a_tree_has_a_limited_depth, TreeBench) {
  std::string id = "r";
  add(id);
  for (std::size_t depth = 0; depth < limits::kTreeDepth; ++depth, id = child_id(id, "x")) {
    const ClaimResult parent = start(id);
    BOOST_REQUIRE(spawn(parent, "x").changed);
    done(parent);
  }
  BOOST_TEST((spawn(start(id), "x").code == Code::kRejected));
}

BOOST_FIXTURE_TEST_CASE(the_creator_cancels_all_descendants_and_what_waits_for_them, TreeBench) {
  grow("r", 3);
  add("report", R"(,"after_tree":["r"])");
  add("tidy", R"(,"after_tree":["r"],"always":true)");
  kill("r.0");
  const ClaimResult running = start("r.1");
  BOOST_TEST(spawn(running, "0", R"(,"after":["r.1"])").changed);
  BOOST_TEST((write("c", {task_key("r"), {}, DeleteOp{}, {}}).code == Code::kDenied));
  BOOST_TEST(cancel("r").changed);
  with_restart(*this, [&](TreeBench& bench) {
    for (const char* id : {"r.0", "r.1", "r.2", "r.1.0", "report"})
      BOOST_TEST((bench.task(id).state == TaskState::kCancelled), id);
    BOOST_TEST((bench.put_json("a", key("late"), R"({"title":"t","after_tree":["r"]})").code ==
                Code::kRejected));
    BOOST_TEST(!bench.starts("tidy"));
  });
  BOOST_TEST((spawn(running, "1").reason == Reason::kClosed));
  BOOST_TEST(work(running, "cleaned", "1").changed);
  BOOST_TEST(charge(running, "0.5").changed);
  BOOST_TEST((report("b", running, R"({"state":"done"})").reason == Reason::kClosed));
  BOOST_TEST(dependency_outcomes(start("tidy").task.value().bytes).at("r").state == "cancelled");
}

BOOST_FIXTURE_TEST_CASE(a_cancelled_branch_lets_the_rest_of_its_tree_end, TreeBench) {
  grow("r", 2);
  add("report", R"(,"after_tree":["r"])");
  add("other", R"(,"after":["r.0"])");
  BOOST_TEST((cancel("r.0").code == Code::kConflict));
  BOOST_TEST(cancel("r.0", true).changed);
  complete("r.1");
  BOOST_TEST(starts("report"));
}

BOOST_FIXTURE_TEST_CASE(nothing_starts_while_a_large_tree_is_cancelled_in_slices, TreeBench) {
  grow("r", limits::kCancelledPerSlice + 20);
  BOOST_TEST(cancel("r").changed);
  BOOST_TEST((task("r.0").state == TaskState::kOpen));
  with_restart(*this, [](TreeBench& bench) {
    BOOST_TEST((bench.take("b", "~task/*").code == Code::kNotFound));
    bench.pass(100);
    BOOST_TEST((bench.task("r.0").state == TaskState::kCancelled));
  });
}

BOOST_FIXTURE_TEST_CASE(a_used_budget_starts_nothing_until_it_is_raised, TreeBench) {
  grow("r", 3, R"(,"budget":0.3)");
  const ClaimResult first = start("r.0");
  const ClaimResult second = start("r.1");
  BOOST_TEST(charge(first, "0.1").changed);
  fail(first);
  BOOST_TEST(charge(first, "0.2").changed);
  BOOST_TEST((charge(first, "-1").code == Code::kRejected));
  BOOST_TEST(spawn(second, "0").changed);
  done(second);
  with_restart(*this, [](TreeBench& bench) {
    BOOST_TEST(bench.take("b", "~task/*").held_back);
    BOOST_TEST(
        (bench.put_json("b", key("r"), R"({"amount":9,"state":"budget"})").code == Code::kDenied));
    BOOST_TEST(bench.set_budget("r", "0.30000000001").changed);
    BOOST_TEST((bench.starts("r.0") && bench.starts("r.1.0")));
  });
}

BOOST_FIXTURE_TEST_CASE(a_numbered_charge_counts_once, TreeBench) {
  add("r");
  const ClaimResult attempt = start("r");
  const std::string numbered = R"({"amount":2,"number":1,"state":"charge"})";
  BOOST_TEST(work(attempt, attempt.pattern, numbered).changed);
  with_restart(*this, [&](TreeBench& bench) {
    BOOST_TEST(!bench.work(attempt, attempt.pattern, numbered).changed);
    BOOST_TEST(bench.task("r").cost == Amount(2));
  });
}

BOOST_FIXTURE_TEST_CASE(trees_and_customers_take_turns_below_priorities, TreeBench) {
  grow("big", 9);
  grow("small", 2);
  for (const char* id : {"a1", "a2", "a3"}) add(id, R"(,"fair":"acme")");
  add("urgent", R"(,"fair":"acme","priority":1)");
  std::string order;
  for (int i = 0; i < 9; ++i) order += next() + ' ';
  BOOST_TEST(order == "urgent big.0 small.0 a1 big.1 small.1 a2 big.2 a3 ");
}

BOOST_FIXTURE_TEST_CASE(new_tasks_do_not_starve_a_tree_that_has_started, TreeBench) {
  grow("r", 2);
  complete("r.0");
  add("newer");
  BOOST_TEST(next() == "r.1");
}

BOOST_FIXTURE_TEST_CASE(a_step_reaches_the_next_attempt_and_begins_only_once, TreeBench) {
  add("r");
  const ClaimResult first = start("r");
  BOOST_TEST(step(first, R"("started":"one",)").changed);
  BOOST_TEST((step(first, R"("started":"one",)").code == Code::kCommitted));
  fail(first);
  const ClaimResult second = start("r");
  BOOST_TEST((step(first, R"("result":1,)").reason == Reason::kStaleToken));
  BOOST_TEST((step(second, R"("started":"two",)").code == Code::kConflict));
  BOOST_TEST(step(second, R"("result":2,)").changed);
  BOOST_TEST((step(second, R"("result":3,)").code == Code::kConflict));
  fail(second);
  with_restart(*this, [](TreeBench& bench) {
    const ClaimResult third = bench.start("r");
    BOOST_TEST(member_text(third.task.value().bytes, "steps") == R"({"s":{"result":2}})");
  });
}

BOOST_FIXTURE_TEST_CASE(steps_that_outgrow_a_task_are_refused_and_it_can_still_end, TreeBench) {
  add("r");
  const ClaimResult attempt = start("r");
  const std::string large(limits::kTaskBytes - 100, 'x');
  std::vector<Reason> reasons;
  for (int n = 0; n < 4; ++n)
    reasons.push_back(work(attempt, attempt.pattern,
                           fmt::format(R"({{"name":"{}","result":"{}","state":"step"}})", n, large))
                          .reason);
  BOOST_TEST((reasons[2] == Reason::kNone && reasons[3] == Reason::kTooLarge));
  BOOST_TEST(
      report("b", attempt, fmt::format(R"({{"state":"done","result":"{}"}})", large)).changed);
}

BOOST_FIXTURE_TEST_CASE(an_attempt_writes_until_it_is_lost_or_replaced, TreeBench) {
  add("r", R"(,"backoff_ms":0)");
  const ClaimResult failed = start("r");
  fail(failed);
  BOOST_TEST(work(failed, "k", "1").changed);
  const ClaimResult lost = start("r");
  BOOST_TEST((work(failed, "k", "2").reason == Reason::kStaleToken));
  pass(lost.ttl_millis + 1'000);
  with_restart(*this, [&](TreeBench& bench) {
    for (const ClaimResult& attempt : {failed, lost}) {
      BOOST_TEST((bench.work(attempt, "k", "3").reason == Reason::kStaleToken));
      BOOST_TEST(
          (bench.work(attempt, key("next"), R"({"title":"t"})").reason == Reason::kStaleToken));
    }
  });
  const ClaimResult third = start("r");
  done(third);
  BOOST_TEST((work(third, "k", "4").changed && !work(lost, "k", "5").changed));
}

BOOST_FIXTURE_TEST_CASE(a_refused_final_report_ends_its_attempt_and_says_how, TreeBench) {
  const auto final_report = [this](const ClaimResult& attempt, const std::string& json) {
    const Entry entry{
        Key(attempt.pattern), {}, PutOp{ContentType::kJson, json}, {{kFinalMetadata, "true"}}};
    return to_text(write("b", entry, attempt.token).attempt_end);
  };
  add("r", R"(,"backoff_ms":0)");
  const ClaimResult first = start("r");
  BOOST_TEST(
      final_report(first, R"({"state":"done","writes":[{"key":"k","value":1,"if_version":1}]})") ==
      "failed");
  BOOST_TEST((task("r").attempts == 1U && task("r").state == TaskState::kOpen));
  const ClaimResult second = start("r");
  BOOST_TEST(final_report(second, R"({"state":"done"})").empty());
  BOOST_TEST(final_report(second, R"({"state":"failed"})") == "done");
  BOOST_TEST(final_report(first, R"({"state":"done"})") == "failed");
}

BOOST_AUTO_TEST_CASE(a_tree_is_kept_until_it_has_ended_and_its_total_outlasts_its_children) {
  CoordinatorOptions options = CoreBench::defaults();
  options.ended_task_bytes = 1;
  TreeBench bench(options);
  bench.grow("r", 3);
  const ClaimResult first = bench.start("r.0");
  BOOST_TEST(bench.charge(first, "0.25").changed);
  bench.done(first);
  BOOST_TEST(bench.report("b", bench.start("r.1"), R"({"state":"done","result":1})").changed);
  const auto check = [](TreeBench& one) {
    one.pass(15'000);
    BOOST_TEST((one.exists("~task/r") && one.exists("~task/r.0")));
    one.complete("r.2");
    one.pass(5'000);
    BOOST_TEST((!one.exists("~task/r.0") && one.exists("~task/r.1")));
    BOOST_TEST(
        (one.task("r").deleted_tasks == 2U && to_text(one.task("r").deleted_cost) == "0.25"));
  };
  with_restart(bench, check, options);
}

BOOST_AUTO_TEST_CASE(results_are_kept_for_their_time_after_the_end_of_the_tree) {
  CoordinatorOptions options = CoreBench::defaults();
  options.ended_task_millis = 20'000;
  TreeBench bench(options);
  bench.grow("r", 2);
  bench.complete("r.0");
  bench.pass(30'000);
  bench.complete("r.1");
  TreeBench restarted(options, bench.stored());
  restarted.pass(30'000);  // its clock starts where the other's did
  for (TreeBench* one : {&bench, &restarted}) {
    one->pass(15'000);
    BOOST_TEST(one->exists("~task/r.0"));
    one->pass(15'000);
    BOOST_TEST((!one->exists("~task/r.0") && !one->exists("~task/r")));
  }
}

BOOST_AUTO_TEST_CASE(a_full_swarm_starts_no_new_tree_but_finishes_the_started_ones) {
  CoordinatorOptions options = CoreBench::defaults();
  options.state_bytes_max = 100'000;
  TreeBench bench(options);
  bench.add("new", R"(,"priority":-1)");
  bench.grow("r", 2);
  bench.add("report", R"(,"after_tree":["r"])");
  bench.add("crashed");
  const ClaimResult crashed = bench.start("crashed");
  BOOST_REQUIRE(bench.spawn(crashed, "0").changed);
  bench.fail(crashed);
  const ClaimResult filler = bench.start("r.0");
  const std::string large = '"' + std::string(200'000, 'x') + '"';
  for (int n = 0; n < 12; ++n) BOOST_REQUIRE(bench.work(filler, std::to_string(n), large).changed);
  BOOST_TEST((bench.take("c", "~task/new").code == Code::kUnavailable));
  BOOST_TEST(bench.spawn(filler, "0").changed);
  const std::string step =
      R"({"name":"s","result":")" + std::string(1'000, 'x') + R"(","state":"step"})";
  BOOST_TEST((bench.put_json("a", TreeBench::key("new"), step).reason == Reason::kStateFull));
  --bench.seqs["a"];
  BOOST_TEST(bench.work(filler, filler.pattern, step).changed);
  bench.done(filler);
  with_restart(
      bench,
      [](TreeBench& one) {
        for (const char* id : {"crashed", "r.1", "r.0.0", "report"}) one.done(one.start(id));
      },
      options);
}

BOOST_FIXTURE_TEST_CASE(a_wait_for_the_name_of_a_join_is_refused, TreeBench) {
  BOOST_REQUIRE(put_json("a", "~task/group/*", std::string(kPauseReport)).changed);
  await_tasks({"group/*"});
  BOOST_TEST((to<QueryResult>("c") != nullptr && to<QueryResult>("c")->code == Code::kRejected));
}

BOOST_AUTO_TEST_CASE(a_schedule_adds_no_task_until_the_previous_tree_has_ended) {
  CoordinatorOptions options = CoreBench::defaults();
  options.schedules = {
      {RoundOptions(), "poll", SwarmId("s"), {}, 1'000, "", "UTC", R"({"title":"t"})", false}};
  TreeBench bench(options);
  const auto outcome_after_a_second = [&] {
    bench.pass(1'000);
    bench.close();
    return bench.core.gauges().schedules.at(0).last_outcome;
  };
  BOOST_TEST(outcome_after_a_second() == "added");
  const ClaimResult root = bench.take("b", "~task/*");
  BOOST_REQUIRE(bench.spawn(root, "https://example.org").changed);
  bench.done(root);
  BOOST_TEST(outcome_after_a_second() == "skipped");
  bench.done(bench.take("b", "~task/*"));
  BOOST_TEST(outcome_after_a_second() == "added");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
