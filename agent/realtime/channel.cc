#include "agent/realtime/channel.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "features/realtime/limits.h"

namespace waggle::realtime {
namespace {

constexpr Millis kAtOnce{0};
constexpr Millis kAcknowledgeDelay{50};
// A restarted coordinator answers that the session is gone, sooner than a heartbeat would find out.
constexpr Millis kKeepAlive{500};
constexpr std::int64_t kResendMarginMillis = 100;
constexpr int kMostDoublings = 4;

}  // namespace

Channel::Channel(std::string category, ChannelContext& context)
    : category_(std::move(category)), context_(context), last_sequence_(context.highest_sequence) {}

Status Channel::submit(RequestId request, const Call& call) {
  const bool is_view = std::holds_alternative<ViewCall>(call.what);
  if (is_view && mirror_ && joining_.empty()) {
    respond(request, {mirror_->view(context_.now)});
    return {};
  }
  if (pending_.size() + joining_.size() + viewing_.size() >= kPendingUpdates)
    return failed(Code::kOverloaded, "too many real-time updates are pending; wait for answers");
  if (const auto* update = std::get_if<Update>(&call.what)) return enqueue(request, *update);
  if (const auto* joined = std::get_if<JoinCall>(&call.what)) return join(request, *joined);
  if (!mirror_)
    return failed(
        Code::kNotFound,
        fmt::format("this agent does not follow '{}'; join or watch it first", category_));
  if (is_view) {
    viewing_.push_back(request);
  } else {
    leave({Code::kUnavailable, "the agent left the category"});
    respond(request, {});
  }
  return {};
}

Status Channel::join(RequestId request, const JoinCall& call) {
  if (mirror_) {
    mirror_->rejoin(call.simulation);
  } else {
    mirror_.emplace(context_.agent, call.simulation);
  }
  rate_ = call.rate;
  binary_ = call.binary;
  if (joining_.empty()) join_deadline_ = context_.now + kCallTimeout;
  joining_.push_back(request);
  send_within(kAtOnce);
  return {};
}

void Channel::leave(const Error& join_error) {
  for (std::vector<RequestId>* waiting : {&joining_, &viewing_})
    for (const RequestId request : std::exchange(*waiting, {}))
      context_.deliveries.emplace_back(CommandFailed{request, join_error});
  mirror_.reset();
  results_.clear();
  rate_ = 0;
  binary_ = false;
  send_within(kAtOnce);
}

Status Channel::enqueue(RequestId request, Update update) {
  if (mirror_ && !mirror_->connected() && joining_.empty())
    return failed(Code::kUnavailable, "not connected; real-time updates are not queued");
  context_.highest_sequence = std::max(context_.highest_sequence, ++last_sequence_);
  std::optional<Prediction> prediction;
  if (update.kind <= UpdateKind::kRemove) prediction = Prediction{new_state_of(update)};
  if (mirror_) {
    mirror_->stamp(update, context_.now);
    prediction = mirror_->predict(last_sequence_, update, context_.now);
  }
  pending_.emplace(last_sequence_, Pending{request, std::move(update), std::move(prediction),
                                           context_.now + kCallTimeout});
  if (pending_.size() <= kUpdatesInFlight) send_within(kAtOnce);
  return {};
}

void Channel::on_packet(DownPacket packet) {
  if (packet.error) return close(*packet.error);
  resends_ = 0;
  round_trip_ = {packet.round_trip.count()};
  for (auto& [sequence, reply] : packet.replies)
    on_reply(sequence, std::move(reply), packet.uptime);
  if (mirror_ && mirror_->on_packet(packet, context_.now)) on_frame(*packet.frame);
  if (packet.probe != 0) probe_ = packet.probe;
  const bool window_moved =
      !packet.replies.empty() && pending_.upper_bound(sent_sequence_) != pending_.end();
  send_within(probe_ != 0 || results_unsent_ || window_moved ? kAtOnce : kAcknowledgeDelay);
}

void Channel::on_frame(const Frame& frame) {
  for (const RequestId request : std::exchange(joining_, {})) respond(request, {});
  for (const RequestId request : std::exchange(viewing_, {}))
    respond(request, {mirror_->view(context_.now)});
  results_ = run_jobs(mirror_->simulation(), mirror_->history(), frame, std::move(results_));
  results_unsent_ = !results_.empty();
}

void Channel::on_reply(std::uint64_t sequence, UpdateReply reply, Duration uptime) {
  const auto found = pending_.find(sequence);
  if (found == pending_.end()) return;
  if (found == pending_.begin()) resend_at_ = Instant::never();  // the next packet restarts it
  Pending pending = std::move(pending_.extract(found).mapped());
  context_.throttled.clear();
  // The category may be empty now. Both ends can reuse its place once the reply is confirmed.
  if (!mirror_ && pending_.empty() && pending.update.kind == UpdateKind::kRemove)
    send_within(kAtOnce);
  if (const Status shown = show_predictions(reply, pending.update, uptime); !shown) {
    context_.deliveries.emplace_back(CommandFailed{pending.request, shown.error()});
    return;
  }
  if (pending.update.kind == UpdateKind::kSnapshot)
    return respond(pending.request, {std::move(reply.snapshot).value_or(Snapshot{})});
  Answer& answer = reply.answer;
  if (mirror_ && !answer.ok()) mirror_->retract(sequence);
  if (pending.prediction && pending.prediction->state != answer.state) {
    answer.compensation.corrected = true;
    answer.compensation.predicted = std::move(pending.prediction->state);
  }
  respond(pending.request, {std::move(answer)});
}

std::optional<UpPacket> Channel::take_packet() {
  if (context_.now < next_send()) return std::nullopt;
  UpPacket packet{.category = category_, .rate = rate_, .probe = std::exchange(probe_, 0)};
  if (mirror_ && mirror_->simulation().step) packet.timing = mirror_->simulation().timing;
  if (mirror_ && mirror_->connected()) packet.frame = mirror_->history().latest_tick();
  if (std::exchange(results_unsent_, false)) packet.results = results_;

  const bool resend = context_.now >= resend_at_;
  packet.settled = pending_.empty() ? last_sequence_ : pending_.begin()->first - 1;
  for (auto next = pending_.upper_bound(resend ? 0 : sent_sequence_);
       next != pending_.end() && next->first <= packet.settled + kUpdatesInFlight; ++next) {
    packet.updates.emplace(next->first, next->second.update);
    sent_sequence_ = std::max(sent_sequence_, next->first);
  }

  send_at_ = mirror_ ? context_.now + kKeepAlive : Instant::never();
  if (resend) resends_ = std::min(resends_ + 1, kMostDoublings);
  if (pending_.empty() && (!mirror_ || mirror_->connected())) {
    resend_at_ = Instant::never();
  } else if (resend || resend_at_ == Instant::never()) {
    resend_at_ = context_.now + round_trip_ + Millis{kResendMarginMillis << resends_};
  }
  return packet;
}

// A new session cannot recognize duplicates, so nothing is sent again.
void Channel::on_session_lost() {
  while (!pending_.empty())
    fail_oldest({Code::kUnknown, "the connection was lost; the update may have been applied"});
  results_.clear();
  resend_at_ = Instant::never();
  send_at_ = mirror_ ? context_.now : Instant::never();
  if (mirror_) mirror_->disconnect();
}

void Channel::close(const Error& error) {
  while (!pending_.empty()) fail_oldest(error);
  if (mirror_ && joining_.empty())
    respond({}, {Change{.category = category_,
                        .ended = Failure{static_cast<StatusCode>(error.code), error.text}}});
  leave(error);
  send_at_ = resend_at_ = Instant::never();
}

Instant Channel::next_wake() const {
  return mirror_ ? std::min(next_timeout(), mirror_->next_expiry()) : next_timeout();
}

Instant Channel::next_timeout() const {
  return std::min(joining_.empty() ? Instant::never() : join_deadline_,
                  pending_.empty() ? Instant::never() : pending_.begin()->second.deadline);
}

void Channel::time_out() {
  if (mirror_) mirror_->expire(context_.now);
  if (context_.now < next_timeout()) return;
  const std::string cause =
      context_.throttled.empty() ? "no answer arrived in time" : context_.throttled;
  if (!joining_.empty() && context_.now >= join_deadline_) leave({Code::kTimeout, cause});
  while (context_.now >= next_timeout()) {
    const bool sent = pending_.begin()->first <= sent_sequence_;
    fail_oldest(sent ? Error{Code::kTimeout, cause + "; the update may still be applied"}
                     : Error{Code::kUnavailable, cause + "; the update was not sent"});
  }
}

void Channel::fail_oldest(const Error& error) {
  const auto oldest = pending_.extract(pending_.begin());
  if (mirror_) mirror_->retract(oldest.key());
  context_.deliveries.emplace_back(CommandFailed{oldest.mapped().request, error});
}

void Channel::deliver_change() {
  if (!mirror_ || !joining_.empty()) return;
  std::optional<Change> change = mirror_->take_change(context_.now);
  if (!change) return;
  change->category = category_;
  respond({}, {*std::move(change)});
}

void Channel::respond(RequestId request, Response response) {
  response.binary = binary_;
  context_.deliveries.emplace_back(delivery(request, std::move(response)));
}

}  // namespace waggle::realtime
