#pragma once

// Validates what an HTTP client asks of its member, and turns an agent's result into the reply that
// a request without a membership would get.

#include <cstdint>
#include <string>
#include <vector>

#include "gateway/http/transport/message.h"
#include "ops/operation.h"
#include "protocol/calls/rounds.h"

namespace waggle::gateway::http {

struct MemberCall {
  Result<Request> request;
  // A call that shows the task or proposal which this one changes; may be null. If nothing changed
  // because there is none, its result is reported instead.
  Json lookup{};
  bool urgent = false;  // passes the calls that wait for room
  // A CallSequence keeps its grant. A repeat would lose its place, so it waits for a connection
  // until it is abandoned.
  bool numbered = false;
  bool is_stored = false;  // a write from a client's storage, for which room has been checked
};

// What a client adds to the outcome of a write, and an agent does not.
struct WriteSubject {
  explicit WriteSubject(const Request& request);

  bool is_write;
  std::string key;
  std::string not_found;
};

struct StateAnswer {
  std::uint64_t request_id = 0;
  Result<std::vector<OfferCommand>> offers;  // an error if the handler has failed
};

[[nodiscard]] Result<MemberCall> check_member_call(Request request, bool is_observer);
[[nodiscard]] const Operation& answer_operation();
[[nodiscard]] Result<StateAnswer> check_answer(Json arguments, const AgentId& agent);

[[nodiscard]] Code code_of_result(const Json& result);
[[nodiscard]] Reply member_reply(Reply answer, const WriteSubject& subject);

}  // namespace waggle::gateway::http
