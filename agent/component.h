#pragma once

// The hooks through which the components of an agent hear from those that they depend on. Each hook
// is called on every component, in the order of registration; a component overrides those it needs.

#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "protocol/calls/resume.h"
#include "protocol/event.h"
#include "protocol/messages/session.h"

namespace waggle::agent_core {

class Component {
 public:
  Component() = default;
  Component(const Component&) = delete;
  Component& operator=(const Component&) = delete;
  virtual ~Component() = default;

  // ---- Called by the Agent.

  // Before the first event.
  virtual void start() {}
  // When tick() is next needed. It may also be called earlier.
  [[nodiscard]] virtual Instant next_wake() const { return Instant::never(); }
  virtual void tick() {}
  // Sends what the group of steps has accumulated.
  virtual void finish() {}
  // A component takes the entries of its own kinds. Their states may be invalid.
  virtual void on_resume(const ResumeCommand& /*command*/) {}

  // ---- Called by the SessionLink.

  virtual void on_welcome(const Welcome& /*welcome*/) {}
  // The session now receives broadcasts, or polls instead.
  virtual void on_attached(const Attached& /*attached*/) {}
  // Replies to requests of the lost session will not arrive.
  virtual void on_session_lost() {}
  // The agent has stopped permanently. Open requests fail with `error`.
  virtual void on_ended(const Error& /*error*/) {}
  // A rate limit refused the request, which is 0 for an ephemeral write.
  virtual void on_rate_limited(RequestId /*request*/, Instant /*retry_at*/) {}
  // Adds to a heartbeat before it is sent.
  virtual void on_heartbeat(AgentHeartbeat* /*heartbeat*/) {}

  // ---- Called by the Follower.

  // The state at revision `at` includes this agent's writes up to `applied`.
  virtual void on_writes_applied(const OwnThrough& /*applied*/, Revision /*at*/) {}
  // The coordinator's store went back to `head` without starting a new epoch.
  virtual void on_rolled_back(Revision /*head*/) {}
  // The replica is switching to a new epoch, whose history includes the writes up to `applied`. It
  // still has its old records.
  virtual void on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) {}
  // The replica has advanced. The application has not been notified yet.
  virtual void on_cursor_moved() {}
  // A catch-up has completed, so the replica holds a state of the current history.
  virtual void on_state_loaded() {}
  virtual void on_claim_record(const Change& /*change*/) {}
  // Whatever waits for the replica should check again.
  virtual void on_replica_changed() {}

  // ---- Called by the Submitter.

  // A commit that the coordinator made for this agent, such as the writes of a completed task.
  virtual void on_own_commit(Revision /*revision*/) {}
  // This queued write was rebuilt on a value of the key that its writer had not seen.
  virtual void on_write_rebased(const Key& /*key*/, const OwnThrough& /*write*/) {}
  // The clock was corrected, so pending timestamps must be moved or replaced.
  virtual void on_clock_reset(std::int64_t /*shift_millis*/) {}
};

// An optional feature with its own commands and messages.
class Service : public Component {
 public:
  // These return false if the input belongs to another component.
  virtual bool on_command(const Command& /*command*/) { return false; }
  virtual bool on_message(const Message& /*message*/) { return false; }
  // See Core::express().
  virtual void express(Instant /*now*/, ExpressActions& /*actions*/) {}
};

// Sees each delivery before the application does.
class DeliveryFilter {
 public:
  virtual ~DeliveryFilter() = default;
  // Returns false to withhold the delivery.
  virtual bool filter(Delivery& delivery) = 0;
};

}  // namespace waggle::agent_core
