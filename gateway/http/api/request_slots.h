#pragma once

// Divides the connections among kinds of requests. Waits and streams leave room for short
// operations, and all of them leave room for probes. Thread-safe.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/mutex.h"
#include "base/status.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

class RequestSlots {
 public:
  enum class Use : std::uint8_t { kShort, kWait, kStream };

  // One request's share. It starts unused.
  class Slot {
   public:
    explicit Slot(RequestSlots& slots) : slots_(slots) {}
    ~Slot();
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;

    // Fails with kOverloaded and changes nothing if there is no room. A wait can always become a
    // stream.
    [[nodiscard]] Status use_for(Use use);

   private:
    RequestSlots& slots_;
    std::optional<Use> use_;
  };

  explicit RequestSlots(std::size_t connections);

  [[nodiscard]] std::size_t count(Use use) const;

 private:
  [[nodiscard]] std::size_t& used(Use use) WAGGLE_REQUIRES(mutex_) {
    return used_[static_cast<std::size_t>(use)];
  }

  const std::size_t total_max_;
  const std::size_t lasting_max_;  // waits and streams together
  mutable Mutex mutex_;
  std::array<std::size_t, 3> used_ WAGGLE_GUARDED_BY(mutex_){};
};

}  // namespace waggle::gateway::http
