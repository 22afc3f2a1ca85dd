#include "coordinator/presence/reply_stream.h"

#include <algorithm>
#include <utility>

#include "protocol/messages/presence.h"

namespace waggle::coord {
namespace {

constexpr Millis kLongestResendDelay{8'000};

std::size_t retained_bytes(const Message& message) {
  return sizeof(Message) + get_as<PresenceReply>(message).payload.size();
}

}  // namespace

bool ReplyStream::begin_request(RequestId request) {
  if (request == last_request_) resend();
  if (request <= last_request_) return false;
  last_request_ = request;
  // A new request shows that the previous reply, and everything before it, has arrived.
  acknowledge(last_reply_);
  return true;
}

void ReplyStream::send(RequestId request, std::string payload) {
  if (last_events_ <= acknowledged_) waiting_since_ = step_.now();
  const std::uint64_t number = acknowledged_ + unacknowledged_.size() + 1;
  (request ? last_reply_ : last_events_) = number;
  step_.add_group_bytes(payload.size());
  unacknowledged_.push_back(
      make_message(PresenceReply{session_, request, number, std::move(payload)}));
  bytes_ += retained_bytes(*unacknowledged_.back());
  step_.send(peer_, unacknowledged_.back());
}

void ReplyStream::acknowledge(std::uint64_t number) {
  for (; acknowledged_ < number && !unacknowledged_.empty(); ++acknowledged_) {
    bytes_ -= retained_bytes(*unacknowledged_.front());
    unacknowledged_.pop_front();
    waiting_since_ = step_.now();
    patience_ = kFirstPatience;
  }
}

void ReplyStream::resend() {
  step_.count("presence_resends");
  for (const MessagePtr& message : unacknowledged_) step_.send(peer_, message);
  waiting_since_ = step_.now();
  patience_ = std::min(patience_ + patience_, kLongestResendDelay);
}

}  // namespace waggle::coord
