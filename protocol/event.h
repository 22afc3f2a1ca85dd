#pragma once

// The one way in and out of a core. A core is a deterministic state machine: events and the time go
// in, actions come out, and it holds no socket, thread, clock, file or random device. The host
// (runtime/io/host.h) runs it, the same in production and in the simulator:
//
//   arrived events --> step(event, now) ... step(event, now) --> finish(now)
//                                                                   |
//        wake_at <-- deliver <-- send <-- durable <-- persist <-----+
//
// step() may be called many times before finish(): what it decides is joined, so that many commits
// share one synced batch, one update and one result for each agent. finish() closes the group.
//
// Safety: nothing in `send` or `deliver` leaves before the batch of its own group and of every
// earlier group is durable. That is what makes a commit durable before it is visible.
//
// Heavy pure work is returned in `jobs`. The host runs it elsewhere and steps a JobDone for each.

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "protocol/call.h"
#include "protocol/message.h"
#include "protocol/sessions/access.h"
#include "protocol/sessions/identity.h"
#include "protocol/sessions/relays.h"
#include "protocol/storage/row.h"

namespace waggle {

// A computation that owns its inputs and its result, and touches nothing else. The core must not
// use a job between returning it and receiving its JobDone. A job that the core no longer holds may
// be skipped.
class Job {
 public:
  virtual ~Job() = default;
  virtual void run() = 0;
};
using JobPtr = std::shared_ptr<Job>;

// ---- events ------------------------------------------------------------------------------------

struct Received {  // by DEALER or ROUTER
  PeerId peer;     // at an agent: empty
  MessagePtr message;
  IdentityPtr who{};  // at a coordinator with keys: who proved to be at the other end
  // At a coordinator: of its frame; 0: it came by no connection, and no limit counts it.
  std::size_t bytes = 0;
  bool inner = false;  // at a coordinator: it comes from its own process
};
struct BroadcastReceived {  // at an agent, by SUB
  MessagePtr message;
};
struct Malformed {  // a frame that the codec refused
  PeerId peer;
  Error error;
};
struct Subscribed {  // at a coordinator, from XPUB. Nonce 0: a leg that was live before
  SwarmId swarm;
  Nonce nonce;
};
struct ChannelOpened {
  SwarmId swarm;
  std::string channel;
};
struct ChannelFailed {
  SwarmId swarm;
  std::string text;
};
struct PeerLost {  // its queue overflowed or the transport can't reach it
  PeerId peer;
};
// From now on nothing is taken of this identity: its key was revoked, or is another's.
struct IdentityEnded {
  IdentityPtr who;
};
// From now on these rules hold; null: none.
struct AccessChanged {
  AccessRulesPtr rules;
};
struct SpaceChanged {  // the disk reserve was passed, in either direction
  bool writable = true;
  std::string text;
  bool may_delete = false;  // although it is not writable, the store has room for deletions
};
struct Measured {  // what transport and store counted, to be told with the status
  std::vector<NamedCount> counters;
  std::int64_t memory_room = INT64_MAX;     // what is left of the process's budget; may be negative
  std::uint64_t history_room = UINT64_MAX;  // the largest state whose history can be discarded
  std::uint64_t disk_room = UINT64_MAX;     // the free bytes above the reserve
  std::uint64_t start_room = UINT64_MAX;    // the free bytes until no more tasks are assigned
  std::uint64_t progress_room = UINT64_MAX;  // and until the writes of their holders are deferred
  std::vector<RelayInfo> relays{};
};
struct HistoryRead;
struct AncestorLoaded {  // answers a LoadAncestor
  std::shared_ptr<const HistoryRead> read;
  RecordPtr record;  // null: the log does not have it
};
struct JobDone {
  JobPtr job;
};
// At an agent: the request socket has gone down, or is up again with what may be a new connection.
struct ConnectionChanged {
  bool up = false;
};
// At an agent: bytes have moved on a link that takes its time for them. The fields describe a
// message of which only a part has arrived, and are zero if the bytes were the agent's own.
struct SlowTransfer {
  Millis receiving_for;
  std::size_t received = 0;
  std::size_t total = 0;
  bool bulk = false;  // it is a chunk, a subscription's update or the result of a query
};
struct Tick {};  // time went on
using Event =
    std::variant<Received, BroadcastReceived, Malformed, Subscribed, ChannelOpened, ChannelFailed,
                 PeerLost, IdentityEnded, AccessChanged, SpaceChanged, Measured, Command, Tick,
                 AncestorLoaded, JobDone, ConnectionChanged, SlowTransfer>;

// ---- actions -----------------------------------------------------------------------------------

struct SendFamily {
  static constexpr std::size_t kBytes = 104;  // small, because a round queues one per member
};
using Send = OpenVariant<SendFamily>;
using SendKind = VariantKind<SendFamily>;
extern template class OpenVariant<SendFamily>;

struct SendTo {  // coordinator -> one peer
  static constexpr SendKind kKind{0};
  PeerId peer;
  MessagePtr message;
  Packing compression = Packing::kNone;
  // A peer whose relay is lost may be moving to another, so only a probe reports it as lost.
  bool probe = false;
};
struct Broadcast {  // coordinator -> everyone in the swarm
  static constexpr SendKind kKind{1};
  SwarmId swarm;
  MessagePtr message;
  Packing compression = Packing::kNone;  // applied to small updates only
};
struct OpenChannel {  // bind a broadcast socket; `wanted` is the address it had before, or empty
  static constexpr SendKind kKind{2};
  SwarmId swarm;
  std::string wanted;
};
struct CloseChannel {  // close the broadcast socket of a deleted swarm
  static constexpr SendKind kKind{10};
  SwarmId swarm;
};
struct DropPeer {  // forget what is queued for it
  static constexpr SendKind kKind{3};
  PeerId peer;
};
// What comes from that peer within the time may be thrown away unread: it sends far more than it
// may. Only a saving; without it the same is refused one by one.
struct IgnorePeer {
  static constexpr SendKind kKind{9};
  PeerId peer;
  std::int64_t millis = 0;
};
enum class SendOrder : std::uint8_t {
  kByKind,       // see runtime/io/flow/flow_sender.h
  kAfterWrites,  // it must not overtake them
  kIfIdle,       // a repeat in case of loss: dropped while earlier messages are on their way
};
struct SendUp {  // agent -> its coordinator
  static constexpr SendKind kKind{4};
  MessagePtr message;
  Packing compression = Packing::kNone;
  SendOrder order = SendOrder::kByKind;
};
struct JoinChannel {  // agent: connect a new SUB, subscribe everything, then the nonce
  static constexpr SendKind kKind{5};
  std::string channel;
  Nonce nonce;
};
struct LeaveChannel {
  static constexpr SendKind kKind{6};
};
struct Redial {  // agent: drop the connection to the coordinator and make a new one
  static constexpr SendKind kKind{7};
};

struct Actions {
  Batch persist;
  std::vector<Send> send;
  std::vector<Delivery> deliver;
  // Set anew by every step() and finish(): step a Tick then. Early, late and repeated ones are
  // fine.
  Instant wake_at = Instant::never();
  std::vector<JobPtr> jobs = {};  // started at once, because they reveal nothing
  // Keeps Record::prepared alive until the group has been stored and sent.
  std::vector<std::shared_ptr<const PreparedDelta>> deltas = {};
};

// Output that depends on no stored row, so it does not wait for the journal.
struct ExpressActions {
  std::vector<Send> send;
  std::vector<Delivery> deliver;
  Instant wake_at = Instant::never();  // call express() again by then
  bool active = false;                 // more is expected, so commits must not block the thread
};

class Core {
 public:
  virtual ~Core() = default;
  virtual void step(const Event& event, const Now& now, Actions& actions) = 0;
  virtual void finish(const Now& now, Actions& actions) = 0;
  // Called in every turn, even while a batch is in flight.
  virtual void express(const Now& /*now*/, ExpressActions& /*actions*/) {}
  // True when the joined work of the open group is large enough that it should be closed.
  [[nodiscard]] virtual bool full() const = 0;
};

}  // namespace waggle
