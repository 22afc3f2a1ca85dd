#pragma once

// TERM, INT and HUP, and QUIT for who asks for it (others leave a core as the user wants), as
// something to wait for beside other descriptors. They are blocked for the whole process from
// construction on, so construct it before any thread; a child must unblock them (child.cc does).
// PIPE is ignored: a reader that went away is an error of write().
//
// Lives as long as the process: what was blocked is not unblocked again.

#include <chrono>
#include <csignal>
#include <cstdint>
#include <string_view>

namespace waggle::cli {

class Signals {
 public:
  enum class Quit : std::uint8_t { kLeft, kTaken };
  // With kTaken, HUP arrives even if the caller ignores it, as nohup does.
  enum class IgnoredHangup : std::uint8_t { kLeft, kTaken };
  explicit Signals(Quit quit = Quit::kLeft, IgnoredHangup hangup = IgnoredHangup::kLeft);
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

  // True if the caller has set the signal to be ignored.
  [[nodiscard]] static bool ignores(int signal);
  // Readable when one came.
  [[nodiscard]] int fd() const { return fd_; }
  // The one that came; 0: none.
  [[nodiscard]] int take();
  // Of the one that was taken last: it was typed (^C, ^\), or the terminal went away, so the whole
  // group in the foreground got it.
  [[nodiscard]] bool from_terminal() const { return from_terminal_; }
  // True if the last one only repeats what another process has just sent. That happens when a
  // service manager signals every process, and our parent forwards the signal too.
  [[nodiscard]] bool duplicate() const { return duplicate_; }
  // The same, whoever sent it. A launcher such as timeout(1) signals its child, and then its group.
  [[nodiscard]] bool repeated() const { return repeated_; }

 private:
  int fd_;
  bool from_terminal_ = false;
  bool duplicate_ = false;
  bool repeated_ = false;
  // Of the last signal that was no repeat.
  std::uint32_t number_ = 0;
  std::uint32_t sender_ = 0;
  std::chrono::steady_clock::time_point taken_at_;
};

// Holds back TERM, INT and HUP while it exists, so that a command can say goodbye. One that came
// meanwhile then has its usual effect. Other threads must have blocked them, as ZeroMQ's do.
class DeferredSignals {
 public:
  DeferredSignals();
  DeferredSignals(const DeferredSignals&) = delete;
  DeferredSignals& operator=(const DeferredSignals&) = delete;
  ~DeferredSignals();

  // True if one came that is not ignored.
  [[nodiscard]] static bool pending();

 private:
  sigset_t before_{};
};

// "TERM"
[[nodiscard]] std::string_view signal_name(int signal);

// Tells systemd, if it started us: "READY=1", "STOPPING=1". Nothing happens without NOTIFY_SOCKET.
void notify_supervisor(std::string_view state);

}  // namespace waggle::cli
