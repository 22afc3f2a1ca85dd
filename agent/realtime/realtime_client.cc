#include "agent/realtime/realtime_client.h"

#include <algorithm>

#include <fmt/format.h>

#include "features/realtime/checks.h"
#include "features/realtime/limits.h"
#include "protocol/messages/realtime.h"

namespace waggle::realtime {
namespace {

// All packets use this id, which is above those of the agent's other requests.
constexpr RequestId kStreamRequest{std::uint64_t{3} << 60};

}  // namespace

void Client::advance(SessionId session, Instant now) {
  context_.now = now;
  if (session_ && session != session_)
    for (auto& [category, channel] : channels_) channel.on_session_lost();
  session_ = session;
}

Channel* Client::open(const std::string& category) {
  if (channels_.size() >= kCategories && !channels_.contains(category)) return nullptr;
  return &channels_.try_emplace(category, category, context_).first->second;
}

void Client::submit(const RealtimeCommand& command) {
  const Call& call = *command.call;
  if (const auto* pause = std::get_if<PauseCall>(&call.what)) {
    paused_ = pause->paused;
    return;
  }
  Status status = check_call(call);
  if (status) {
    Channel* channel = open(call.category);
    status =
        channel != nullptr
            ? channel->submit(command.request, call)
            : failed(Code::kOverloaded,
                     fmt::format("an agent uses at most {} real-time categories", kCategories));
  }
  if (!status) context_.deliveries.emplace_back(CommandFailed{command.request, status.error()});
}

bool Client::on_message(const Message& message) {
  if (const auto* error = get_if<ErrorReply>(&message); error && error->request == kStreamRequest) {
    on_error(*error);
    return true;
  }
  const auto* received = get_if<RealtimePacket>(&message);
  if (received == nullptr) return false;
  Result<DownPacket> packet = decode_down(received->payload);
  if (!packet) return true;
  // For a category that was left, a temporary channel tells the coordinator again.
  if (Channel* channel = open(packet->category)) channel->on_packet(*std::move(packet));
  return true;
}

void Client::on_error(const ErrorReply& error) {
  if (error.code != Code::kOverloaded || error.retry_millis <= 0)
    return close_all({error.code, error.text});
  context_.throttled = error.text;
  throttled_until_ = context_.now + std::min(Millis{error.retry_millis}, kCallTimeout);
  for (auto& [category, channel] : channels_) channel.resend_now();
}

void Client::close_all(const Error& error) {
  for (auto& [category, channel] : channels_) channel.close(error);
}

void Client::send(Channel& channel, ExpressActions& actions) {
  if (context_.now >= throttled_until_) {
    if (std::optional<UpPacket> packet = channel.take_packet()) {
      packet->number = ++packet_number_;
      actions.send.emplace_back(SendUp{make_message(
          RealtimePacket{session_, kStreamRequest, packet->writes(), encode(*packet)})});
      active_until_ = context_.now + kActivePeriod;
    }
  }
  actions.wake_at = std::min(actions.wake_at, std::max(channel.next_send(), throttled_until_));
}

void Client::flush(ExpressActions& actions) {
  for (auto& [category, channel] : channels_) {
    channel.time_out();
    if (!paused_) channel.deliver_change();
    if (session_) send(channel, actions);
    actions.wake_at = std::min(actions.wake_at, channel.next_wake());
  }
  std::erase_if(channels_, [](const auto& entry) { return entry.second.idle(); });
  actions.deliver = std::exchange(context_.deliveries, {});
  actions.active = context_.now < active_until_;
}

}  // namespace waggle::realtime
