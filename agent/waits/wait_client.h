#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "agent/component.h"
#include "agent/following/follower.h"
#include "agent/replies.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "protocol/queries/await_progress.h"

namespace waggle::agent_core {

// Runs the application's waits for messages and tasks. A wait is sent only after the earlier writes
// on the same subject have been answered, so it never returns a message that was acknowledged
// before, or misses a task that was added before. It does not hold up later calls.
class WaitClient final : public Service {
 public:
  WaitClient(Step& step, SessionLink& link, Follower& follower, Replies& replies,
             const Outbox& outbox)
      : step_(step), link_(link), follower_(follower), replies_(replies), outbox_(outbox) {}

  // Ends a wait that has no answer yet. Ignores any other request.
  void withdraw(RequestId request);

  bool on_command(const Command& command) override;
  bool on_message(const Message& message) override;

  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void finish() override;
  void on_attached(const Attached& attached) override;
  void on_ended(const Error& error) override;
  void on_rate_limited(RequestId request, Instant retry_at) override;

 private:
  struct Wait {
    AwaitProgress progress;
    std::optional<std::uint64_t> after_write;  // the call number of a write; see Step::next_call()
    Instant send_at;
  };

  [[nodiscard]] bool can_send() const { return link_.attached() && !follower_.may_repeat_work(); }
  [[nodiscard]] Instant deadline(const Wait& wait) const;
  [[nodiscard]] bool awaits_write(Wait& wait) const;
  void on_result(const QueryResult& result);

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Replies& replies_;
  const Outbox& outbox_;
  std::map<RequestId, Wait> waits_;
};

}  // namespace waggle::agent_core
