#pragma once

// Parses one HTTP/1.x request incrementally. The only user of Boost.Beast.
// The body of a PUT is a value, which is taken in pieces. Its limit is that of a value.

#include <cstdint>
#include <memory>
#include <string>

#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

inline constexpr std::uint32_t kHeaderBytesMax = 16 << 10;

class RequestParser {
 public:
  explicit RequestParser(std::uint64_t body_bytes_max);
  ~RequestParser();

  // Consumes what it can from the front of `input`, and pauses once at the end of the head.
  [[nodiscard]] OrResponse<void> feed(std::string& input);

  [[nodiscard]] bool has_head() const;
  [[nodiscard]] bool is_complete() const;
  [[nodiscard]] const RequestHead& head() const { return head_; }
  // What has been parsed of the body. The caller may take from it at any time.
  [[nodiscard]] std::string& body();

 private:
  struct Beast;
  void skip_empty_lines(std::string& input);
  void copy_head();
  [[nodiscard]] OrResponse<void> convert_absolute_target();
  [[nodiscard]] OrResponse<void> check_head() const;
  [[nodiscard]] Response body_too_large() const;

  std::unique_ptr<Beast> beast_;
  std::uint64_t body_bytes_max_;
  std::size_t head_bytes_ = 0;
  RequestHead head_;
};

[[nodiscard]] std::string reason_phrase(int status);

}  // namespace waggle::gateway::http
