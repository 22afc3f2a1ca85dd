#pragma once

// The tasks that were granted to this agent ahead of time, and that no caller has taken yet.
//
// A task enters with the record of its claim, so it is returned in time even if the grant is lost.
// It can be taken once the grant has arrived too.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "protocol/messages/claims.h"

namespace waggle {

class PrefetchedTasks {
 public:
  struct Task {
    PrefetchedTask grant;  // without a document until it can be taken
    std::int64_t ttl_millis = 0;
    Revision since;
    Instant return_at;
    Instant requested_at{};
    ClaimRequest request{};
    SwarmMark swarm{};
  };

  // How many tasks to ask for, so that all of them start well before they must be returned.
  [[nodiscard]] std::uint32_t window() const { return window_; }
  void note_work(Millis duration);

  void add(const std::string& pattern, FenceToken token, std::int64_t ttl_millis, Revision since,
           Instant now);
  void add_grants(const ClaimRequest& request, const ClaimResult& result, Instant requested_at);
  // The matching tasks are to be returned instead of taken.
  void invalidate(std::string_view pattern);
  void erase(const std::string& pattern);

  // Removes the first task that was granted with the same options.
  [[nodiscard]] std::optional<Task> take(const ClaimRequest& request, Instant now);
  // Removes the tasks that must be returned.
  [[nodiscard]] std::vector<Task> take_due(Instant now);
  [[nodiscard]] Instant next_wake() const;

 private:
  std::vector<Task> tasks_;  // by token, which is the order of the queue
  std::uint32_t window_ = 1;
};

}  // namespace waggle
