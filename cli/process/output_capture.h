#pragma once

// Passes a command's standard output and error on to ours, and keeps parts of them. A separate
// process does the copying, so the command and its background children can still write after this
// process has ended. If ours is a terminal, the command writes to a pseudo-terminal.

#include <cstddef>
#include <string>

namespace waggle::cli {

class OutputCapture {
 public:
  struct Output {
    bool complete = true;  // false if the copying process was killed
    std::string start{};   // of standard output
    std::string end{};     // of both streams
  };

  // With `start_bytes` of 0, only the end is kept.
  OutputCapture(std::size_t start_bytes, std::size_t end_bytes);
  // Waits until the command's output has been passed on.
  ~OutputCapture();
  OutputCapture(const OutputCapture&) = delete;
  OutputCapture& operator=(const OutputCapture&) = delete;

  // False, with errno set, if the copying could not be started.
  [[nodiscard]] bool started() const { return control_ >= 0; }
  // What the command writes to.
  [[nodiscard]] int output_fd() const { return output_; }
  [[nodiscard]] int errors_fd() const { return errors_ >= 0 ? errors_ : output_; }
  // Call it once, after the command has ended. It waits neither for our reader, nor for processes
  // that the command left behind.
  [[nodiscard]] Output finish();

 private:
  int control_ = -1;
  int output_ = -1;
  int errors_ = -1;  // -1 if both streams lead to the same file, which keeps their order
};

}  // namespace waggle::cli
