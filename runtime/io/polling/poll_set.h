#pragma once

// Waits for a few PollSources, on a thread that runs no Loop.

#include <algorithm>
#include <utility>
#include <vector>

#include "runtime/io/polling/epoll.h"
#include "runtime/io/polling/poll_source.h"

namespace waggle {

class PollSet final : FdWatch {
 public:
  // Borrows the sources.
  explicit PollSet(std::vector<PollSource*> sources) : sources_(std::move(sources)) {
    for (PollSource* source : sources_) source->attach(this);
  }
  explicit PollSet(PollSource& source) : PollSet(std::vector{&source}) {}
  ~PollSet() override {
    for (PollSource* source : sources_) source->attach(nullptr);
  }

  void watch(int fd) override { epoll_.add(fd); }
  void forget(int fd) override { epoll_.remove(fd); }

  // Returns when a source or a watched descriptor may have work, and at `deadline` at the latest.
  void wait(Instant deadline) {
    for (PollSource* source : sources_)
      deadline = source->has_work() ? Instant{} : std::min(deadline, source->next_retry());
    epoll_.wait(deadline, [this](int fd, std::uint64_t) {
      for (PollSource* source : sources_) source->spoke(fd);
    });
  }

 private:
  std::vector<PollSource*> sources_;
  Epoll epoll_;
};

}  // namespace waggle
