// Which task is next, and for whom.

#include "features/tasks/task_queue.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/prng.h"
#include "tests/tier.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(task_queue)

using Names = std::set<std::string>;

struct Queue : TaskQueue {
  void put(const std::string& id, std::int32_t priority = 0, Names needs = {}, Names after = {},
           std::int64_t not_before = 0) {
    add({id, std::move(needs), priority, Revision(++added), std::move(after)}, Instant{not_before});
    check_invariants();
  }
  // The next one, which is held from now on; "-": none.
  std::string take(const Names& can = {}, std::int64_t now = 0, const std::string& ids = "*") {
    const auto id = next(std::string(kTaskKeys) + ids, can, Instant{now});
    if (id) hold(*id);
    check_invariants();
    return id.value_or("-");
  }
  std::uint64_t added = 0;
};

WaitingClaim waiting(std::uint64_t who, Names can = {}, std::int64_t heard = 0) {
  WaitingClaim one;
  one.wanted.pattern = "~task/*";
  one.wanted.holder = {AgentId("a"), Incarnation(who)};
  one.session = SessionId(who);
  one.request = RequestId(who);
  one.until = Instant{100'000};
  one.heard = Instant{heard};
  one.can = std::move(can);
  return one;
}

BOOST_AUTO_TEST_CASE(the_highest_priority_is_first_then_the_oldest) {
  Queue queue;
  queue.put("late");
  queue.put("low", -5);
  queue.put("high", 7);
  queue.put("later");
  BOOST_TEST(queue.take() == "high");
  BOOST_TEST(queue.take() == "late");
  BOOST_TEST(queue.take() == "later");
  BOOST_TEST(queue.take() == "low");
  BOOST_TEST(queue.take() == "-");
}

BOOST_AUTO_TEST_CASE(a_task_goes_to_who_has_what_it_needs) {
  Queue queue;
  queue.put("paint", 9, {"brush", "ladder"});
  queue.put("sweep");
  BOOST_TEST(queue.take({"brush"}) == "sweep");
  BOOST_TEST(queue.take({"brush"}) == "-");
  BOOST_TEST(queue.take({"brush", "ladder", "van"}) == "paint");
}

BOOST_AUTO_TEST_CASE(ids_may_be_named_by_a_pattern) {
  Queue queue;
  queue.put("build-1");
  queue.put("test-1");
  BOOST_TEST(queue.take({}, 0, "test-*") == "test-1");
  BOOST_TEST(queue.take({}, 0, "test-*") == "-");
  BOOST_TEST(queue.take({}, 0, "build-1") == "build-1");
}

BOOST_AUTO_TEST_CASE(what_comes_after_others_waits_until_they_are_done) {
  Queue queue;
  queue.put("walls");
  queue.put("floor");
  queue.put("roof", 9, {}, {"walls", "floor", "done-long-ago"});
  queue.put("flag", 9, {}, {"roof"});
  BOOST_TEST((queue.slots().at("roof").waits_for == Names{"floor", "walls"}));
  BOOST_TEST((queue.slots().at("walls").waited_for_by == Names{"roof"}));
  BOOST_TEST(queue.take() == "walls");
  queue.finish("walls", true);
  BOOST_TEST(queue.take() == "floor");
  BOOST_TEST(queue.take() == "-");
  queue.give_back("floor", Instant{0});
  BOOST_TEST(queue.take() == "floor");
  queue.finish("floor", true);
  BOOST_TEST(queue.take() == "roof");
  queue.finish("flag", false);  // cancelled, and nothing comes after it
  queue.finish("roof", true);
  BOOST_TEST(queue.size() == 0u);
  queue.check_invariants();
}

BOOST_AUTO_TEST_CASE(shares_take_turns_however_many_groups_they_use) {
  struct Share {
    std::size_t running = 0;
    std::size_t last_start = 0;
  };
  for (const std::uint64_t groups : {3U, 200U}) {
    Prng random(groups);
    Queue queue;
    std::vector<QueuedTask> waiting;
    std::vector<QueuedTask> running;
    std::map<std::string, Share> shares;
    for (std::uint64_t n = 0; n < 600; ++n) {
      waiting.push_back({.id = std::to_string(n),
                         .needs = {},
                         .priority = n >= 3 && random.below(4) == 0 ? 1 : 0,
                         .added = Revision(n + 1),
                         .after = {},
                         .group = std::to_string(random.below(groups)),
                         .concurrency = 1,
                         .share = std::to_string(n % 3)});
      queue.add(waiting.back(), Instant{0});
      shares[waiting.back().share].last_start = n % 3;
    }
    const auto rank = [&](const QueuedTask& task) {
      const Share& share = shares[task.share];
      return std::tuple(std::ranges::contains(running, task.group, &QueuedTask::group),
                        -task.priority, share.running, share.last_start, task.added);
    };
    for (std::size_t turn = 3; !waiting.empty(); ++turn) {
      const auto first = std::ranges::min_element(waiting, {}, rank);
      if (running.size() > random.below(40) || std::get<0>(rank(*first))) {
        const auto ended = running.begin() + static_cast<int>(random.below(running.size()));
        queue.finish(ended->id, true);
        --shares[ended->share].running;
        running.erase(ended);
        continue;
      }
      BOOST_REQUIRE_EQUAL(queue.take(), first->id);
      shares[first->share] = {shares[first->share].running + 1, turn};
      running.push_back(*first);
      waiting.erase(first);
    }
  }
}

BOOST_AUTO_TEST_CASE(what_was_given_back_for_a_time_waits_for_it) {
  Queue queue;
  queue.put("a");
  BOOST_TEST(queue.take() == "a");
  queue.give_back("a", Instant{500});
  BOOST_TEST((queue.next_wake() == Instant::never()));  // nobody waits for it
  BOOST_TEST(queue.take({}, 499) == "-");
  (void)queue.line().wait(waiting(1));
  BOOST_TEST((queue.next_wake() == Instant{500}));
  BOOST_TEST((!queue.next_in_line(Instant{499})));
  // Also where nobody can be served then, its time is over: else the clock would stand there.
  Queue late;
  late.put("a");
  BOOST_TEST(late.take() == "a");
  late.give_back("a", Instant{500});
  (void)late.line().wait(waiting(1));
  late.promote(Instant{500});
  BOOST_TEST((late.next_wake() > Instant{500}));
  const auto served = queue.next_in_line(Instant{500});
  BOOST_REQUIRE(served.has_value());
  BOOST_TEST(served->second == "a");
}

BOOST_AUTO_TEST_CASE(who_waits_is_served_in_order_each_with_what_it_can_do) {
  Queue queue;
  (void)queue.line().wait(waiting(1, {"x"}));
  (void)queue.line().wait(waiting(2));
  (void)queue.line().wait(waiting(3, {"x"}));
  queue.put("plain");
  auto served = queue.next_in_line(Instant{0});
  BOOST_REQUIRE(served.has_value());
  BOOST_TEST((served->first.request == RequestId(1) && served->second == "plain"));
  queue.hold("plain");
  queue.put("special", 0, {"x"});
  served = queue.next_in_line(Instant{0});
  BOOST_REQUIRE(served.has_value());
  BOOST_TEST((served->first.request == RequestId(3)));  // the second can't do it
  queue.hold("special");
  // Who is silent for some seconds is passed over.
  queue.put("more");
  BOOST_TEST((!queue.next_in_line(Instant{5'000})));
  // Heard again, it asks for a task before it waits on.
  BOOST_TEST(queue.take({}, 5'000) == "more");
}

// Against a line in which everybody is asked about every task.
BOOST_AUTO_TEST_CASE(who_waits_gets_what_asking_all_of_them_says) {
  Prng random(5);
  Queue queue;
  std::vector<WaitingClaim> line;
  std::vector<std::string> running;
  std::int64_t now = 1;
  std::uint64_t number = 0;
  std::size_t served = 0;
  std::size_t silent = 0;
  const auto some_names = [&] {
    return Names{std::string(1, "xyz"[random.below(3)]), std::string(1, "xyz"[random.below(3)])};
  };
  const auto serve = [&] {
    while (true) {
      const auto task_for = [&](const WaitingClaim& one) {
        const bool heard = now - one.heard.millis <= 4'000;
        if (!heard) ++silent;
        return heard ? queue.next(one.wanted.pattern, one.can, Instant{now}) : std::nullopt;
      };
      const bool any =
          std::ranges::any_of(line, [&](const auto& one) { return task_for(one).has_value(); });
      const auto next = queue.next_in_line(Instant{now});
      BOOST_TEST_REQUIRE(next.has_value() == any);
      if (!next) return;
      const std::string& id = next->second;
      const auto turn =
          std::ranges::find_if(line, [&](const auto& one) { return task_for(one) == id; });
      BOOST_TEST_REQUIRE((turn != line.end() && turn->request == next->first.request));
      line.erase(turn);
      queue.hold(id);
      running.push_back(id);
      ++served;
    }
  };
  for (std::uint64_t step = 0; step < tier::pick(3'000, 10'000); ++step) {
    now += static_cast<std::int64_t>(random.below(1'000));
    if (!running.empty() && random.chance(1, 3)) {
      queue.finish(running.front(), true);
      running.erase(running.begin());
    } else if (random.chance(1, 3)) {
      queue.add({fmt::format("{}{}", "ab"[random.below(2)], ++number),
                 some_names(),
                 static_cast<std::int32_t>(random.below(3)),
                 Revision(number),
                 {},
                 random.chance(1, 2) ? "group" : "",
                 1},
                Instant{random.chance(1, 3) ? now + 500 : 0});
    } else {
      // Who asks, for the first time or again, gets what is ready, or waits.
      WaitingClaim one = waiting(++number, some_names());
      one.wanted.pattern = fmt::format("~task/{}*", "ab"[random.below(2)]);
      const bool again = line.size() > 5;
      if (again) one = line[random.below(line.size())];
      one.heard = Instant{now};
      one.until = Instant::never();
      const auto same = [&](const WaitingClaim& other) { return other.request == one.request; };
      if (const auto id = queue.next(one.wanted.pattern, one.can, Instant{now})) {
        queue.hold(*id);
        running.push_back(*id);
        queue.line().stop_waiting(one.wanted.holder, one.request);
        std::erase_if(line, same);
      } else {
        (void)queue.line().wait(one);
        if (again) std::ranges::find_if(line, same)->heard = one.heard;
        if (!again) line.push_back(one);
      }
    }
    serve();
    queue.check_invariants();
  }
  BOOST_TEST((served > 50u && silent > 500u), served << " " << silent);
}

// With every one of them asked about every task each time this would take minutes.
BOOST_AUTO_TEST_CASE(a_long_line_is_asked_only_about_new_tasks) {
  Queue queue;
  for (std::size_t i = 0; i < 20'000; ++i) {
    WaitingClaim one = waiting(i + 1);
    one.wanted.pattern = fmt::format("~task/*{}", i);
    BOOST_TEST_REQUIRE(queue.line().wait(one).has_value());
  }
  for (std::size_t i = 0; i < 3'000; ++i) {
    queue.add({fmt::format("t{}x", i), {}, 0, Revision(i + 1), {}}, Instant{0});
    BOOST_TEST_REQUIRE(!queue.next_in_line(Instant{0}).has_value());
  }
  queue.put("t7");
  BOOST_TEST(queue.next_in_line(Instant{0})->second == "t7");
}

BOOST_AUTO_TEST_CASE(workers_that_came_while_no_task_could_be_assigned_are_served_in_order) {
  constexpr std::uint64_t kWorkers = 20'000;
  Queue queue;
  for (std::uint64_t i = 1; i <= kWorkers; ++i)
    queue.add({fmt::format("t{}", i), {}, 0, Revision(i), {}}, Instant{0});
  for (std::uint64_t i = 1; i <= kWorkers; ++i)
    (void)queue.line().wait(waiting(i, {fmt::format("host{}", i)}), kWaitRepeatInterval, true);
  for (std::uint64_t i = 1; i <= kWorkers; ++i) {
    const auto next = queue.next_in_line(Instant{0});
    BOOST_TEST_REQUIRE((next && next->first.request == RequestId(i)));
    queue.hold(next->second);
  }
  BOOST_TEST((queue.line().demands() == 0u && queue.next_wake() == Instant::never()));
}

BOOST_AUTO_TEST_CASE(the_line_is_bounded_in_bytes) {
  Names can;
  for (int i = 0; i < 16; ++i) can.insert(fmt::format("{:010000}", i));
  WaitingWorkers line;
  std::uint64_t who = 1;
  while (who < 1'000 && line.wait(waiting(who, can))) ++who;
  BOOST_TEST(who < 1'000u);
  line.stop_waiting(waiting(1).wanted.holder);
  BOOST_TEST(line.wait(waiting(who, can)).has_value());
}

// Against a list that is searched whole.
BOOST_AUTO_TEST_CASE(it_chooses_as_a_search_of_all_does) {
  struct Known {
    QueuedTask task;
    bool held = false;
    std::int64_t not_before = 0;
  };
  Prng random(11);
  Queue queue;
  std::map<std::string, Known> known;
  const auto some_names = [&] {
    Names names;
    for (const char* name : {"x", "y", "z"})
      if (random.chance(1, 3)) names.insert(name);
    return names;
  };
  std::size_t taken = 0;
  for (std::int64_t now = 1; now < 4'000; ++now) {
    const std::string id = "t" + std::to_string(random.below(30));
    const auto found = known.find(id);
    if (found == known.end()) {
      Known one;
      Names after;
      for (const auto& [other, ignored] : known)
        if (random.chance(1, 20)) after.insert(other);
      one.not_before = random.chance(1, 3) ? now + random.between(1, 50) : 0;
      queue.put(id, static_cast<std::int32_t>(random.between(-1, 1)), some_names(), after,
                one.not_before);
      one.task = {id, {}, 0, Revision(queue.added), after};
      known.emplace(id, one);
    } else if (found->second.held && random.chance(1, 2)) {
      queue.finish(id, true);
      for (auto& [other, one] : known) one.task.after.erase(id);
      known.erase(found);
    } else if (found->second.held) {
      found->second.held = false;
      found->second.not_before = random.chance(1, 2) ? now + random.between(1, 50) : 0;
      queue.give_back(id, Instant{found->second.not_before});
    } else {
      const std::string got = queue.take({"x", "y", "z"}, now);
      const bool any = std::ranges::any_of(known, [&](const auto& entry) {
        const Known& one = entry.second;
        return !one.held && one.not_before <= now && one.task.after.empty();
      });
      BOOST_TEST_REQUIRE((got != "-") == any);
      if (got == "-") continue;
      Known& one = known.at(got);
      BOOST_TEST_REQUIRE((!one.held && one.not_before <= now && one.task.after.empty()));
      one.held = true;
      ++taken;
    }
    queue.check_invariants();
  }
  BOOST_TEST(taken > 200u);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
