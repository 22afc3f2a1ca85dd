#pragma once

// Broadcast updates and catch-up.

#include <cstdint>
#include <string>
#include <vector>

#include "crdt/rules/author.h"
#include "protocol/message.h"
#include "protocol/values/record.h"

namespace waggle {

struct Applied {
  AgentId agent;
  Incarnation incarnation;
  Seq seq_through;
  friend bool operator==(const Applied&, const Applied&) = default;
};
// Broadcast. All commits in (from, to], each key once at its latest.
struct StateUpdate {
  static constexpr MessageKind kKind{12, "state_update"};
  SwarmId swarm;
  StartId start;
  BroadcastNo broadcast;
  Epoch epoch;
  Revision from;
  Revision to;
  RoundId round;             // 0: not the result of a round
  bool cleared = false;      // the swarm was cleared at `to`: all else is gone, the floor is `to`
  std::uint64_t elided = 0;  // changes of the range that not all may see
  std::vector<Applied> applied;
  std::vector<Change> changes;
  // The sorted offer_tag() of offers that the round has weighed. They replace OfferResults.
  std::vector<std::uint64_t> settled_offers = {};
};
struct DeltaRequest {
  static constexpr MessageKind kKind{13, "delta_request"};
  SessionId session;
  RequestId request;
  Cursor cursor;       // the state held or staged; revision 0: from nothing
  Revision base;       // 0, or for a pull from nothing the head known before its first request
  std::string prefix;  // only keys that begin so; empty: all
  std::uint32_t bytes_max = 0;  // 0: the coordinator's own size
  bool holds = false;           // all of the state at `cursor`, so changes may come as deltas to it
  bool measure = false;         // asks for DeltaChunk::remaining
};
struct DeltaChunk {
  static constexpr MessageKind kKind{14, "delta_chunk"};
  SessionId session;
  RequestId request;
  Epoch epoch;
  Revision from;
  Revision to;
  Revision floor;
  Revision head;
  bool complete = false;            // `to` was the head in the step that served this
  bool reset = false;               // can't be served from there: pull from nothing
  std::string text;                 // why, with a reset
  std::vector<Change> changes;      // with tombstones; commits never split; each key at its latest
  std::vector<OwnThrough> applied;  // with complete: of the requester's own incarnations
  std::uint64_t remaining = 0;  // if requested: the estimated wire_size of the changes after `to`
};

}  // namespace waggle
