#pragma once

// A lease shows only that an owner reaches the database. So each node also connects to the port of
// every shard and node, on a thread of its own, and reports the results with its state.
//
// A node whose port is unreachable hands its shards over if there is a better node. It then
// keeps that port open without a shard behind it, so that the probes notice a repair without
// another outage.

#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include "base/mutex.h"
#include "cluster/node_context.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle::cluster {

class PortProber {
 public:
  // Borrows the context.
  explicit PortProber(const NodeContext& node) : node_(node) {}

  // `listen` is the node's own endpoint.
  void start(const Endpoint& listen);
  // Thread-safe.
  [[nodiscard]] PortFindings findings() const;

 private:
  struct Probe {
    Socket attempt;  // open until it connects
    Instant next{0};
    int failures = 0;  // in a row
    std::optional<bool> reached;
  };

  void run(const std::stop_token& stop);
  [[nodiscard]] std::map<std::string, bool> probe_all(const ClusterView& view);
  void advance(const std::string& address, Probe& probe) const;
  [[nodiscard]] std::string find_blocked(const ClusterView& view) const;
  // An empty address closes the port.
  void keep_open(const std::string& address);

  const NodeContext& node_;
  Endpoint listen_;
  ZmqContext context_;
  Socket placeholder_;
  std::map<std::string, Probe> probes_;  // by address

  mutable Mutex mutex_;
  PortFindings findings_ WAGGLE_GUARDED_BY(mutex_);

  std::jthread thread_;
};

}  // namespace waggle::cluster
