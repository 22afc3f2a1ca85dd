#pragma once

// Reads and writes a non-blocking socket with deadlines, optionally through TLS. On a fiber, the
// socket must be the one that the fiber was spawned with.
// REQUIRES: the process ignores SIGPIPE.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/time.h"
#include "gateway/http/transport/tls.h"

struct ssl_st;

namespace waggle::gateway::http {

// Lets other fibers run, so that a client that never has to wait cannot keep the thread.
void yield_fiber();

enum class Transfer : std::uint8_t { kDone, kClosed, kTimedOut };

// Ends a transfer after `silence` without progress. Each byte buys only a little time, so it also
// ends one that trickles.
class TransferDeadline {
 public:
  explicit TransferDeadline(Millis silence);

  void note_progress(std::int64_t bytes);
  [[nodiscard]] Instant at() const { return at_; }

 private:
  const Millis silence_;
  Instant at_;
};

class ByteStream {
 public:
  // Borrows the descriptor. The first read performs the TLS handshake.
  ByteStream(int fd, const TlsContext& tls);

  // Appends at least one byte.
  [[nodiscard]] Transfer read(std::string& buffer, Instant deadline);
  // Goes on while the peer takes bytes; see TransferDeadline.
  [[nodiscard]] Transfer write(std::string_view bytes, Millis silence);
  // True if the peer's host has left earlier bytes unacknowledged for `silence`, or has had no room
  // for them for ten times as long. TCP_USER_TIMEOUT would give both cases the same time, but a
  // proxy can need minutes to pass its full buffer on to a slow link.
  [[nodiscard]] bool is_abandoned(Millis silence) const;
  // Waits for the peer to close its side. Returns true if it has. An interrupt of the fiber
  // ends the wait early.
  [[nodiscard]] bool wait_for_hangup(Millis timeout) const;
  // Ends the output, then discards input for a moment. Closing with unread input would reset the
  // connection, and the client might never see the response.
  void finish();

 private:
  // Waits until a call that returned `result` is worth repeating.
  [[nodiscard]] Transfer await_retry(std::int64_t result, short events, Instant deadline);
  [[nodiscard]] bool poll_until(short events, Instant deadline, bool interruptible = false) const;

  int fd_;
  std::unique_ptr<ssl_st, void (*)(ssl_st*)> tls_;
  bool broken_ = false;
};

}  // namespace waggle::gateway::http
