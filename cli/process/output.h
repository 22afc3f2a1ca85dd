#pragma once

// Standard output carries data and nothing else; messages and progress go to standard error. Both
// are written at once, without a buffer of ours, so that a pipe sees each line when it is made.
//
// Control characters are escaped in messages and table cells, and in data that goes to a terminal.
// Data that goes to a file or pipe is written unchanged.

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "base/text.h"
#include "cli/process/log.h"
#include "protocol/call.h"

namespace waggle::cli {

// The program's exit codes beside those of waggle::exit_code().
inline constexpr int kExitDone = 0;
inline constexpr int kExitFailure = 1;
inline constexpr int kExitUsage = 2;

// With `waits`, it also waits for a non-blocking descriptor. Sets errno if it returns false.
bool write_all(int fd, std::string_view text, bool waits);

// Data. False: the reader is gone, or the file can't be written; the latter was said.
bool print(std::string_view text);
bool print_line(std::string_view line);
bool print_json(const Json& json);
// The two forms of a command's output.
struct Report {
  Json json;
  std::string text;
};
// Prints one of them, or reports the failure. Returns the exit code.
int print_report(const Result<Report>& report, bool json);

// Writes a complete line to standard error.
void write_message(std::string line);

// Shows on a terminal how much of a download has arrived. An `expected` of 0 removes the line.
void show_progress(std::uint64_t done, std::uint64_t expected);
// The same for an agent's catch-up, given each of its deliveries.
void show_catch_up(const Delivery& delivery);

// The progress line of a large value, which replaces that of show_progress() while it exists.
class ValueProgress {
 public:
  // `size` is 0 if it is unknown.
  ValueProgress(std::string_view verb, std::uint64_t size) : verb_(verb), size_(size) {}
  ~ValueProgress();
  ValueProgress(const ValueProgress&) = delete;
  ValueProgress& operator=(const ValueProgress&) = delete;

  void show(std::uint64_t done);

 private:
  const std::string_view verb_;
  const std::uint64_t size_;
  std::chrono::steady_clock::time_point next_at_;
};

// While one lives, threads of its own write what is said, so that nobody who says something waits
// for a reader: a daemon has to take signals, and answer, whoever reads its log. Standard error and
// output have one each, as their readers have. Bound: about 64 KiB wait for each; what comes then
// is left out, and how much is told once the reader reads again.
//
// REQUIRES: no other thread says anything while it begins or ends.
class MessageThread {
 public:
  MessageThread();
  ~MessageThread();  // waits for the readers, at most 2 s
  MessageThread(const MessageThread&) = delete;
  MessageThread& operator=(const MessageThread&) = delete;

  enum class To : std::uint8_t { kError, kOutput };
  void add(std::string line, To to);

 private:
  struct Waiting;
  struct Writer {
    explicit Writer(To to);
    std::shared_ptr<Waiting> waiting;  // of the thread too, which may outlive this within a write()
    std::thread thread;
  };
  static void write_waiting(Waiting& waiting);

  std::array<Writer, 2> writers_;  // by To
};

// Reports a failure (with `json` as one JSON line, on standard error too) and gives its exit code.
int fail(const Error& error, bool json);
int fail_usage(std::string_view text, bool json = false);

[[nodiscard]] bool output_is_terminal();
[[nodiscard]] bool errors_to_terminal();

using TableRows = std::vector<std::vector<std::string>>;

// Rows of cells in aligned columns; the first row is the heading. The last column is not padded.
[[nodiscard]] std::string table(const TableRows& rows);

// These two print a list of any length in parts. Their methods return false if the output fails.

// A later part may have wider columns. Nothing is printed for a table without rows.
class PagedTable {
 public:
  explicit PagedTable(std::vector<std::string> heading) : rows_{std::move(heading)} {}

  [[nodiscard]] bool add(std::vector<std::string> row);
  [[nodiscard]] bool finish();
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  TableRows rows_;
  std::vector<std::size_t> widths_;
  std::uint64_t size_ = 0;
};

// One JSON object, whose first member is the list.
class PagedJsonList {
 public:
  explicit PagedJsonList(std::string_view name) : before_("{\"" + std::string(name) + "\":[") {}

  // Takes items that are separated by commas.
  [[nodiscard]] bool add(std::string_view items);
  // Adds the members of `rest`, if that is an object with any.
  [[nodiscard]] bool finish(const Json& rest = {});

 private:
  std::string before_;  // of the next item
};

// "1 key", "2 keys"
[[nodiscard]] std::string counted(std::uint64_t count, std::string_view one);

}  // namespace waggle::cli
