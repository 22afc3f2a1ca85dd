#include "runtime/monitoring/traffic_meter.h"

#include "protocol/writes/packed_mutations.h"

namespace waggle {
namespace {

std::int64_t micros_since(std::chrono::steady_clock::time_point start) {
  return (std::chrono::steady_clock::now() - start) / std::chrono::microseconds(1);
}

}  // namespace

void TrafficMeter::attach(Transport& transport, const Coordinator& core) {
  transport_ = &transport;
  core_ = &core;
}

void TrafficMeter::forget_ended_sessions() {
  const auto ended = [this](const auto& entry) {
    return core_->sessions().by_id(entry.first) == nullptr;
  };
  std::erase_if(writes_, ended);
  std::erase_if(catch_ups_, ended);
}

void TrafficMeter::receive(std::vector<Event>& events, std::size_t max) {
  const std::size_t first = events.size();
  transport_->receive(events, max);
  for (std::size_t i = first; i < events.size(); ++i)
    if (const auto* received = std::get_if<Received>(&events[i])) on_request(*received->message);
}

void TrafficMeter::send(const Send& send) {
  transport_->send(send);
  if (const auto* reply = get_if<SendTo>(&send)) on_reply(*reply->message);
}

void TrafficMeter::on_request(const Message& message) {
  if (const auto* submit = get_if<Submit>(&message)) {
    if (writes_.size() >= limits::kSessions) return;
    if (const std::optional<OwnThrough> first = first_mutation(*submit))
      writes_.try_emplace(submit->session,
                          TimedWrite{Time::clock::now(), first->incarnation, first->seq});
  } else if (const auto* pull = get_if<DeltaRequest>(&message)) {
    const Session* session = core_->sessions().by_id(pull->session);
    if (session == nullptr || session->role == Role::kClient) return;
    catch_ups_.try_emplace(pull->session,
                           TimedCatchUp{Time::clock::now(), pull->cursor.revision != Revision()});
  }
}

void TrafficMeter::on_reply(const Message& message) {
  if (const auto* results = get_if<SubmitResult>(&message)) return on_results(*results);
  if (const auto* chunk = get_if<DeltaChunk>(&message)) return on_chunk(*chunk);
  if (const auto code = result_code_of(message); code && *code != Code::kCommitted)
    ++totals_.errors[*code];
}

void TrafficMeter::on_results(const SubmitResult& reply) {
  auto timed = writes_.find(reply.session);
  for (const MutationResult& result : reply.results) {
    totals_.writes[result.outcome.code] += 1 + result.followers;
    if (timed == writes_.end()) continue;
    const bool same_writer = result.incarnation == timed->second.incarnation;
    if (same_writer && result.seq.value() + result.followers < timed->second.seq.value()) continue;
    if (same_writer && result.outcome.final())
      totals_.commits.observe(micros_since(timed->second.start));
    writes_.erase(timed);
    timed = writes_.end();
  }
}

void TrafficMeter::on_chunk(const DeltaChunk& chunk) {
  const auto timed = catch_ups_.find(chunk.session);
  if (timed == catch_ups_.end()) return;
  TimedCatchUp& catch_up = timed->second;
  if (chunk.reset) catch_up.from_cursor = false;
  for (const Change& change : chunk.changes) catch_up.bytes += wire_size(change);
  if (!chunk.complete) return;

  totals_.catch_ups.observe(micros_since(catch_up.start));
  totals_.delta_sent_bytes += catch_up.bytes;
  const Session* session = core_->sessions().by_id(chunk.session);
  const SwarmState* state = session == nullptr ? nullptr : core_->swarm(session->swarm);
  if (catch_up.from_cursor && state != nullptr && state->bytes() > catch_up.bytes)
    totals_.delta_saved_bytes += state->bytes() - catch_up.bytes;
  catch_ups_.erase(timed);
}

}  // namespace waggle
