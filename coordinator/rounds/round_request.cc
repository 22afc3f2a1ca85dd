#include "coordinator/rounds/round_request.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "protocol/keys/keyspace.h"
#include "protocol/rounds/round_time.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

std::int64_t default_timeout(Priority priority) {
  switch (priority) {
    case Priority::kCritical:
      return 30'000;
    case Priority::kHigh:
      return 10'000;
    case Priority::kNormal:
      return 5'000;
  }
  return 5'000;
}

}  // namespace

Round plan_round(const StepContext& step, const SwarmId& swarm, const SyncRequest& request) {
  Round round;
  round.request.swarm = swarm;
  round.request.call.request = request.request;
  round.request.set_options(request);
  // Only the agents know which new keys match a glob, so it is a filtered round over all keys.
  round.request.all = request.all || !std::ranges::all_of(request.keys, is_plain_key, &Key::value);
  round.request.named = !round.request.all;
  const std::set<Key> keys(request.keys.begin(), request.keys.end());
  (round.request.all ? round.request.patterns : round.request.wanted)
      .assign(keys.begin(), keys.end());

  std::int64_t timeout = request.priority_given ? default_timeout(request.priority)
                                                : step.options().round_timeout_millis;
  for (const Key& key : keys) {
    const Policy& policy = step.policy(key.value());
    timeout = std::max(timeout, policy.timeout_millis.value_or(0));
    if (!request.priority_given && policy.priority)
      round.request.priority = std::max(round.request.priority, *policy.priority);
  }
  if (request.timeout_millis > 0) timeout = request.timeout_millis;
  round.request.started = round.request.caller_heard = step.now();
  round.request.deadline = step.now() + Millis{std::min(timeout, kRoundMillisMax)};
  return round;
}

Status check_round_keys(const StepContext& step, const SyncRequest& request) {
  if (Status valid = check_sync_keys(request.keys, request.all); !valid) return valid;
  if (request.min_offers > limits::kSessions)
    return failed(Code::kRejected, fmt::format("min_offers can be at most {}", limits::kSessions));
  for (const Key& key : request.keys) {
    if (is_own_key(key.value()))
      return failed(Code::kRejected,
                    fmt::format("'{}' is a reserved key and cannot be synchronized", key.value()));
    if (is_plain_key(key.value()) && step.policy(key.value()).ephemeral)
      return failed(Code::kRejected,
                    fmt::format("'{}' is an ephemeral key and needs no sync round", key.value()));
  }
  return {};
}

}  // namespace waggle::coord
