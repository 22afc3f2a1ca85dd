#pragma once

// Requests sync rounds for the application and reports their results.

#include <vector>

#include "agent/session_link.h"
#include "agent/step.h"
#include "protocol/calls/rounds.h"

namespace waggle::agent_core {

class SyncClient final : public Component {
 public:
  SyncClient(Step& step, SessionLink& link) : step_(step), link_(link) {}

  void request(const SyncCommand& command);
  void handle(const SyncReport& report);
  void handle(const ErrorReply& error);

  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  // Requests wait for this, so that the round finds this agent in its roster.
  void on_attached(const Attached& attached) override;
  void on_ended(const Error& error) override;
  void on_rate_limited(RequestId request, Instant retry_at) override;

 private:
  struct OpenSync {
    SyncCommand command;
    Instant deadline;
    Instant resend_at;
    SessionId sent_in = {};
  };

  [[nodiscard]] Status check(const SyncCommand& command) const;
  void fail(const OpenSync& sync, Error error);
  void send(OpenSync& sync);
  void wake_for(const OpenSync& sync);
  // False if the request is not open.
  bool close(RequestId request);

  Step& step_;
  SessionLink& link_;
  std::vector<OpenSync> open_;
  Instant wake_ = Instant::never();  // no open request is due earlier
};

}  // namespace waggle::agent_core
