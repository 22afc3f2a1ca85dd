#pragma once

// The ready tasks, in the order in which they are handed out: by priority, then by the turn of
// their share, and then by age. A share is a tree or a customer. Its turn comes sooner the fewer of
// its tasks run, and the longer ago its last one started. A share that has started none, and a task
// that is in no share, count from when they were added.
//
// Choosing a task is logarithmic in the number of groups and shares. A share's turn changes at a
// cost of one update for each kind of its ready tasks. So a share with many kinds becomes "wide":
// it orders its open lanes itself, without its turn, and each choice looks at all wide shares.

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "features/tasks/ready_tasks.h"

namespace waggle {

class ReadyIndex {
  struct Share;

 public:
  using Place = ReadyTasks::Place;
  // What decides whether a worker may take a task.
  struct Kind {
    std::string group;
    std::set<std::string> needs{};
    bool in_tree = false;
    friend auto operator<=>(const Kind&, const Kind&) = default;
    [[nodiscard]] bool suits(const std::set<std::string>& can) const {
      return std::ranges::includes(can, needs);
    }
  };
  struct Turn {
    std::size_t running = 0;
    Revision since;           // the newest task at its last start
    std::uint64_t start = 0;  // orders the starts while no task is added
    friend auto operator<=>(const Turn&, const Turn&) = default;
  };
  struct Rank {
    std::int64_t priority_downwards = 0;
    Turn turn;
    Revision added;
    friend auto operator<=>(const Rank&, const Rank&) = default;
  };
  // The tasks of one kind and one share.
  struct Lane {
    ReadyTasks tasks;
    const Kind* kind = nullptr;
    Share* share = nullptr;  // or null
    std::optional<std::multimap<Rank, Lane*>::iterator> listed;
    std::optional<std::map<Place, Lane*>::iterator> listed_in_share;
  };
  // The tasks of one kind. Each lane is listed under the rank of its first task, and so is a queue.
  // The lanes of wide shares come last.
  struct Queue {
    const Kind* kind = nullptr;
    std::map<std::string, Lane> lanes;  // by share
    std::multimap<Rank, Lane*> by_rank;
    std::optional<std::multimap<Rank, Queue*>::iterator> listed;
  };

  ReadyIndex() = default;
  // Its parts point to each other.
  ReadyIndex(ReadyIndex&&) = default;
  ReadyIndex& operator=(ReadyIndex&&) = default;

  // These count a share's unfinished and running tasks. The empty name stands for no share.
  void join(const std::string& share, Revision added);
  void leave(const std::string& share);
  void note_start(const std::string& share);
  void note_stop(const std::string& share);

  // REQUIRES: the task has joined its share.
  void insert(const Kind& kind, const std::string& share, const Place& place);
  void erase(const Kind& kind, const std::string& share, const Place& place);
  [[nodiscard]] bool contains(const Kind& kind, const std::string& share, const Place& place) const;
  [[nodiscard]] std::size_t size() const { return size_; }
  // best() skips the tasks of a group that is not open.
  void set_open(const std::string& group, bool open);

  // The first task whose id matches, or null.
  [[nodiscard]] const Place* best(std::string_view glob, const std::set<std::string>& can,
                                  bool only_trees = false);
  // Some task whose id matches, or null.
  [[nodiscard]] static const Place* first_match(Queue& queue, std::string_view glob);
  [[nodiscard]] std::map<Kind, Queue>& queues() { return queues_; }

 private:
  struct Share {
    Turn turn;
    std::size_t tasks = 0;
    std::map<Lane*, Queue*> lanes;
    bool wide = false;
    std::map<Place, Lane*> open_lanes;  // by their first tasks, if it is wide
  };
  struct Match {
    const Place* place = nullptr;
    Rank rank;
    [[nodiscard]] bool precedes(const Rank& other) const {
      return place != nullptr && rank <= other;
    }
  };

  [[nodiscard]] static Rank rank_of(const Lane& lane, const Place& place);
  static void improve(Match& best, Lane& lane, std::string_view glob);
  static void improve(Match& best, Queue& queue, std::string_view glob);
  void list_lanes(Share& share);
  void list_in_share(Lane& lane);
  void list(Lane& lane, Queue& queue);
  void list(Queue& queue);

  std::map<Kind, Queue> queues_;      // none is empty
  std::multimap<Rank, Queue*> open_;  // those whose group is open
  std::set<std::string> closed_groups_;
  std::map<std::string, Share> shares_;
  std::set<Share*> wide_shares_;
  std::size_t size_ = 0;
  Revision newest_;
  std::uint64_t starts_ = 0;
};

}  // namespace waggle
