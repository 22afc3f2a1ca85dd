#pragma once

// Sends an agent's ephemeral writes and keeps its copy of the swarm's ephemeral keys current. In a
// partial replica, the subscriptions fill that copy instead.

#include <vector>

#include "agent/ephemeral/ephemeral_copy.h"
#include "agent/session_link.h"
#include "agent/step.h"

namespace waggle::agent_core {

class EphemeralService final : public Service {
 public:
  EphemeralService(Step& step, SessionLink& link, EphemeralCopy& copy)
      : step_(step), link_(link), copy_(copy) {}

  void handle_update(const MessagePtr& message);

  bool on_command(const Command& command) override;
  bool on_message(const Message& message) override;
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void finish() override;
  void on_welcome(const Welcome& /*welcome*/) override { copy_.begin_session(); }
  void on_attached(const Attached& attached) override;
  void on_session_lost() override;
  void on_ended(const Error& error) override;
  void on_rate_limited(RequestId request, Instant retry_at) override;

 private:
  [[nodiscard]] Status write(const EphemeralCommand& command);
  void send(EphemeralWrite write);
  void handle(const EphemeralResult& result);
  void handle(const EphemeralState& state);
  void report(std::vector<Change> changed);

  Step& step_;
  SessionLink& link_;
  EphemeralCopy& copy_;
  RequestId fetch_request_;
  Instant fetch_timeout_ = Instant::never();
  Instant resend_at_ = Instant::never();
};

}  // namespace waggle::agent_core
