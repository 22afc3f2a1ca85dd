// Compares the scheduler with a model that finds each due time by counting seconds.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/prng.h"
#include "coordinator/schedules/scheduler.h"
#include "tests/tier.h"

namespace waggle::schedule_model_test {
namespace {

// All times are seconds of one day.
struct Settings {
  std::int64_t period = 0;
  bool cron = false;  // due at the multiples of `period`, instead of after each
  bool overlap = false;
  bool round = false;  // a round instead of a task; only with `cron`

  static Settings draw(Prng& random) {
    const bool cron = random.chance(1, 3);
    const auto period = static_cast<std::int64_t>(1 + random.below(cron ? 5 : 9));
    const bool round = cron && random.chance(1, 3);
    return {period * (cron ? 60 : 20), cron, !round && random.chance(2, 3), round};
  }

  [[nodiscard]] std::shared_ptr<const Schedule> schedule() const {
    return std::make_shared<const Schedule>(
        Schedule{RoundOptions(),
                 "job",
                 SwarmId("s"),
                 {Key("*")},
                 cron ? 0 : period * 1'000,
                 cron ? fmt::format("*/{} * * * *", period / 60) : "",
                 "UTC",
                 round ? "" : R"({"title":"t"})",
                 overlap});
  }
};

struct Model {
  Settings settings;
  std::int64_t served = 0;  // all that a restart keeps
  std::vector<std::int64_t> waiting = {};
  bool dropped = false;
  bool paused = false;
  std::uint64_t runs = 0;

  [[nodiscard]] std::int64_t next() const {
    const std::int64_t last = std::max(served, waiting.empty() ? 0 : waiting.back());
    std::int64_t time = last + 1;
    while ((settings.cron ? time : time - last) % settings.period != 0) ++time;
    return time;
  }

  void reach(std::int64_t wall) {
    while (next() <= wall) waiting.push_back(next());
    for (; !settings.overlap && waiting.size() > 1; dropped = true) waiting.erase(waiting.begin());
  }

  void serve_first() {
    served = std::max(served, waiting.front());
    waiting.erase(waiting.begin());
    dropped = false;
  }

  void skip_waiting() {
    while (!waiting.empty()) serve_first();
  }

  void change(const Settings& to, std::int64_t wall) {
    if (paused) skip_waiting();
    if (to.period != settings.period || to.cron != settings.cron || to.round != settings.round)
      served = std::max(served, to.cron ? wall : wall - to.period);
    settings = to;
    reach(wall);
  }
};

class Run {
 public:
  explicit Run(std::uint64_t seed) : random_(seed) { add(); }

  void step() {
    const std::uint64_t action = random_.below(10);
    if (action < 4) model_.reach(wall_);
    switch (action) {
      case 0:
        model_.change(Settings::draw(random_), wall_);
        record_.schedule = model_.settings.schedule();
        return apply();
      case 1:
      case 2:
        if (model_.paused) model_.skip_waiting();
        record_.paused = model_.paused = !model_.paused;
        return apply();
      case 3:
        return random_.chance(1, 5) ? add() : run_by_hand();
      case 4:
        return restart();
      case 5:  // only the wall clock moves, back or forward
        return pass(0, static_cast<std::int64_t>(random_.below(600)) - 300);
      default:
        const auto seconds = static_cast<std::int64_t>(random_.below(150));
        return pass(seconds, seconds);
    }
  }

  // Does what the coordinator does at the end of a group.
  void check() {
    if (model_.settings.round)
      check_round();
    else
      check_task();
    for (const StoredSchedule& progress : scheduler_.take_added_changes(now_, millis()))
      stored_ = progress;
    const ScheduleInfo info = scheduler_.status(now_, millis()).at(0);
    BOOST_REQUIRE_EQUAL(info.runs, model_.runs);
    if (is_due()) return;
    Model shown = model_;
    shown.reach(wall_);
    BOOST_REQUIRE_EQUAL(info.next_wall_millis, shown.next() * 1'000);
  }

 private:
  [[nodiscard]] std::int64_t millis() const { return wall_ * 1'000; }
  [[nodiscard]] bool is_due() const { return !model_.paused && !model_.waiting.empty(); }

  void apply() { scheduler_.apply(SwarmId("s"), {{"job", record_}}, now_, millis()); }

  void add() {
    scheduler_.apply(SwarmId("s"), {}, now_, millis());
    model_ = {Settings::draw(random_), wall_};
    record_ = {model_.settings.schedule()};
    refused_ = false;
    apply();
  }

  void run_by_hand() {
    record_.request = record_.request.next();
    apply();
    if (model_.settings.round)
      scheduler_.finish(scheduler_.start_due(now_, millis()).at(0), {}, now_, millis());
    count_run(false);
  }

  void restart() {
    scheduler_ = Scheduler({});
    record_.progress = stored_;
    model_.waiting.clear();
    model_.dropped = false;
    now_ = {};
    wall_ += static_cast<std::int64_t>(random_.below(400));
    model_.reach(wall_);
    apply();
  }

  void pass(std::int64_t seconds, std::int64_t wall_seconds) {
    now_ = now_ + Millis{seconds * 1'000};
    wall_ += wall_seconds;
    // A paused schedule reads the clock only at a command or a jump.
    if (!model_.paused || seconds != wall_seconds) model_.reach(wall_);
  }

  // The retry of a refused task is not another run.
  void count_run(bool refused) {
    if (model_.settings.round || !refused_) ++model_.runs;
    refused_ = refused;
  }

  void check_round() {
    const std::vector<std::size_t> started = scheduler_.start_due(now_, millis());
    BOOST_REQUIRE_EQUAL(started.size(), is_due() ? 1U : 0U);
    if (started.empty()) return;
    scheduler_.finish(started[0], {}, now_, millis());
    model_.skip_waiting();
    count_run(false);
  }

  void check_task() {
    const std::vector<Scheduler::DueTask> due = scheduler_.due_tasks(now_, millis());
    BOOST_REQUIRE_EQUAL(due.size(), is_due() ? 1U : 0U);
    if (due.empty()) return;
    const std::int64_t time = model_.waiting.front();
    BOOST_REQUIRE_EQUAL(due[0].id, fmt::format("job-19700101T{:02}{:02}{:02}.000Z", time / 3'600,
                                               time / 60 % 60, time % 60));
    BOOST_REQUIRE_EQUAL(due[0].follows_gap, model_.dropped);
    const bool refused = random_.chance(1, 3);
    scheduler_.finish_task(due[0].index, refused ? kTaskRefused : kTaskAdded, {}, now_, millis());
    count_run(refused);
    if (refused)
      pass(1, 1);
    else
      model_.serve_first();
    BOOST_REQUIRE(scheduler_.start_due(now_, millis()).empty());
  }

  Prng random_;
  Instant now_ = {};
  std::int64_t wall_ = 20'000;
  Model model_;
  bool refused_ = false;  // the last task was
  ScheduleRecord record_;
  std::optional<StoredSchedule> stored_;
  Scheduler scheduler_{{}};
};

}  // namespace

BOOST_AUTO_TEST_CASE(random_changes_of_a_schedule_give_the_due_times_of_the_model) {
  for (std::uint64_t n = 0; n < tier::schedules(300); ++n) {
    Run run(tier::first_seed() + n);
    for (int step = 0; step < 60; ++step) {
      BOOST_TEST_CONTEXT("seed " << tier::first_seed() + n << ", step " << step) {
        run.check();
        run.step();
      }
    }
  }
}

}  // namespace waggle::schedule_model_test
