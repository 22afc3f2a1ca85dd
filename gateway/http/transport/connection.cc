#include "gateway/http/transport/connection.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/input/durations.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kKeepAlive{75'000};
constexpr Millis kHostSilenceMin{30'000};
constexpr std::uint64_t kFullSizeBodies = 256;  // held by all connections together
constexpr std::uint64_t kSmallRequestBytes = ClientMemory::kGuaranteedBytes;  // always accepted
constexpr std::uint64_t kStreamedBytesHeld = 2 << 20;  // by a handler that reads in pieces

}  // namespace

Millis host_silence(const Settings& settings) {
  return std::max(kHostSilenceMin, Millis{settings.timeout_millis});
}

Connection::Connection(int fd, std::string peer, const TlsContext& tls, const Settings& settings,
                       std::atomic<std::uint64_t>& bytes_held)
    : stream_(fd, tls),
      peer_(std::move(peer)),
      user_(settings.tokens.empty() ? peer_user(fd) : std::nullopt),
      settings_(settings),
      bytes_held_(bytes_held),
      idle_since_(monotonic_now() + kFirstRequestGrace) {}

void Connection::serve(Handler& handler) {
  bool open = true;
  for (Millis idle_timeout{settings_.timeout_millis}; open; idle_timeout = kKeepAlive) {
    open = serve_one(handler, idle_timeout);
    release_request();
    input_.shrink_to_fit();
    idle_since_ = monotonic_now();
    if (open) yield_fiber();
  }
  stream_.finish();
}

bool Connection::serve_one(Handler& handler, Millis idle_timeout) {
  // Some clients send an empty line after a body. It does not begin another request.
  const Instant idle_until = monotonic_now() + idle_timeout;
  while (std::string_view("\r\n").starts_with(input_))
    if (stream_.read(input_, idle_until) != Transfer::kDone) return false;
  (void)hold_request(input_.size());  // at most one read, which counts as small
  parser_.emplace(settings_.body_bytes);
  const OrResponse<void> head = read_until([this] { return parser_->has_head(); });
  idle_since_ = Instant::never();
  Response response = head ? handler.respond(*this) : head.error();
  handler.on_response(*this, response);

  const bool keep_alive =
      head && request().keep_alive && parser_->is_complete() && !response.stream;
  const bool has_body = request().method != "HEAD";
  const std::string response_head = format_head(response, keep_alive);
  if (!write(has_body ? response_head + std::move(response.body) : response_head)) return false;
  if (has_body && response.stream) response.stream(std::bind_front(&Connection::write, this));
  return keep_alive;
}

OrResponse<std::string> Connection::read_body(std::size_t bytes) {
  if (!std::exchange(body_requested_, true) &&
      lower_case(request().header("expect")) == "100-continue")
    (void)write("HTTP/1.1 100 Continue\r\n\r\n");  // if this fails, so does the read
  std::string& body = uploaded_body_ ? *uploaded_body_ : parser_->body();
  if (auto read = read_until([&] { return parser_->is_complete() || body.size() >= bytes; }); !read)
    return std::unexpected(std::move(read.error()));
  if (!parser_->is_complete() && request_.bytes() > kStreamedBytesHeld) {
    bytes_held_ -= request_.bytes() - kStreamedBytesHeld;
    request_.set(kStreamedBytesHeld);
  }
  if (body.size() <= bytes) return std::exchange(body, {});
  std::string piece = body.substr(0, bytes);
  body.erase(0, bytes);
  return piece;
}

OrResponse<void> Connection::read_until(const std::function<bool()>& reached) {
  TransferDeadline deadline(Millis{settings_.timeout_millis});
  while (true) {
    if (auto fed = parser_->feed(input_); !fed || reached()) return fed;
    if (request_.bytes() > kSmallRequestBytes) yield_fiber();
    const std::int64_t before = std::ssize(input_);
    const Transfer read = stream_.read(input_, deadline.at());
    if (parser_->has_head()) deadline.note_progress(std::ssize(input_) - before);
    if (const Status held = hold_request(input_.size() - static_cast<std::size_t>(before)); !held)
      return std::unexpected(error_response(held.error()));
    if (read == Transfer::kClosed)
      return std::unexpected(error_response(400, "the request is incomplete"));
    if (read == Transfer::kTimedOut)
      return std::unexpected(
          error_response(408,
                         fmt::format("the request stalled or was too slow for {} (http.io_timeout)",
                                     duration_text(settings_.timeout_millis)),
                         Code::kTimeout));
  }
}

Status Connection::hold_request(std::size_t bytes) {
  request_.add(bytes);
  const std::uint64_t held = bytes_held_ += bytes;
  if (request_.bytes() <= kSmallRequestBytes) return {};
  if (settings_.memory->is_exhausted()) return std::unexpected(ClientMemory::refusal());
  if (held > kFullSizeBodies * settings_.body_bytes)
    return failed(Code::kOverloaded, "too many large requests in progress; retry later");
  return {};
}

void Connection::release_request() {
  bytes_held_ -= request_.bytes();
  request_.set(0);
  parser_.reset();
  uploaded_body_.reset();
  body_requested_ = false;
}

bool Connection::write(std::string_view bytes) {
  const ClientMemory::Charge unsent(*settings_.memory, bytes.size());
  return !stream_.is_abandoned(host_silence(settings_)) &&
         stream_.write(bytes, Millis{settings_.timeout_millis}) == Transfer::kDone;
}

}  // namespace waggle::gateway::http
