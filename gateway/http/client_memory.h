#pragma once

// Counts what the server holds for its HTTP clients: requests, open calls, reads in progress,
// replies and events. Whatever can wait or be refused stops growing when this is short, so that
// the rest of the limit is left for requests. Thread-safe.

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/status.h"

namespace waggle::gateway::http {

class ClientMemory {
 public:
  // Counts until it is destroyed, which must be before its ClientMemory. Not thread-safe.
  class Charge {
   public:
    explicit Charge(ClientMemory& memory, std::uint64_t bytes = 0) : memory_(memory) { set(bytes); }
    ~Charge() { set(0); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
    [[nodiscard]] const ClientMemory& memory() const { return memory_; }
    [[nodiscard]] bool may_grow() const { return bytes_ < kGuaranteedBytes || !memory_.is_short(); }
    // The unsigned difference wraps around, and so does the sum.
    void set(std::uint64_t bytes) { memory_.used_ += bytes - std::exchange(bytes_, bytes); }
    void add(std::uint64_t bytes) { set(bytes_ + bytes); }
    void remove(std::uint64_t bytes) { set(bytes_ - bytes); }

   private:
    ClientMemory& memory_;
    std::uint64_t bytes_ = 0;
  };

  // A client may hold this much of each kind at any time, so that it can always go on.
  static constexpr std::uint64_t kGuaranteedBytes = 32 << 10;

  explicit ClientMemory(std::uint64_t limit) : limit_(limit) {}

  [[nodiscard]] std::uint64_t limit() const { return limit_; }
  [[nodiscard]] std::uint64_t used() const { return used_; }
  [[nodiscard]] bool is_short() const { return used_ > limit_ - limit_ / 4; }
  [[nodiscard]] bool is_exhausted() const { return used_ > limit_; }
  [[nodiscard]] static Error refusal() {
    return {Code::kOverloaded,
            "the server's HTTP clients have used their share of coordinator.memory_budget; retry "
            "later"};
  }

 private:
  const std::uint64_t limit_;
  std::atomic<std::uint64_t> used_ = 0;
};

}  // namespace waggle::gateway::http
