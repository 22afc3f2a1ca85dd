#pragma once

// Waggle's socket settings and edge-triggered polling, on top of cppzmq. Nothing here blocks, and
// errors are returned as an errno or a Status. A socket stays on one thread.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <zmq.hpp>

#include "base/sanitizers.h"
#include "base/status.h"
#include "base/time.h"
#include "memory/parent_only.h"
#include "runtime/io/keys/keys.h"
#include "runtime/io/sockets/zmq_call.h"
#include "runtime/io/sockets/zmq_context.h"

namespace waggle {

// The property in which KeylessZap numbers a connection's handshake.
inline constexpr const char* kHandshakeProperty = "X-Handshake";

// One frame. Copies share the bytes.
class Frame {
 public:
  Frame() = default;
  explicit Frame(std::string_view bytes) : message_(bytes) {}
  // Takes over a large string instead of copying it.
  [[nodiscard]] static Frame adopt(std::string bytes);
  Frame(const Frame& other) { message_.copy(other.message_); }
  Frame(Frame&& other) noexcept = default;
  Frame& operator=(const Frame& other) { return *this = Frame(other); }
  Frame& operator=(Frame&& other) noexcept = default;

  [[nodiscard]] std::string_view bytes() const { return message_.to_string_view(); }
  [[nodiscard]] std::size_t size() const { return message_.size(); }
  // Who sent it, as the handler of handshakes named him; empty: nobody was asked.
  [[nodiscard]] std::string_view user_id() const;
  // The number of its connection's handshake, see KeylessZap; 0: none.
  [[nodiscard]] std::uint64_t handshake() const;
  // The descriptor of the connection that it came by; -1: none. It may be another one's by now.
  [[nodiscard]] int connection() const;
  // A copy that adds its size and `overhead` to `total` until libzmq has sent or dropped it.
  using ByteCount = std::shared_ptr<std::atomic<std::size_t>>;
  [[nodiscard]] Frame counted_in(ByteCount total, std::size_t overhead = 0) const;

 private:
  friend class Socket;
  mutable zmq::message_t message_;  // copying updates its reference count
  WAGGLE_IF_TSAN(mutable std::string user_id_;)
};

class Socket {
 public:
  struct Options {
    // messages, not bytes. Of what is received: runtime/io/sockets/frame_inbox.h
    int send_high_water = 1000;
    std::int64_t frame_bytes_max = 0;
    bool ipv6 = false;
  };

  Socket() = default;
  Socket(Socket&& other) noexcept = default;
  Socket& operator=(Socket&& other) noexcept;
  ~Socket() { close(); }

  // With the settings that all our sockets share: limits, handshake time, keepalive, linger,
  // reconnecting. kUnavailable: no more sockets or files.
  [[nodiscard]] static Result<Socket> open(const ZmqContext& context, zmq::socket_type type,
                                           const Options& options);
  // CURVE from here on (https://rfc.zeromq.org/spec/26/); before bind() and connect(). A serving
  // socket lets in whom the handler of its context accepts for `domain` (runtime/io/sockets/zap.h),
  // and nobody where no handler answers.
  void serve_curve(const SecretKey& own, const std::string& domain);
  void dial_curve(const LinkKeys& keys);
  // The same without keys, where a KeylessZap answers. A numbered socket accepts everyone.
  void serve_numbered();
  void serve_with_password(const std::string& password);
  // Presents the password that a welcome's `channel` contains, if any.
  void dial_with_password_of(std::string_view channel);
  [[nodiscard]] Status bind(const Endpoint& endpoint);
  // What happens to its connections, of these ZMQ_EVENT_*, is told to the socket that this gives:
  // read it with next_event(). Safety: it is closed after this one. With `waits` libzmq's thread
  // waits while kUnreadEvents are unread, and closing this one waits for that thread; so it is read
  // for as long as this one is open.
  static constexpr int kUnreadEvents = 502;
  [[nodiscard]] Result<Socket> monitor(const ZmqContext& context, int events, bool waits);
  struct ConnectionEvent {
    int event = 0;
    int value = 0;  // mostly the connection's descriptor, see zmq_socket_monitor(3)
    std::string endpoint{};
  };
  [[nodiscard]] std::optional<ConnectionEvent> next_event();
  // Drops all peers that came by it.
  void unbind(const std::string& endpoint);
  // If the host is a name, the socket dials one of its addresses, and none while it has none.
  [[nodiscard]] Status connect(const Endpoint& endpoint);
  // While there is no connection, call it at next_name_check(). It dials the name's next address if
  // the present one is gone, or has not worked for a while.
  void check_name(Instant now, Instant down_since);
  [[nodiscard]] Instant next_name_check() const {
    return name_ ? name_->next_check : Instant::never();
  }
  // What ZeroMQ dials. Its host is empty while a name has no address.
  [[nodiscard]] const Endpoint& dialled() const { return dialled_; }
  // As the last bind() took it, in ZeroMQ's words.
  [[nodiscard]] std::string bound_endpoint() const;
  // The tcp port that the last bind() took.
  [[nodiscard]] std::uint16_t bound_port() const;
  // `option` is one of zmq::sockopt.
  void set(auto option, const auto& value) {
    quiet_ = false;
    check_zmq([&] { socket_.set(option, value); });
  }
  void subscribe(std::string_view prefix) { set(zmq::sockopt::subscribe, prefix); }
  void unsubscribe(std::string_view prefix) { set(zmq::sockopt::unsubscribe, prefix); }
  void close();
  // Close without waiting for what was not sent yet.
  void close_now();

  [[nodiscard]] zmq::pollitem_t poll_item() { return {socket_.handle(), 0, ZMQ_POLLIN, 0}; }
  [[nodiscard]] bool is_open() const { return static_cast<bool>(socket_); }
  [[nodiscard]] int fd() const { return fd_; }
  // ZMQ_POLLIN and ZMQ_POLLOUT.
  [[nodiscard]] int events();

  // False: the last receive() found nothing and nothing touched the socket since, so its descriptor
  // will speak when a message comes. Each look at a socket costs system calls, and a process may
  // hold thousands of them.
  [[nodiscard]] bool may_receive() const { return !quiet_; }
  // Its descriptor spoke.
  void spoke() { quiet_ = false; }

  // 0, or errno: EAGAIN, EHOSTUNREACH. A sent frame becomes empty.
  [[nodiscard]] int send(Frame& frame, bool more = false);
  [[nodiscard]] int send(std::string_view bytes, bool more);
  // False: nothing is there. `more`: another frame of the same message follows.
  [[nodiscard]] bool receive(Frame& frame, bool& more);
  // Throws away what is left of a message; returns how many frames.
  std::uint64_t discard_rest();

 private:
  struct HostName {
    std::string host;
    Instant next_check{};
    Instant dialled_at{};
    Millis patience{500};  // doubles after the last address, so that a slow handshake can complete
    bool prefers_ipv6 = false;  // the last connection used it
  };

  [[nodiscard]] Status dial();

  zmq::socket_t socket_;
  Endpoint dialled_;
  std::optional<HostName> name_;
  std::vector<ParentOnly> parent_only_;  // what it listens on, and the ipc paths that it dials
  int fd_ = -1;
  bool monitored_ = false;
  // Safety: any call may use up the descriptor's word for a message, so every one but a receive()
  // that found nothing resets it.
  bool quiet_ = false;
};

}  // namespace waggle
