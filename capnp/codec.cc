#include "capnp/codec.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>
#include <waggle_schema/wire.capnp.h>

#include "capnp/frame.h"
#include "capnp/messages.h"
#include "protocol/all_messages.h"
#include "protocol/messages/compressed_frame.h"
#include "protocol/writes/packed_mutations.h"

namespace waggle {
namespace {

using codec::FrameReader;
using codec::read;
using codec::write;

using In = wire::Envelope::Reader;
using Out = wire::Envelope::Builder;

enum class From : std::uint8_t { kAnybody, kAgent };

// A member of the envelope's union.
struct EnvelopeMember {
  std::size_t index;
  bool from_agents;  // a coordinator has a use for it
  Message (*read_from)(In);
  void (*write_to)(Out, const Message&);
};

template <auto Get, auto Init>
constexpr EnvelopeMember member_for(From sender = From::kAnybody) {
  using Plain = decltype(read((In().*Get)()));
  return {Plain::kKind.index, sender == From::kAgent,
          [](In from) -> Message { return read((from.*Get)()); },
          [](Out to, const Message& message) {
            write((to.*Init)(), message.template unchecked<Plain>());
          }};
}

constexpr EnvelopeMember kEnvelopeMembers[] = {
    member_for<&In::getHello, &Out::initHello>(From::kAgent),
    member_for<&In::getWelcome, &Out::initWelcome>(),
    member_for<&In::getRefused, &Out::initRefused>(),
    member_for<&In::getAttached, &Out::initAttached>(),
    member_for<&In::getNoSession, &Out::initNoSession>(),
    member_for<&In::getFenced, &Out::initFenced>(),
    member_for<&In::getBye, &Out::initBye>(From::kAgent),
    member_for<&In::getAgentHeartbeat, &Out::initAgentHeartbeat>(From::kAgent),
    member_for<&In::getHeartbeatAck, &Out::initHeartbeatAck>(),
    member_for<&In::getHeartbeat, &Out::initHeartbeat>(),
    member_for<&In::getSubmit, &Out::initSubmit>(From::kAgent),
    member_for<&In::getSubmitResult, &Out::initSubmitResult>(),
    member_for<&In::getStateUpdate, &Out::initStateUpdate>(),
    member_for<&In::getDeltaRequest, &Out::initDeltaRequest>(From::kAgent),
    member_for<&In::getDeltaChunk, &Out::initDeltaChunk>(),
    member_for<&In::getStateRequest, &Out::initStateRequest>(),
    member_for<&In::getStateResponse, &Out::initStateResponse>(From::kAgent),
    member_for<&In::getOfferResult, &Out::initOfferResult>(),
    member_for<&In::getSyncRequest, &Out::initSyncRequest>(From::kAgent),
    member_for<&In::getSyncReport, &Out::initSyncReport>(),
    member_for<&In::getQuery, &Out::initQuery>(From::kAgent),
    member_for<&In::getQueryResult, &Out::initQueryResult>(),
    member_for<&In::getCompactRequest, &Out::initCompactRequest>(From::kAgent),
    member_for<&In::getCompactResult, &Out::initCompactResult>(),
    member_for<&In::getError, &Out::initError>(),
    member_for<&In::getEphemeralWrite, &Out::initEphemeralWrite>(From::kAgent),
    member_for<&In::getEphemeralResult, &Out::initEphemeralResult>(),
    member_for<&In::getEphemeralUpdate, &Out::initEphemeralUpdate>(),
    member_for<&In::getEphemeralRequest, &Out::initEphemeralRequest>(From::kAgent),
    member_for<&In::getEphemeralState, &Out::initEphemeralState>(),
    member_for<&In::getClaimRequest, &Out::initClaimRequest>(From::kAgent),
    member_for<&In::getClaimResult, &Out::initClaimResult>(),
    member_for<&In::getDeleteSwarmRequest, &Out::initDeleteSwarmRequest>(From::kAgent),
    member_for<&In::getDeleteSwarmResult, &Out::initDeleteSwarmResult>(),
    member_for<&In::getRelayRequest, &Out::initRelayRequest>(From::kAgent),
    member_for<&In::getSubscriptionPoll, &Out::initSubscriptionPoll>(From::kAgent),
    member_for<&In::getSubscriptionUpdate, &Out::initSubscriptionUpdate>(),
    member_for<&In::getPresenceRequest, &Out::initPresenceRequest>(From::kAgent),
    member_for<&In::getPresenceReply, &Out::initPresenceReply>(),
    member_for<&In::getPresenceAck, &Out::initPresenceAck>(From::kAgent),
    member_for<&In::getRealtimePacket, &Out::initRealtimePacket>(From::kAgent),
    member_for<&In::getWithdraw, &Out::initWithdraw>(From::kAgent),
    member_for<&In::getUploadRequest, &Out::initUploadRequest>(From::kAgent),
    member_for<&In::getUploadResult, &Out::initUploadResult>(),
    member_for<&In::getValueRequest, &Out::initValueRequest>(From::kAgent),
    member_for<&In::getValueResult, &Out::initValueResult>(),
};
static_assert(std::ranges::equal(kEnvelopeMembers,
                                 std::views::iota(std::size_t{0}, Alternatives<Message>::kCount),
                                 {}, &EnvelopeMember::index),
              "one row for each message, in their order");

Message read_message(FrameReader& frame, From from) {
  const auto envelope = frame.root<wire::Envelope>();
  if (envelope.getMagic() != wire::MAGIC)
    codec::refuse(fmt::format("frame: expected Waggle's magic {:08x}, got {:08x}", wire::MAGIC,
                              envelope.getMagic()));
  // Before anything else is interpreted: another version may mean other things by it.
  const Status same = from == From::kAgent
                          ? check_protocol("the server", "the client", envelope.getProtocol())
                          : check_protocol("this program", "the server", envelope.getProtocol());
  if (!same) codec::refuse_unsupported(same.error().text);
  const auto number = static_cast<unsigned>(envelope.which());
  if (number >= Alternatives<Message>::kCount)
    codec::refuse_unsupported(fmt::format("message {}: this Waggle knows 0..{}", number,
                                          Alternatives<Message>::kCount - 1));
  if (from == From::kAgent && !kEnvelopeMembers[number].from_agents)
    codec::refuse(fmt::format("message {}: expected one that agents send", number));
  Message message = kEnvelopeMembers[number].read_from(envelope);
  if (Submit* submit = get_if<Submit>(&message); submit && from != From::kAgent) {
    submit->mutations = codec::value_or_refuse(unpack_mutations(*submit));
    submit->packed.clear();
  }
  return message;
}

Result<Message> decode_frame(std::string_view frame, From from) {
  if (!is_compressed_frame(frame))
    return codec::unframe(frame,
                          [from](FrameReader& reader) { return read_message(reader, from); });
  const Result<std::string> plain = expand_frame(frame);
  if (!plain) return std::unexpected(plain.error());
  return decode_frame(*plain, from);
}

}  // namespace

std::string encode(const Message& message) {
  return codec::frame_of([&](capnp::MessageBuilder& builder) {
    auto envelope = builder.initRoot<wire::Envelope>();
    envelope.setMagic(wire::MAGIC);
    envelope.setProtocol(kProtocolVersion);
    kEnvelopeMembers[message.index()].write_to(envelope, message);
  });
}

Result<Message> decode(std::string_view frame) {
  return decode_frame(frame, From::kAnybody);
}

Result<Message> decode_from_agent(std::string_view frame) {
  return decode_frame(frame, From::kAgent);
}

}  // namespace waggle
