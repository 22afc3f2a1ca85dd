#include "gateway/http/transport/request_parser.h"

#include <utility>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <fmt/format.h>

namespace waggle::gateway::http {

namespace beast = boost::beast::http;

struct RequestParser::Beast : beast::request_parser<beast::string_body> {};

RequestParser::RequestParser(std::uint64_t body_bytes_max)
    : beast_(std::make_unique<Beast>()), body_bytes_max_(body_bytes_max) {
  beast_->header_limit(kHeaderBytesMax);
  beast_->body_limit(body_bytes_max);
}

RequestParser::~RequestParser() = default;

bool RequestParser::has_head() const {
  return beast_->is_header_done();
}

bool RequestParser::is_complete() const {
  return beast_->is_done();
}

std::string RequestParser::take_body() {
  return std::move(beast_->get().body());
}

OrResponse<void> RequestParser::feed(std::string& input) {
  while (!input.empty() && !is_complete()) {
    const bool in_head = !has_head();
    boost::beast::error_code error;
    const std::size_t used = beast_->put(boost::asio::buffer(input), error);
    input.erase(0, used);
    if (in_head) head_bytes_ += used;
    const bool needs_more = error == beast::error::need_more;
    // A refusal needs the request's Origin too.
    if (in_head && (has_head() || (error && !needs_more))) copy_head();
    // Beast's own limit covers neither a head that arrives in pieces nor chunk trailers.
    if (error == beast::error::header_limit ||
        head_bytes_ + (needs_more ? input.size() : 0) > kHeaderBytesMax)
      return std::unexpected(error_response(
          431, fmt::format("the request line and headers exceed {} bytes", kHeaderBytesMax)));
    if (needs_more) break;
    if (error == beast::error::body_limit) return std::unexpected(body_too_large());
    if (error)
      return std::unexpected(error_response(400, "malformed HTTP request: " + error.message()));
    if (in_head && has_head()) return check_head();
  }
  return {};
}

void RequestParser::copy_head() {
  const auto& message = beast_->get();
  head_.method = std::string(message.method_string());
  head_.target = std::string(message.target());
  head_.keep_alive = message.keep_alive();
  for (const auto& field : message) {
    const auto [entry, added] =
        head_.headers.try_emplace(lower_case(std::string(field.name_string())));
    entry->second += (added ? "" : ",") + std::string(field.value());
  }
}

OrResponse<void> RequestParser::check_head() const {
  if (beast_->content_length().value_or(0) > body_bytes_max_)
    return std::unexpected(body_too_large());
  // Otherwise a proxy and this server could disagree on where the request ends.
  if (head_.headers.contains("transfer-encoding") &&
      lower_case(head_.header("transfer-encoding")) != "chunked")
    return std::unexpected(error_response(400, "the only supported Transfer-Encoding is chunked"));
  return {};
}

Response RequestParser::body_too_large() const {
  return error_response(
      413, fmt::format("the request body exceeds {} bytes (http.body_bytes)", body_bytes_max_));
}

std::string reason_phrase(int status) {
  return std::string(beast::obsolete_reason(beast::int_to_status(static_cast<unsigned>(status))));
}

}  // namespace waggle::gateway::http
