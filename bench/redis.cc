#include "bench/redis.h"

#include <cstdlib>
#include <stdexcept>
#include <utility>

namespace waggle::bench {

std::size_t Redis::run(const std::string& commands, std::size_t count) {
  connection_.send(commands);
  std::size_t elements = 0;
  for (std::size_t i = 0; i < count; ++i) elements += skip_reply();
  return elements;
}

const char* Redis::next_line() {
  std::size_t end = 0;
  while ((end = buffer_.find('\n', consumed_)) == std::string::npos) {
    buffer_.erase(0, std::exchange(consumed_, 0));
    connection_.wait_for_more();
  }
  buffer_[end] = '\0';
  return &buffer_[std::exchange(consumed_, end + 1)];
}

std::size_t Redis::skip_reply() {
  const char* line = next_line();
  const char kind = *line;
  if (kind == '-') throw std::runtime_error(std::string("Redis: ") + line);
  const std::size_t elements = kind == '*' ? std::strtoul(line + 1, nullptr, 10) : 0;
  if (kind == '$') (void)next_line();
  for (std::size_t i = 0; i < elements; ++i) skip_reply();
  return elements;
}

}  // namespace waggle::bench
