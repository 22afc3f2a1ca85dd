#include "cli/process/access_log.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/json_document.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "ops/input/durations.h"

namespace waggle::cli {
namespace {

// A pipe that nobody reads refuses lines; it must not hold the coordinator up.
int open_to_add(const std::string& path) {
  return ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
}

bool ends_within_a_line(const std::string& path, off_t size) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  char last = '\n';
  if (fd >= 0) {
    (void)!pread(fd, &last, 1, size - 1);
    close(fd);
  }
  return last != '\n';
}

}  // namespace

Result<std::unique_ptr<AccessLog>> AccessLog::open(const std::string& path, const Bounds& bounds) {
  std::unique_ptr<AccessLog> log(new AccessLog(path, bounds));
  if (Status opened = log->reopen(); !opened) return std::unexpected(std::move(opened.error()));
  return log;
}

Status AccessLog::reopen() {
  const int fd = open_to_add(path_);
  struct stat about{};
  if (fd < 0 || fstat(fd, &about) != 0) {
    const int error = errno;
    if (fd >= 0) close(fd);
    return failed(Code::kRejected, fmt::format("the access log '{}' can't be written: {}", path_,
                                               std::strerror(error)));
  }
  const std::lock_guard lock(mutex_);
  if (fd_ >= 0) close(fd_);
  fd_ = fd;
  rotates_ = S_ISREG(about.st_mode);
  bytes_ = static_cast<std::uint64_t>(about.st_size);
  torn_ = rotates_ && about.st_size > 0 && ends_within_a_line(path_, about.st_size);
  return {};
}

AccessLog::~AccessLog() {
  if (fd_ >= 0) close(fd_);
}

void AccessLog::add(const AccessNote& note) {
  const std::lock_guard lock(mutex_);
  const std::int64_t second = note.wall_millis / 1'000;
  if (second != std::exchange(second_, second)) {
    in_second_ = 0;
    if (left_out_ != 0) {
      Json line;
      line.set("at", wall_text(note.wall_millis)).set("left_out", left_out_);
      if (write_line(line.dump())) left_out_ = 0;
    }
  }
  if (++in_second_ > bounds_.lines_a_second) {
    ++left_out_;
    return;
  }
  Json line;
  line.set("at", wall_text(note.wall_millis)).set("refused", note.refused);
  const auto set = [&](const char* name, const std::string& text) {
    if (!text.empty()) line.set(name, text);
  };
  set("agent", note.agent);
  set("key", note.key);
  set("from", note.from);
  set("swarm", note.swarm);
  set("what", note.what);
  set("on", note.on);
  set("why", note.why);
  if (!write_line(line.dump())) ++left_out_;
}

bool AccessLog::write_line(std::string_view line) {
  if (rotates_ && bytes_ > 0 && bytes_ + line.size() + 1 > bounds_.file_bytes) rotate();
  const std::string whole = fmt::format("{}{}\n", torn_ ? "\n" : "", line);
  // In one call: lines of several writers never mix (O_APPEND).
  const ssize_t put = fd_ < 0 ? -1 : write(fd_, whole.data(), whole.size());
  const int error = errno;
  if (put > 0) {
    bytes_ += static_cast<std::uint64_t>(put);
    torn_ = whole[static_cast<std::size_t>(put) - 1] != '\n';
  }
  const bool broken = put != static_cast<ssize_t>(whole.size());
  if (broken && !broken_)
    log_warning(fmt::format("the access log '{}' can't be written: {}", path_,
                            put < 0 ? std::strerror(error) : "partial write"));
  if (!broken && broken_) say(fmt::format("the access log '{}' is writable again", path_));
  broken_ = broken;
  return !broken;
}

void AccessLog::rotate() {
  for (int number = bounds_.files - 1; number > 0; --number) {
    const std::string older = fmt::format("{}.{}", path_, number);
    const std::string newer = number == 1 ? path_ : fmt::format("{}.{}", path_, number - 1);
    (void)rename(newer.c_str(), older.c_str());  // absent at first
  }
  const int fresh = open_to_add(path_);
  if (fresh < 0) return;  // goes on in the old one
  close(std::exchange(fd_, fresh));
  bytes_ = 0;
  torn_ = false;
}

}  // namespace waggle::cli
