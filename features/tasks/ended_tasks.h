#pragma once

// The done and cancelled tasks that a swarm still keeps, and which of them to delete next.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"

namespace waggle {

class EndedTasks {
 public:
  struct Ended {
    std::string id;
    std::int64_t wall_millis = 0;
    std::size_t bytes = 0;
  };

  // What an "always" task behind a cancelled one still waits for.
  struct Cancelled {
    std::set<std::string> after;
    Instant stopped_at;  // until then, its last attempt may still run
    // `after`, with cancelled tasks replaced by their own, so that a long chain is not walked.
    std::set<std::string> awaited = {};
  };

  // Tasks are deleted in the order in which they were added.
  void add(Ended task);
  // A pinned task is not deleted. Pins are counted, and may be set before the task ends.
  void pin(const std::string& id);
  void unpin(const std::string& id);
  [[nodiscard]] bool is_pinned(const std::string& id) const { return pins_.contains(id); }
  // Removes a task ahead of its turn, if it is kept. REQUIRES: it is not pinned.
  void remove(const std::string& id);
  // While a cancelled task is pinned, so are its dependencies.
  void note_cancelled(const std::string& id, Cancelled task);
  [[nodiscard]] const Cancelled* find_cancelled(const std::string& id) const;

  // Removes and returns up to `most` tasks that ended by `ended_by` or exceed `bytes_max`.
  [[nodiscard]] std::vector<std::string> take_due(std::int64_t ended_by, std::uint64_t bytes_max,
                                                  std::size_t most);
  // Without the tasks that are kept only because they are pinned.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  void push_dependencies(const std::string& id, std::deque<std::string>& ids) const;
  void forget(const std::string& id);

  std::map<std::string, Cancelled> cancelled_;
  std::set<std::pair<std::string, std::string>> edges_;  // from a dependency to a cancelled task
  std::deque<Ended> kept_;                               // oldest first
  std::uint64_t bytes_ = 0;
  std::map<std::string, std::size_t> pins_;
  std::map<std::string, Ended> overdue_;  // were due while pinned
};

}  // namespace waggle
