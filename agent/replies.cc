#include "agent/replies.h"

#include <utility>

#include "agent/limits.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kHeldReplyBytes = std::size_t{64} << 20;

}  // namespace

void Replies::hold(Lane lane, Revision revision, std::function<void()> process, std::size_t bytes,
                   std::size_t changes) {
  std::deque<Held>& queue = waiting(lane);
  if (queue.size() >= limits::kWaitingRequests ||
      (!queue.empty() && held_bytes_ + bytes > kHeldReplyBytes)) {
    step_.count("replies_dropped");
    // A request is repeated until it is answered, but a claim record comes only once.
    if (lane != Lane::kClaimRecords) return;
    forget_record_revisions();
  }
  step_.count("replies_held");
  queue.push_back({revision, std::move(process), bytes});
  held_bytes_ += bytes;
  follower_.reach(revision, changes);
}

bool Replies::release() {
  bool any = false;
  for (std::deque<Held>& queue : lanes_) {
    while (!queue.empty() && follower_.reached(queue.front().revision)) {
      const std::function<void()> process = std::move(queue.front().process);
      held_bytes_ -= queue.front().bytes;
      queue.pop_front();
      process();
      any = true;
    }
  }
  return any;
}

void Replies::on_session_lost() {
  for (const Lane lane : {Lane::kWrites, Lane::kClaims, Lane::kRounds, Lane::kWaits})
    for (const Held& held : std::exchange(waiting(lane), {})) held_bytes_ -= held.bytes;
}

void Replies::forget_record_revisions() {
  for (Held& held : waiting(Lane::kClaimRecords)) held.revision = {};
}

}  // namespace waggle::agent_core
