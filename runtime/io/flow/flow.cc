#include "runtime/io/flow/flow.h"

namespace waggle {

void Flow::open(SessionId session, std::uint64_t id, bool await_blocks) {
  const std::string names = receiver.reopen();
  sender = {};
  sender.open(session, await_blocks);
  const FlowFrame opening{
      .kind = FlowFrame::Kind::kOpen, .session = session, .number = id, .body = names};
  sender.push({Frame(encode_flow_frame(opening)), Lane::kControl});
}

Flow::Arrival Flow::receive(const FlowFrame& frame, Instant now) {
  Arrival arrival;
  if (frame.session != sender.session()) return arrival;
  if (frame.kind == FlowFrame::Kind::kOpen) {
    sender.note_held_blocks(frame.body);
  } else if (frame.kind == FlowFrame::Kind::kEcho) {
    if (sender.on_echo(frame, now)) arrival.transfer.emplace();
  } else {
    sender.echo(frame.number, now);
  }
  if (!frame.has_payload()) return arrival;
  arrival.message = receiver.add(frame, now);
  const FlowReceiver::Incoming& incoming = receiver.incoming(frame.lane);
  if (!incoming.bytes.empty() && now - incoming.began >= kSlowTransfer)
    arrival.transfer = {now - incoming.began, incoming.bytes.size(), incoming.total,
                        frame.lane == Lane::kBulk};
  return arrival;
}

}  // namespace waggle
