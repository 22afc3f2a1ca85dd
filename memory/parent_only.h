#pragma once

// Keeps locks and sockets from outliving their process in a child made by fork().
//
// Such a child inherits every descriptor, but none of the threads that use them. If the parent then
// dies, the child would keep its store locked, its port bound and its agent's connection open. So
// the child replaces each descriptor that a living ParentOnly describes with /dev/null.
//
// ZeroMQ does not expose its descriptors, which is why sockets are described by their properties.
//
// Thread-safe.

#include <cstdint>
#include <memory>
#include <string>

namespace waggle {

class ParentOnly {
 public:
  ParentOnly() = default;  // describes nothing

  // Destroy the result before closing the descriptor.
  [[nodiscard]] static ParentOnly descriptor(int fd);
  // Every TCP connection whose TCP_USER_TIMEOUT has this value.
  [[nodiscard]] static ParentOnly tcp_connections(int user_timeout_millis);
  // `host` is a numeric address.
  [[nodiscard]] static ParentOnly tcp_listener(const std::string& host, std::uint16_t port);
  // The Unix socket that listens at `path`, and both ends of the connections to it.
  [[nodiscard]] static ParentOnly unix_sockets(const std::string& path);

 private:
  class Registration;
  explicit ParentOnly(std::string description);

  std::shared_ptr<const Registration> registration_;
};

}  // namespace waggle
