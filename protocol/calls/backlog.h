#pragma once

// The changes that a handler has yet to finish; see agent/following/change_backlog.h.

#include <utility>
#include <vector>

#include "protocol/call.h"

namespace waggle {

// If it has a request, a ReadDone answers with the oldest changes that remain. An empty key stands
// for a clear, here and in the answer.
struct BacklogCommand {
  static constexpr CommandKind kKind{21};
  RequestId request;
  std::vector<std::pair<Key, Revision>> handled{};
};

}  // namespace waggle
