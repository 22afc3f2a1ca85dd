#pragma once

// A private Redis server on loopback, without persistence, and one connection to it.

#include <cstddef>
#include <string>
#include <vector>

#include "bench/process.h"

namespace waggle::bench {

class Redis {
 public:
  // The path of redis-server; empty if it is not installed.
  [[nodiscard]] static std::string program();
  [[nodiscard]] static std::string encode(const std::vector<std::string>& command);

  // This and run() throw std::runtime_error.
  Redis();
  ~Redis();
  Redis(const Redis&) = delete;
  Redis& operator=(const Redis&) = delete;

  [[nodiscard]] pid_t pid() const { return server_.pid(); }
  // Sends encoded commands together and reads their replies. Returns the total length of those
  // that are arrays. The replies must not contain line breaks in strings.
  std::size_t run(const std::string& commands, std::size_t count);

 private:
  [[nodiscard]] const char* next_line();
  std::size_t skip_reply();

  ScratchDirectory directory_;
  std::uint16_t port_;
  Child server_;
  int socket_ = -1;
  std::string buffer_;
  std::size_t consumed_ = 0;
};

}  // namespace waggle::bench
