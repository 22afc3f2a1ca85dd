#pragma once

// Runs each job after a random delay in virtual time, so jobs can finish in any order.

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "runtime/io/host.h"
#include "tests/sim/timeline.h"

namespace waggle::sim {

class SimWorker final : public Worker {
 public:
  // `woken` is called when a job is due.
  SimWorker(Timeline& timeline, Prng& random, std::int64_t longest_millis,
            std::function<void()> woken)
      : timeline_(timeline),
        random_(random),
        longest_millis_(longest_millis),
        woken_(std::move(woken)) {}

  void start(JobPtr job) override {
    const std::int64_t due = timeline_.now() + random_.between(0, longest_millis_);
    jobs_.emplace(due, std::move(job));
    timeline_.at(due, woken_);
  }
  [[nodiscard]] std::vector<JobPtr> take_finished() override {
    std::vector<JobPtr> finished;
    while (!jobs_.empty() && jobs_.begin()->first <= timeline_.now()) {
      finished.push_back(std::move(jobs_.extract(jobs_.begin()).mapped()));
      finished.back()->run();
    }
    return finished;
  }
  [[nodiscard]] bool idle() override { return jobs_.empty(); }

 private:
  Timeline& timeline_;
  Prng& random_;
  const std::int64_t longest_millis_;
  std::function<void()> woken_;
  std::multimap<std::int64_t, JobPtr> jobs_;  // by when they are due
};

}  // namespace waggle::sim
