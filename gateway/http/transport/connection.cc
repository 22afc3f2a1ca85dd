#include "gateway/http/transport/connection.h"

#include <utility>

#include <fmt/format.h>

#include "io/system_clock.h"
#include "ops/durations.h"

namespace waggle::cli::http {
namespace {

constexpr Millis kKeepAlive{75'000};
constexpr std::size_t kBytesPerTimeout = 1 << 20;  // the slowest reader that is served

}  // namespace

Connection::Connection(int fd, std::string peer, const TlsContext& tls, const Settings& settings)
    : stream_(fd, tls), peer_(std::move(peer)), settings_(settings), idle_since_(monotonic_now()) {}

void Connection::serve(Handler& handler) {
  bool open = true;
  for (Millis idle_timeout{settings_.timeout_millis}; open; idle_timeout = kKeepAlive) {
    open = serve_one(handler, idle_timeout);
    idle_since_ = monotonic_now();
  }
  stream_.finish();
}

bool Connection::serve_one(Handler& handler, Millis idle_timeout) {
  if (input_.empty() && stream_.read(input_, monotonic_now() + idle_timeout) != Transfer::kDone)
    return false;
  parser_.emplace(settings_.body_bytes);
  request_deadline_ = monotonic_now() + Millis{settings_.timeout_millis};
  const OrResponse<void> head = read_until(&RequestParser::has_head);
  idle_since_ = Instant::never();
  const Response response = head ? handler.respond(*this) : head.error();
  handler.on_response(*this, response.status);

  const bool keep_alive =
      head && request().keep_alive && parser_->is_complete() && !response.stream;
  const bool has_body = request().method != "HEAD";
  std::string output = format_head(response, keep_alive);
  if (has_body) output += response.body;
  if (!write(output)) return false;
  if (has_body && response.stream) response.stream(std::bind_front(&Connection::write, this));
  return keep_alive;
}

OrResponse<std::string> Connection::read_body() {
  if (lower_case(request().header("expect")) == "100-continue")
    (void)write("HTTP/1.1 100 Continue\r\n\r\n");  // if this fails, so does the read
  if (const auto read = read_until(&RequestParser::is_complete); !read)
    return std::unexpected(read.error());
  return parser_->take_body();
}

OrResponse<void> Connection::read_until(bool (RequestParser::*reached)() const) {
  while (true) {
    if (auto fed = parser_->feed(input_); !fed || std::invoke(reached, *parser_)) return fed;
    const Transfer read = stream_.read(input_, request_deadline_);
    if (read == Transfer::kClosed)
      return std::unexpected(error_response(400, "the request is incomplete"));
    if (read == Transfer::kTimedOut)
      return std::unexpected(
          error_response(408,
                         fmt::format("the request did not arrive within {} (http.io_timeout)",
                                     duration_text(settings_.timeout_millis)),
                         Code::kTimeout));
  }
}

bool Connection::write(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size(); at += kBytesPerTimeout) {
    const Instant deadline = monotonic_now() + Millis{settings_.timeout_millis};
    if (stream_.write(bytes.substr(at, kBytesPerTimeout), deadline) != Transfer::kDone)
      return false;
  }
  return true;
}

}  // namespace waggle::cli::http
