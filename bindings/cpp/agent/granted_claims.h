#pragma once

// The claims that an agent holds, as its deliveries show them. Guards share a claim through this
// table, and a closing agent finds in it what to give back and what to report. Thread-safe.

#include <chrono>
#include <map>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "protocol/calls/claims.h"
#include "protocol/event.h"

namespace waggle {

// A release that leaves the claim's checkpoint as it is.
[[nodiscard]] ClaimCommand release_command(const std::string& pattern, FenceToken token);

class GrantedClaims {
 public:
  // These may run the application's stop callbacks, so the caller must hold no lock.
  void note(const Delivery& delivery);
  // Returns the patterns that were held.
  std::set<std::string> end_all();

  // A report on a task ends its claim without a delivery.
  void forget(const std::string& pattern);
  // Returns releases for the tasks that were fetched ahead and not started.
  [[nodiscard]] std::vector<ClaimCommand> take_prefetched();

  // The result identifies the grant. It is already stopped if the claim has ended.
  [[nodiscard]] std::stop_token add_guard(const std::string& pattern, FenceToken token);
  // Returns true if the caller must now release the claim.
  [[nodiscard]] bool remove_guard(const std::string& pattern, const std::stop_token& grant);

 private:
  using Clock = std::chrono::steady_clock;
  struct Grant {
    FenceToken token;
    std::size_t takes = 0;
    // The entry then outlasts a loss, because writes are denied until the last guard releases it.
    bool guarded = false;
    std::stop_source ended{};
  };
  struct Prefetched {
    std::string pattern;
    Clock::time_point returned_by;  // the agent core has given it back by then
  };

  void add(const std::string& pattern, FenceToken token, const std::vector<PrefetchedTask>& ahead);
  // Token 0 matches any grant.
  void end(const std::string& pattern, FenceToken token, bool lost);

  Mutex mutex_;
  std::map<std::string, Grant> grants_ WAGGLE_GUARDED_BY(mutex_);
  std::map<FenceToken, Prefetched> prefetched_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
