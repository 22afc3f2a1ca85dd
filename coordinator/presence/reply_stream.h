#pragma once

// Sends one session's presence replies and events in order, and repeats them until they are
// acknowledged.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "coordinator/state/step_context.h"

namespace waggle::coord {

class ReplyStream {
 public:
  ReplyStream(StepContext& step, const Session& session)
      : step_(step), peer_(session.peer), session_(session.id) {}

  // False for a request that was already answered. The latest answer is then sent again.
  [[nodiscard]] bool begin_request(RequestId request);
  [[nodiscard]] bool has_begun(RequestId request) const { return request <= last_request_; }
  // `request` is 0 for events.
  void send(RequestId request, std::string payload);
  void acknowledge(std::uint64_t number);

  [[nodiscard]] std::size_t unacknowledged_bytes() const { return bytes_; }
  // Only events need a timer: the agent repeats a request whose reply is lost.
  [[nodiscard]] Instant resend_at() const {
    return last_events_ > acknowledged_ ? waiting_since_ + patience_ : Instant::never();
  }
  void resend();

 private:
  static constexpr Millis kFirstPatience{500};

  StepContext& step_;
  PeerId peer_;
  SessionId session_;
  std::deque<MessagePtr> unacknowledged_;
  std::size_t bytes_ = 0;
  RequestId last_request_;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t last_reply_ = 0;
  std::uint64_t last_events_ = 0;
  Instant waiting_since_;
  Millis patience_ = kFirstPatience;
};

}  // namespace waggle::coord
