#include "cli/process/output.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/size_text.h"
#include "cli/process/log.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kMessageBytesMax = std::size_t{64} << 10;
constexpr std::uint64_t kRowsPerPart = 1'000;
constexpr std::chrono::seconds kLastMessages{2};
constexpr std::chrono::milliseconds kProgressInterval{100};

std::atomic<bool> value_progress_shown = false;
MessageThread* message_thread = nullptr;  // null: who says something writes it

std::string output_failure() {
  return format_log_line(LogLevel::kError,
                         fmt::format("standard output can't be written: {}", std::strerror(errno)));
}

// Like printable(), but keeps line ends and tabs.
std::string printable_lines(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of("\n\t"), text.size());
    const bool crlf = text.substr(0, end + 1).ends_with("\r\n");
    out += printable(text.substr(0, crlf ? end - 1 : end));
    out += text.substr(end, 1);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out;
}

std::size_t width(std::string_view text) {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xc0) != 0x80; }));
}

// Widens the columns as far as these rows need.
std::string aligned(TableRows rows, std::vector<std::size_t>& widths) {
  for (auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) {
      row[i] = printable(row[i]);
      widths[i] = std::max(widths[i], width(row[i]));
    }
  }
  std::string out;
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      out += row[i];
      if (i + 1 < row.size()) out.append(widths[i] - width(row[i]) + 2, ' ');
    }
    out += '\n';
  }
  return out;
}

}  // namespace

bool write_all(int fd, std::string_view text, bool waits) {
  while (!text.empty()) {
    const ssize_t written = write(fd, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0 && errno == EAGAIN && waits) {
      pollfd out{fd, POLLOUT, 0};
      (void)poll(&out, 1, -1);
      continue;
    }
    if (written < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
  return true;
}

bool print(std::string_view text) {
  std::string escaped;
  if (output_is_terminal()) {
    escaped = printable_lines(text);
    text = escaped;
  }
  if (write_all(STDOUT_FILENO, text, true)) return true;
  if (errno != EPIPE) write_message(output_failure());
  return false;
}

bool print_line(std::string_view line) {
  return print(std::string(line) + '\n');
}

bool print_json(const Json& json) {
  return print_line(json.dump());
}

int print_report(const Result<Report>& report, bool json) {
  if (!report) return fail(report.error(), json);
  return (json ? print_json(report->json) : print(report->text)) ? kExitDone : kExitFailure;
}

void write_message(std::string line) {
  if (message_thread != nullptr)
    return message_thread->add(std::move(line), MessageThread::To::kError);
  (void)write_all(STDERR_FILENO, line, false);
}

// The cursor stays at the start of the line, so that any other output replaces it.
void show_progress(std::uint64_t done, std::uint64_t expected) {
  static std::atomic<bool> shown = false;
  if ((!shown && expected == 0) || !errors_to_terminal() || log_settings().json) return;
  if (value_progress_shown) return;
  shown = expected > 0;
  write_message(expected == 0 ? "\x1b[K"
                              : fmt::format("receiving: {} of {} kB ({}%)\x1b[K\r", done / 1000,
                                            expected / 1000, 100 * done / expected));
}

void show_catch_up(const Delivery& delivery) {
  if (const auto* progress = get_if<Progress>(&delivery); progress && progress->expected > 0)
    show_progress(progress->done, progress->expected);
  if (is_one_of<StateChanged, CaughtUp, LinkChanged, SubscriptionsListed>(delivery))
    show_progress(0, 0);
}

ValueProgress::~ValueProgress() {
  if (value_progress_shown.exchange(false)) write_message("\x1b[K");
}

void ValueProgress::show(std::uint64_t done) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_at_) return;
  next_at_ = now + kProgressInterval;
  if (!errors_to_terminal() || log_settings().json) return;
  value_progress_shown = true;
  const std::string share =
      size_ > 0 ? fmt::format(" of {} ({}%)", size_text(size_), 100 * done / size_) : "";
  write_message(fmt::format("{}: {}{}\x1b[K\r", verb_, size_text(done), share));
}

struct MessageThread::Waiting {
  explicit Waiting(To where) : to(where) {}

  const To to;
  std::mutex mutex;  // guards what follows
  std::condition_variable changed;
  std::vector<std::string> lines;
  std::size_t bytes = 0;       // of `lines`
  std::uint64_t left_out = 0;  // behind `lines`, which are not empty then
  bool over = false;           // nothing more will come
  bool done = false;           // and all of it was written
};

MessageThread::Writer::Writer(To to)
    : waiting(std::make_shared<Waiting>(to)),
      thread([shared = waiting] { write_waiting(*shared); }) {}

MessageThread::MessageThread() : writers_{Writer(To::kError), Writer(To::kOutput)} {
  message_thread = this;
}

MessageThread::~MessageThread() {
  message_thread = nullptr;
  const auto deadline = std::chrono::steady_clock::now() + kLastMessages;
  for (Writer& writer : writers_) {
    Waiting& waiting = *writer.waiting;
    std::unique_lock lock(waiting.mutex);
    waiting.over = true;
    waiting.changed.notify_all();
    const bool done = waiting.changed.wait_until(lock, deadline, [&] { return waiting.done; });
    lock.unlock();
    // Nothing ends a write() that waits for a reader but the end of the process, which is near.
    done ? writer.thread.join() : writer.thread.detach();
  }
}

void MessageThread::add(std::string line, To to) {
  Waiting& waiting = *writers_[static_cast<std::size_t>(to)].waiting;
  const std::lock_guard lock(waiting.mutex);
  if (!waiting.lines.empty() && waiting.bytes + line.size() > kMessageBytesMax) {
    ++waiting.left_out;
    return;
  }
  waiting.bytes += line.size();
  waiting.lines.push_back(std::move(line));
  waiting.changed.notify_all();
}

void MessageThread::write_waiting(Waiting& waiting) {
  const int fd = waiting.to == To::kOutput ? STDOUT_FILENO : STDERR_FILENO;
  std::unique_lock lock(waiting.mutex);
  while (true) {
    waiting.changed.wait(lock, [&] { return waiting.over || !waiting.lines.empty(); });
    if (waiting.lines.empty()) break;
    std::vector<std::string> lines = std::exchange(waiting.lines, {});
    waiting.bytes = 0;
    if (const std::uint64_t left_out = std::exchange(waiting.left_out, 0); left_out != 0)
      lines.push_back(format_log_line(
          LogLevel::kWarning,
          counted(left_out, "message") + " dropped because the output was not being read"));
    lock.unlock();
    for (const std::string& line : lines)
      if (!write_all(fd, line, true) && waiting.to == To::kOutput && errno != EPIPE)
        (void)write_all(STDERR_FILENO, output_failure(), true);
    lock.lock();
  }
  waiting.done = true;
  waiting.changed.notify_all();
}

int fail(const Error& error, bool json) {
  const int exit = exit_code(error.code) == 0 ? kExitFailure : exit_code(error.code);
  if (json) {
    Json line;
    line.set("event", "error").set("code", to_text(error.code)).set("text", error.text);
    line.set("exit", exit);
    write_message(line.dump() + '\n');
  } else {
    log_error(error.text);
  }
  return exit;
}

int fail_usage(std::string_view text, bool json) {
  if (json) {
    Json line;
    line.set("event", "error").set("code", "usage").set("text", text).set("exit", kExitUsage);
    write_message(line.dump() + '\n');
  } else if (log_settings().json) {
    log_error(text);
  } else {
    const std::string_view program = text.starts_with("waggle ") ? "" : "waggle: ";
    write_message(fmt::format("{}{}\n", program, printable_lines(text)));
  }
  return kExitUsage;
}

bool output_is_terminal() {
  return isatty(STDOUT_FILENO) == 1;
}
bool errors_to_terminal() {
  return isatty(STDERR_FILENO) == 1;
}

std::string table(const TableRows& rows) {
  std::vector<std::size_t> widths;
  return aligned(rows, widths);
}

bool PagedTable::add(std::vector<std::string> row) {
  rows_.push_back(std::move(row));
  return ++size_ % kRowsPerPart != 0 || finish();
}

bool PagedTable::finish() {
  return size_ == 0 || print(aligned(std::exchange(rows_, {}), widths_));
}

bool PagedJsonList::add(std::string_view items) {
  return items.empty() || (print(std::exchange(before_, ",")) && print(items));
}

bool PagedJsonList::finish(const Json& rest) {
  const bool has_rest = rest.object() != nullptr && !rest.object()->empty();
  return print_line(fmt::format("{}]{}", before_ == "," ? "" : before_,
                                has_rest ? ',' + rest.dump().substr(1) : "}"));
}

std::string counted(std::uint64_t count, std::string_view one) {
  return fmt::format("{} {}{}", count, one, count == 1 ? "" : "s");
}

}  // namespace waggle::cli
