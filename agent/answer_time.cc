#include "agent/answer_time.h"

#include "features/presence/calls.h"
#include "features/realtime/limits.h"
#include "protocol/all_calls.h"

namespace waggle {

AnswerTime answer_time(const Command& command) {
  constexpr Millis kDeliveryTime{1'000};
  if (holds_alternative<PresenceCommand>(command))
    return {{}, presence::kCallTimeout + kDeliveryTime};
  if (holds_alternative<RealtimeCommand>(command))
    return {{}, realtime::kCallTimeout + kDeliveryTime};
  if (const auto* read = get_if<ReadCommand>(&command)) return {Millis{read->timeout_millis}};
  if (const auto* claim = get_if<ClaimCommand>(&command))
    return {Millis{claim->wait_millis}, claim->timeout + claim->timeout + kDeliveryTime};
  if (const auto* wait = get_if<AwaitCommand>(&command))
    return {Millis{wait->query.wait_millis}, kAwaitAnswerTime + kDeliveryTime};
  // The coordinator decides how long a round may last, and the core always answers.
  if (holds_alternative<SyncCommand>(command)) return {kLongestWait};
  return {};
}

}  // namespace waggle
