#pragma once

// Joining, heartbeats and leaving.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/hash.h"
#include "base/hlc.h"
#include "base/packing.h"
#include "protocol/message.h"
#include "protocol/sessions/resumption.h"
#include "protocol/writes/mutation.h"

namespace waggle {

// What a client asks of its session.
struct SessionOptions {
  bool forward = false;            // to a cluster node: forward the session instead of redirecting
  bool holds_stubs = false;        // the replica takes stubs in place of detached values
  bool broadcast_results = false;  // the agent reads every StateUpdate::settled_offers
  bool assigned_name = false;      // the id is generated, or the first free instance
  bool stored_outbox = false;      // the outbox is in a data directory
  bool interval = false;           // see protocol/sessions/interval.h
  Packing compression = Packing::kNone;  // of catch-up chunks and results
  Incarnation run = {};  // names the application's process, if that outlives the agent
};
struct Hello {
  static constexpr MessageKind kKind{0, "hello"};
  SwarmId swarm;
  AgentId agent;
  Role role = Role::kMember;
  Cursor cursor;  // what it holds; epoch 0: nothing
  Token token{};  // made at random and stored before its first hello; shows that an id is its own
  // Still in its outbox, and last the one that the process was started with, which names it.
  std::vector<Incarnation> incarnations;
  // Self-reported, for the operation log.
  std::string user = {};
  std::string device = {};
  AgentId acts_for = {};  // a client's agent, if its name is too long to be part of `agent`
  Resumption resumes = {};
  SessionOptions options = {};
};
struct Welcome {
  static constexpr MessageKind kKind{1, "welcome"};
  SessionId session;
  Nonce nonce;  // to be subscribed on the broadcast socket once everything else is
  StartId start;
  Epoch epoch;
  Lineage lineage;
  Revision head;
  Revision floor;
  std::string channel;  // of the broadcast socket: "tcp:PORT" (the host is the one that was
                        // dialled), an ipc:// or inproc:// address; empty for a client
  std::int64_t wall_millis = 0;
  std::uint64_t window = 0;
  std::int64_t heartbeat_millis = 0;
  // By the rules of access. `view` names which keys this agent may read, 0: all of them; a state
  // held under another view is pulled anew. `private_keys`: some of them not everybody may read, so
  // an update with `elided` changes is not all of it, and its range is pulled.
  bool private_keys = false;
  std::uint64_t view = 0;
  Level level = Level::kNone;  // the durability of its store
  // The longest duration of a round whose caller gives no timeout.
  std::int64_t longest_round_millis = 0;
  Revision revision_base = {};  // where a restore made the current epoch begin; 0: none did
  // How the policies merge the texts of trees, as rules of resolver/merge_rule.h by prefix. The
  // longest prefix of a key applies. Empty if all merge by line.
  std::map<std::string, std::string> tree_merges{};
  // See SwarmRow; it counts only if `view` is not 0.
  Revision public_through = {};
  // The last revision at which earlier rules gave this reader another view; 0: none.
  Revision other_view_through = {};
  std::vector<std::string> signed_prefixes{};  // of the policies that require signed writes
  std::vector<ResendRange> resend{};
};
// The answer to a hello that can't be accepted. With `retry_millis` it may be repeated then.
struct Refused {
  static constexpr MessageKind kKind{2, "refused"};
  Code code = Code::kRejected;
  std::int64_t retry_millis = 0;
  std::string text;
  // A redirect, sent by a cluster node. See runtime/io/failover/owner_locator.h.
  std::string owner = {};  // endpoint that serves the swarm; empty: none at present
  std::uint64_t term = 0;  // increases with each new owner
  std::string nodes = {};  // comma-separated endpoints of the cluster's nodes
};
// The coordinator read the nonce's subscription: the broadcast leg is live.
struct Attached {
  static constexpr MessageKind kKind{3, "attached"};
  SessionId session;
  Revision head;
  BroadcastNo broadcast;    // of the newest broadcast before this moment
  Revision ephemeral = {};  // of the newest ephemeral change; 0: there are no such keys
};
// A frame came from a peer without that session: say hello again.
struct NoSession {
  static constexpr MessageKind kKind{4, "no_session"};
  SessionId session;  // the one that the frame named
};
// The text of the ErrorReply that precedes NoSession in that case.
inline constexpr const char* kRelayLostLink = "the relay has lost its link to the coordinator";
// The session was ended: the id was taken over by a later session.
struct Fenced {
  static constexpr MessageKind kKind{5, "fenced"};
  SessionId session;
  std::string text;
};
struct Bye {
  static constexpr MessageKind kKind{6, "bye"};
  SessionId session;
  Parting parting = Parting::kGoodbye;
};

// The sender no longer waits for a claim, task, message or round. It has no answer: if it is lost,
// a wait ends because it is not repeated, and a round runs to its end. Request 0 withdraws nothing.
struct Withdraw {
  static constexpr MessageKind kKind{41, "withdraw"};
  SessionId session;
  RequestId request;
};

// ---- beats -------------------------------------------------------------------------------------

struct AgentHeartbeat {
  static constexpr MessageKind kKind{7, "agent_heartbeat"};
  SessionId session;
  std::uint64_t number = 0;  // rises within a session; an old one is ignored
  Cursor cursor;
  BroadcastNo broadcast;                  // the newest broadcast received
  std::vector<OwnThrough> confirmed;      // results received, per incarnation
  std::vector<Incarnation> incarnations;  // still in the outbox, and the present one
  Hlc oldest_offer =
      {};  // the agent holds no offer with a lower id, and will make none; 0: unknown
  std::uint64_t clock_offset_millis = 0;  // how far the agent's clock is off, in either direction
};
struct HeartbeatAck {
  static constexpr MessageKind kKind{8, "heartbeat_ack"};
  SessionId session;
  std::uint64_t number = 0;
  Revision head;
  BroadcastNo broadcast;         // sent so far: an agent far behind has a dead broadcast leg
  std::int64_t wall_millis = 0;  // the coordinator's clock; 0: not told
  Hash128 digest = {};           // where not everybody may know it: for who reads everything
  // The session's requests that are in line for a task. The agent repeats any other.
  std::vector<RequestId> waiting{};
  std::vector<ResendRange> resend{};
};
// Broadcast.
struct Heartbeat {
  static constexpr MessageKind kKind{9, "heartbeat"};
  SwarmId swarm;
  StartId start;
  BroadcastNo broadcast;
  Epoch epoch;
  Revision head;
  Hash128 digest;
  Revision ephemeral = {};  // see Attached
};

// A frame that could not be used, or a request that failed as a whole.
struct ErrorReply {
  static constexpr MessageKind kKind{24, "error"};
  SessionId session;
  RequestId request;
  Code code = Code::kRejected;
  std::string text;
  std::int64_t retry_millis = 0;  // with overloaded: nothing more before that, please; 0: unsaid
};

}  // namespace waggle
