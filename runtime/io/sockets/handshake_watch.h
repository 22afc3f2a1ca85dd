#pragma once

// Why a connection to a coordinator does not come about, and whether it is busy when it is there:
// libzmq tells a socket nothing of it and tries again for ever, so its monitor is asked
// (zmq_socket_monitor(3)).
//
// One thread owns it. It is closed after the socket that it watches.

#include <cstdint>
#include <optional>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

// How far the latest attempt to connect has come.
enum class Reach : std::uint8_t { kSilent, kRefused, kAccepted, kConnected };

class HandshakeWatch {
 public:
  HandshakeWatch() = default;  // watches nothing
  // Of a socket that did not connect yet. With keys of its own or without: the texts say what to do
  // in each case.
  HandshakeWatch(const ZmqContext& context, Socket& watched, bool with_keys);

  // The newest failure since it was asked last, if any: kDenied, with what to do, or kUnavailable
  // where it may pass.
  [[nodiscard]] std::optional<Error> take();
  // Something that was sent has not arrived, or something came a moment ago: a large message comes
  // in many pieces. As of the last take(); false where it can't be told.
  [[nodiscard]] bool busy() const;
  // As of the last take().
  [[nodiscard]] Reach reach() const { return reach_; }
  // Applies check_default_coordinator() to the newest connection as of the last take(), which must
  // have completed its handshake. A success is remembered for that connection.
  [[nodiscard]] Status check_default_coordinator();
  [[nodiscard]] bool is_checked() const { return checked_; }
  void close() {
    monitor_.close_now();
    cuts_ = {};
  }

 private:
  // The connections that have ended within the handshake, since one succeeded. To a monitor, a
  // coordinator with other keys and a proxy with nobody behind it look the same. But a coordinator
  // greets before any keys (https://rfc.zeromq.org/spec/37/), which a plain connection can see.
  struct Cuts {
    int count = 0;
    Instant first{};
    Socket plain{};
    Instant plain_opened{};
    bool plain_connected = false;
    int greetings = 0;  // of consecutive plain connections
  };

  [[nodiscard]] Error cut_short(const std::string& endpoint);
  [[nodiscard]] Error timed_out();
  void open_plain(const std::string& endpoint);
  void read_greeting();

  const ZmqContext* context_ = nullptr;
  Socket monitor_;
  bool with_keys_ = false;
  Reach reach_ = Reach::kSilent;
  int connection_ = -1;  // the newest one's descriptor, which may be closed
  bool checked_ = false;
  Cuts cuts_;
};

}  // namespace waggle
