#pragma once

// Real-time traffic in either direction. The payloads are defined in features/realtime/packets.h.

#include <cstdint>
#include <string>

#include "protocol/message.h"

namespace waggle {

struct RealtimePacket {
  static constexpr MessageKind kKind{40, "realtime_packet"};
  SessionId session;
  RequestId request;         // the coordinator echoes the latest one
  std::uint64_t writes = 0;  // updates in the payload, for rate limits
  std::string payload;
};

}  // namespace waggle
