#include "client/message_port.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include <poll.h>

#include "protocol/event.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/io/polling/poll_set.h"
#include "runtime/io/sockets/zmq_agent.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

// Over a DEALER, with the sockets' settings of an agent and no broadcast leg.
class SocketPort final : public MessagePort {
 public:
  explicit SocketPort(std::string name) : name_(std::move(name)) {}

  [[nodiscard]] Status open(const std::vector<Endpoint>& nodes, const LinkKeysPtr& keys,
                            bool default_address) {
    ZmqAgentTransport::Options options;
    options.coordinator = nodes.front();
    options.other_nodes.assign(nodes.begin() + 1, nodes.end());
    options.keys = keys;
    options.explain = true;
    options.default_address = default_address;
    Result<std::unique_ptr<ZmqAgentTransport>> transport =
        ZmqAgentTransport::open(context_, options);
    if (!transport) return std::unexpected(std::move(transport.error()));
    transport_ = std::move(*transport);
    poll_set_.emplace(*transport_);
    return {};
  }

  [[nodiscard]] Status send(const Message& message) override {
    const std::uint64_t before = transport_->counters().dropped;
    transport_->send(SendUp{make_message(message)});
    if (transport_->counters().dropped == before) return {};
    return failed(Code::kUnavailable, "not connected");
  }

  [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    const Instant deadline = monotonic_now() + Millis{timeout.count()};
    while (arrived_.empty()) {
      std::vector<Event> events;
      transport_->receive(events, 64);
      std::ranges::move(events, std::back_inserter(arrived_));
      if (!arrived_.empty()) break;
      if (monotonic_now() >= deadline || (wake_.fd >= 0 && poll(&wake_, 1, 0) > 0)) return nullptr;
      poll_set_->wait(deadline);
    }
    Event event = std::move(arrived_.front());
    arrived_.pop_front();
    if (auto* received = std::get_if<Received>(&event)) return std::move(received->message);
    if (auto* malformed = std::get_if<Malformed>(&event))
      return std::unexpected(std::move(malformed->error));
    if (const auto* transfer = std::get_if<SlowTransfer>(&event)) transfer_ = *transfer;
    if (std::holds_alternative<ConnectionChanged>(event)) connection_changed_ = true;
    return nullptr;
  }

  [[nodiscard]] std::optional<SlowTransfer> take_transfer() override {
    return std::exchange(transfer_, std::nullopt);
  }
  [[nodiscard]] bool take_connection_change() override {
    return std::exchange(connection_changed_, false);
  }
  bool wake_on(int fd) override {
    if (wake_.fd >= 0) poll_set_->forget(wake_.fd);
    if (fd >= 0) poll_set_->watch(fd);
    wake_.fd = fd;
    return fd >= 0;
  }
  [[nodiscard]] bool busy() const override { return transport_->busy(); }
  [[nodiscard]] bool connected() const override { return transport_->connected(); }
  [[nodiscard]] bool closed() const override { return false; }
  [[nodiscard]] std::string name() const override { return name_; }

 private:
  const std::string name_;
  ZmqContext context_;
  std::unique_ptr<ZmqAgentTransport> transport_;
  std::optional<PollSet> poll_set_;
  std::deque<Event> arrived_;
  std::optional<SlowTransfer> transfer_;
  bool connection_changed_ = false;
  pollfd wake_{-1, POLLIN, 0};
};

class InnerPort final : public MessagePort {
 public:
  explicit InnerPort(std::unique_ptr<LocalPort> port) : port_(std::move(port)) {}

  [[nodiscard]] Status send(const Message& message) override { return port_->send(message); }
  [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    return port_->receive(timeout);
  }
  [[nodiscard]] bool closed() const override { return port_->closed(); }
  [[nodiscard]] std::string name() const override { return "the coordinator"; }

 private:
  std::unique_ptr<LocalPort> port_;
};

}  // namespace

Result<std::unique_ptr<MessagePort>> dial_port(const std::string& coordinator,
                                               const LinkKeysPtr& keys) {
  const Result<std::string> address = resolve_coordinator(coordinator, keys);
  if (!address) return std::unexpected(address.error());
  Result<std::vector<Endpoint>> nodes = parse_dial_list(*address);
  if (!nodes) return std::unexpected(std::move(nodes.error()));
  auto port = std::make_unique<SocketPort>(*address);
  if (Status opened = port->open(*nodes, keys, coordinator.empty()); !opened)
    return std::unexpected(std::move(opened.error()));
  return std::unique_ptr<MessagePort>(std::move(port));
}

std::unique_ptr<MessagePort> port_over(std::unique_ptr<LocalPort> port) {
  return std::make_unique<InnerPort>(std::move(port));
}

}  // namespace waggle
