#pragma once

// Sends an agent's claim requests and reports their results. OwnClaims does the bookkeeping.

#include "agent/claims/own_claims.h"
#include "agent/session_link.h"
#include "agent/step.h"

namespace waggle::agent_core {

class ClaimClient final : public Component {
 public:
  ClaimClient(Step& step, SessionLink& link)
      : step_(step), link_(link), own_(Claimant{step.options().agent, step.process()}) {}

  [[nodiscard]] OwnClaims& own() { return own_; }
  [[nodiscard]] const OwnClaims& own() const { return own_; }

  void request(const ClaimCommand& command);
  void handle(const ClaimResult& result);

  [[nodiscard]] Instant next_wake() const override { return own_.next_wake(link_.attached()); }
  void tick() override;
  void finish() override;
  void on_attached(const Attached& /*attached*/) override { own_.ask_again(step_.now()); }
  void on_ended(const Error& error) override { step_.deliver_all(own_.end(error)); }
  void on_rate_limited(RequestId request, Instant retry_at) override {
    own_.come_back(request, retry_at);
  }
  void on_claim_record(const Change& change) override;

 private:
  [[nodiscard]] RequestId new_id() { return step_.random().id<RequestId>(); }

  Step& step_;
  SessionLink& link_;
  OwnClaims own_;
};

}  // namespace waggle::agent_core
