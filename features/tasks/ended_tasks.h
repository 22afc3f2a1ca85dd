#pragma once

// The done and cancelled tasks that a swarm still keeps, and which of them to delete next.

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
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
    bool unread = false;  // it has a result that nobody has read, and is deleted only by its age
  };

  // What an "always" task behind a cancelled one still waits for.
  struct Cancelled {
    std::set<std::string> after;
    Instant stopped_at;  // until then, its last attempt may still run
    // `after`, with cancelled tasks replaced by their own, so that a long chain is not walked.
    std::set<std::string> awaited = {};
  };

  // The task that ended first is deleted first.
  void add(Ended task);
  // The task's result has been sent to a reader.
  void note_read(const std::string& id, std::int64_t wall_millis);
  // A kept task counts as having ended no earlier than this.
  void postpone(const std::string& id, std::int64_t wall_millis);
  // The results that were sent by that time have arrived, and can be deleted early.
  void confirm_reads(std::int64_t sent_by);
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
  // Without unread results, and the tasks that are kept only because they are pinned.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  using ByTime = std::multimap<std::int64_t, Ended>;

  // The first three are sorted by the end, and kSent by the time of note_read().
  enum List : std::uint8_t {
    kKept,
    kUnread,
    kOverdue,  // were due while pinned
    kSent,
  };
  struct Place {
    List list;
    ByTime::iterator at;
  };

  void put(List list, std::int64_t wall_millis, Ended task);
  // REQUIRES: it is kept.
  Ended take(const std::string& id);
  [[nodiscard]] bool is_in(List list, const std::string& id) const;
  void push_dependencies(const std::string& id, std::deque<std::string>& ids) const;
  void forget(const std::string& id);

  std::map<std::string, Cancelled> cancelled_;
  std::set<std::pair<std::string, std::string>> edges_;  // from a dependency to a cancelled task
  std::array<ByTime, 4> lists_;
  std::unordered_map<std::string, Place> places_;
  std::uint64_t bytes_ = 0;  // of kKept
  std::map<std::string, std::size_t> pins_;
};

}  // namespace waggle
