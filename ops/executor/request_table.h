#pragma once

// The open requests of an AgentExecutor, including those that its scheduler holds. Every reply
// passes through here.

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ops/executor/agent_callbacks.h"
#include "ops/operation.h"
#include "ops/ordering/open_requests.h"

namespace waggle {
struct WriteSettled;
}  // namespace waggle

namespace waggle::cli {

// Gets the outcome of a write before its reply is built, and returns true if it needs no JSON.
using OutcomeFilter = std::function<bool(const WriteSettled&)>;

struct OpenRequest {
  const Operation* operation = nullptr;
  Json id;
  ReplyHandler on_reply;
  OutcomeFilter filter{};
  decltype(Request::take_records) take_records{};
  Arguments arguments{};  // those that the reply needs
  std::chrono::steady_clock::time_point deadline{};
  bool waits = false;   // for a claim, task or message
  std::string taker{};  // the caller that takes a claim
  bool is_offer = false;
  bool withdraws = false;                          // an offer without a value
  std::shared_ptr<std::atomic<bool>> cancelled{};  // of a direct call
  std::shared_ptr<Request> retyped{};              // runs again if the key has another type
  std::shared_ptr<Reply> mismatch{};               // the answer if that type cannot be read
  std::shared_ptr<Request> fetching{};             // runs once its key's record has been fetched
  std::vector<Command> on_failure{};               // until the core has the call
};

class RequestTable : public OpenRequests<OpenRequest> {
 public:
  // `on_end` is called before a request's last reply, while the request is still open.
  RequestTable(const AgentCallbacks& callbacks, std::function<void(RequestId)> on_end)
      : callbacks_(callbacks), on_end_(std::move(on_end)) {}

  // The id that the caller gave, or null.
  [[nodiscard]] Json id_of(RequestId request);
  // A reply to no open request, such as a write of an earlier process, becomes an event.
  void reply(RequestId request, const Reply& answer);
  // Ignores a request that is not open.
  void fail(RequestId request, const Error& error);
  void emit(const Json& event) const { callbacks_.on_event(event); }
  // Ends all requests after the agent has left. `kept`: its outbox is in the data directory.
  // `may_be_sent_or_stored`: a write in the outbox may have been sent or stored.
  void abandon(bool kept, bool store_failed, bool may_be_sent_or_stored);

 private:
  const AgentCallbacks& callbacks_;
  const std::function<void(RequestId)> on_end_;
};

[[nodiscard]] std::unexpected<Error> agent_overloaded();

}  // namespace waggle::cli
