#pragma once

// Enforces the per-sender rate limits before a message is handled. The token buckets are in
// Allowances.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "coordinator/state/allowances.h"
#include "coordinator/state/step_context.h"

namespace waggle::coord {

// Scanning a key, or listing an agent or a counter, costs about as much as sending this many bytes.
inline constexpr std::size_t kBytesPerItemScanned = 32;

struct Admitted {
  std::uint64_t writes = UINT64_MAX;  // how many of the message's writes may be applied
  Outcome refused;                    // the reply to the first write beyond that
};

class RateLimiter {
 public:
  explicit RateLimiter(StepContext& step) : step_(step), allowances_(step.options().limits) {}

  // Returns nothing if the whole message was refused or ignored. `head` goes into refusals.
  [[nodiscard]] std::optional<Admitted> admit(Session& session, const Received& received,
                                              Revision head);
  [[nodiscard]] bool admit_without_session(const Received& received);
  [[nodiscard]] bool admit_malformed(const PeerId& peer, const Session* session);
  // Charges the session for a reply that holds `changes` and `extra_bytes` of other data.
  void charge_reply(const Session& session, const std::vector<Change>& changes,
                    std::size_t extra_bytes);

  void finish_group() { allowances_.sent(); }
  void sweep() { allowances_.forget(step_.now()); }

 private:
  // Stops reading from a sender that disregards its retry delays, and tells it once a second.
  void ignore(const Sender& sender, const PeerId& peer, const Session* session);

  StepContext& step_;
  Allowances allowances_;
};

}  // namespace waggle::coord
