#pragma once

// Pipelining clients for Waggle, Redis and etcd behind one interface, so that one loop loads all
// three in the same way. Failures throw std::runtime_error.

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "bench/other_servers.h"
#include "runtime/io/sockets/zmq_context.h"

namespace waggle::bench {

struct LoadWrite {
  std::string key;
  std::string field;  // of a map; empty writes the key itself
  std::string value;
};

class WriteClient {
 public:
  virtual ~WriteClient() = default;
  // For edge-triggered polling: call acknowledged() until it returns 0.
  [[nodiscard]] virtual int descriptor() const = 0;
  virtual void send(std::vector<LoadWrite> writes) = 0;
  // How many more writes are durable. Does not wait.
  [[nodiscard]] virtual std::size_t acknowledged() = 0;
};

inline constexpr const char* kRedisChannel = "changes";

[[nodiscard]] std::unique_ptr<WriteClient> waggle_client(const ZmqContext& context,
                                                         const std::string& endpoint,
                                                         std::size_t number);
// SET or HSET, and with `publish` also PUBLISH.
[[nodiscard]] std::unique_ptr<WriteClient> redis_client(const OtherServer& server, bool publish);
// KV.Put over gRPC. A field becomes a key of its own.
[[nodiscard]] std::unique_ptr<WriteClient> etcd_client(std::uint16_t port);

}  // namespace waggle::bench
