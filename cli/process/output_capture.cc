#include "cli/process/output_capture.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdlib>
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
constexpr std::size_t kRelayDrainBytes = std::size_t{2} << 20;

using KeptSizes = std::array<std::size_t, 2>;  // of the start and the end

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

// Runs after fork() in a threaded program, so only its constructor may allocate.
class Relay {
 public:
  Relay(std::size_t start_bytes, std::size_t end_bytes)
      : start_bytes_(start_bytes), end_bytes_(end_bytes) {
    start_.reserve(start_bytes);
    end_.reserve(end_bytes + kRelayChunkBytes);
    for (Stream& stream : streams_) stream.unsent.reserve(kRelayDrainBytes + kRelayChunkBytes);
  }

  // Answers the end of input on `control` with the sizes and bytes of the start and the end, even
  // if our own reader is stalled. Closes it once the output so far has been passed on.
  [[noreturn]] void run(int control, int output, int errors) {
    (void)setpgid(0, 0);  // signals for the parent's job must not reach the relay
    streams_[0].source = output;
    streams_[1].source = errors;
    close_other_files({control, output, errors});
    while (!copy(control, /*reads=*/true)) {
    }
    for (Stream& stream : streams_)
      while (stream.unsent.size() < kRelayDrainBytes && is_readable(stream.source)) take(stream);
    answer(control);
    while (has_unsent()) copy(-1, /*reads=*/false);
    close(control);
    start_bytes_ = 0;
    while (has_unsent() || streams_[0].source >= 0 || streams_[1].source >= 0)
      copy(-1, /*reads=*/true);
    _exit(0);
  }

 private:
  struct Stream {
    int target;
    int source = -1;
    std::string unsent{};
    std::size_t sent = 0;  // of `unsent`
  };

  static void close_other_files(const std::array<int, 3>& kept) {
    const int last = std::ranges::max(kept);
    for (int fd = 0; fd < last; ++fd)
      if (fd != STDOUT_FILENO && fd != STDERR_FILENO && std::ranges::count(kept, fd) == 0)
        close(fd);
    closefrom(last + 1);
  }

  static bool is_readable(int fd) {
    pollfd input{fd, POLLIN, 0};
    return poll(&input, 1, 0) > 0;
  }

  [[nodiscard]] bool has_unsent() const {
    return !streams_[0].unsent.empty() || !streams_[1].unsent.empty();
  }

  [[nodiscard]] bool is_result(const Stream& stream) const {
    return stream.target == STDOUT_FILENO && start_bytes_ > 0;
  }

  // Waits until a stream can advance. Returns true if `control` is readable.
  bool copy(int control, bool reads) {
    const auto wanted = [reads](const Stream& stream) {
      return stream.unsent.empty() ? pollfd{reads ? stream.source : -1, POLLIN, 0}
                                   : pollfd{stream.target, POLLOUT, 0};
    };
    std::array ready{wanted(streams_[0]), wanted(streams_[1]), pollfd{control, POLLIN, 0}};
    (void)poll(ready.data(), ready.size(), -1);
    for (std::size_t index = 0; index < streams_.size(); ++index) {
      if (ready.at(index).revents == 0) continue;
      Stream& stream = streams_.at(index);
      if (stream.unsent.empty()) {
        take(stream);
      } else {
        pass_on(stream);
      }
    }
    return ready.back().revents != 0;
  }

  void take(Stream& stream) {
    const ssize_t got = read(stream.source, chunk_.data(), chunk_.size());
    const std::string_view bytes(chunk_.data(), got > 0 ? static_cast<std::size_t>(got) : 0);
    if (bytes.empty()) close(std::exchange(stream.source, -1));
    if (is_result(stream)) start_ += bytes.substr(0, start_bytes_ - start_.size());
    end_ += bytes;
    if (end_.size() > end_bytes_) end_.erase(0, end_.size() - end_bytes_);
    stream.unsent += bytes;
  }

  // A writable pipe takes PIPE_BUF bytes without blocking.
  void pass_on(Stream& stream) const {
    const std::string_view bytes = std::string_view(stream.unsent).substr(stream.sent, PIPE_BUF);
    const ssize_t written = write(stream.target, bytes.data(), bytes.size());
    const bool broken = written < 0 && errno != EAGAIN && errno != EINTR;
    if (written > 0) stream.sent += static_cast<std::size_t>(written);
    // The command sees that its reader is gone, unless its output is still needed.
    if (broken && !is_result(stream) && stream.source >= 0) close(std::exchange(stream.source, -1));
    if (!broken && stream.sent < stream.unsent.size()) return;
    stream.unsent.clear();
    stream.sent = 0;
  }

  void answer(int control) const {
    const KeptSizes sizes{start_.size(), end_.size()};
    (void)send(control, sizes.data(), sizeof sizes, MSG_NOSIGNAL);
    for (const std::string* const part : {&start_, &end_})
      (void)send(control, part->data(), part->size(), MSG_NOSIGNAL);
  }

  std::size_t start_bytes_;
  std::size_t end_bytes_;
  std::array<Stream, 2> streams_{{{.target = STDOUT_FILENO}, {.target = STDERR_FILENO}}};
  std::string chunk_ = std::string(kRelayChunkBytes, '\0');
  std::string start_;
  std::string end_;
};

bool receive_fully(int socket, void* bytes, std::size_t size) {
  while (size > 0) {
    const ssize_t got = recv(socket, bytes, size, 0);
    if (got <= 0) return false;
    bytes = static_cast<char*>(bytes) + got;
    size -= static_cast<std::size_t>(got);
  }
  return true;
}

}  // namespace

OutputCapture::OutputCapture(std::size_t start_bytes, std::size_t end_bytes) {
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
  if (output_ >= 0 || errors_ >= 0) (void)finish();
  if (control_ < 0) return;
  char nothing = 0;
  (void)recv(control_, &nothing, 1, 0);
  close(control_);
}

OutputCapture::Output OutputCapture::finish() {
  for (int* const fd : {&output_, &errors_})
    if (*fd >= 0) close(std::exchange(*fd, -1));
  KeptSizes sizes{};
  if (control_ < 0 || shutdown(control_, SHUT_WR) != 0 ||
      !receive_fully(control_, sizes.data(), sizeof sizes))
    return {.complete = false};
  Output kept{.start = std::string(sizes[0], '\0'), .end = std::string(sizes[1], '\0')};
  if (receive_fully(control_, kept.start.data(), kept.start.size()) &&
      receive_fully(control_, kept.end.data(), kept.end.size()))
    return kept;
  return {.complete = false};
}

}  // namespace waggle::cli
