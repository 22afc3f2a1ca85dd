#pragma once

#include <string>

namespace waggle {

// For the message of a Boost.Test assertion, which is evaluated even if the assertion holds.
template <typename Result>
std::string error_text(const Result& result) {
  return result.has_value() ? std::string() : result.error().text;
}

}  // namespace waggle
