#pragma once

// Checks a value that arrives in pieces against its content type, in constant memory. It accepts
// what is_utf8() or parse_json() accepts, except that it cannot notice a repeated member name.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "crdt/small_types.h"

namespace waggle {

class ContentCheck {
 public:
  // Types other than text and JSON allow any bytes.
  explicit ContentCheck(ContentType content = ContentType::kBytes) : content_(content) {}

  [[nodiscard]] bool is_needed() const {
    return content_ == ContentType::kText || content_ == ContentType::kJson;
  }
  // These fail with kRejected, which ends the check.
  [[nodiscard]] Status add(std::string_view piece);
  [[nodiscard]] Status finish() const;

  // The state, so that the check can continue after a restart.
  [[nodiscard]] std::string save() const;
  // Returns nothing unless that is the state after `size` bytes.
  [[nodiscard]] static std::optional<ContentCheck> load(ContentType content, std::uint64_t size,
                                                        std::string_view saved);

 private:
  // These numbers are stored.
  enum class Next : std::uint8_t {
    kValue,
    kValueOrClose,
    kName,
    kNameOrClose,
    kColon,
    kCommaOrClose,
    kRestOfName,
    kRestOfString,
  };

  // These return the length of the first token, or 0 if it may continue in the next piece.
  [[nodiscard]] Result<std::size_t> take_token(std::string_view text);
  [[nodiscard]] Result<std::size_t> take_value(std::string_view text);
  [[nodiscard]] Result<std::size_t> take_characters(std::string_view text);

  ContentType content_;
  std::uint64_t checked_ = 0;  // bytes, without `partial_`
  std::string partial_;        // the start of a character or token
  std::string closers_;        // of the open arrays and objects
  Next next_ = Next::kValue;
};

}  // namespace waggle
