#pragma once

// Presence. The payloads are defined in features/presence/codec.h. A session has one request in
// flight, and receives replies and watch events as one numbered stream.

#include <cstdint>
#include <string>

#include "protocol/message.h"

namespace waggle {

struct PresenceRequest {
  static constexpr MessageKind kKind{37, "presence_request"};
  SessionId session;
  RequestId request;         // increases within a session
  std::uint64_t writes = 0;  // entities that the payload sets or removes, for rate limits
  std::string payload;
};
struct PresenceReply {
  static constexpr MessageKind kKind{38, "presence_reply"};
  SessionId session;
  RequestId request;         // 0: the payload holds watch events
  std::uint64_t number = 0;  // 1, 2, ... within a session
  std::string payload;
};
struct PresenceAck {
  static constexpr MessageKind kKind{39, "presence_ack"};
  SessionId session;
  std::uint64_t number = 0;  // every reply up to this one has arrived
};

}  // namespace waggle
