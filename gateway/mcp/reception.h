#pragma once

// A tool's result is paged and shortened. Only the values that the model gets count as received.

#include <functional>

#include "base/json/json_document.h"
#include "gateway/namespace.h"
#include "ops/executor/observed.h"

namespace waggle::gateway::mcp {

// What a call read, and how to tell its agent which of that the model has received.
struct Reception {
  ObservedPtr observed{};  // null if it read nothing
  std::function<void(ReceivedCommand)> note{};
};

// The keys that a result contains, and whether their values are whole.
[[nodiscard]] ShownKeys keys_shown_in(const Json& result);
// The reads that count once the model gets the rest of a long result, which has these keys.
[[nodiscard]] Observed reads_to_keep(Observed observed, const ShownKeys& shown);

}  // namespace waggle::gateway::mcp
