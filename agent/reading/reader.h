#pragma once

// Serves reads from the view. A read waits for the first state, for the revision that it names,
// and for the consistency level of its subscription.

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/reading/value_loader.h"
#include "agent/reading/view.h"
#include "agent/session_link.h"
#include "agent/step.h"

namespace waggle::agent_core {

class Reader final : public Component {
 public:
  Reader(Step& step, const SessionLink& link, Follower& follower, const View& view,
         ReceivedVersions& received, ValueLoader& values)
      : step_(step),
        link_(link),
        follower_(follower),
        view_(view),
        received_(received),
        values_(values) {}

  void read(const ReadCommand& command) { when_readable(command, nullptr); }
  // Waits as the command would, and then calls `serve` instead of answering it.
  void when_readable(const ReadCommand& command, std::function<void()> serve);

  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void on_ended(const Error& error) override;
  void on_replica_changed() override;

 private:
  struct WaitingRead {
    ReadCommand command;
    Instant deadline;
    RequestId begun;  // see Follower::begin_read()
    std::function<void()> serve;
    std::size_t bytes = 0;
  };

  // False if the read has to wait.
  bool try_read(const ReadCommand& command, RequestId begun, const std::function<void()>& serve);
  void answer(const ReadCommand& command, Revision at);
  // True if the read could report an existing key as absent, because no state has arrived yet.
  [[nodiscard]] bool needs_first_state(const ReadCommand& command) const;
  [[nodiscard]] std::string why_waiting(const ReadCommand& command) const;

  Step& step_;
  const SessionLink& link_;
  Follower& follower_;
  const View& view_;
  ReceivedVersions& received_;
  ValueLoader& values_;
  std::vector<WaitingRead> waiting_;
  std::size_t waiting_bytes_ = 0;
  Instant wake_ = Instant::never();  // no waiting read has an earlier deadline
};

}  // namespace waggle::agent_core
