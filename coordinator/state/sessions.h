#pragma once

// Who is attached: one session for each attachment of an agent, found by its connection, and the
// lease that each agent's newest session holds on its id.
//
//   hello --> session --(nonce read on the broadcast socket)--> attached --(silence)--> failed,
//   gone
//                \--(a later session of the same agent)--> fenced
//
// Health by silence, at the 5 s beat: < 15 s healthy, < 30 s degraded, < 45 s critical, then
// failed: the session ends and the id is free. Sessions are not stored: after a restart of the
// coordinator everyone says hello again, and state/members.h says who is expected.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "coordinator/state/allowances.h"
#include "protocol/messages/admin.h"
#include "protocol/messages/session.h"
#include "protocol/queries/history.h"
#include "protocol/sessions/access.h"
#include "protocol/sessions/identity.h"
#include "protocol/sessions/resumption.h"

namespace waggle {

struct StandingWaits;

struct Beat {
  std::int64_t interval_millis = 5'000;
  [[nodiscard]] std::int64_t degraded() const { return 3 * interval_millis; }
  [[nodiscard]] std::int64_t critical() const { return 6 * interval_millis; }
  [[nodiscard]] std::int64_t failed() const { return 9 * interval_millis; }
  [[nodiscard]] Health health(Millis silence) const;
};

struct Session {
  SessionId id;
  PeerId peer;
  IdentityPtr who;  // null: there are no keys
  RightsPtr rights = Rights::all();
  SwarmId swarm;
  AgentId agent;
  AgentId acts_for;  // a client's agent, if its name is too long to be part of `agent`
  Role role = Role::kMember;
  bool inner = false;  // of the coordinator's own process
  SessionOptions options;
  Token token{};
  Incarnation process;               // names the agent's process, see Hello
  std::vector<Incarnation> resumed;  // earlier processes whose queued writes it has yet to send
  Resumption resumes;
  Nonce nonce;
  bool attached = false;             // the broadcast leg was seen live
  bool left = false;                 // it said goodbye
  Parting parting = Parting::kLost;  // of its Bye
  bool revoked = false;              // its key was: it can't come back
  bool rejoins = false;              // the coordinator ended it and told the agent to join again
  bool wrote_all = false;  // its newest beat lists no writer: what it wrote can't come again
  int beats_behind = 0;    // beats in a row with its broadcast leg behind
  bool leg_lost = false;   // so that it is not attached any more
  Instant opened;
  Instant heard;
  std::uint64_t heartbeat_number = 0;
  std::shared_ptr<StandingWaits> waits;  // null until it has waited for a task
  Cursor cursor;
  std::uint64_t clock_offset_millis = 0;  // see AgentHeartbeat
  std::uint64_t lag = 0;        // revisions behind the head when its last heartbeat arrived
  BroadcastNo broadcast;        // the newest that it received
  BroadcastNo acked_broadcast;  // sent when its last beat was answered
  // Of this session: incarnations it has written under, and those that it had no longer listed.
  std::set<Incarnation> submitted;
  std::set<Incarnation> retired;
  // Of its ephemeral writes: the last one, and its result in case that is lost.
  std::uint64_t ephemeral_number = 0;
  MessagePtr ephemeral_result;
  std::optional<DeleteSwarmResult> deletion;  // its last successful one, to answer a retry
  Sender sender;                 // whose allowances it draws on; of this process: nobody's
  std::uint64_t over_limit = 0;  // messages and writes that a limit refused
  WriteOriginPtr origin;         // how the operation log names its writes

  // The id that its records carry.
  [[nodiscard]] const AgentId& writer() const { return acts_for.empty() ? agent : acts_for; }
  // Stays the same when the peer reconnects, if its hello names a process.
  [[nodiscard]] Incarnation process_id() const {
    return process ? process : Incarnation(id.value());
  }
  // The process under which its offers are recorded.
  [[nodiscard]] Incarnation offer_owner() const { return resumes.first ? resumes.first : process; }
  // The process whose counts its offers carry. 48 bits keep each stored share small.
  [[nodiscard]] RunId run() const {
    return (options.run ? options.run : offer_owner()).value() % (RunId{1} << 48) + 1;
  }
  // The id under which it holds claims and real-time keys. That is never sent as an id, so it
  // includes a name of any length.
  [[nodiscard]] AgentId holder_id() const;
};

class Sessions {
 public:
  explicit Sessions(Beat beat) : beat_(beat) {}
  Sessions(const Sessions&) = delete;
  Sessions& operator=(const Sessions&) = delete;

  // Replaces any session of the same connection, and of the same agent unless it is a client.
  Session& open(Session session);
  void close(SessionId id);

  // The session of a frame: named by it, of the connection it came by and of the identity that sent
  // it. Null: no such session.
  Session* of(const PeerId& peer, const IdentityPtr& who, SessionId id);
  Session* by_id(SessionId id);
  [[nodiscard]] const Session* by_id(SessionId id) const;
  Session* by_peer(const PeerId& peer);
  Session* by_nonce(const SwarmId& swarm, Nonce nonce);
  // The member or observer that holds the id at present.
  Session* holder(const SwarmId& swarm, const AgentId& agent);
  // The same, but null unless it belongs to that process.
  Session* of_process(const SwarmId& swarm, const AgentId& agent, Incarnation process);
  Session* of_offer_owner(const SwarmId& swarm, const AgentId& agent, Incarnation owner);

  [[nodiscard]] Health health(const Session& session, Instant now) const {
    return beat_.health(now - session.heard);
  }
  // The sessions of a claim's holder. A client can have several.
  [[nodiscard]] std::vector<const Session*> of_claimant(const SwarmId& swarm, const AgentId& agent,
                                                        Incarnation process);
  // Sessions that this identity opened.
  [[nodiscard]] std::vector<Session*> opened_by(const Identity& who);
  // Sessions whose lease is over.
  [[nodiscard]] std::vector<SessionId> expired(Instant now);
  // After the coordinator itself stood still: everybody gets a fresh interval.
  void refresh_all(Instant now);

  [[nodiscard]] const std::map<SessionId, Session>& all() const { return by_id_; }
  // Those that ended since it was asked last, but clients'.
  [[nodiscard]] std::vector<Session> take_ended() { return std::exchange(ended_, {}); }
  [[nodiscard]] const std::vector<Session>& ended() const { return ended_; }
  [[nodiscard]] std::size_t size() const { return by_id_.size(); }
  [[nodiscard]] std::vector<const Session*> of_swarm(const SwarmId& swarm) const;
  // The first `limit` of those after an id. With an owner, only that agent and its instances.
  [[nodiscard]] std::vector<const Session*> page(const SwarmId& swarm, const AgentId& owner,
                                                 const AgentId& after, std::size_t limit) const;
  [[nodiscard]] std::size_t holder_count(const SwarmId& swarm) const;
  // True if the swarm has a member or an observer.
  [[nodiscard]] bool has_holder(const SwarmId& swarm) const;
  // How many sessions of members and observers have ever ended.
  [[nodiscard]] std::uint64_t ended_count() const { return ended_count_; }

 private:
  using Names = std::pair<std::string_view, std::string_view>;  // of a swarm and an agent
  struct NamesHash {
    std::size_t operator()(const Names& names) const {
      const std::hash<std::string_view> hash;
      return (31 * hash(names.first)) + hash(names.second);
    }
  };

  Beat beat_;
  std::map<SessionId, Session> by_id_;
  std::vector<Session> ended_;
  std::uint64_t ended_count_ = 0;
  Instant all_heard_since_ = Instant::never();  // a lower bound of Session::heard
  // These point into `by_id_`.
  std::unordered_map<SessionId, Session*> index_;
  std::unordered_map<PeerId, Session*> by_peer_;
  std::unordered_map<Nonce, Session*> by_nonce_;  // without clients, which receive no broadcasts
  std::map<std::pair<SwarmId, AgentId>, Session*> holders_;
  std::unordered_map<Names, Session*, NamesHash> holder_index_;
  std::map<std::tuple<Incarnation, AgentId, SessionId>, Session*> clients_;  // with holder_id()
  std::map<SwarmId, std::size_t> holders_by_swarm_;
};

}  // namespace waggle
