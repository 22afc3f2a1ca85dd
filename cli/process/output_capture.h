#pragma once
// Passes a child's standard output on to ours, and keeps the start of it.

#include <cstddef>
#include <string>
#include <thread>

namespace waggle::cli {

class OutputCapture {
 public:
  explicit OutputCapture(std::size_t bytes_max);
  ~OutputCapture();
  OutputCapture(const OutputCapture&) = delete;
  OutputCapture& operator=(const OutputCapture&) = delete;

  // What the child writes to; -1 if no pipe could be made.
  [[nodiscard]] int fd() const { return reader_.joinable() ? data_[1] : -1; }
  // Call it once the child has ended. Processes that it left behind are not waited for.
  [[nodiscard]] std::string finish();

 private:
  void read_until_stopped();

  const std::size_t bytes_max_;
  int data_[2] = {-1, -1};
  int stop_ = -1;
  std::string text_;
  std::thread reader_;
};

}  // namespace waggle::cli
