#pragma once

// The requests of an agent that wait for their last answer. `Caller` holds what a front end needs
// to pass the answer on. Not thread-safe.

#include <cstddef>
#include <map>
#include <utility>

#include "base/ids.h"

namespace waggle::cli {

template <typename Caller>
class OpenRequests {
 public:
  // Only mark() changes the flags, because the table counts them.
  struct Open : Caller {
    explicit Open(Caller caller) : Caller(std::move(caller)) {}
    bool is_write = false;
    bool unqueued = false;  // the thread that runs it has not acknowledged it yet
  };

  Open& add(RequestId id, Caller&& caller) {
    return open_.try_emplace(open_.end(), id, std::move(caller))->second;
  }
  void mark(Open& request, bool is_write, bool unqueued) {
    writes_ = writes_ - std::exchange(request.is_write, is_write) + is_write;
    unqueued_ = unqueued_ - std::exchange(request.unqueued, unqueued) + unqueued;
  }
  // Removes a request. Returns an empty Caller if it is not open.
  Caller take(RequestId id) {
    auto node = open_.extract(id);
    if (!node) return Caller();
    mark(node.mapped(), false, false);
    return std::move(node.mapped());
  }

  [[nodiscard]] Open* find(RequestId id) {
    const auto found = open_.find(id);
    return found != open_.end() ? &found->second : nullptr;
  }
  [[nodiscard]] Open& at(RequestId id) { return open_.at(id); }
  [[nodiscard]] const Open& at(RequestId id) const { return open_.at(id); }
  [[nodiscard]] bool contains(RequestId id) const { return open_.contains(id); }
  [[nodiscard]] bool empty() const { return open_.empty(); }
  [[nodiscard]] auto begin() const { return open_.begin(); }
  [[nodiscard]] auto end() const { return open_.end(); }
  [[nodiscard]] std::size_t writes() const { return writes_; }
  [[nodiscard]] std::size_t unqueued() const { return unqueued_; }

 private:
  std::map<RequestId, Open> open_;
  std::size_t writes_ = 0;
  std::size_t unqueued_ = 0;
};

}  // namespace waggle::cli
