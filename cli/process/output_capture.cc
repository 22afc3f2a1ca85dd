#include "cli/process/output_capture.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

namespace waggle::cli {
namespace {

constexpr std::size_t kRelayChunkBytes = std::size_t{64} << 10;
// Empties any pipe, but ends although a background process keeps writing.
constexpr int kRelayDrainReads = 64;

struct Channel {
  int reader = -1;
  int writer = -1;
};

Channel open_pipe() {
  std::array<int, 2> ends{};
  return pipe2(ends.data(), O_CLOEXEC) == 0 ? Channel{ends[0], ends[1]} : Channel{};
}

// Programs buffer and color their output depending on whether it goes to a terminal.
Channel open_channel_like(int target) {
  winsize size{};
  if (ioctl(target, TIOCGWINSZ, &size) != 0) return open_pipe();
  constexpr int kFlags = O_RDWR | O_NOCTTY | O_CLOEXEC;
  const int reader = posix_openpt(kFlags);
  const int writer = reader >= 0 && unlockpt(reader) == 0 ? ioctl(reader, TIOCGPTPEER, kFlags) : -1;
  termios mode{};
  if (writer < 0 || tcgetattr(writer, &mode) != 0) {
    for (const int fd : {reader, writer})
      if (fd >= 0) close(fd);
    return open_pipe();
  }
  cfmakeraw(&mode);
  (void)tcsetattr(writer, TCSANOW, &mode);
  (void)ioctl(writer, TIOCSWINSZ, &size);
  return {reader, writer};
}

bool streams_share_a_file() {
  struct stat output{};
  struct stat errors{};
  return fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &errors) == 0 &&
         output.st_dev == errors.st_dev && output.st_ino == errors.st_ino;
}

bool write_fully(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno != EAGAIN && errno != EINTR) return false;
    pollfd room{fd, POLLOUT, 0};
    if (written < 0) (void)poll(&room, 1, -1);
    if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  return true;
}

// Runs after fork() in a threaded program, so only its constructor may allocate.
class Relay {
 public:
  Relay(std::size_t start_bytes, std::size_t end_bytes)
      : start_bytes_(start_bytes), end_bytes_(end_bytes) {
    start_.reserve(start_bytes);
    end_.reserve(end_bytes + kRelayChunkBytes);
  }

  // Answers the end of input on `control` with the size of the start, the start and the end.
  [[noreturn]] void run(int control, int output, int errors) {
    (void)setpgid(0, 0);  // signals for the parent's job must not reach the relay
    sources_ = {{{output, POLLIN, 0}, {errors, POLLIN, 0}, {control, POLLIN, 0}}};
    close_other_files();
    while (sources_[kControl].revents == 0) copy(-1);
    sources_[kControl].fd = -1;
    for (int reads = 0; reads < kRelayDrainReads && copy(0); ++reads) {
    }
    std::array<char, sizeof(std::size_t)> header{};
    const std::size_t size = start_.size();
    std::memcpy(header.data(), &size, sizeof size);
    (void)(write_fully(control, {header.data(), header.size()}) && write_fully(control, start_) &&
           write_fully(control, end_));
    close(control);
    start_bytes_ = 0;
    while (sources_[kOutput].fd >= 0 || sources_[kErrors].fd >= 0) copy(-1);
    _exit(0);
  }

 private:
  static constexpr std::size_t kOutput = 0;
  static constexpr std::size_t kErrors = 1;
  static constexpr std::size_t kControl = 2;

  void close_other_files() const {
    const int last = std::ranges::max(sources_, {}, &pollfd::fd).fd;
    for (int fd = 0; fd < last; ++fd)
      if (fd != STDOUT_FILENO && fd != STDERR_FILENO &&
          std::ranges::count(sources_, fd, &pollfd::fd) == 0)
        close(fd);
    closefrom(last + 1);
  }

  // Returns false if nothing was ready.
  bool copy(int timeout_millis) {
    if (poll(sources_.data(), sources_.size(), timeout_millis) <= 0) return false;
    copy_chunk(sources_[kOutput], STDOUT_FILENO);
    copy_chunk(sources_[kErrors], STDERR_FILENO);
    return true;
  }

  void copy_chunk(pollfd& source, int target) {
    if (source.revents == 0) return;
    const ssize_t got = read(source.fd, chunk_.data(), chunk_.size());
    const std::string_view bytes(chunk_.data(), got > 0 ? static_cast<std::size_t>(got) : 0);
    const bool is_result = target == STDOUT_FILENO && start_bytes_ > 0;
    if (is_result) start_ += bytes.substr(0, start_bytes_ - start_.size());
    end_ += bytes;
    if (end_.size() > end_bytes_) end_.erase(0, end_.size() - end_bytes_);
    // The command sees that its reader is gone, unless its output is still needed.
    if (bytes.empty() || (!write_fully(target, bytes) && !is_result))
      close(std::exchange(source.fd, -1));
  }

  std::size_t start_bytes_;
  std::size_t end_bytes_;
  std::array<pollfd, 3> sources_{};
  std::string chunk_ = std::string(kRelayChunkBytes, '\0');
  std::string start_;
  std::string end_;
};

}  // namespace

OutputCapture::OutputCapture(std::size_t start_bytes, std::size_t end_bytes)
    : start_bytes_(start_bytes), end_bytes_(end_bytes) {
  const bool keeps_start = start_bytes > 0;
  const bool separate = keeps_start || !streams_share_a_file();
  const Channel output = keeps_start ? open_pipe() : open_channel_like(STDOUT_FILENO);
  const Channel errors = separate ? open_channel_like(STDERR_FILENO) : Channel{};
  output_ = output.writer;
  errors_ = errors.writer;
  Relay relay(start_bytes, end_bytes);
  std::array<int, 2> control{-1, -1};
  const bool opened = output_ >= 0 && (errors_ >= 0 || !separate) &&
                      socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, control.data()) == 0;
  const pid_t process = opened ? fork() : -1;
  if (process == 0) relay.run(control[1], output.reader, errors.reader);
  const int error = errno;
  if (process > 0) control_ = std::exchange(control[0], -1);
  for (const int fd : {control[0], control[1], output.reader, errors.reader})
    if (fd >= 0) close(fd);
  errno = error;
}

OutputCapture::~OutputCapture() {
  (void)finish();
}

OutputCapture::Output OutputCapture::finish() {
  for (int* const fd : {&output_, &errors_})
    if (*fd >= 0) close(std::exchange(*fd, -1));
  if (control_ < 0) return {};
  (void)shutdown(control_, SHUT_WR);
  std::size_t size = 0;
  std::string kept(start_bytes_ + end_bytes_, '\0');
  const bool answered = recv(control_, &size, sizeof size, MSG_WAITALL) == sizeof size;
  std::size_t filled = 0;
  for (ssize_t got = 1; answered && got > 0 && filled < kept.size();) {
    got = read(control_, &kept[filled], kept.size() - filled);
    if (got > 0) filled += static_cast<std::size_t>(got);
  }
  close(std::exchange(control_, -1));
  if (!answered || filled < size) return {.complete = false};
  return {.start = kept.substr(0, size), .end = kept.substr(size, filled - size)};
}

}  // namespace waggle::cli
