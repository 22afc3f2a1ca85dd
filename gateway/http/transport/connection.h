#pragma once

// Serves the requests of one client in order, within the size and time limits.

#include <atomic>
#include <functional>
#include <optional>
#include <string>

#include "gateway/http/settings.h"
#include "gateway/http/transport/byte_stream.h"
#include "gateway/http/transport/request_parser.h"

namespace waggle::cli::http {

class Connection;

class Handler {
 public:
  virtual ~Handler() = default;
  // Called before the body is read, so that a refused request costs no memory.
  [[nodiscard]] virtual Response respond(Connection& connection) = 0;
  // Called for every response, including those to malformed requests.
  virtual void on_response(const Connection& connection, int status) = 0;
  // Called when an exception, such as a failed allocation, ends a connection.
  virtual void on_failure(std::string_view reason) = 0;
};

class Connection {
 public:
  // Borrows the descriptor and the settings.
  Connection(int fd, std::string peer, const TlsContext& tls, const Settings& settings);

  void serve(Handler& handler);
  // Instant::never() while a request is being handled. Thread-safe.
  [[nodiscard]] Instant idle_since() const { return idle_since_; }

  // For the handler.
  [[nodiscard]] const std::string& peer() const { return peer_; }
  [[nodiscard]] const RequestHead& request() const { return parser_->head(); }
  [[nodiscard]] OrResponse<std::string> read_body();
  [[nodiscard]] bool wait_for_hangup(Millis timeout) const {
    return stream_.wait_for_hangup(timeout);
  }

 private:
  // Returns true if the connection can take another request.
  [[nodiscard]] bool serve_one(Handler& handler, Millis idle_timeout);
  [[nodiscard]] OrResponse<void> read_until(bool (RequestParser::*reached)() const);
  [[nodiscard]] bool write(std::string_view bytes);

  ByteStream stream_;
  const std::string peer_;
  const Settings& settings_;
  std::atomic<Instant> idle_since_;
  std::string input_;  // received but not parsed
  std::optional<RequestParser> parser_;
  Instant request_deadline_;
};

}  // namespace waggle::cli::http
