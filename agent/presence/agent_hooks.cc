// Connects an Agent to its presence client, which is created by the first presence call.

#include "agent/agent.h"
#include "agent/presence/presence_client.h"

namespace waggle {

void Agent::submit_presence(const PresenceCommand& command) {
  if (!presence_) presence_ = std::make_shared<presence::Client>();
  presence_->submit(command, now_.monotonic, *actions_);
}

bool Agent::on_presence_message(const Message& message) {
  if (!presence_) return false;
  if (const auto* reply = std::get_if<PresenceReply>(&message)) {
    presence_->on_reply(*reply, now_.monotonic, *actions_);
    return true;
  }
  const auto* error = std::get_if<ErrorReply>(&message);
  return error != nullptr && presence_->on_error(*error, now_.monotonic, *actions_);
}

void Agent::flush_presence() {
  if (!presence_) return;
  if (link_ == Link::kEnded) {
    presence_->fail_all({Code::kUnavailable, "the agent has left the swarm"}, now_.monotonic,
                        *actions_);
  } else if (welcomed() && (coordinator_features_ & kFeaturePresence) == 0) {
    presence_->fail_all(presence::unsupported_error(), now_.monotonic, *actions_);
  } else {
    presence_->flush(session_, now_.monotonic, *actions_);
  }
}

Instant Agent::presence_wake() const {
  return presence_ ? presence_->next_wake() : Instant::never();
}

}  // namespace waggle
