#pragma once

// An epoll set. It is edge-triggered, as PollSources expect: a WakeFd stays readable forever.

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>

#include <sys/epoll.h>
#include <unistd.h>

#include "base/check.h"
#include "runtime/io/system_clock.h"

namespace waggle {

class Epoll {
 public:
  Epoll() { WAGGLE_CHECK(fd_ >= 0, std::strerror(errno)); }
  ~Epoll() { ::close(fd_); }
  Epoll(const Epoll&) = delete;
  Epoll& operator=(const Epoll&) = delete;

  void add(int fd, std::uint64_t owner = 0) const {
    epoll_event event{EPOLLIN | EPOLLET, {.u64 = owner << 32 | static_cast<std::uint32_t>(fd)}};
    WAGGLE_CHECK(epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event) == 0, std::strerror(errno));
  }
  void remove(int fd) const { epoll_ctl(fd_, EPOLL_CTL_DEL, fd, nullptr); }

  // Calls on_ready(fd, owner) for each descriptor that became readable. May return early.
  void wait(Instant deadline, const auto& on_ready) const {
    const Millis sleep = std::clamp(deadline - monotonic_now(), Millis{}, Millis{60'000});
    epoll_event events[256];
    const int count = epoll_wait(fd_, events, std::ssize(events), static_cast<int>(sleep.count));
    WAGGLE_CHECK(count >= 0 || errno == EINTR, std::strerror(errno));
    for (int at = 0; at < count; ++at)
      on_ready(static_cast<int>(events[at].data.u64 & UINT32_MAX), events[at].data.u64 >> 32);
  }

 private:
  const int fd_ = epoll_create1(EPOLL_CLOEXEC);
};

}  // namespace waggle
