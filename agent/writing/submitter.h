#pragma once

// Carries the outbox to the coordinator exactly once: it sends a window of writes, repeats what is
// not answered, and reports each outcome.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "agent/claims/claim_client.h"
#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "agent/writing/rebuilder.h"
#include "base/limits.h"
#include "protocol/messages/writes.h"

namespace waggle::agent_core {

class Submitter final : public Component {
 public:
  Submitter(Step& step, SessionLink& link, Follower& follower, ClaimClient& claims, Outbox& outbox);

  // Must be called before start().
  void connect(ReceivedVersions& received);

  // Sends new writes when the group of steps ends.
  void request_submit() { submit_wanted_ = true; }
  // Sends what the window allows now.
  void submit();
  // True if a write of the key has not been answered.
  [[nodiscard]] bool awaits_outcome(const Key& key, std::uint64_t before_call = UINT64_MAX) const;
  // The revision that the replica must reach before the application learns these outcomes. A plain
  // commit needs none, because the view already shows its effect.
  [[nodiscard]] Revision revision_needed(const SubmitResult& result) const;
  void handle(const SubmitResult& result);
  void handle(const UploadFailedCommand& failure);
  // Queues refused work under an incarnation of its own, whatever the outbox's limits. Each of them
  // knows those before it, and its ExpectMine counts them from 1.
  void resend(std::vector<Mutation> writes);
  // The coordinator's clock showed `there` after `asked`.
  void check_clock(std::int64_t there, Instant asked);
  [[nodiscard]] Rebuilder& rebuilder() { return rebuilder_; }

  void start() override;
  [[nodiscard]] Instant next_wake() const override { return resend_at_; }
  void tick() override;
  void finish() override;
  void on_welcome(const Welcome& welcome) override;
  void on_writes_applied(const OwnThrough& applied, Revision at) override {
    outbox_.reflected(applied.incarnation, applied.seq, at);
  }
  void on_rolled_back(Revision head) override;
  void on_epoch_changed(const std::vector<OwnThrough>& applied) override;
  void on_cursor_moved() override { drop_reflected_writes(); }
  void on_state_loaded() override { submit_wanted_ = true; }

 private:
  struct Gap {
    Outbox::Place resend_after;
    bool repeated = false;  // reported again since the resend; the timer then resends once more
  };

  void probe_for_gap();
  void send_batch(const std::vector<Pending*>& batch, SendOrder order = SendOrder::kByKind);
  [[nodiscard]] Mutation outgoing(const Pending& pending);
  [[nodiscard]] bool must_wait(const Pending& pending, const Outcome& outcome) const;
  [[nodiscard]] static bool counts_as_committed(const Pending& pending, const Outcome& outcome);
  void settle(Pending& pending, const Outcome& outcome);
  [[nodiscard]] bool must_keep_row(const Pending& pending, const Outcome& outcome) const;
  void on_gap(const MutationResult& result);
  void on_postponed(const Pending& pending, const Outcome& outcome);
  void on_progress();
  void abandon_incarnation(Incarnation incarnation, const Outcome& outcome);
  void renumber(const std::function<bool(const Pending&)>& chosen);
  void renumber_together(const std::function<bool(const Pending&)>& chosen);
  void drop_reflected_writes();
  // These change the timestamps of the unanswered writes.
  void shift_timestamps(std::int64_t millis);
  void correct_future_timestamps();
  void replace_timestamps(const std::function<Hlc(Hlc)>& corrected);

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  ClaimClient& claims_;
  Outbox& outbox_;
  Rebuilder rebuilder_;
  ReceivedVersions* received_ = nullptr;

  Outbox::Place sent_;
  Outbox::Place packed_through_;  // see outgoing()
  bool submit_wanted_ = false;
  Instant resend_at_ = Instant::never();
  std::int64_t resend_millis_;
  Instant waiting_since_;  // for the next answer
  bool timed_out_ = false;
  std::optional<Outbox::Place> probe_after_;    // the end of the batch that a timeout repeated
  std::optional<Gap> gap_;                      // the last one reported since a write was answered
  std::uint64_t window_ = limits::kWindow / 2;  // writes in flight; a rate limit halves it
  bool window_closed_ = false;                  // until resend_at_, after a temporary refusal
  bool rate_limited_ = false;
  std::optional<Reason> reported_delay_;
  std::map<Incarnation, Seq> answered_in_session_;  // the highest sequence numbers
};

}  // namespace waggle::agent_core
