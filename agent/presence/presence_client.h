#pragma once

// The presence part of an agent. Calls run in the order in which they were made. One request is in
// flight at a time, and the calls of one kind that accumulate meanwhile go together in the next.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "agent/presence/blocked_entities.h"
#include "agent/presence/own_entities.h"
#include "agent/presence/watch_views.h"
#include "features/presence/codec.h"
#include "protocol/calls/presence.h"
#include "protocol/event.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/session.h"

namespace waggle::presence {

class Client {
 public:
  explicit Client(bool resumable = false) : entities_(resumable) {}

  void submit(const PresenceCommand& command, Instant now, Actions& actions);
  void on_reply(const PresenceReply& reply, Instant now, Actions& actions);
  // False if the error is not about a presence request.
  bool on_error(const ErrorReply& error, Instant now, Actions& actions);
  // Sends what is due. `session` is 0 while the agent is not connected.
  void flush(SessionId session, Instant now, Actions& actions);
  // No call times out before then.
  void time_out_after(Instant at) { timeout_at_ = std::max(timeout_at_, at); }
  // Fails every call that has no response yet.
  void fail_all(const Error& error, Instant now, Actions& actions);
  [[nodiscard]] Instant next_wake() const;
  // See OwnEntities for these.
  void save_changes(const Now& now, const OwnEntities::Save& save) {
    entities_.save_changes(now, save);
  }
  void resume(const ResumeEntry& entry, const Now& now) { entities_.resume(entry, now, events_); }
  void finish_resuming(Instant now) { entities_.begin_session(now); }

 private:
  struct Pending {
    CallPtr call;
    RequestId request{};  // 0: nobody waits for the response
    Instant made{};
    std::uint64_t number = 0;  // in the order of the application's calls; 0 if internal
    bool internal = false;     // restores or flushes earlier state
    bool sent = false;
    bool separate = false;  // was part of a merged call that failed
    std::optional<OwnEntities::Plan> plan{};
  };

  [[nodiscard]] bool is_full() const;
  // Blocks the entities of a failed call, if it has privacy settings.
  std::optional<BlockCall> block(const Call& call, std::uint64_t number);
  void change_session(SessionId session, Instant now);
  void requeue_in_flight();
  void queue_due_entities(Instant now);
  void send_next(Instant now, Actions& actions);
  [[nodiscard]] std::vector<const SetCall*> mergeable_moves() const;
  bool add_merged_moves(PresenceRequest& request, Instant now, Actions& actions);
  void add_calls(PresenceRequest& request, Instant now, Actions& actions);
  // False if the call must wait for the next request. Otherwise it is in flight or complete.
  bool add_call(Pending& next, PresenceRequest& request, Instant now, Actions& actions);
  void complete_merged(const Response& response, Actions& actions);
  void complete(const Pending& pending, Response response, Instant now, Actions& actions);
  void report_internal_failure(const Call& call, const std::string& text);
  void fail_in_flight(const Error& error, Instant now, Actions& actions);
  void time_out(Instant now, Actions& actions);
  [[nodiscard]] Response timeout_response(bool sent) const;
  void deliver_events(Actions& actions);

  OwnEntities entities_;
  BlockedEntities blocked_;
  std::uint64_t calls_made_ = 0;
  WatchViews watches_;
  std::vector<WatchEvent> events_;  // not delivered yet
  std::uint64_t unnamed_watches_ = 0;

  std::deque<Pending> queue_;
  std::deque<Pending> in_flight_;
  bool merged_ = false;               // the calls in flight were sent as one
  std::uint64_t pending_writes_ = 0;  // of the calls that the application waits for
  Instant timeout_at_ = Instant::never();

  SessionId session_;
  RequestId request_{std::uint64_t{1} << 61};  // above the ids of the agent's other requests
  MessagePtr message_;                         // the request in flight
  Instant resend_at_ = Instant::never();
  Millis patience_;
  std::string throttled_;  // why a rate limit delays the request in flight

  std::uint64_t received_ = 0;
  std::size_t unacknowledged_bytes_ = 0;
  Instant acknowledge_at_ = Instant::never();
  bool paused_ = false;  // withholds acknowledgements, so that the coordinator coalesces events
};

}  // namespace waggle::presence
