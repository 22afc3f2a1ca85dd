#include "io/failover/poll_set.h"

#include <algorithm>

#include "io/system_clock.h"

namespace waggle {

void PollSet::wait(Instant deadline) {
  constexpr Millis kMaxSleep{60'000};
  Millis sleep;
  if (!source_.has_work()) sleep = std::min(deadline, source_.next_retry()) - monotonic_now();
  sleep = std::clamp(sleep, Millis{}, kMaxSleep);
  if (::poll(fds_.data(), fds_.size(), static_cast<int>(sleep.count)) <= 0) return;
  for (const pollfd& entry : fds_)
    if (entry.revents != 0) source_.spoke(entry.fd);
}

void PollSet::watch(int fd) {
  fds_.push_back({fd, POLLIN, 0});
}

void PollSet::forget(int fd) {
  std::erase_if(fds_, [fd](const pollfd& entry) { return entry.fd == fd; });
}

}  // namespace waggle
