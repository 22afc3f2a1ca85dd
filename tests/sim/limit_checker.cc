#include "tests/sim/limit_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/state/allowances.h"
#include "protocol/messages/session.h"
#include "protocol/messages/writes.h"

namespace waggle::sim {
namespace {

bool over_limit(const Message& message) {
  // Questions that were asked again while the coordinator stood still arrive together: the last of
  // them may have to be asked once more.
  if (const auto* error = get_if<ErrorReply>(&message))
    return error->retry_millis > Allowances::kAskAgain.count;
  if (const auto* refused = get_if<Refused>(&message)) return refused->code == Code::kOverloaded;
  const auto* result = get_if<SubmitResult>(&message);
  return result != nullptr && std::ranges::any_of(result->results, [](const MutationResult& one) {
           return one.outcome.reason == Reason::kRateLimit;
         });
}

}  // namespace

void LimitChecker::on_send(const Send& send) {
  const auto* ignored = get_if<IgnorePeer>(&send);
  const auto* to = get_if<SendTo>(&send);
  if (ignored == nullptr && (to == nullptr || !over_limit(*to->message))) return;
  const PeerId& peer = ignored != nullptr ? ignored->peer : to->peer;
  const bool floods = peer.value().starts_with(kFlooderName);
  truth_.story.count(floods ? "floods refused" : "refused by tight limits");
  if (truth_.tight_limits || floods) return;
  truth_.found("limits", fmt::format("{} is told that it sends too much", peer.value()));
}

}  // namespace waggle::sim
