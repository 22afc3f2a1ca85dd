#pragma once

// The real-time part of an agent: one channel for each category in use.

#include <map>
#include <string>
#include <utility>

#include "agent/realtime/channel.h"
#include "protocol/event.h"
#include "protocol/messages/session.h"

namespace waggle::realtime {

class Client {
 public:
  explicit Client(std::string agent) : context_{std::move(agent)} {}
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Call this before any other method. `session` is 0 while the agent is not connected.
  void advance(SessionId session, Instant now);
  void submit(const RealtimeCommand& command);
  // Returns false if the message is not about real-time traffic.
  bool on_message(const Message& message);
  void close_all(const Error& error);
  void flush(ExpressActions& actions);

 private:
  // Null if there are too many channels.
  [[nodiscard]] Channel* open(const std::string& category);
  void on_error(const ErrorReply& error);
  void send(Channel& channel, ExpressActions& actions);

  ChannelContext context_;
  std::map<std::string, Channel> channels_;
  SessionId session_;
  std::uint64_t packet_number_ = 0;
  Instant throttled_until_;
  Instant active_until_;
  bool paused_ = false;
};

}  // namespace waggle::realtime
