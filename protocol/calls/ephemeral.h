#pragma once

// Writes and changes of ephemeral keys.

#include <optional>
#include <string>
#include <vector>

#include "crdt/rules/reason.h"
#include "protocol/call.h"
#include "protocol/values/record.h"

namespace waggle {

// The newest value of a key that lives as long as this agent's session. It is sent again in each
// new session, until it is deleted or somebody else writes the key.
struct EphemeralCommand {
  static constexpr CommandKind kKind{2};
  RequestId request;
  Key key;
  std::optional<Register> value;  // empty: delete
  Metadata metadata;
};
// The answer to an ephemeral write, for all that it overtook too: the coordinator has that value or
// a newer one of this agent. Never final: see EphemeralCommand.
struct EphemeralSettled {
  static constexpr DeliveryKind kKind{14};
  RequestId request;
  Key key;
  Code code = Code::kCommitted;
  Reason reason = Reason::kNone;
  std::string text;
};
// Ephemeral keys changed, as seen by this agent: its own that wait for their answer are not among
// them. A key that is gone comes as a tombstone.
struct EphemeralChanged {
  static constexpr DeliveryKind kKind{15};
  Revision at;
  std::vector<Change> changes;
};

}  // namespace waggle
