#pragma once

// Waits for a few PollSources, on a thread that runs no Loop.

#include <vector>

#include "runtime/io/polling/poll_source.h"

namespace waggle {

class PollSet final : FdWatch {
 public:
  // Borrows the sources.
  explicit PollSet(std::vector<PollSource*> sources);
  explicit PollSet(PollSource& source) : PollSet(std::vector{&source}) {}
  ~PollSet() override;
  PollSet(const PollSet&) = delete;
  PollSet& operator=(const PollSet&) = delete;

  // Returns when a source may have work, and at `deadline` at the latest.
  void wait(Instant deadline);

 private:
  void watch(int fd) override;
  void forget(int fd) override;

  std::vector<PollSource*> sources_;
  const int epoll_;
};

}  // namespace waggle
