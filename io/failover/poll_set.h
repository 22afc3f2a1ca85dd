#pragma once

// Waits for a single PollSource, on a thread that runs no Loop.

#include <vector>

#include <poll.h>

#include "io/poll_source.h"

namespace waggle {

class PollSet final : FdWatch {
 public:
  explicit PollSet(PollSource& source) : source_(source) { source_.attach(this); }
  ~PollSet() override { source_.attach(nullptr); }
  PollSet(const PollSet&) = delete;
  PollSet& operator=(const PollSet&) = delete;

  // Returns when the source may have work, and at `deadline` at the latest.
  void wait(Instant deadline);

 private:
  void watch(int fd) override;
  void forget(int fd) override;

  PollSource& source_;
  std::vector<pollfd> fds_;
};

}  // namespace waggle
