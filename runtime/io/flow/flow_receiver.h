#pragma once

// Joins the parts of one peer's messages. What a lost session leaves unfinished is kept as blocks,
// so that only the rest has to travel when the message is sent again. It does no I/O.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/time.h"
#include "runtime/io/flow/flow_frame.h"

namespace waggle {

class FlowReceiver {
 public:
  struct Incoming {
    std::uint64_t message = 0;
    std::size_t total = 0;
    Instant began;
    std::string bytes;
  };

  // Returns the message that the frame completes. A message that lacks a part is lost as a whole.
  // REQUIRES: frame.has_payload().
  [[nodiscard]] std::optional<std::string> add(const FlowFrame& frame, Instant now);
  // Begins a new session. Returns the names of the blocks that are held.
  [[nodiscard]] std::string reopen();

  // The newest message of the lane. Its bytes are empty once it is complete.
  [[nodiscard]] const Incoming& incoming(Lane lane) const;
  [[nodiscard]] std::size_t bytes() const;

 private:
  [[nodiscard]] bool append(const FlowFrame& frame, std::string& bytes);

  std::array<Incoming, kLanes> lanes_;
  std::multimap<std::string, std::string, std::less<>> blocks_;  // by name
  std::size_t block_bytes_ = 0;
  bool completed_one_ = false;  // in this session
};

}  // namespace waggle
