#include "tests/sim/frame_codec.h"

#ifdef WAGGLE_SIM_CODEC
#include "base/check.h"
#include "capnp/codec.h"
#include "protocol/messages/updates.h"
#include "protocol/values/detached.h"
#endif

namespace waggle::sim {

#ifdef WAGGLE_SIM_CODEC
namespace {

// An update with stubs has its own form. If they all travel in deltas, the decoded update does not
// show them, so its changes are compared apart from the rest.
std::string comparable_form(StateUpdate update) {
  DeltaChunk changes;
  changes.changes = std::exchange(update.changes, {});
  return encode(update) + encode(changes);
}

bool is_unchanged(const Message& sent, const std::string& frame, const Message& decoded) {
  const auto* update = get_if<StateUpdate>(&sent);
  if (update != nullptr && has_stubs(update->changes))
    return comparable_form(*update) == comparable_form(get_as<StateUpdate>(decoded));
  return encode(decoded) == frame;
}

}  // namespace
#endif

SimNetwork::Codec frame_codec() {
#ifdef WAGGLE_SIM_CODEC
  return [](const MessagePtr& message) {
    const std::string frame = encode(*message);
    Result<Message> decoded = decode(frame);
    WAGGLE_CHECK(decoded.has_value(), std::string(name_of(*message)) + ": " + decoded.error().text);
    WAGGLE_CHECK(is_unchanged(*message, frame, *decoded), "a frame does not survive the way");
    return make_message(*std::move(decoded));
  };
#else
  return {};
#endif
}

}  // namespace waggle::sim
