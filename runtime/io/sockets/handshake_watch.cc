#include "runtime/io/sockets/handshake_watch.h"

#include <cerrno>
#include <string>
#include <utility>

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <zmq.hpp>

#include "runtime/io/local_users.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

// A connection that is cut within the handshake may be one to a coordinator that is starting again,
// or to a proxy with nobody behind it; but a coordinator with another key cuts it every time.
constexpr int kCutTimes = 4;
constexpr Millis kCutLong{1'000};
// After one greeting, the coordinator may have just come back. Two have a cut between them.
constexpr int kGreetings = 2;
constexpr Millis kPlainPatience{3'000};
constexpr std::uint32_t kMoment = 250;  // ms from one piece of a message to the next

constexpr int kFailures = ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
                          ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;
constexpr int kTold =
    kFailures | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_CONNECTED | ZMQ_EVENT_CONNECT_RETRIED;

std::string text_of(int event, bool with_keys) {
  if (event == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
    return "this key is not authorized; add it on the coordinator with `waggle keys authorize`";
  return with_keys ? "the coordinator has a different key or uses no keys; check "
                     "--coordinator-key (for a relay, pass the relay's key)"
                   : "the coordinator requires a key; create one with `waggle keys new`, "
                     "have it authorized, and pass --key and --coordinator-key";
}

}  // namespace

HandshakeWatch::HandshakeWatch(const ZmqContext& context, Socket& watched, bool with_keys)
    : context_(&context), with_keys_(with_keys) {
  // libzmq does not wait: a client that is asked nothing for days reads none.
  if (Result<Socket> monitor = watched.monitor(context, kTold, false))
    monitor_ = std::move(*monitor);
}

Error HandshakeWatch::cut_short(const std::string& endpoint) {
  const Instant now = monotonic_now();
  if (++cuts_.count == 1) cuts_.first = now;
  if (cuts_.greetings < kGreetings) {
    // One that could not connect reports nothing.
    if (!cuts_.plain.is_open() || now - cuts_.plain_opened >= kPlainPatience) open_plain(endpoint);
  } else if (cuts_.count >= kCutTimes && now - cuts_.first >= kCutLong) {
    return {Code::kDenied, text_of(ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL, with_keys_)};
  }
  return {Code::kUnavailable,
          "the connection closed during the handshake; the coordinator is restarting, or a proxy "
          "or forwarded port cannot reach it"};
}

void HandshakeWatch::open_plain(const std::string& endpoint) {
  const Result<Endpoint> address = parse_dial(endpoint);
  Result<Socket> plain = Socket::open(*context_, zmq::socket_type::stream, {.frame_bytes_max = -1});
  if (!address || !plain) return;
  plain->set(zmq::sockopt::reconnect_ivl, -1);  // the owner may never call take() again
  if (!plain->connect(*address)) return;
  cuts_.plain = *std::move(plain);
  cuts_.plain_opened = monotonic_now();
  cuts_.plain_connected = false;
}

// Each message begins with a frame that names the connection. Empty ones mark its start and end.
void HandshakeWatch::read_greeting() {
  Frame frame;
  bool more = false;
  while (cuts_.plain.is_open() && cuts_.plain.receive(frame, more)) {
    if (more || (frame.size() == 0 && !std::exchange(cuts_.plain_connected, true))) continue;
    cuts_.greetings = frame.bytes().starts_with('\xff') ? cuts_.greetings + 1 : 0;
    cuts_.plain.close_now();
  }
}

// The kernel accepts connections for a paused process, so silence says nothing about keys.
Error HandshakeWatch::timed_out() {
  cuts_ = {};
  return {Code::kUnavailable,
          "the handshake timed out; check whether the coordinator is paused or overloaded"};
}

std::optional<Error> HandshakeWatch::take() {
  std::optional<Error> found;
  if (!monitor_.is_open()) return found;
  read_greeting();
  while (const auto told = monitor_.next_event()) {
    if (told->event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
      cuts_ = {};
      reach_ = Reach::kConnected;
    } else if (told->event == ZMQ_EVENT_CONNECTED) {
      connection_ = told->value;
      checked_ = false;
      reach_ = Reach::kAccepted;
    } else if (told->event == ZMQ_EVENT_CONNECT_RETRIED) {
      reach_ = Reach::kRefused;
    } else if (told->event == ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL) {
      found = told->value == EPIPE || told->value == ECONNRESET ? cut_short(told->endpoint)
                                                                : timed_out();
    } else if ((told->event & kFailures) != 0) {
      found = Error{Code::kDenied, text_of(told->event, with_keys_)};
    }
  }
  return found;
}

Status HandshakeWatch::check_default_coordinator() {
  Status trusted = checked_ ? Status() : waggle::check_default_coordinator(peer_user(connection_));
  checked_ = trusted.has_value();
  return trusted;
}

bool HandshakeWatch::busy() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(connection_, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         (info.tcpi_unacked > 0 || info.tcpi_notsent_bytes > 0 ||
          info.tcpi_last_data_recv < kMoment);
}

}  // namespace waggle
