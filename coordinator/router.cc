#include "coordinator/router.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/overload.h"
#include "protocol/all_messages.h"

namespace waggle::coord {

void Router::on_received(const Received& received) {
  const Message& message = *received.message;
  if (const auto* hello = get_if<Hello>(&message)) {
    if (limiter_.admit_without_session(received)) membership_.on_hello(received, *hello);
    if (hello->role == Role::kMember) swarms_.mark_used(hello->swarm);
    return;
  }
  const SessionId named = session_of(message);
  Session* session = step_.sessions().of(received.peer, received.who, named);
  if (session == nullptr) {
    if (limiter_.admit_without_session(received)) step_.send_no_session(received.peer, named);
    return;
  }
  Swarm* const swarm = swarms_.find(session->swarm);
  const Revision head = swarm != nullptr ? swarm->ledger.head() : Revision();
  const std::uint64_t over_limit = session->over_limit;
  const std::optional<Admitted> admitted = limiter_.admit(*session, received, head);
  session->heard = step_.now();  // the limiter reads the previous time
  if (const auto* request = get_if<PresenceRequest>(&message);
      request != nullptr && !admitted && swarm != nullptr)
    swarm->presence.on_rate_limited(*session, *request);
  if (swarm != nullptr && !admitted && session->over_limit > over_limit)
    swarm->activity.on_refused(*session, {}, {Code::kOverloaded, "it exceeds its rate limit"});
  if (admitted) dispatch(*session, received.message, *admitted);
}

void Router::on_job_done(const JobPtr& job) {
  rounds_.on_job_done(job);
  std::vector<MessagePtr> answers;
  for (const auto& entry : swarms_.touch_all()) entry.second->writes.on_job_done(job, answers);
  for (const MessagePtr& message : answers) {
    const auto& response = get_as<StateResponse>(*message);
    if (const Session* session = step_.sessions().by_id(response.session))
      rounds_.answers().on_state_response(*session, response);
  }
}

void Router::dispatch(Session& session, const MessagePtr& message, const Admitted& admitted) {
  const Overload handlers{
      [&](const Submit&) {
        rounds_.settler().note_write();
        swarms_.write(session, {},
                      [&](Swarm& swarm) { submit(swarm, session, message, admitted); });
      },
      [&](const EphemeralWrite& write) {
        swarms_.write(session, {}, [&](Swarm& swarm) { swarm.ephemeral.on_write(session, write); });
      },
      [&](const ClaimRequest& request) {
        rounds_.settler().note_write();
        swarms_.write(session, {}, [&](Swarm& swarm) {
          swarm.claimants.on_request(session, request);
          const Revision head = swarm.ledger.head();
          if (const Status decided = swarm.claims.on_request(session, request); !decided)
            swarm.activity.on_refused(session, request.pattern, decided.error());
          else if (swarm.ledger.head() != head)
            swarm.activity.on_accepted(session);
        });
      },
      [&](const PresenceRequest& request) {
        with_swarm(session, request.request, request.writes > 0, [&](Swarm& swarm) {
          if (request.writes > 0) swarm.members.note_publisher(session);
          limiter_.charge_reply(session, {}, swarm.presence.on_request(session, request));
        });
      },
      [&](const PresenceAck& ack) {
        if (Swarm* swarm = swarms_.find(session.swarm)) swarm->presence.on_ack(ack);
      },
      [&](const RealtimePacket& packet) {
        with_swarm(session, packet.request, packet.writes > 0, [&](Swarm& swarm) {
          swarm.realtime.on_packet(session, packet);
          swarms_.note_realtime(swarm);
        });
      },
      [&](const UploadRequest& request) {
        swarms_.write(session, request.request,
                      [&](Swarm& swarm) { swarm.values.on_upload(session, request); });
      },
      [&](const ValueRequest& request) { reads_.on_value_request(session, request); },
      [&](const DeltaRequest& request) { reads_.on_delta_request(session, request); },
      [&](const EphemeralRequest& request) { reads_.on_ephemeral_request(session, request); },
      [&](const SubscriptionPoll& poll) { reads_.on_poll(session, poll); },
      [&](const RelayRequest& request) { membership_.on_relay_request(session, request); },
      [&](const Query& query) {
        const auto* wait = std::get_if<AwaitQuery>(&query.ask);
        if (wait == nullptr) return reads_.on_query(session, query);
        // A receiver may be the first to use the swarm.
        with_swarm(session, query.request, wait->subject == AwaitSubject::kMessages,
                   [&](Swarm& swarm) {
                     limiter_.charge_reply(session, {},
                                           swarm.waits.on_query(session, query.request, *wait));
                   });
      },
      [&](const SyncRequest& request) { rounds_.on_sync_request(session, request); },
      [&](const StateResponse& response) {
        Swarm* const swarm = swarms_.find(session.swarm);
        if (swarm == nullptr || !swarm->writes.holds_answer(session, message))
          rounds_.answers().on_state_response(session, response);
      },
      [&](const CompactRequest& request) { admin_.on_compact(session, request); },
      [&](const DeleteSwarmRequest& request) { admin_.on_delete(session, request); },
      [&](const AgentHeartbeat& heartbeat) { membership_.on_heartbeat(session, heartbeat); },
      [&](const Withdraw& withdraw) {
        if (!withdraw.request) return;
        rounds_.withdraw(session, withdraw.request);
        if (Swarm* swarm = swarms_.find(session.swarm))
          swarm->notify(&SwarmService::on_withdrawn, session, withdraw.request);
      },
      [&](const Bye& bye) {
        rounds_.on_bye(session);
        membership_.on_bye(session, bye);
      },
      [&](const auto&) {
        step_.count("ignored_wrong_direction");
        step_.send_error(
            session, {}, Code::kRejected,
            fmt::format("a {} is sent by a coordinator, not to one", name_of(*message)));
      }};
  visit_alternative(handlers, *message);
}

void Router::submit(Swarm& swarm, Session& session, const MessagePtr& message,
                    const Admitted& admitted) {
  const SessionId id = session.id;
  const Revision head = swarm.ledger.head();
  const std::size_t earlier = step_.results_for(session).size();
  swarm.writes.on_submit(session, message, admitted);
  // The pipeline may have closed the session.
  if (step_.sessions().by_id(id) == nullptr) return;
  const std::vector<MutationResult>& results = step_.results_for(session);
  for (std::size_t next = earlier; next < results.size(); ++next) {
    const Outcome& outcome = results[next].outcome;
    if (outcome.code == Code::kCommitted) continue;
    if (!asks_for_upload(outcome))
      swarm.activity.on_refused(session, outcome.key.value(), {outcome.code, outcome.text});
    break;
  }
  if (swarm.ledger.head() != head) swarm.activity.on_accepted(session);
}

// The services refuse an observer's writes themselves, one by one.
void Router::with_swarm(const Session& session, RequestId request, bool writes,
                        const std::function<void(Swarm&)>& handle) {
  if (writes && session.role != Role::kObserver)
    swarms_.write(session, request, handle);
  else if (Swarm* swarm = swarms_.find(session.swarm))
    handle(*swarm);
  else
    step_.send_error(session, request, Code::kNotFound,
                     fmt::format("swarm '{}' does not exist", session.swarm.value()));
}

void Router::on_malformed(const Malformed& malformed) {
  constexpr Millis kProtocolAlarmInterval{60'000};
  step_.count("malformed_frames");
  const Session* session = step_.sessions().by_peer(malformed.peer);
  if (!limiter_.admit_malformed(malformed.peer, session) ||
      !step_.may_send_error_reply(malformed.peer))
    return;
  ErrorReply reply;
  if (session != nullptr) reply.session = session->id;
  reply.code = malformed.error.code;
  reply.text = malformed.error.text;
  // A client of another protocol reads only the number in the envelope of this refusal.
  if (session == nullptr && malformed.error.code == Code::kUnsupported) {
    step_.refuse_hello(malformed.peer, malformed.error.code, malformed.error.text);
    if (step_.now() < next_protocol_alarm_) return;
    next_protocol_alarm_ = step_.now() + kProtocolAlarmInterval;
    return step_.deliver(Alarm{"refused a client: " + malformed.error.text});
  }
  step_.send(malformed.peer, make_message(std::move(reply)));
}

}  // namespace waggle::coord
