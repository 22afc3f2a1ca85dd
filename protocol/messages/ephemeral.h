#pragma once

// Keys under an ephemeral policy live in the coordinator's memory only, and belong to the
// session that wrote them last: they go when it ends, or when nobody wrote them for the policy's
// time. Their changes are counted apart, from 1 in each start of the coordinator; they have no
// revision and are in no delta, digest, group or round.
//
// A session's writes are numbered, and one is on its way at a time: what changed meanwhile goes
// together in the next. So the newest value of a key is what arrives, and a repeated write changes
// nothing.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "crdt/rules/reason.h"
#include "protocol/message.h"
#include "protocol/values/record.h"

namespace waggle {

struct EphemeralEntry {
  Key key;
  std::optional<Register> value;  // empty: delete
  Metadata metadata;
  std::int64_t age_millis = 0;  // since the application wrote it, counted against its time to live
  bool republished = false;     // an earlier session wrote it
  bool resent = false;          // an earlier session sent it, but got no result
};
struct EphemeralWrite {
  static constexpr MessageKind kKind{25, "ephemeral_write"};
  SessionId session;
  std::uint64_t number = 0;  // 1, 2, ... in a session
  std::vector<EphemeralEntry> entries;
};
struct EphemeralRefusal {
  Key key;
  Code code = Code::kRejected;
  Reason reason = Reason::kNone;
  std::string text;
};
struct EphemeralResult {
  static constexpr MessageKind kKind{26, "ephemeral_result"};
  SessionId session;
  std::uint64_t number = 0;
  Revision at;  // the newest change when the write was applied
  std::vector<EphemeralRefusal> refused;
};
// Broadcast. All changes in (from, to], each key once at its latest; a key that is gone comes as a
// tombstone.
struct EphemeralUpdate {
  static constexpr MessageKind kKind{27, "ephemeral_update"};
  SwarmId swarm;
  StartId start;
  BroadcastNo broadcast;
  Revision from;
  Revision to;
  std::vector<Change> changes;
};
// Everything, please: at attach, and after a hole.
struct EphemeralRequest {
  static constexpr MessageKind kKind{28, "ephemeral_request"};
  SessionId session;
  RequestId request;
};
// All live ephemeral keys at `at`, in pieces.
struct EphemeralState {
  static constexpr MessageKind kKind{29, "ephemeral_state"};
  SessionId session;
  RequestId request;
  Revision at;
  std::uint32_t piece = 0;
  bool last = true;
  std::vector<Change> changes;
};

}  // namespace waggle
