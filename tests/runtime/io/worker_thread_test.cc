#include "runtime/io/worker_thread.h"

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(worker_thread)

class FunctionJob final : public Job {
 public:
  explicit FunctionJob(std::function<void()> function) : function_(std::move(function)) {}
  void run() override { function_(); }

 private:
  std::function<void()> function_;
};

std::vector<JobPtr> finish_all(WorkerThread& worker) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  std::vector<JobPtr> finished;
  while (!worker.idle() && std::chrono::steady_clock::now() < deadline) {
    for (JobPtr& job : worker.take_finished()) finished.push_back(std::move(job));
    std::this_thread::yield();
  }
  return finished;
}

BOOST_AUTO_TEST_CASE(jobs_run_in_order_except_those_that_the_core_has_dropped) {
  std::promise<void> release;
  const std::future<void> released = release.get_future();
  std::string order;
  const JobPtr first = std::make_shared<FunctionJob>([&] {
    released.wait();
    order += "first ";
  });
  const JobPtr last = std::make_shared<FunctionJob>([&] { order += "last"; });
  WorkerThread worker;
  BOOST_TEST(worker.idle());
  worker.start(first);
  worker.start(std::make_shared<FunctionJob>([&] { order += "dropped "; }));
  worker.start(last);
  BOOST_TEST(!worker.idle());
  BOOST_TEST(!worker.has_work());
  release.set_value();
  BOOST_TEST((finish_all(worker) == std::vector{first, last}));
  BOOST_TEST(order == "first last");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
