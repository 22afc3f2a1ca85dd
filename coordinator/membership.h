#pragma once

// The life of a session: hello and welcome, attaching to the broadcast channel, heartbeats, and its
// end.

#include <map>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/rounds/round_service.h"
#include "coordinator/state/step_context.h"
#include "coordinator/swarm_map.h"

namespace waggle::coord {

class Membership {
 public:
  Membership(StepContext& step, AccessControl& access, SwarmMap& swarms, RoundService& rounds)
      : step_(step), access_(access), swarms_(swarms), rounds_(rounds) {}

  void on_hello(const Received& received, const Hello& hello);
  void on_channel_opened(const ChannelOpened& opened);
  void on_channel_failed(const ChannelFailed& failed);
  void on_subscribed(const Subscribed& subscribed);
  void on_relay_request(Session& session, const RelayRequest& request);
  void on_heartbeat(Session& session, const AgentHeartbeat& beat);

  void on_bye(Session& session, const Bye& bye);
  void on_peer_lost(const PeerId& peer);
  void on_identity_ended(const Identity& who);
  // Sessions whose rights changed must join again, because rights decide what a replica holds.
  void on_access_changed(const AccessChanged& changed);
  void expire_sessions();
  // Ends the sessions of all members and observers of a swarm. They do not reconnect.
  void evict_all(const SwarmId& swarm, const std::string& why);
  // Tells the services about the sessions that ended in this group.
  void release_ended_sessions();

  // True if agents wait for a broadcast socket that the next sweep will try to open again.
  [[nodiscard]] bool awaits_channel_retry() const;

  [[nodiscard]] Instant next_wake() const;
  // Answers the hellos that have waited long enough for a probe.
  void tick();

 private:
  // A hello for an id that another connection holds. The transport notices a closed connection only
  // when it sends, so the holder is sent a probe and the hello waits briefly for the result.
  struct ContestedHello {
    Received received;
    PeerId holder;
    Instant deadline;
  };

  void join(const Received& received, const Hello& hello, bool may_probe);
  void probe_holder(const Received& received, const Session& holder);

  // These two return false if the hello was refused or has to wait.
  [[nodiscard]] bool validate(const Received& received, const Hello& hello);
  [[nodiscard]] bool acquire_id(const Received& received, const Hello& hello, bool may_probe);
  void warn_of_rollback(const Hello& hello, Revision head);
  // `swarm` is null for a client of a swarm that does not exist yet.
  void welcome(const Received& received, const Hello& hello, Swarm* swarm);
  void attach(Swarm& swarm, Session& session);
  void resend_outcomes(Swarm& swarm, const Session& session);
  void fence(const Session& session, const std::string& why, bool notify);

  StepContext& step_;
  AccessControl& access_;
  SwarmMap& swarms_;
  RoundService& rounds_;
  std::map<SwarmId, std::vector<Received>> waiting_hellos_;  // until the channel is open
  std::map<PeerId, ContestedHello> contested_;               // by the new connection
  Instant next_alarm_{0};
};

}  // namespace waggle::coord
