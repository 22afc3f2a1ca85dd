#pragma once

// A TCP proxy on loopback that delays both directions. Bytes stay in order.

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

namespace arena {

class DelayProxy {
 public:
  // Each read is held for `delay`, plus or minus up to `jitter`. Throws if it cannot listen.
  DelayProxy(std::uint16_t target_port, std::chrono::milliseconds delay,
             std::chrono::milliseconds jitter);

  [[nodiscard]] std::string endpoint() const { return "tcp://127.0.0.1:" + std::to_string(port_); }

 private:
  std::uint16_t port_ = 0;
  std::jthread thread_;
};

}  // namespace arena
