#pragma once

// Starts Redis and etcd on loopback and connects to them. Failures throw std::runtime_error.

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/process.h"

namespace waggle::bench {

class OtherServer {
 public:
  // All but kRedisInMemory sync every write.
  enum class Kind : std::uint8_t { kRedis, kRedisInMemory, kEtcd };
  [[nodiscard]] static bool installed(Kind kind);

  explicit OtherServer(Kind kind);
  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] pid_t pid() const { return child_->pid(); }
  // A new start finds the same files and takes the same port.
  void stop() { child_.reset(); }
  void start();

 private:
  Kind kind_;
  ScratchDirectory scratch_;
  std::uint16_t port_;
  std::optional<Child> child_;
};

class Connection {
 public:
  // Waits until the server listens.
  explicit Connection(std::uint16_t port);
  explicit Connection(const OtherServer& server) : Connection(server.port()) {}
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  [[nodiscard]] int descriptor() const { return fd_; }
  void send(std::string_view bytes);
  // These wait. The line comes without its CRLF.
  std::string line();
  std::string bytes(std::size_t count);
  // Everything that has arrived, without waiting. The caller erases what it has used.
  std::string& received();
  void wait_for_more();

 private:
  int fd_ = -1;
  std::string buffer_;
};

void append_redis_command(std::string& out, std::initializer_list<std::string_view> words);
void append_redis_command(std::string& out, const std::vector<std::string>& words);

}  // namespace waggle::bench
