#pragma once

// Without keys or tokens, the two ends of a local connection identify each other by their Unix
// users, which the kernel knows.

#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "base/status.h"

namespace waggle {

// The owner of the other end of a Unix socket or a loopback TCP connection. Returns nothing if that
// end has closed, or the system does not tell.
[[nodiscard]] std::optional<uid_t> peer_user(int connection);

// The users that a server admits: its own, root, and those of the setting `allowed_users`.
class LocalUsers {
 public:
  // Each is a user's name, a numeric id, or "*" for everyone.
  [[nodiscard]] static Result<LocalUsers> named(const std::vector<std::string>& names);

  [[nodiscard]] bool includes_everyone() const { return everyone_; }
  // Fails with kDenied, or with kUnavailable if the user is unknown.
  [[nodiscard]] Status admit(std::optional<uid_t> user) const;

 private:
  std::vector<uid_t> further_;
  bool everyone_ = false;
};

// Any user can listen on the default address. A client that was given no address therefore accepts
// only its own user, root and system accounts. Fails like LocalUsers::admit().
[[nodiscard]] Status check_default_coordinator(std::optional<uid_t> user);

}  // namespace waggle
