#include "coordinator/admission/rate_limiter.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "protocol/messages/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/values.h"
#include "protocol/values/detached.h"
#include "protocol/writes/packed_mutations.h"

namespace waggle::coord {
namespace {

// A small control message after such a pause is free, so an idle agent needs no allowance.
constexpr Millis kFreeControlPause{1'000};
constexpr std::size_t kFreeControlBytes = 1'024;

// Control messages keep sessions, rounds and claims alive, so they may overdraw the limit.
bool is_control(const Message& message) {
  const auto* claim = get_if<ClaimRequest>(&message);
  if (claim != nullptr && claim->verb != ClaimVerb::kTake) return true;
  return is_one_of<AgentHeartbeat, Bye, Withdraw, StateResponse, PresenceAck>(message);
}

// Control messages draw on a second allowance. On a shared one, an agent that renews many claims
// would starve its own writes, including the reports that end those claims.
Sender control_sender(const Sender& sender) {
  return {"control:" + sender.own, sender.together.empty() ? "" : "control:" + sender.together};
}

// The reply to a read can be much larger than the request.
bool is_read(const Message& message) {
  if (const auto* poll = get_if<SubscriptionPoll>(&message))
    return poll->received == 0 || poll->retry;
  return is_one_of<DeltaRequest, Query, EphemeralRequest, PresenceRequest, ValueRequest>(message);
}

std::uint64_t writes_in(const Message& message) {
  if (const auto* submit = get_if<Submit>(&message)) return mutation_count(*submit);
  if (const auto* ephemeral = get_if<EphemeralWrite>(&message)) return ephemeral->entries.size();
  if (const auto* request = get_if<PresenceRequest>(&message))
    return std::min<std::uint64_t>(request->writes, request->payload.size());
  if (const auto* packet = get_if<RealtimePacket>(&message))
    return std::min<std::uint64_t>(packet->writes, packet->payload.size());
  return 0;
}

struct LimitNames {
  const char* unit;
  const char* setting;
  const char* counter;
};
LimitNames names_of(Limit limit) {
  switch (limit) {
    case Limit::kMessages:
      return {"messages", "limits.messages_per_second", "over_limit_messages"};
    case Limit::kWrites:
      return {"writes", "limits.writes_per_second", "over_limit_writes"};
    case Limit::kBytes:
      return {"bytes", "limits.bytes_per_second", "over_limit_bytes"};
    case Limit::kAnswers:
      return {"", "", "over_limit_answers"};
  }
  return {"", "", ""};
}

std::string over_limit_text(std::string_view who, const Allowances::Refusal& refusal,
                            const Allowances::Cost& cost, std::uint64_t taken) {
  if (refusal.limit == Limit::kAnswers)
    return fmt::format(
        "too many concurrent reads from {}; retry in {} ms and wait for each reply",
        refusal.together ? std::string_view("all clients of this swarm together") : who,
        refusal.retry.count);
  const LimitNames names = names_of(refusal.limit);
  std::string excess;
  if (refusal.limit == Limit::kWrites) {
    excess = taken > 0 ? fmt::format("of {} writes in one message, {} exceeded the rate limit",
                                     cost.writes, cost.writes - taken)
                       : fmt::format("{} more exceeded the rate limit", cost.writes);
  } else if (refusal.limit == Limit::kBytes) {
    excess = fmt::format("a message of {} bytes exceeded the rate limit", cost.bytes);
  } else {
    excess = "one more exceeded the rate limit";
  }
  return fmt::format(
      "{} may send {} {} per second, in bursts of {} ({}); {}: retry in {} ms",
      refusal.together ? std::string_view("all clients of this swarm together") : who,
      refusal.per_second, names.unit, refusal.burst, names.setting, excess, refusal.retry.count);
}

}  // namespace

std::optional<Admitted> RateLimiter::admit(Session& session, const Received& received,
                                           Revision head) {
  if (received.bytes == 0 || !step_.options().limits.bound_rates()) return Admitted{};
  const Message& message = *received.message;
  const Allowances::Cost cost{1, writes_in(message), received.bytes};
  if (is_control(message)) {
    if (received.bytes <= kFreeControlBytes && step_.now() - session.heard >= kFreeControlPause)
      return Admitted{};
    if (allowances_.owe(control_sender(session.sender), cost, step_.now())) return Admitted{};
    step_.count("over_limit_messages");
    ++session.over_limit;
    ignore(session.sender, received.peer, &session);
    return std::nullopt;
  }
  const bool submit = holds_alternative<Submit>(message);
  Allowances::Taken taken;
  if (is_read(message)) taken.refusal = allowances_.judge_question(session.sender);
  if (!taken.refusal) taken = allowances_.take(session.sender, cost, step_.now(), submit);
  if (!taken.refusal) return Admitted{};
  const std::uint64_t refused = std::max<std::uint64_t>(cost.writes - taken.writes, 1);
  step_.count(names_of(taken.refusal->limit).counter,
              taken.refusal->limit == Limit::kWrites ? refused : 1);
  // A joining agent legitimately sends two reads at once.
  if (taken.refusal->limit != Limit::kAnswers) session.over_limit += refused;
  if (!allowances_.answers(session.sender, step_.now())) {
    ignore(session.sender, received.peer, &session);
    return std::nullopt;
  }
  const std::string who = session.role == Role::kClient
                              ? std::string("this client")
                              : fmt::format("agent '{}'", session.agent.value());
  Admitted admitted;
  admitted.writes = taken.writes;
  admitted.refused.code = Code::kOverloaded;
  admitted.refused.reason = Reason::kRateLimit;
  admitted.refused.retry_millis = std::max<std::int64_t>(taken.refusal->retry.count, 1);
  admitted.refused.text = over_limit_text(who, *taken.refusal, cost, taken.writes);
  if (submit && taken.writes > 0) return admitted;
  if (submit && cost.writes > 0) {
    // Refusing the first mutation closes the sender's window.
    const OwnThrough first = first_mutation(get_as<Submit>(message)).value_or(OwnThrough{});
    admitted.refused.revision = head;
    step_.results_for(session).push_back(
        {first.incarnation, first.seq, std::move(admitted.refused)});
    return std::nullopt;
  }
  step_.send(received.peer, make_message(ErrorReply{
                                session.id, request_of(message), Code::kOverloaded,
                                std::move(admitted.refused.text), admitted.refused.retry_millis}));
  return std::nullopt;
}

bool RateLimiter::admit_without_session(const Received& received) {
  if (received.bytes == 0 || !step_.options().limits.bound_rates()) return true;
  const auto* hello = get_if<Hello>(received.message.get());
  Sender sender = Sender::of_stranger(received.peer);
  if (hello != nullptr && hello->role == Role::kClient)
    sender = Sender::of_client(hello->swarm, received.peer);
  const Allowances::Cost cost{.messages = 1, .bytes = received.bytes};
  const std::optional<Allowances::Refusal> refusal =
      allowances_.take(sender, cost, step_.now()).refusal;
  if (!refusal) return true;
  step_.count(names_of(refusal->limit).counter);
  if (!allowances_.answers(sender, step_.now())) {
    ignore(sender, received.peer, nullptr);
  } else if (hello != nullptr) {
    step_.refuse_hello(received.peer, Code::kOverloaded,
                       over_limit_text("this connection", *refusal, cost, 0),
                       std::max<std::int64_t>(refusal->retry.count, 1));
  }
  return false;
}

bool RateLimiter::admit_malformed(const PeerId& peer, const Session* session) {
  const Sender sender =
      session != nullptr && session->sender.counted() ? session->sender : Sender::of_stranger(peer);
  if (allowances_.owe(sender, {.messages = 1}, step_.now())) return true;
  ignore(sender, peer, session);
  return false;
}

void RateLimiter::charge_reply(const Session& session, const std::vector<Change>& changes,
                               std::size_t extra_bytes) {
  if (!session.sender.counted()) return;
  std::size_t bytes = extra_bytes;
  for (const Change& change : changes)
    if (change.record) bytes += attached_size(change);
  allowances_.answered(session.sender, bytes);
}

void RateLimiter::ignore(const Sender& sender, const PeerId& peer, const Session* session) {
  step_.count("over_limit_ignored");
  const Allowances::Ignored ignored = allowances_.ignore(sender, step_.now());
  if (ignored.begins) step_.emit(IgnorePeer{peer, Allowances::kIgnoredMillis});
  if (ignored.tell == 0 || session == nullptr) return;
  ErrorReply reply;
  reply.session = session->id;
  reply.code = Code::kOverloaded;
  reply.retry_millis = Allowances::kIgnoredMillis;
  reply.text = fmt::format(
      "at least {} messages over this agent's rate limit were dropped; wait for the retry delay "
      "before sending more",
      ignored.tell);
  step_.send(peer, make_message(std::move(reply)));
}

}  // namespace waggle::coord
