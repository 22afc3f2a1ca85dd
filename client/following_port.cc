#include "client/following_port.h"

#include <algorithm>
#include <utility>

#include "protocol/messages/session.h"
#include "runtime/io/polling/fiber.h"

namespace waggle {
namespace {

constexpr std::chrono::milliseconds kReopenInterval{100};

class FollowingPort final : public MessagePort {
 public:
  FollowingPort(LocalConnect connect, std::unique_ptr<LocalPort> port)
      : connect_(std::move(connect)), port_(std::move(port)) {}

  [[nodiscard]] Status send(const Message& message) override {
    if (holds_alternative<Hello>(message)) {
      joined_ = false;
      // A shard that refused the last hello may no longer have the swarm.
      if (refused_ || !port_) reopen();
    }
    return port_ ? (*port_)->send(message) : std::unexpected(port_.error());
  }

  [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    if (!port_) {
      pause_for(std::min(timeout, kReopenInterval));
      reopen();
      return ask_for_hello();
    }
    // Read first, so that the last replies of a port are not lost.
    const bool was_closed = (*port_)->closed();
    MessagePtr message = (*port_)->receive(timeout);
    if (message == nullptr && was_closed) {
      reopen();
      return ended_ ? nullptr : ask_for_hello();
    }
    joined_ = joined_ || get_if<Welcome>(message.get()) != nullptr;
    refused_ = refused_ || get_if<Refused>(message.get()) != nullptr;
    return message;
  }

  [[nodiscard]] bool closed() const override { return ended_; }
  [[nodiscard]] std::string name() const override { return "the coordinator"; }

 private:
  void reopen() {
    port_ = connect_();
    // A term can end just after the port was opened.
    if (port_ && (*port_)->closed()) port_ = connect_();
    refused_ = false;
    ended_ = port_ && (*port_)->closed();
  }

  // Only a refusal that names an owner ends a session. NoSession would claim that the request in
  // flight was not committed.
  [[nodiscard]] MessagePtr ask_for_hello() const {
    return make_message(Refused{Code::kUnavailable, kReopenInterval.count(),
                                port_ ? "the swarm's owner is changing" : port_.error().text,
                                joined_ ? "its next address" : ""});
  }

  const LocalConnect connect_;
  Result<std::unique_ptr<LocalPort>> port_;
  bool joined_ = false;
  bool refused_ = false;
  bool ended_ = false;
};

}  // namespace

Result<std::unique_ptr<MessagePort>> open_following_port(LocalConnect connect) {
  Result<std::unique_ptr<LocalPort>> port = connect();
  if (!port) return std::unexpected(port.error());
  return std::make_unique<FollowingPort>(std::move(connect), *std::move(port));
}

}  // namespace waggle
