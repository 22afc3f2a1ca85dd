#pragma once

// Connects an agent to a coordinator through a LocalPort, and opens a new port when that one closes
// or refuses it. Ports get no broadcasts, so the agent must be a partial replica.

#include <functional>
#include <memory>

#include "runtime/io/host.h"
#include "runtime/io/local_peers.h"
#include "runtime/io/polling/poll_source.h"

namespace waggle {

struct Refused;

using PortHandler = std::function<void(Result<std::unique_ptr<LocalPort>>)>;
// Must not block. It calls the handler once, from any thread.
using PortOpener = std::function<void(PortHandler)>;

class LocalTransport final : public Transport, public PollSource {
 public:
  // `session` returns the agent's current session. `wake` makes the loop turn the agent's host; it
  // is called from any thread until hang_up().
  LocalTransport(PortOpener open_port, std::function<SessionId()> session,
                 std::function<void()> wake);
  ~LocalTransport() override { hang_up(); }

  void hang_up();

  void receive(std::vector<Event>& events, std::size_t max) override;
  void send(const Send& send) override;

  void attach(FdWatch* /*watch*/) override {}
  void spoke(int /*fd*/) override {}
  [[nodiscard]] bool has_work() override { return false; }
  [[nodiscard]] Instant next_retry() const override { return retry_at_; }

 private:
  struct Shared;

  void connect();
  void adopt(Result<std::unique_ptr<LocalPort>> port, std::vector<Event>& events);
  // Returns the message that makes the agent say hello again.
  MessagePtr disconnect(const Refused* refusal);

  const PortOpener open_port_;
  const std::function<SessionId()> session_;
  const std::shared_ptr<Shared> shared_;
  std::unique_ptr<LocalPort> port_;
  MessagePtr hello_;  // waits for a port
  bool connecting_ = false;
  Instant retry_at_ = Instant::never();
};

}  // namespace waggle
