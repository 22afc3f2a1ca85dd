#pragma once

// Finds the primary among the hosts of a connection string. libpq would always start at the first
// host, and give up if that one accepts a connection and then closes it. All connections of a
// process share a dialer, so they start at the host that worked last. Thread-safe.

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"

struct pg_conn;

namespace waggle::cluster {

using PgHandle = std::shared_ptr<pg_conn>;

class Dialer {
 public:
  explicit Dialer(std::string conninfo) : conninfo_(std::move(conninfo)) {}

  // Blocks for at most connect_timeout per host.
  [[nodiscard]] Result<PgHandle> dial(const std::stop_token& stop);
  // Tries this connection's host last: a replaced primary may still accept connections.
  void avoid(const PgHandle& connection);

 private:
  using Host = std::map<std::string, std::string>;  // the options that select it

  [[nodiscard]] PgHandle connect(const Host& host) const;
  [[nodiscard]] std::vector<Host> hosts() const;
  [[nodiscard]] std::size_t index_of(const PgHandle& connection) const;
  void learn_hosts(const PgHandle& attempt);

  const std::string conninfo_;
  std::atomic<std::size_t> first_ = 0;
  mutable std::mutex mutex_;
  std::vector<Host> hosts_;  // empty unless an attempt has shown that there are several
};

// Checks the syntax of a connection string. The error never quotes it.
[[nodiscard]] Status check_conninfo(const std::string& conninfo);

}  // namespace waggle::cluster
