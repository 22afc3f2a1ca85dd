// Connects an Agent to its real-time client, which is created by the first real-time call.

#include "agent/agent.h"
#include "agent/realtime/realtime_client.h"

namespace waggle {

void Agent::submit_realtime(const RealtimeCommand& command) {
  if (!realtime_) realtime_ = std::make_shared<realtime::Client>(options_.agent.value());
  realtime_->advance(session_, now_.monotonic);
  realtime_->submit(command);
}

bool Agent::on_realtime_message(const Message& message) {
  if (!realtime_) return false;
  realtime_->advance(session_, now_.monotonic);
  return realtime_->on_message(message);
}

void Agent::express(const Now& now, ExpressActions& actions) {
  if (!realtime_) return;
  realtime_->advance(session_, now.monotonic);
  if (link_ == Link::kEnded) {
    realtime_->close_all({Code::kUnavailable, "the agent has left the swarm"});
  } else if (welcomed() && (coordinator_features_ & kFeatureRealtime) == 0) {
    realtime_->close_all(realtime::unsupported_error());
  }
  realtime_->flush(actions);
}

}  // namespace waggle
