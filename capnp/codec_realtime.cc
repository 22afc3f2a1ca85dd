// The real-time message. Its payload is decoded by features/realtime/packets.h.

#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {

void write(wire::RealtimePacket::Builder to, const RealtimePacket& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setWrites(from.writes);
  to.setPayload(data_of(from.payload));
}

RealtimePacket read(wire::RealtimePacket::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .writes = read_number(from.getWrites(), "writes"),
          .payload = std::string(view_of(from.getPayload()))};
}

}  // namespace waggle::codec
