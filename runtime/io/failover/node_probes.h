#pragma once

// Short-lived connections over which an agent asks cluster nodes for the owner of its swarm.

#include <list>
#include <optional>

#include "protocol/messages/session.h"
#include "runtime/io/polling/poll_source.h"
#include "runtime/io/sockets/handshake_watch.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

class NodeProbes final : public PollSource {
 public:
  struct Reply {
    Endpoint node;
    Result<Refused> refusal;  // an error if the handshake was denied
  };

  // With `explain`, denied handshakes are reported. `checks_default_address`: see
  // check_default_coordinator().
  NodeProbes(const ZmqContext& context, LinkKeysPtr keys, bool explain,
             bool checks_default_address);
  ~NodeProbes() override { close_all(); }
  NodeProbes(const NodeProbes&) = delete;
  NodeProbes& operator=(const NodeProbes&) = delete;

  // Connects if necessary. A probe that cannot be queued is dropped.
  void send(const Endpoint& node, const Hello& probe, Instant now);
  // Returns the next reply, and closes connections that are no longer used.
  [[nodiscard]] std::optional<Reply> receive(Instant now);
  void close_all() { close_expired(Instant::never()); }

  void attach(FdWatch* watch) override;
  void spoke(int /*fd*/) override {}
  [[nodiscard]] bool has_work() override;
  [[nodiscard]] Instant next_retry() const override;

 private:
  struct Connection {
    Endpoint node;
    HandshakeWatch handshake;  // must be closed after the socket
    Socket socket;
    Instant expires;
  };

  [[nodiscard]] Connection* find_or_connect(const Endpoint& node, Instant now);
  void close_expired(Instant now);

  const ZmqContext& context_;
  LinkKeysPtr keys_;
  bool explain_;
  bool checks_default_address_;
  std::list<Connection> connections_;
  FdWatch* watch_ = nullptr;
};

}  // namespace waggle
