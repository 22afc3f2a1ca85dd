#include "cli/process/signals.h"

#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <cstring>

#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"

namespace waggle::cli {

bool Signals::ignores(int signal) {
  struct sigaction action{};
  return sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

Signals::Signals(Quit quit, IgnoredHangup hangup) {
  sigset_t wanted;
  sigemptyset(&wanted);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGQUIT}) {
    if (signal == SIGQUIT && quit == Quit::kLeft) continue;
    // What the caller ignores (nohup, a background job) stays ignored.
    if (ignores(signal) && (signal != SIGHUP || hangup == IgnoredHangup::kLeft)) continue;
    sigaddset(&wanted, signal);
  }
  pthread_sigmask(SIG_BLOCK, &wanted, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  fd_ = signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK);
  WAGGLE_CHECK(fd_ >= 0);
}

int Signals::take() {
  signalfd_siginfo info{};
  if (read(fd_, &info, sizeof info) != static_cast<ssize_t>(sizeof info)) return 0;
  from_terminal_ = info.ssi_code == SI_KERNEL;
  const auto now = std::chrono::steady_clock::now();
  repeated_ = info.ssi_signo == number_ && now < taken_at_ + std::chrono::seconds(1);
  duplicate_ = repeated_ && info.ssi_pid != sender_;
  if (!repeated_) {
    number_ = info.ssi_signo;
    sender_ = info.ssi_pid;
    taken_at_ = now;
  }
  return static_cast<int>(info.ssi_signo);
}

DeferredSignals::DeferredSignals() {
  sigset_t deferred;
  sigemptyset(&deferred);
  // A signal that is blocked becomes pending even if it is ignored.
  for (const int signal : {SIGTERM, SIGINT, SIGHUP})
    if (!Signals::ignores(signal)) sigaddset(&deferred, signal);
  pthread_sigmask(SIG_BLOCK, &deferred, &before_);
}

DeferredSignals::~DeferredSignals() {
  pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

bool DeferredSignals::pending() {
  sigset_t pending;
  return sigpending(&pending) == 0 && sigisemptyset(&pending) == 0;
}

std::string_view signal_name(int signal) {
  switch (signal) {
    case SIGTERM:
      return "TERM";
    case SIGINT:
      return "INT";
    case SIGHUP:
      return "HUP";
    case SIGQUIT:
      return "QUIT";
    default:
      return "a signal";
  }
}

void notify_supervisor(std::string_view state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  // sd_notify(3): an absolute path, or '@' for the abstract name space.
  if (path == nullptr || (*path != '/' && *path != '@')) return;
  const std::size_t size = std::strlen(path);
  if (size >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, size);
  if (*path == '@') address.sun_path[0] = '\0';
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  (void)sendto(fd, state.data(), state.size(), MSG_NOSIGNAL,
               reinterpret_cast<const sockaddr*>(&address),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size));
  close(fd);
}

}  // namespace waggle::cli
