#include "cli/process/watchdog.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstring>

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/process/output.h"

namespace waggle::cli {
namespace {

constexpr Watchdog::Deadline kDismissed = Watchdog::Deadline::min();
constexpr int kTargetPollMillis = 20;

// Reads deadlines from standard input. Returns false if one passes or the parent dies.
bool wait_for_dismissal(Watchdog::Deadline deadline) {
  while (deadline != kDismissed) {
    const std::int64_t left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now())
            .count();
    pollfd input{STDIN_FILENO, POLLIN, 0};
    const int ready = poll(&input, 1, static_cast<int>(std::clamp<std::int64_t>(left, 0, INT_MAX)));
    if (ready == 0 && left <= 0) return false;
    if (ready > 0 && read(STDIN_FILENO, &deadline, sizeof deadline) <= 0) return false;
  }
  return true;
}

// Runs after fork() in a threaded program, so it may make only async-signal-safe calls.
[[noreturn]] void run_watchdog(int channel, ProcessTree& target, Watchdog::Deadline deadline) {
  (void)setpgid(0, 0);  // signals for the parent's job must not reach the watchdog
  (void)dup2(channel, STDIN_FILENO);
  closefrom(STDIN_FILENO + 1);
  if (wait_for_dismissal(deadline)) _exit(0);

  (void)send(STDIN_FILENO, "!", 1, MSG_NOSIGNAL);
  target.exclude(getpid());
  target.signal(SIGTERM);
  const auto kill_at = std::chrono::steady_clock::now() + kStopGrace;
  while (std::chrono::steady_clock::now() < kill_at + kStopGrace) {
    (void)poll(nullptr, 0, kTargetPollMillis);
    if (!target.signal(std::chrono::steady_clock::now() < kill_at ? 0 : SIGKILL)) break;
  }
  _exit(0);
}

}  // namespace

Watchdog::Watchdog(ProcessTree& target, Deadline deadline) {
  int ends[2] = {-1, -1};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0) process_ = fork();
  if (process_ == 0) run_watchdog(ends[1], target, deadline);
  if (process_ < 0)
    say(
        fmt::format("WARNING: cannot start the watchdog: {}; the command will keep running if this "
                    "process is killed",
                    std::strerror(errno)));
  target.exclude(process_);
  socket_ = ends[0];
  if (ends[1] >= 0) close(ends[1]);
}

Watchdog::~Watchdog() {
  set_deadline(kDismissed);
  if (socket_ >= 0) close(socket_);
  if (process_ > 0) (void)waitpid(process_, nullptr, 0);
}

void Watchdog::set_deadline(Deadline deadline) const {
  (void)send(socket_, &deadline, sizeof deadline, MSG_NOSIGNAL | MSG_DONTWAIT);
}

bool Watchdog::fired() const {
  char notice = 0;
  return recv(socket_, &notice, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
}

}  // namespace waggle::cli
