// Presence messages. Their payloads are decoded by features/presence/codec.h.

#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {

void write(wire::PresenceRequest::Builder to, const PresenceRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setWrites(from.writes);
  to.setPayload(data_of(from.payload));
}

PresenceRequest read(wire::PresenceRequest::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .writes = read_number(from.getWrites(), "writes"),
          .payload = std::string(view_of(from.getPayload()))};
}

void write(wire::PresenceReply::Builder to, const PresenceReply& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setNumber(from.number);
  to.setPayload(data_of(from.payload));
}

PresenceReply read(wire::PresenceReply::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .number = read_number(from.getNumber(), "number"),
          .payload = std::string(view_of(from.getPayload()))};
}

void write(wire::PresenceAck::Builder to, const PresenceAck& from) {
  to.setSession(from.session.value());
  to.setNumber(from.number);
}

PresenceAck read(wire::PresenceAck::Reader from) {
  return {.session = SessionId(from.getSession()),
          .number = read_number(from.getNumber(), "number")};
}

}  // namespace waggle::codec
