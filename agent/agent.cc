#include "agent/agent.h"

#include <algorithm>
#include <array>
#include <utility>

#include "agent/claims/claim_client.h"
#include "agent/ephemeral/ephemeral_service.h"
#include "agent/following/change_backlog.h"
#include "agent/following/full_follower.h"
#include "agent/following/interval_follower.h"
#include "agent/following/partial_follower.h"
#include "agent/presence/presence_service.h"
#include "agent/reading/reader.h"
#include "agent/realtime/realtime_service.h"
#include "agent/rounds/round_responder.h"
#include "agent/rounds/sync_client.h"
#include "agent/tree/tree_service.h"
#include "agent/waits/wait_client.h"
#include "agent/writing/acknowledged_writes.h"
#include "agent/writing/refused_work.h"
#include "agent/writing/updater.h"
#include "agent/writing/write_client.h"
#include "protocol/calls/waits.h"

namespace waggle {

using namespace agent_core;

namespace {

Replica restore_replica(AgentState& stored, Replica replica) {
  replica.restore(stored.cursor);
  replica.set_source_level(stored.level);
  for (ReplicaRow& row : stored.replica) replica.restore(row.key, std::move(row.record));
  return replica;
}

Outbox restore_outbox(Step& step, const AgentState& stored) {
  Outbox outbox(step.process(), step.options().stored);
  Hlc newest;
  for (const OutboxRow& row : stored.outbox) {
    outbox.restore(row);
    if (row.mutation) newest = std::max(newest, row.mutation->hlc);
  }
  step.hlc() = HlcClock(newest);
  outbox.begin();
  return outbox;
}

std::unique_ptr<Follower> make_follower(const Follower::Parts& parts, const AgentState& stored) {
  const HeldState held{stored.cursor, stored.view, stored.scope, stored.level};
  if (parts.step.options().interval) return make_interval_follower(parts, held);
  if (parts.step.options().partial) return std::make_unique<PartialFollower>(parts, held);
  return std::make_unique<FullFollower>(parts, held);
}

}  // namespace

// Each component uses only those declared before it, and hears from them through Component's hooks.
struct Agent::Parts {
  Parts(AgentOptions options, AgentState& stored, Replica records);

  void handle(const Event& event);
  void run(const Command& command);
  void receive(const Message& message);
  void receive_in_session(const Message& message);
  void receive_broadcast(const MessagePtr& message);
  void on_attached(const Attached& attached);
  void on_heartbeat(const Heartbeat& heartbeat);
  void on_ack(const HeartbeatAck& ack);
  void report_status(RequestId request);
  [[nodiscard]] Instant next_wake() const;

  Step step;
  Replica replica;
  Outbox outbox;
  EphemeralCopy ephemeral_keys;
  SessionLink link;
  std::unique_ptr<Follower> follower;
  Replies replies;
  View view;
  ReceivedVersions received;
  ValueLoader values;
  Reader reader;
  ClaimClient claims;
  Submitter submitter;
  StandingOffers standing;
  WriteClient writes;
  RefusedWork refused;
  AcknowledgedWrites acknowledged;
  RoundResponder rounds;
  SyncClient syncs;
  EphemeralService ephemeral;
  std::unique_ptr<Service> presence;
  std::unique_ptr<Service> realtime;
  TreeService trees;
  WaitClient waits;
  ChangeBacklog backlog{step, *follower};
  const std::array<Service*, 8> services{&ephemeral, presence.get(), realtime.get(), &trees,
                                         &waits,     &refused,       &values,        &backlog};
  bool started = false;
};

Agent::Parts::Parts(AgentOptions options, AgentState& stored, Replica records)
    : step(std::move(options), std::move(stored.aux)),
      replica(restore_replica(stored, std::move(records))),
      outbox(restore_outbox(step, stored)),
      ephemeral_keys(Writer{step.options().agent, step.process(), {}}),
      link(step, replica, outbox, stored.identity.token),
      follower(make_follower({step, link, replica, ephemeral_keys, outbox}, stored)),
      replies(step, *follower),
      view(step.options().agent, *follower, outbox, ephemeral_keys),
      received(step, link, *follower, view),
      values(step, link, *follower, outbox),
      reader(step, link, *follower, view, received, values),
      claims(step, link, *follower, replies, outbox),
      submitter(step, link, *follower, claims, outbox),
      standing(step, link, replica, received),
      writes(step, link, *follower, view, received, claims, outbox, submitter, standing),
      refused(step, link, outbox, submitter),
      acknowledged(step, link, *follower, outbox, submitter, refused),
      rounds(step, link, *follower, view, received, submitter, standing),
      syncs(step, link),
      ephemeral(step, link, ephemeral_keys),
      presence(make_presence_service(step, link)),
      realtime(make_realtime_service(step, link)),
      trees(step, link, *follower, view, received, reader, writes),
      waits(step, link, *follower, replies, outbox) {
  // Hooks run in this order.
  step.add_component(link);
  step.add_component(replies);
  step.add_component(received);
  step.add_component(writes);
  step.add_component(submitter);
  step.add_component(acknowledged);
  for (Service* service : services) step.add_component(*service);
  step.add_component(claims);
  step.add_component(*follower);
  step.add_component(reader);
  step.add_component(standing);
  step.add_component(rounds);
  step.add_component(syncs);
}

void Agent::Parts::handle(const Event& event) {
  if (!std::exchange(started, true)) step.notify(&Component::start);
  link.check_suspension();
  if (const auto* command = std::get_if<Command>(&event)) return run(*command);
  if (link.ended()) return;
  if (const auto* direct = std::get_if<Received>(&event)) {
    if (link.accept_relayed(*direct->message)) return receive_broadcast(direct->message);
    link.note_request_socket_alive();
    receive(*direct->message);
  } else if (const auto* broadcast = std::get_if<BroadcastReceived>(&event)) {
    link.note_broadcast_socket_alive();
    receive_broadcast(broadcast->message);
  } else if (const auto* malformed = std::get_if<Malformed>(&event)) {
    link.handle(*malformed);
  } else if (const auto* connection = std::get_if<ConnectionChanged>(&event)) {
    link.handle(*connection);
  } else if (const auto* transfer = std::get_if<SlowTransfer>(&event)) {
    link.handle(*transfer);
    follower->note_progress(*transfer);
  } else if (std::holds_alternative<Tick>(event)) {
    step.notify(&Component::tick);
  }
}

void Agent::Parts::run(const Command& command) {
  if (const auto* write = get_if<WriteCommand>(&command)) {
    writes.write(*write);
    values.note_write(write->entries);
  } else if (const auto* failure = get_if<UploadFailedCommand>(&command)) {
    submitter.handle(*failure);
  } else if (const auto* update = get_if<UpdateCommand>(&command)) {
    if (Status written = write_update(*update, *follower, view, received, writes); !written)
      step.fail(update->request, std::move(written.error()));
  } else if (const auto* read = get_if<ReadCommand>(&command)) {
    reader.read(*read);
  } else if (const auto* handed_over = get_if<ReceivedCommand>(&command)) {
    received.note(*handed_over);
    if (handed_over->committed.revision) acknowledged.note_direct_commit(handed_over->committed);
  } else if (const auto* resume = get_if<ResumeCommand>(&command)) {
    step.notify(&Component::on_resume, *resume);
    step.discard_saved();
    if (resume->request) step.deliver(ResumeChanged{resume->request});
  } else if (const auto* claim = get_if<ClaimCommand>(&command)) {
    claims.request(*claim);
  } else if (const auto* withdrawal = get_if<WithdrawCommand>(&command)) {
    claims.withdraw(withdrawal->request);
    waits.withdraw(withdrawal->request);
  } else if (const auto* offer = get_if<OfferCommand>(&command)) {
    rounds.offer(*offer);
  } else if (const auto* reply = get_if<StateReplyCommand>(&command)) {
    rounds.reply(*reply);
  } else if (const auto* sync = get_if<SyncCommand>(&command)) {
    syncs.request(*sync);
  } else if (const auto* subscription = get_if<SubscriptionCommand>(&command)) {
    follower->subscribe(*subscription);
  } else if (const auto* catch_up = get_if<CatchUpCommand>(&command)) {
    follower->catch_up(catch_up->request);
  } else if (const auto* status = get_if<StatusCommand>(&command)) {
    report_status(status->request);
  } else if (const auto* leave = get_if<LeaveCommand>(&command)) {
    claims.return_prefetched();
    claims.finish();
    link.leave(leave->parting);
  } else {
    for (Service* service : services)
      if (service->on_command(command)) return;
  }
}

void Agent::Parts::receive(const Message& message) {
  if (const auto* welcome = get_if<Welcome>(&message)) return link.handle(*welcome);
  if (const auto* refusal = get_if<Refused>(&message)) return link.handle(*refusal);
  if (const auto* request = get_if<StateRequest>(&message)) return rounds.handle(*request);
  if (!link.welcomed() || session_of(message) != link.session())
    return step.count("ignored_foreign_session");
  for (Service* service : services)
    if (service->on_message(message)) return;
  receive_in_session(message);
}

void Agent::Parts::receive_in_session(const Message& message) {
  using Lane = Replies::Lane;
  if (const auto* result = get_if<SubmitResult>(&message)) {
    std::size_t bytes = 0;
    for (const MutationResult& one : result->results) bytes += wire_size(one.outcome);
    replies.after(
        Lane::kWrites, submitter.revision_needed(*result), *result,
        [this](const SubmitResult& due) { submitter.handle(due); }, bytes);
  } else if (const auto* claim = get_if<ClaimResult>(&message)) {
    claims.handle(*claim);
  } else if (const auto* offers = get_if<OfferResult>(&message)) {
    Revision newest;
    for (const OfferOutcome& outcome : offers->outcomes) newest = std::max(newest, outcome.version);
    std::size_t keys = offers->outcomes.size();
    for (const MergedOffers& merged : offers->merged) {
      newest = std::max(newest, merged.version);
      keys += merged.count;
    }
    replies.after(
        Lane::kRounds, newest, *offers, [this](const OfferResult& due) { rounds.handle(due); }, 0,
        keys);
  } else if (const auto* report = get_if<SyncReport>(&message)) {
    replies.after(Lane::kRounds, report->head, *report,
                  [this](const SyncReport& due) { syncs.handle(due); });
  } else if (const auto* chunk = get_if<DeltaChunk>(&message)) {
    follower->handle(*chunk);
  } else if (const auto* update = get_if<SubscriptionUpdate>(&message)) {
    follower->handle(*update);
  } else if (const auto* attached = get_if<Attached>(&message)) {
    on_attached(*attached);
  } else if (const auto* ack = get_if<HeartbeatAck>(&message)) {
    on_ack(*ack);
  } else if (const auto* gone = get_if<NoSession>(&message)) {
    link.handle(*gone);
  } else if (const auto* fenced = get_if<Fenced>(&message)) {
    link.handle(*fenced);
  } else if (const auto* error = get_if<ErrorReply>(&message)) {
    if (link.handle(*error)) syncs.handle(*error);
  } else {
    step.count("ignored_wrong_direction");
  }
}

void Agent::Parts::receive_broadcast(const MessagePtr& message) {
  const SwarmId& swarm = step.options().swarm;
  if (const auto* request = get_if<StateRequest>(message.get())) {
    if (request->swarm == swarm && request->start == link.welcome().start)
      (void)link.accept_broadcast(request->start, request->broadcast);
    return rounds.handle(*request);
  }
  const bool wakes_interval = step.options().interval && holds_alternative<Heartbeat>(*message);
  if (step.options().partial && !wakes_interval) return;
  if (const auto* update = get_if<StateUpdate>(message.get())) {
    if (update->swarm != swarm) return;
    follower->handle_update(message);
    if (OfferResult result = rounds.result_in(*update); !result.outcomes.empty())
      receive_in_session(std::move(result));
  } else if (const auto* news = get_if<EphemeralUpdate>(message.get())) {
    if (news->swarm == swarm) ephemeral.handle_update(message);
  } else if (const auto* heartbeat = get_if<Heartbeat>(message.get())) {
    if (heartbeat->swarm == swarm) on_heartbeat(*heartbeat);
  } else {
    step.count("ignored_wrong_direction");
  }
}

void Agent::Parts::on_attached(const Attached& attached) {
  const bool current = follower->is_current(attached.head);
  if (link.handle(attached, current)) return follower->begin_session(current);
  // The broadcast socket has reconnected, so updates may be missing.
  if (!step.options().partial) ephemeral_keys.heard_of(attached.ephemeral);
  follower->catch_up_to(attached.head);
}

void Agent::Parts::on_heartbeat(const Heartbeat& heartbeat) {
  if (!link.accept_broadcast(heartbeat.start, heartbeat.broadcast)) return;
  if (heartbeat.epoch != link.epoch()) return;
  link.note_head(heartbeat.head);
  if (!link.attached()) return;
  if (!step.options().partial) ephemeral_keys.heard_of(heartbeat.ephemeral);
  follower->catch_up_to(heartbeat.head);
  // In interval mode, a heartbeat is relayed only to announce something with a deadline.
  if (link.polls() && heartbeat.head > replica.cursor().revision) follower->sync_soon();
  if (!link.welcome().private_keys) follower->verify(heartbeat.head, heartbeat.digest);
}

void Agent::Parts::on_ack(const HeartbeatAck& ack) {
  submitter.check_clock(ack.wall_millis, link.asked_at(ack));
  if (!link.handle(ack) || !link.attached()) return;
  follower->catch_up_to(ack.head);
  acknowledged.on_ack(ack);
  claims.reconcile_waits(ack.waiting);
  // If some keys are private, the digest comes here instead of in the broadcast.
  if (ack.digest != Hash128{}) follower->verify(ack.head, ack.digest);
}

void Agent::Parts::report_status(RequestId request) {
  StatusDone done;
  done.request = request;
  done.link = link.state();
  done.cursor = replica.cursor();
  done.digest = replica.digest();
  done.keys = replica.keys();
  done.state_bytes = replica.bytes();
  done.outbox = outbox.unanswered();
  for (const auto& [name, value] : step.counters()) done.counters.push_back({name, value});
  step.deliver(std::move(done));
}

Instant Agent::Parts::next_wake() const {
  Instant wake = Instant::never();
  if (link.ended()) return wake;
  for (const Component* component : step.components())
    wake = std::min(wake, component->next_wake());
  return wake;
}

Agent::Agent(AgentOptions options, AgentState recovered, Replica records)
    : parts_(std::make_unique<Parts>(std::move(options), recovered, std::move(records))) {}

Agent::~Agent() = default;

void Agent::step(const Event& event, const Now& now, Actions& actions) {
  parts_->step.begin(now, actions);
  parts_->handle(event);
  parts_->replies.release();
  parts_->step.end(parts_->next_wake());
}

void Agent::finish(const Now& now, Actions& actions) {
  parts_->step.begin(now, actions);
  do {
    parts_->follower->exchange();
  } while (parts_->replies.release());
  parts_->claims.advance();
  if (parts_->writes.release_writes()) parts_->follower->exchange();
  parts_->step.notify(&Component::finish);
  parts_->claims.send_chained();
  parts_->step.end(parts_->next_wake());
}

void Agent::express(const Now& now, ExpressActions& actions) {
  for (Service* service : parts_->services) service->express(now.monotonic, actions);
}

Link Agent::link() const {
  return parts_->link.state();
}
SessionId Agent::session() const {
  return parts_->link.session();
}
const Replica& Agent::replica() const {
  return parts_->replica;
}
const Outbox& Agent::outbox() const {
  return parts_->outbox;
}
RecordPtr Agent::view(const Key& key) const {
  return parts_->view.find(key);
}
std::vector<Change> Agent::view_all(std::string_view glob) const {
  return parts_->view.list({std::string(glob)});
}
const EphemeralCopy& Agent::ephemeral_copy() const {
  return parts_->ephemeral_keys;
}
std::vector<KeptRefusal> Agent::kept_refusals() const {
  return parts_->refused.list();
}
const ReceivedVersions& Agent::received() const {
  return parts_->received;
}
const OwnClaims& Agent::claims() const {
  return parts_->claims.own();
}
const std::map<std::string, std::uint64_t>& Agent::counters() const {
  return parts_->step.counters();
}
bool Agent::caught_up() const {
  return parts_->follower->caught_up();
}
const Subscriptions* Agent::subscriptions() const {
  return parts_->follower->subscriptions();
}
void Agent::check_invariants() const {
  parts_->replica.check_invariants(subscriptions() != nullptr);
}

}  // namespace waggle
