#pragma once

// The agent's end of its stream in one category: the subscription and the unanswered updates.

#include <map>
#include <vector>

#include "agent/realtime/job_runner.h"
#include "agent/realtime/mirror.h"
#include "features/realtime/calls.h"

namespace waggle::realtime {

// What the channels of an agent share.
struct ChannelContext {
  std::string agent;
  Instant now = {};
  std::vector<Delivery> deliveries = {};
  // A new channel starts above it, since the coordinator may still know an earlier one.
  std::uint64_t highest_sequence = 0;
  std::string throttled = {};  // why a rate limit delays packets
};

class Channel {
 public:
  Channel(std::string category, ChannelContext& context);

  // On success, a response follows.
  [[nodiscard]] Status submit(RequestId request, const Call& call);
  void on_packet(DownPacket packet);
  void on_session_lost();
  // Fails every open call and ends the subscription.
  void close(const Error& error);

  void time_out();
  void deliver_change();
  // Sends the unanswered updates again as soon as possible.
  void resend_now() { resend_at_ = context_.now; }
  // The packet that is due, without its number.
  [[nodiscard]] std::optional<UpPacket> take_packet();

  [[nodiscard]] Instant next_send() const { return std::min(send_at_, resend_at_); }
  // When time_out() is next needed.
  [[nodiscard]] Instant next_wake() const;
  [[nodiscard]] bool idle() const {
    return !mirror_ && pending_.empty() && send_at_ == Instant::never();
  }

 private:
  struct Pending {
    RequestId request;
    Update update;
    std::optional<Prediction> prediction;
    Instant deadline;
  };

  [[nodiscard]] Status join(RequestId request, const JoinCall& call);
  void leave(const Error& join_error);
  [[nodiscard]] Status enqueue(RequestId request, Update update);
  void on_frame(const Frame& frame);
  void on_reply(std::uint64_t sequence, UpdateReply reply, Duration uptime);
  [[nodiscard]] Instant next_timeout() const;
  void fail_oldest(const Error& error);
  void respond(RequestId request, Response response);
  void send_within(Millis delay) { send_at_ = std::min(send_at_, context_.now + delay); }

  const std::string category_;
  ChannelContext& context_;

  std::optional<Mirror> mirror_;  // set while joined
  std::uint64_t rate_ = 0;
  bool binary_ = false;
  std::vector<RequestId> joining_;  // wait for a frame
  std::vector<RequestId> viewing_;  // views that wait for those joins
  Instant join_deadline_;
  JobResults results_;
  bool results_unsent_ = false;
  std::uint64_t probe_ = 0;

  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t last_sequence_;
  std::uint64_t sent_sequence_ = 0;
  Millis round_trip_;
  int resends_ = 0;  // since the last packet arrived
  Instant send_at_ = Instant::never();
  Instant resend_at_ = Instant::never();
};

}  // namespace waggle::realtime
