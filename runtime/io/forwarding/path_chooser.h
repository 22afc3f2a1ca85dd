#pragma once

// Decides whether a client talks to the owner of its swarm directly or through a cluster node. It
// tries each new owner directly first, and alternates for as long as neither path works. It does no
// I/O.

#include <algorithm>
#include <optional>

#include "base/time.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/sockets/handshake_watch.h"

namespace waggle {

class PathChooser {
 public:
  [[nodiscard]] bool forwarded() const { return forwarded_; }
  // The node that forwards, or would.
  [[nodiscard]] const Endpoint& via() const { return via_; }
  // True if only forwarding has ever worked.
  [[nodiscard]] bool behind_proxy() const { return forwarding_worked_ && !direct_worked_; }

  // `node` named a new owner, after a search of that duration.
  void on_new_owner(const Endpoint& node, Millis search, Instant now);
  // `node` named the present owner again, which has not answered. Returns true if the client must
  // reconnect because forwarding has failed.
  [[nodiscard]] bool on_same_owner(const Endpoint& node, Instant now);
  // The forwarding node has given up. The client must reconnect.
  void on_turned_away(Instant now);
  void on_welcome();
  // The forwarding node sent something, or the client has begun to wait for it.
  void reset_silence(Instant now) { silent_since_ = now; }
  void on_disconnected() { lost_ = forwarded_; }

  // A hello was answered after this time. All patience grows with the shortest one.
  void note_round_trip(Millis took) {
    round_trip_ = std::min(took, round_trip_.value_or(kMaxRoundTrip));
  }
  [[nodiscard]] Millis round_trips(int count) const {
    return {count * round_trip_.value_or(Millis{}).count};
  }

  [[nodiscard]] Instant next_check() const { return next_check_; }
  // Takes the state of the direct connection. Returns true if the client must reconnect to via().
  [[nodiscard]] bool check(Reach reach, Instant now);

 private:
  static constexpr Millis kMaxRoundTrip{1'500};

  void try_direct(Millis if_refused, Millis if_silent, Instant now);

  Endpoint via_;
  bool forwarded_ = false;
  bool lost_ = false;
  bool direct_worked_ = false;
  bool forwarding_worked_ = false;
  Instant silent_since_;
  Instant trying_since_;
  Instant next_check_ = Instant::never();  // never, unless a direct connection is being tried
  Millis patience_if_refused_;
  Millis patience_if_silent_;
  Millis backoff_;
  std::optional<Millis> round_trip_;
};

}  // namespace waggle
