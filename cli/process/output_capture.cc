#include "cli/process/output_capture.h"

#include <algorithm>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/process/output.h"

namespace waggle::cli {

OutputCapture::OutputCapture(std::size_t bytes_max)
    : bytes_max_(bytes_max), stop_(eventfd(0, EFD_CLOEXEC)) {
  if (stop_ >= 0 && pipe2(data_, O_CLOEXEC) == 0)
    reader_ = std::thread([this] { read_until_stopped(); });
}

OutputCapture::~OutputCapture() {
  (void)finish();
  for (const int fd : {data_[0], data_[1], stop_})
    if (fd >= 0) close(fd);
}

std::string OutputCapture::finish() {
  if (reader_.joinable()) {
    (void)eventfd_write(stop_, 1);
    reader_.join();
  }
  return std::exchange(text_, {});
}

void OutputCapture::read_until_stopped() {
  bool passes_on = true;
  for (bool stopped = false; !stopped;) {
    pollfd ready[] = {{data_[0], POLLIN, 0}, {stop_, POLLIN, 0}};
    stopped = poll(ready, 2, -1) > 0 && ready[1].revents != 0;
    int waiting = 0;
    if (ioctl(data_[0], FIONREAD, &waiting) != 0 || waiting <= 0) continue;
    std::string chunk(static_cast<std::size_t>(waiting), '\0');
    const ssize_t got = read(data_[0], chunk.data(), chunk.size());
    chunk.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
    text_.append(chunk, 0, bytes_max_ - text_.size());
    passes_on = passes_on && print(chunk);
  }
}

}  // namespace waggle::cli
