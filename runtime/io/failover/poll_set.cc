#include "runtime/io/failover/poll_set.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <utility>

#include <sys/epoll.h>
#include <unistd.h>

#include "base/check.h"
#include "runtime/io/system_clock.h"

namespace waggle {

PollSet::PollSet(std::vector<PollSource*> sources)
    : sources_(std::move(sources)), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
  WAGGLE_CHECK(epoll_ >= 0, std::strerror(errno));
  for (PollSource* source : sources_) source->attach(this);
}

PollSet::~PollSet() {
  for (PollSource* source : sources_) source->attach(nullptr);
  ::close(epoll_);
}

void PollSet::wait(Instant deadline) {
  constexpr Millis kMaxSleep{60'000};
  for (PollSource* source : sources_)
    deadline = source->has_work() ? Instant{} : std::min(deadline, source->next_retry());
  const Millis sleep = std::clamp(deadline - monotonic_now(), Millis{}, kMaxSleep);
  epoll_event events[64];
  const int count = epoll_wait(epoll_, events, std::ssize(events), static_cast<int>(sleep.count));
  for (int at = 0; at < count; ++at)
    for (PollSource* source : sources_) source->spoke(events[at].data.fd);
}

// Edge-triggered, as the sources expect: a WakeFd stays readable forever.
void PollSet::watch(int fd) {
  epoll_event event{EPOLLIN | EPOLLET, {.fd = fd}};
  WAGGLE_CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0, std::strerror(errno));
}

void PollSet::forget(int fd) {
  epoll_ctl(epoll_, EPOLL_CTL_DEL, fd, nullptr);
}

}  // namespace waggle
