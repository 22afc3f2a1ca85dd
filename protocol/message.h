#pragma once

// Everything that travels between a coordinator and its agents, as plain structs. The codec
// (capnp/codec.h) turns one Message into one ZeroMQ frame and back and checks shape and limits; the
// cores check meaning (session, epoch, sequence) where it is used. Every message is safe to lose,
// to repeat and to see late: the numbered steps and the safety argument are in
// docs/internals/protocol.md.
//
// Each message of an agent names its session, so one that was sent in an earlier attachment is
// ignored. Each broadcast names its swarm and the coordinator's start, so one from another swarm or
// from before a restart is ignored.

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/open_variant.h"
#include "base/status.h"

namespace waggle {

// Peers with different numbers refuse each other. Raise it once in a release that changes any
// message, or what one means.
inline constexpr std::uint16_t kProtocolVersion = 2;
// Fails with kUnsupported, naming both numbers and the side to upgrade. The names are those of the
// two sides, such as "the relay".
[[nodiscard]] Status check_protocol(std::string_view self, std::string_view peer,
                                    std::uint64_t version_of_peer);

using Token = std::array<std::uint8_t, 16>;

// DO NOT CHANGE the numbers.
enum class Role : std::uint8_t {
  kMember = 0,    // reads, writes, answers rounds
  kObserver = 1,  // gets updates and deltas; in no roster, never writes
  kClient = 2,    // asks and writes without attaching: no broadcast leg, no heartbeat
};
[[nodiscard]] std::string_view to_text(Role role);

// Why an agent ends its session. Only a goodbye takes it out of the electorate.
enum class Parting : std::uint8_t {
  kGoodbye = 0,  // its application asked for it
  kClosed = 1,   // the server that runs it for a remote program has closed it
  kLost = 2,     // the same, because that program has vanished; the agent stays listed as lost
};

enum class Priority : std::uint8_t { kNormal = 0, kHigh = 1, kCritical = 2 };
[[nodiscard]] std::string_view to_text(Priority priority);

enum class Health : std::uint8_t { kHealthy = 0, kDegraded = 1, kCritical = 2, kFailed = 3 };
[[nodiscard]] std::string_view to_text(Health health);

// An earlier epoch of a store and the last revision it reached.
struct EpochEnd {
  Epoch epoch;
  Revision last;
  Revision first = {};  // where a restore made it begin; 0 in the earliest stores
  friend bool operator==(const EpochEnd&, const EpochEnd&) = default;
};
using Lineage = std::vector<EpochEnd>;          // oldest first, without the present epoch
inline constexpr std::size_t kEpochsMax = 256;  // in a lineage, which then forgets its oldest

// An operator's decision that agents send again the lost writes that had these revisions.
struct ResendRange {
  Revision after;
  Revision through;
  friend bool operator==(const ResendRange&, const ResendRange&) = default;
};
inline constexpr std::size_t kResendRangesMax = 8;  // of the latest restores

struct NamedCount {
  std::string name;
  std::uint64_t count = 0;
};

// Its alternatives are in protocol/messages/, and their indexes are those of the wire format.
struct MessageFamily {
  static constexpr std::size_t kBytes = 416;
};
using Message = OpenVariant<MessageFamily>;
using MessageKind = VariantKind<MessageFamily>;
extern template class OpenVariant<MessageFamily>;
using MessagePtr = std::shared_ptr<const Message>;

[[nodiscard]] MessagePtr make_message(Message message);
[[nodiscard]] std::string_view name_of(const Message& message);
// Empty if this kind of message has no such field.
[[nodiscard]] std::optional<Code> result_code_of(const Message& message);
// 0 if the message names no session.
[[nodiscard]] SessionId session_of(const Message& message);
// 0 if the message belongs to no request.
[[nodiscard]] RequestId request_of(const Message& message);

// The visitor behind request_of() for messages, commands and deliveries.
struct RequestOf {
  RequestId operator()(const auto& one) const {
    if constexpr (requires { one.request; }) return one.request;
    return {};
  }
};

}  // namespace waggle
