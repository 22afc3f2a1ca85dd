#pragma once

// Serves the requests of one client in order, within the size and time limits.

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "gateway/http/settings.h"
#include "gateway/http/transport/byte_stream.h"
#include "gateway/http/transport/request_parser.h"

namespace waggle::gateway::http {

class Connection;

// After this time without an acknowledgement, a client's host counts as gone.
[[nodiscard]] Millis host_silence(const Settings& settings);

class Handler {
 public:
  virtual ~Handler() = default;
  // Called before the body is read, so that a refused request costs no memory.
  [[nodiscard]] virtual Response respond(Connection& connection) = 0;
  // Called before every response is sent, including those to malformed requests.
  virtual void on_response(const Connection& connection, Response& response) = 0;
  // Called when an exception, such as a failed allocation, ends a connection.
  virtual void on_failure(std::string_view reason) = 0;
};

class Connection {
 public:
  // A new connection is not idle for this long, because its request may be unread or in transit.
  static constexpr Millis kFirstRequestGrace{1'000};

  // Borrows the descriptor, the settings, and the count of request bytes that all connections hold.
  Connection(int fd, std::string peer, const TlsContext& tls, const Settings& settings,
             std::atomic<std::uint64_t>& bytes_held);
  ~Connection() { release_request(); }

  void serve(Handler& handler);
  // Instant::never() while a request is being handled, and in the future during
  // kFirstRequestGrace. Thread-safe.
  [[nodiscard]] Instant idle_since() const { return idle_since_; }

  // For the handler.
  [[nodiscard]] const std::string& peer() const { return peer_; }
  // Looked up only by a server without tokens.
  [[nodiscard]] std::optional<uid_t> user() const { return user_; }
  [[nodiscard]] const RequestHead& request() const { return parser_->head(); }
  // Returns the next `bytes` of the body, or fewer at its end.
  [[nodiscard]] OrResponse<std::string> read_body(std::size_t bytes = SIZE_MAX);
  [[nodiscard]] bool has_unread_body() const { return !parser_->is_complete(); }
  // Makes read_body() return this instead of the request's own body. Fails if there is no room.
  [[nodiscard]] Status set_body(std::string uploaded) {
    return hold_request(uploaded_body_.emplace(std::move(uploaded)).size());
  }
  [[nodiscard]] bool wait_for_hangup(Millis timeout) const {
    return stream_.wait_for_hangup(timeout);
  }

 private:
  // Returns true if the connection can take another request.
  [[nodiscard]] bool serve_one(Handler& handler, Millis idle_timeout);
  [[nodiscard]] OrResponse<void> read_until(const std::function<bool()>& reached);
  // Fails if the request bodies of all connections together are too large, or memory is exhausted.
  [[nodiscard]] Status hold_request(std::size_t bytes);
  void release_request();
  [[nodiscard]] bool write(std::string_view bytes);

  ByteStream stream_;
  const std::string peer_;
  const std::optional<uid_t> user_;
  const Settings& settings_;
  std::atomic<std::uint64_t>& bytes_held_;
  ClientMemory::Charge request_{*settings_.memory};  // this connection's part of bytes_held_
  std::atomic<Instant> idle_since_;
  std::string input_;  // received but not parsed
  std::optional<RequestParser> parser_;
  std::optional<std::string> uploaded_body_;
  bool body_requested_ = false;
};

}  // namespace waggle::gateway::http
