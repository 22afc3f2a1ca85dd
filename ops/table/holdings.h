#pragma once

// What each operation leaves with its agent, and what becomes of that when an HTTP client has to
// open a new membership. The OpenAPI document has this table, and the TypeScript package follows
// it.

#include <cstdint>
#include <string_view>

#include "ops/operation.h"

namespace waggle::cli {

struct Holding {
  enum class Rejoin : std::uint8_t {
    kNothing,   // the call leaves nothing, or only what outlives its writer
    kReceived,  // the client names the versions that it has received
    kRestored,  // the client repeats the call or its ResumeEntry; if that fails, it ends
    kEnds,
  };
  Rejoin rejoin;
  std::string_view kind{};
  std::string_view event{};  // names its end
  // These three are lists of words.
  std::string_view named_by{};  // the first of these arguments or fields of the reply
  std::string_view begun_by{};
  std::string_view ended_by{};
  std::string_view flag{};  // only calls with this argument count
};

// The rows that name the operation. Every operation needs at least one.
[[nodiscard]] Json::Array holdings_json(const Operation& operation);

}  // namespace waggle::cli
