#include "runtime/io/sockets/handshake_watch.h"

#include <cerrno>
#include <string>
#include <utility>

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <zmq.hpp>

#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

// A connection that is cut within the handshake may be one to a coordinator that is starting again,
// or to a proxy with nobody behind it; but a coordinator with another key cuts it every time.
constexpr int kCutTimes = 4;
constexpr Millis kCutLong{1'000};
constexpr std::uint32_t kMoment = 250;  // ms from one piece of a message to the next
constexpr const char* kOrOutage = "; a proxy that cannot reach the coordinator also causes this";

constexpr int kFailures = ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
                          ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;
constexpr int kTold =
    kFailures | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_CONNECTED | ZMQ_EVENT_CONNECT_RETRIED;

std::string text_of(int event, bool with_keys) {
  if (event == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
    return "this key is not authorized; add it on the coordinator with `waggle keys authorize`, "
           "then send the coordinator SIGHUP";
  return std::string(with_keys
                         ? "the coordinator has a different key or uses no keys; check "
                           "--coordinator-key (for a relay, pass the relay's key)"
                         : "the coordinator requires a key; create one with `waggle keys new`, "
                           "have it authorized, and pass --key and --coordinator-key")
      .append(event == ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL ? kOrOutage : "");
}

}  // namespace

HandshakeWatch::HandshakeWatch(const ZmqContext& context, Socket& watched, bool with_keys)
    : with_keys_(with_keys) {
  // libzmq does not wait: a client that is asked nothing for days reads none.
  if (Result<Socket> monitor = watched.monitor(context, kTold, false))
    monitor_ = std::move(*monitor);
}

Error HandshakeWatch::cut_short() {
  const Instant now = monotonic_now();
  if (++cut_ == 1) first_cut_ = now;
  if (cut_ >= kCutTimes && now - first_cut_ >= kCutLong)
    return {Code::kDenied, text_of(ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL, with_keys_)};
  return {Code::kUnavailable,
          "the connection closed during the handshake; the coordinator is restarting, or a proxy "
          "or forwarded port cannot reach it"};
}

// The kernel accepts connections for a paused process, so silence says nothing about keys.
Error HandshakeWatch::timed_out() {
  cut_ = 0;
  return {Code::kUnavailable,
          "the handshake timed out; check whether the coordinator is paused or overloaded"};
}

std::optional<Error> HandshakeWatch::take() {
  std::optional<Error> found;
  if (!monitor_.is_open()) return found;
  while (const auto told = monitor_.next_event()) {
    if (told->event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
      cut_ = 0;
      reach_ = Reach::kConnected;
    } else if (told->event == ZMQ_EVENT_CONNECTED) {
      connection_ = told->value;
      reach_ = Reach::kAccepted;
    } else if (told->event == ZMQ_EVENT_CONNECT_RETRIED) {
      reach_ = Reach::kRefused;
    } else if (told->event == ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL) {
      found = told->value == EPIPE || told->value == ECONNRESET ? cut_short() : timed_out();
    } else if ((told->event & kFailures) != 0) {
      found = Error{Code::kDenied, text_of(told->event, with_keys_)};
    }
  }
  return found;
}

bool HandshakeWatch::busy() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(connection_, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         (info.tcpi_unacked > 0 || info.tcpi_notsent_bytes > 0 ||
          info.tcpi_last_data_recv < kMoment);
}

bool may_be_outage(const Error& denial) {
  return denial.text.ends_with(kOrOutage);
}

bool greets(const Endpoint& endpoint, Instant until) {
  if (endpoint.kind != Endpoint::Kind::kTcp) return true;  // ZeroMQ reads no plain bytes of others
  const ZmqContext context;
  Result<Socket> plain = Socket::open(context, zmq::socket_type::stream,
                                      {.frame_bytes_max = -1, .ipv6 = is_ipv6(endpoint)});
  if (!plain || !plain->connect(endpoint)) return true;
  int ends = 0;  // an empty frame when the connection is there, and one when it is gone
  while (ends < 2 && monotonic_now() < until) {
    zmq::pollitem_t item = plain->poll_item();
    check_zmq([&] {
      const std::int64_t left = std::max<std::int64_t>((until - monotonic_now()).count, 0);
      zmq::poll(&item, 1, std::chrono::milliseconds(left));
    });
    Frame frame;
    bool more = false;
    while (plain->receive(frame, more)) {
      if (more) continue;  // names the connection
      if (frame.bytes().starts_with('\xff')) return true;
      if (frame.size() > 0) return false;
      ++ends;
    }
  }
  return false;
}

}  // namespace waggle
