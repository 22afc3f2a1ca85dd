#include "runtime/agent/handler_pool.h"

#include <atomic>
#include <future>
#include <memory>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

constexpr std::chrono::seconds kPoolTestWait{60};

// Its calls hang until it is opened.
struct HangingCalls {
  struct Counts {
    std::atomic<int> started{0};
    std::atomic<int> completed{0};
  };

  HandlerPool::Call call(std::size_t bytes = 0) {
    return {[gate = opened, shared = counts](const std::stop_token&) {
              ++shared->started;
              gate.wait();
              return [shared] { ++shared->completed; };
            },
            bytes};
  }
  [[nodiscard]] bool wait_for_starts(int count) const {
    const auto deadline = HandlerPool::Clock::now() + kPoolTestWait;
    while (counts->started < count && HandlerPool::Clock::now() < deadline)
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    return counts->started == count;
  }

  std::promise<void> open;
  std::shared_future<void> opened = open.get_future().share();
  std::shared_ptr<Counts> counts = std::make_shared<Counts>();
};

BOOST_AUTO_TEST_CASE(consecutive_calls_share_one_thread) {
  HandlerPool pool({});
  std::vector<std::thread::id> threads;
  for (int i = 0; i < 2; ++i) {
    pool.add({[&](const std::stop_token&) {
      threads.push_back(std::this_thread::get_id());
      return HandlerPool::Completion();
    }});
    BOOST_REQUIRE(pool.wait_until_idle(kPoolTestWait));
  }
  BOOST_REQUIRE(threads.size() == 2U);
  BOOST_TEST((threads[0] == threads[1]));
}

BOOST_AUTO_TEST_CASE(calls_pass_hung_ones_until_all_threads_are_taken) {
  HandlerPool pool({.running = 2});
  HangingCalls calls;
  const auto begin = HandlerPool::Clock::now();
  for (int i = 0; i < 3; ++i) pool.add(calls.call());
  BOOST_REQUIRE(calls.wait_for_starts(2));
  BOOST_TEST((HandlerPool::Clock::now() - begin >= kHandlerPatience));
  BOOST_TEST(!pool.wait_until_idle(2 * kHandlerPatience));
  BOOST_TEST(calls.counts->started == 2);
  calls.open.set_value();
  BOOST_REQUIRE(pool.wait_until_idle(kPoolTestWait));
  BOOST_TEST(calls.counts->completed == 3);
}

BOOST_AUTO_TEST_CASE(waiting_calls_are_bounded_in_bytes_and_age) {
  HandlerPool pool({.running = 1, .waiting_bytes = 10});
  HangingCalls calls;
  pool.add(calls.call());
  BOOST_REQUIRE(calls.wait_for_starts(1));
  BOOST_TEST(pool.add(calls.call(6)) == 0U);
  BOOST_TEST(pool.add(calls.call(6)) == 1U);
  HandlerPool::Call late = calls.call();
  late.deadline = HandlerPool::Clock::now();
  pool.add(late);
  calls.open.set_value();
  BOOST_REQUIRE(pool.wait_until_idle(kPoolTestWait));
  BOOST_TEST(calls.counts->started == 2);
}

BOOST_AUTO_TEST_CASE(a_call_that_outlasts_the_stop_is_not_completed) {
  HandlerPool pool({});
  HangingCalls calls;
  pool.add(calls.call());
  BOOST_REQUIRE(calls.wait_for_starts(1));
  pool.stop();
  calls.open.set_value();
  BOOST_REQUIRE(pool.wait_until_idle(kPoolTestWait));
  BOOST_TEST(calls.counts->completed == 0);
}

}  // namespace
}  // namespace waggle
