#include "agent/replies.h"

#include <utility>

#include "base/limits.h"

namespace waggle::agent_core {

void Replies::hold(Lane lane, Revision revision, std::function<void()> process) {
  std::deque<Held>& queue = waiting(lane);
  if (queue.size() >= limits::kWaitingRequests) {
    step_.count("replies_dropped");
    // A request is repeated until it is answered, but a claim record comes only once.
    if (lane != Lane::kClaimRecords) return;
    forget_record_revisions();
  }
  step_.count("replies_held");
  queue.push_back({revision, std::move(process)});
  follower_.reach(revision);
}

bool Replies::release() {
  bool any = false;
  for (std::deque<Held>& queue : lanes_) {
    while (!queue.empty() && follower_.reached(queue.front().revision)) {
      const std::function<void()> process = std::move(queue.front().process);
      queue.pop_front();
      process();
      any = true;
    }
  }
  return any;
}

void Replies::on_session_lost() {
  for (const Lane lane : {Lane::kWrites, Lane::kClaims, Lane::kRounds, Lane::kWaits})
    waiting(lane).clear();
}

void Replies::forget_record_revisions() {
  for (Held& held : waiting(Lane::kClaimRecords)) held.revision = {};
}

}  // namespace waggle::agent_core
