#pragma once

// The body of POST /v1/members/calls: a header line, and then one JSON line for each call.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include "gateway/http/members/checked_call.h"

namespace waggle::gateway::http {

inline constexpr std::size_t kBatchLinesMax = 1'024;
inline constexpr Millis kBatchWaitMax{10'000};

struct CallBatch {
  struct Call {
    MemberCall call;
    WriteSubject subject;
  };
  // The application had the replies up to this event when it made the calls that follow.
  struct Received {
    std::uint64_t event;
  };
  // The application will not get the reply to this line.
  struct Abandon {
    std::uint64_t seq;
  };
  // The application had this state request, ahead of the stream, when it made the calls that
  // follow.
  struct Asked {
    std::uint64_t event;
  };
  // An invalid line keeps its number, and gets the error as its reply.
  using Line = std::variant<Error, Call, StateAnswer, ReceivedCommand, Received, Abandon, Asked>;

  std::uint64_t first_seq = 0;
  std::optional<std::uint64_t> events_after{};  // the response includes these events
  Millis wait{0};                               // for the first of them
  std::vector<Line> lines{};
};

// Fails only for an invalid header or too many lines.
[[nodiscard]] Result<CallBatch> parse_call_batch(std::string_view body, const AgentId& agent,
                                                 bool is_observer);

}  // namespace waggle::gateway::http
