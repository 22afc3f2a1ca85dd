#include "ops/executor/request_table.h"

#include "ops/executor/agent_events.h"

namespace waggle::cli {

std::unexpected<Error> agent_overloaded() {
  return failed(Code::kOverloaded, "too many operations are pending; wait for replies and retry");
}

Json RequestTable::id_of(RequestId request) {
  const OpenRequest* const found = find(request);
  return found != nullptr ? found->id : Json();
}

void RequestTable::reply(RequestId request, const Reply& answer) {
  auto* const found = find(request);
  if (found == nullptr) return emit(answer.body);
  mark(*found, found->is_write, /*unqueued=*/false);
  if (!answer.last) return found->on_reply(answer);
  on_end_(request);
  take(request).on_reply(answer);
}

void RequestTable::fail(RequestId request, const Error& error) {
  if (contains(request)) reply(request, error_reply(error, id_of(request)));
}

void RequestTable::abandon(bool kept, bool store_failed, bool may_be_sent_or_stored) {
  const Error error{Code::kUnknown, "the agent left before the coordinator answered"};
  for (const auto& [id, request] : std::exchange<OpenRequests>(*this, {})) {
    Reply answer = error_reply(error, request.id);
    if (request.is_write)
      answer.body = event_json("unsettled", request.id).set("kept", kept && !request.unqueued);
    if (request.is_write && request.unqueued && store_failed) {
      answer.message =
          "the data directory failed while it stored this write, which may still be sent after a "
          "restart";
      answer.body.set("maybe_kept", true);
    }
    if (request.is_write && !request.unqueued && !kept && may_be_sent_or_stored)
      answer.body.set("maybe_kept", true);
    request.on_reply(answer);
  }
}

}  // namespace waggle::cli
