#include "runtime/io/failover/poll_set.h"

#include <algorithm>
#include <utility>

#include "runtime/io/system_clock.h"

namespace waggle {

PollSet::PollSet(std::vector<PollSource*> sources) : sources_(std::move(sources)) {
  for (PollSource* source : sources_) source->attach(this);
}

PollSet::~PollSet() {
  for (PollSource* source : sources_) source->attach(nullptr);
}

void PollSet::wait(Instant deadline) {
  constexpr Millis kMaxSleep{60'000};
  for (PollSource* source : sources_)
    deadline = source->has_work() ? Instant{} : std::min(deadline, source->next_retry());
  const Millis sleep = std::clamp(deadline - monotonic_now(), Millis{}, kMaxSleep);
  if (::poll(fds_.data(), fds_.size(), static_cast<int>(sleep.count)) <= 0) return;
  for (const pollfd& entry : fds_)
    if (entry.revents != 0)
      for (PollSource* source : sources_) source->spoke(entry.fd);
}

void PollSet::watch(int fd) {
  fds_.push_back({fd, POLLIN, 0});
}

void PollSet::forget(int fd) {
  std::erase_if(fds_, [fd](const pollfd& entry) { return entry.fd == fd; });
}

}  // namespace waggle
