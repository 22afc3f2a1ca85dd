#pragma once

// A watch and a claim that end with their scope. SwarmAgent::watch() and hold() create them.
//
// Both can be moved, destroyed on any thread or in a callback, and may outlive their agent. Do not
// call a non-const method while another thread uses the same object.

#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include <waggle/types.h>

namespace waggle {

struct HeldClaim;

class [[nodiscard]] ScopedWatch {
 public:
  ScopedWatch() = default;
  ScopedWatch(ScopedWatch&& other) noexcept = default;
  ScopedWatch& operator=(ScopedWatch&& other) noexcept;
  ~ScopedWatch() { cancel(); }

  // Ends the watch. If its callback is running on another thread, this waits for it to return, so
  // do not hold a lock that the callback takes. The callback is never called afterwards.
  void cancel();

  struct Parts;

 private:
  friend class SwarmAgent;
  std::shared_ptr<Parts> parts_;
};

// Guards that one caller takes on the same pattern share the claim, and the last one releases it.
// If that caller also took it with claim(), it stays until release_claim(). A guard never releases
// a later grant of its pattern.
class [[nodiscard]] ScopedClaim {
 public:
  ScopedClaim();
  ScopedClaim(ScopedClaim&& other) noexcept;
  ScopedClaim& operator=(ScopedClaim&& other) noexcept;
  // Releases the claim after the writes made under it. Unless it runs in a callback or the link is
  // lost, it waits for that up to AgentConfig::drain_timeout. A failure becomes a warning. The
  // checkpoint is kept for the next holder only if an exception is unwinding the scope.
  ~ScopedClaim();

  // The grant and its fencing token. After a move or release(), they are empty and 0.
  [[nodiscard]] const HeldClaim& claim() const;
  [[nodiscard]] std::uint64_t token() const;
  // False once the agent knows that the claim has ended.
  [[nodiscard]] bool held() const;
  // A stop is requested if anything but its guards ends the claim, or if the agent ends.
  [[nodiscard]] std::stop_token stop_token() const;
  // Ends the guard now, like SwarmAgent::release_claim(). Fails with kDenied if the claim had
  // already ended. In a callback it fails with kRejected and has no effect.
  Expected<void> release(std::optional<std::string> checkpoint = {});

 private:
  friend class SwarmAgent;
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
