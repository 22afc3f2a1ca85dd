#include "coordinator/membership.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/hash.h"
#include "base/limits.h"
#include "features/claims/limits.h"
#include "protocol/rounds/round_time.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/token_identity.h"
#include "protocol/storage/epoch_family.h"
#include "protocol/storage/swarm_epoch.h"
#include "protocol/writes/shape.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kAlarmMillis = 10'000;
constexpr Millis kProbeTimeout{250};
constexpr std::size_t kMaxWaitingHellos = 1'024;

// Client ids are visible in the records they write. Mixing in the key keeps one client from posing
// as another.
AgentId anonymous_client(const Identity& who, const AgentId& claimed_id) {
  CanonicalBytes bytes;
  bytes.text(who.key);
  bytes.text(claimed_id.value());
  const ChainHash hash = chain_hash(bytes.bytes());
  return AgentId(fmt::format("{}-{}", kClientPrefix, hex_of(std::span(hash).first(16))));
}

// The agent that a client acts for. With a key or token, that is its owner or one of the owner's
// instances. Empty if there is none.
AgentId client_name(const IdentityPtr& who, const Hello& hello) {
  AgentId claimed = is_named_client(hello.agent) ? actor_name(hello.agent) : hello.acts_for;
  if (who == nullptr) return is_reserved_agent(claimed) ? AgentId() : claimed;
  // A token that was issued for "ada~2" before instances existed must not pass for ada.
  if (is_instance(who->agent)) return {};
  return owner_of_instance(claimed) == who->agent ? claimed : who->agent;
}

AgentId client_id(const IdentityPtr& who, const AgentId& claimed_id, const AgentId& name) {
  if (who == nullptr) return claimed_id;
  return named_client(hash128(claimed_id.value()).low, name)
      .value_or(anonymous_client(*who, claimed_id));
}

Violation check_identity(const Identity& who, const Hello& hello) {
  if (!is_reserved_agent(hello.agent) && is_instance(who.agent))
    return fmt::format(
        "{} cannot join: its name '{}' denotes an instance of '{}'; issue it again "
        "under another name",
        who.key, who.agent.value(), owner_of_instance(who.agent).value());
  // A reserved id does not claim to be any agent.
  if (!is_reserved_agent(hello.agent) && owner_of_instance(hello.agent) != who.agent)
    return fmt::format("the key {} belongs to agent '{}', not to '{}'", who.key, who.agent.value(),
                       hello.agent.value());
  if (!who.enters(hello.swarm))
    return fmt::format("the key {} of agent '{}' is authorized for swarm '{}' only, not '{}'",
                       who.key, who.agent.value(), who.swarm.value(), hello.swarm.value());
  return std::nullopt;
}

// All sessions of an authenticated agent share its rate limits.
Sender sender_of(const Received& received, const Hello& hello) {
  if (received.who != nullptr) return Sender::of_agent(hello.swarm, received.who->agent);
  return hello.role == Role::kClient ? Sender::of_client(hello.swarm, received.peer)
                                     : Sender::of_agent(hello.swarm, hello.agent);
}

// Agents take an empty lineage for an unrelated store. A swarm that a restore has lost entirely has
// none, so it gets one unknown epoch of which nothing remains. `row` is null if it does not exist.
Lineage announced_lineage(const SwarmRow* row, Revision base) {
  Lineage lineage = row != nullptr ? row->lineage : Lineage();
  if (lineage.empty() && base) lineage.emplace_back();
  return lineage;
}

// True if the agent comes from another store, but would take the unknown epoch of this lineage as a
// sign of a restore.
bool mistakes_for_restore(const Hello& hello, const Welcome& welcome) {
  const Epoch held = hello.cursor.epoch;
  if (!hello.options.stored_outbox || !held || same_family(held, welcome.epoch)) return false;
  return std::ranges::all_of(welcome.lineage, [](const EpochEnd& end) { return !end.epoch; });
}

}  // namespace

void Membership::on_hello(const Received& received, const Hello& hello) {
  join(received, hello, /*may_probe=*/true);
}

void Membership::join(const Received& received, const Hello& hello, bool may_probe) {
  const PeerId& peer = received.peer;
  if (!validate(received, hello)) return;
  if (hello.role == Role::kClient) {
    welcome(received, hello, swarms_.find(hello.swarm));
    return;
  }
  const RightsPtr rights = access_.rights_of(received, hello.agent, hello.swarm);
  // An agent that was away during the deletion ends as the attached ones did. A swarm without a
  // commit is also removed when it is merely unused.
  if (const SwarmRow* row = swarms_.row_of(hello.swarm); row != nullptr && row->deleted &&
                                                         row->head && hello.cursor.epoch &&
                                                         hello.cursor.revision <= row->head)
    return step_.refuse_hello(
        peer, Code::kNotFound,
        fmt::format("swarm '{}' was deleted; to create it again, write to it or start an agent "
                    "with a new data directory",
                    hello.swarm.value()));
  Swarm* swarm = swarms_.find_or_create(hello.swarm, *rights);
  if (swarm == nullptr) {
    // An agent that may not create the swarm retries until another one does.
    Error why = swarms_.creation_error(hello.swarm, *rights);
    const bool waits = why.code == Code::kDenied;
    step_.refuse_hello(peer, waits ? Code::kUnavailable : why.code, std::move(why.text),
                       waits ? 1'000 : 5'000);
    return;
  }
  if (swarm->publisher.channel().empty()) {
    std::vector<Received>& waiting = waiting_hellos_[hello.swarm];
    if (waiting.size() < kMaxWaitingHellos) waiting.push_back(received);
    return;
  }
  if (hello.role == Role::kMember && swarm->ledger.local_revision(hello.cursor) &&
      swarm->ledger.was_undone(hello.cursor))
    step_.count("members_beyond_head");
  warn_of_rollback(hello, swarm->ledger.head());
  if (acquire_id(received, hello, may_probe)) welcome(received, hello, swarm);
}

bool Membership::validate(const Received& received, const Hello& hello) {
  const PeerId& peer = received.peer;
  if (const Status shape = check_swarm_id(hello.swarm.value()); !shape) {
    step_.refuse_hello(peer, Code::kRejected, shape.error().text);
    return false;
  }
  if (const Status shape = check_agent_id(hello.agent.value()); !shape) {
    step_.refuse_hello(peer, Code::kRejected, shape.error().text);
    return false;
  }
  const bool reserved = is_reserved_agent(hello.agent);
  if ((hello.role == Role::kMember && reserved) ||
      (hello.role == Role::kClient && !is_client_agent(hello.agent)) ||
      (hello.role == Role::kObserver && is_client_agent(hello.agent))) {
    step_.refuse_hello(
        peer, Code::kRejected,
        fmt::format("'{}' is not a valid {} id: ids that begin with '~' are reserved",
                    hello.agent.value(), to_text(hello.role)));
    return false;
  }
  if (received.who != nullptr) {
    if (const Violation problem = check_identity(*received.who, hello)) {
      step_.count("hellos_forged");
      access_.audit_denial(hello.swarm, received.who->agent, received.who, "hello",
                           hello.agent.value(), *problem);
      step_.refuse_hello(peer, Code::kDenied, *problem);
      return false;
    }
  }
  if (step_.sessions().size() >= step_.options().sessions_max &&
      step_.sessions().by_peer(peer) == nullptr) {
    step_.refuse_hello(
        peer, Code::kOverloaded,
        fmt::format("{} sessions are open, which is the limit", step_.sessions().size()), 5'000);
    return false;
  }
  return true;
}

bool Membership::acquire_id(const Received& received, const Hello& hello, bool may_probe) {
  const PeerId& peer = received.peer;
  Session* holder = step_.sessions().holder(hello.swarm, hello.agent);
  if (holder == nullptr || holder->peer == peer) return true;
  // A key proves ownership of the id even if the agent has lost its data directory. The caller of a
  // bearer token has none to lose, and takes the next instance instead.
  const bool same_agent = received.who != nullptr && holder->who != nullptr &&
                          !received.who->key.starts_with(kTokenIdentityPrefix) &&
                          received.who->agent == holder->who->agent;
  const bool is_owner = same_agent || (hello.token == holder->token && hello.token != Token{});
  const std::int64_t silent = (step_.now() - holder->heard).count;
  if (!is_owner && may_probe && contested_.size() < kMaxWaitingHellos) {
    probe_holder(received, *holder);
    return false;
  }
  if (!is_owner) {
    const std::int64_t lease = std::max<std::int64_t>(step_.options().beat.failed() - silent, 1);
    step_.refuse_hello(
        peer, Code::kUnavailable,
        fmt::format("id_in_use: agent '{}' of swarm '{}' is connected from elsewhere and was last "
                    "seen {:.1f} s ago; choose another --id, or use that agent's --data directory. "
                    "If it stays silent, the id is free in {:.0f} s",
                    hello.agent.value(), hello.swarm.value(), static_cast<double>(silent) / 1000.0,
                    static_cast<double>(lease) / 1000.0),
        std::min<std::int64_t>(lease, 5'000));
    return false;
  }
  // A process that only reconnected must not be told that it was replaced: it would stop.
  const bool same_process =
      !hello.incarnations.empty() && hello.incarnations.back() == holder->process;
  fence(*holder, "a later process with the same id and token took over", !same_process);
  return true;
}

void Membership::probe_holder(const Received& received, const Session& holder) {
  const ContestedHello hello{received, holder.peer, step_.now() + kProbeTimeout};
  // An agent ignores a message that does not name its session.
  if (contested_.try_emplace(received.peer, hello).second)
    step_.emit(SendTo{.peer = holder.peer, .message = make_message(HeartbeatAck{}), .probe = true});
}

Instant Membership::next_wake() const {
  Instant wake = Instant::never();
  for (const auto& [peer, hello] : contested_) wake = std::min(wake, hello.deadline);
  return wake;
}

void Membership::tick() {
  std::vector<Received> due;
  for (const auto& [peer, hello] : contested_)
    if (hello.deadline <= step_.now()) due.push_back(hello.received);
  for (const Received& received : due) {
    contested_.erase(received.peer);
    join(received, get_as<Hello>(*received.message), /*may_probe=*/false);
  }
}

void Membership::warn_of_rollback(const Hello& hello, Revision head) {
  if (hello.cursor.epoch != step_.epoch(hello.swarm) || hello.cursor.revision <= head) return;
  step_.count("cursors_beyond_head");
  if (hello.role == Role::kMember) step_.count("members_beyond_head");
  if (step_.now() < next_alarm_) return;
  next_alarm_ = step_.now() + Millis{kAlarmMillis};
  step_.deliver(Alarm{fmt::format(
      "agent '{}' has revision {} of swarm '{}', but the latest revision here is {}: the store was "
      "rolled back without --accept-rollback and acknowledged writes are lost. Agents will reload "
      "the current state; saved cursors are no longer valid",
      hello.agent.value(), hello.cursor.revision.value(), hello.swarm.value(), head.value())});
}

void Membership::welcome(const Received& received, const Hello& hello, Swarm* swarm) {
  contested_.erase(received.peer);
  Session fresh;
  fresh.id = step_.random().id<SessionId>();
  fresh.peer = received.peer;
  fresh.who = received.who;
  fresh.swarm = hello.swarm;
  fresh.agent = hello.agent;
  if (hello.role == Role::kClient) {
    AgentId name = client_name(received.who, hello);
    fresh.agent = client_id(received.who, hello.agent, name);
    if (is_anonymous(fresh.agent)) fresh.acts_for = std::move(name);
  }
  fresh.rights = access_.rights_of(received, fresh.writer(), hello.swarm);
  if (received.who != nullptr) access_.history().on_identity_used(*received.who);
  fresh.role = hello.role;
  fresh.origin = std::make_shared<const WriteOrigin>(
      WriteOrigin{principal_of(fresh), hello.user, hello.device});
  fresh.inner = received.inner;
  fresh.token = hello.token;
  fresh.options = hello.options;
  if (!hello.incarnations.empty()) {
    fresh.process = hello.incarnations.back();
    fresh.resumed.assign(hello.incarnations.begin(), hello.incarnations.end() - 1);
  }
  if (hello.resumes.tasks.size() <= limits::kClaims) fresh.resumes = hello.resumes;
  std::ranges::sort(fresh.resumes.tasks);
  fresh.nonce = step_.random().id<Nonce>();
  fresh.heard = step_.now();
  fresh.cursor = hello.cursor;
  if (received.bytes > 0) fresh.sender = sender_of(received, hello);
  const Session& session = step_.sessions().open(std::move(fresh));
  step_.count("sessions_opened");
  if (session.role != Role::kClient && swarm != nullptr)
    swarm->ledger.writers().came(session.agent);

  Welcome welcome;
  welcome.session = session.id;
  welcome.nonce = session.nonce;
  welcome.start = step_.start_id();
  welcome.epoch = step_.epoch(hello.swarm);
  welcome.wall_millis = step_.wall_millis();
  welcome.window = limits::kWindow;
  welcome.level = step_.options().level;
  welcome.longest_round_millis =
      std::min(kRoundMillisMax, std::max(step_.options().round_timeout_millis,
                                         step_.options().policies.longest_timeout_millis()));
  welcome.signed_prefixes = step_.options().policies.signed_prefixes();
  welcome.tree_merges = step_.options().policies.tree_merges();
  welcome.heartbeat_millis = step_.options().beat.interval_millis;
  const SwarmRow* const row = swarms_.row_of(hello.swarm);
  if (row != nullptr) {
    welcome.head = row->head;
    welcome.floor = row->floor;
  }
  welcome.revision_base =
      row != nullptr ? revision_base_of(step_.store(), *row) : step_.store().revision_base;
  welcome.lineage = announced_lineage(row, welcome.revision_base);
  if (step_.options().never_restored && mistakes_for_restore(hello, welcome)) welcome.lineage = {};
  welcome.view = session.rights->view();
  if (row != nullptr && welcome.view != 0) welcome.public_through = row->public_through;
  if (swarm != nullptr) {
    if (session.role != Role::kClient) welcome.channel = swarm->publisher.channel();
    welcome.private_keys = welcome.view != swarm->filter.public_rights()->view();
    welcome.other_view_through = swarm->views.other_view_through(session);
    welcome.resend = swarm->restores.decisions();
  }
  step_.send(session.peer, make_message(std::move(welcome)));

  if (session.role != Role::kMember || swarm == nullptr) return;
  swarm->notify(&SwarmService::on_session_opened, session);
  resend_outcomes(*swarm, session);
}

// Sends one frame of unconfirmed outcomes. The agent gets the rest when it retries those writes.
void Membership::resend_outcomes(Swarm& swarm, const Session& session) {
  std::vector<MutationResult> results =
      swarm.ledger.writers().unconfirmed(session.agent, limits::kWindow);
  std::size_t bytes = 0;
  for (auto one = results.begin(); one != results.end(); ++one) {
    one->outcome = swarm.filter.prepare_resend(session, std::move(one->outcome));
    bytes += wire_size(one->outcome);
    if (bytes > limits::kResultBytes && one != results.begin()) {
      results.erase(one, results.end());
      break;
    }
  }
  if (!results.empty()) step_.results_for(session) = std::move(results);
}

void Membership::on_channel_opened(const ChannelOpened& opened) {
  Swarm* swarm = swarms_.find(opened.swarm);
  if (swarm == nullptr) return;
  swarm->publisher.on_channel_opened(opened.channel);
  for (const Received& received : std::exchange(waiting_hellos_[swarm->ledger.id()], {}))
    on_hello(received, get_as<Hello>(*received.message));
}

void Membership::on_channel_failed(const ChannelFailed& failed) {
  Swarm* swarm = swarms_.find(failed.swarm);
  if (swarm == nullptr) return;
  swarm->publisher.on_channel_failed();
  if (!waiting_hellos_[failed.swarm].empty()) step_.count("joins_without_port");
  for (const Received& received : std::exchange(waiting_hellos_[swarm->ledger.id()], {}))
    step_.refuse_hello(received.peer, Code::kUnavailable,
                       fmt::format("cannot open the broadcast socket of swarm '{}': {}",
                                   failed.swarm.value(), failed.text),
                       5'000);
}

bool Membership::awaits_channel_retry() const {
  return std::ranges::any_of(waiting_hellos_, [&](const auto& entry) {
    return !entry.second.empty() && !swarms_.peek(entry.first)->publisher.channel_requested();
  });
}

void Membership::on_subscribed(const Subscribed& subscribed) {
  Swarm* swarm = swarms_.find(subscribed.swarm);
  if (swarm != nullptr && !subscribed.nonce) {
    swarm->publisher.on_resubscribed();
    return;
  }
  Session* session = step_.sessions().by_nonce(subscribed.swarm, subscribed.nonce);
  if (swarm == nullptr || session == nullptr) {
    step_.count("ignored_nonce");
    return;
  }
  attach(*swarm, *session);
}

void Membership::on_relay_request(Session& session, const RelayRequest& request) {
  Swarm* swarm = swarms_.find(session.swarm);
  if (swarm == nullptr || session.role == Role::kClient) return;
  swarm->publisher.set_relay(session, request.mode);
  if (request.mode == RelayMode::kAll) step_.count("sessions_relayed");
  if (request.mode != RelayMode::kNone) attach(*swarm, session);
}

void Membership::attach(Swarm& swarm, Session& session) {
  const bool first = !std::exchange(session.attached, true);
  session.beats_behind = 0;
  session.leg_lost = false;
  session.acked_broadcast = swarm.publisher.last_broadcast();
  step_.send(session.peer,
             make_message(Attached{session.id, swarm.ledger.head(),
                                   swarm.publisher.last_broadcast(), swarm.ephemeral.keys().at()}));
  if (!first || session.role != Role::kMember) return;
  swarm.members.on_attached(session);
  rounds_.asker().ask_returned(session);
}

void Membership::on_heartbeat(Session& session, const AgentHeartbeat& beat) {
  if (beat.number <= session.heartbeat_number) {
    step_.count("ignored_old_heartbeat");
    return;
  }
  session.heartbeat_number = beat.number;
  session.cursor = beat.cursor;
  session.clock_offset_millis = beat.clock_offset_millis;
  const bool advanced = std::exchange(session.broadcast, beat.broadcast) < beat.broadcast;
  Swarm* swarm = swarms_.find(session.swarm);
  if (swarm == nullptr) return;
  const Revision latest = swarm->ledger.head();
  session.lag = latest.value() - std::min(latest, beat.cursor.revision).value();
  // A partial replica's cursor stands still while only other keys change.
  if (swarm->subscriptions.serves(session.id)) session.lag = 0;
  if (session.role == Role::kMember) {
    std::vector<Row>& rows = step_.rows();
    swarm->ledger.writers().confirm(session.agent, beat.confirmed, rows);
    swarm->ledger.writers().touch(session.agent, step_.wall_millis(), rows);
    // Incarnations that the heartbeat omits are retired, and their late submits ignored. But a
    // submit can overtake a heartbeat, so those used in this session are always kept.
    std::vector<Incarnation> kept = beat.incarnations;
    kept.insert(kept.end(), session.submitted.begin(), session.submitted.end());
    for (const Incarnation gone : swarm->ledger.writers().retire_others(
             session.agent, kept, rows, session.options.stored_outbox))
      session.retired.insert(gone);
    session.wrote_all = beat.incarnations.empty();
    rounds_.answers().on_heartbeat(session, beat);
  }
  // A subscriber that lags for two heartbeats in a row has lost its broadcast connection.
  // If it still advances, its heartbeats have only waited in a queue.
  session.beats_behind = beat.broadcast < session.acked_broadcast ? session.beats_behind + 1 : 0;
  if (session.beats_behind >= 2 && !advanced && std::exchange(session.attached, false)) {
    step_.count("broadcast_legs_lost");
    session.leg_lost = true;
  } else if (session.beats_behind == 0 && std::exchange(session.leg_lost, false)) {
    // It was only stalled, and may not have noticed.
    session.attached = true;
  }
  session.acked_broadcast = swarm->publisher.last_broadcast();
  HeartbeatAck ack{session.id, beat.number, swarm->ledger.head(), swarm->publisher.last_broadcast(),
                   step_.wall_millis()};
  if ((session.options.interval || !swarm->filter.public_rights()->everything(Act::kRead)) &&
      session.rights->everything(Act::kRead))
    ack.digest = swarm->ledger.state().digest();
  ack.waiting = swarm->task_service.assignment().on_heartbeat(session);
  ack.resend = swarm->restores.decisions();
  step_.send(session.peer, make_message(std::move(ack)));
}

void Membership::on_bye(Session& session, const Bye& bye) {
  session.left = true;
  session.parting = bye.parting;
  if (Swarm* swarm = swarms_.find(session.swarm))
    swarm->notify(&SwarmService::on_withdrawn, session, RequestId());
  if (session.wrote_all)
    swarms_.find(session.swarm)
        ->ledger.writers()
        .retire_others(session.agent, {}, step_.rows(), session.options.stored_outbox);
  step_.sessions().close(session.id);
}

void Membership::on_peer_lost(const PeerId& peer) {
  if (const Session* session = step_.sessions().by_peer(peer)) {
    step_.count("peers_lost");
    if (Swarm* swarm = swarms_.find(session->swarm)) {
      swarm->claimants.on_connection_lost(*session);
      swarm->notify(&SwarmService::on_withdrawn, *session, RequestId());
    }
    step_.sessions().close(session->id);
  }
  contested_.erase(peer);
  for (auto& [newcomer, hello] : contested_)
    if (hello.holder == peer) hello.deadline = step_.now();
  tick();
}

void Membership::on_identity_ended(const Identity& who) {
  access_.history().on_identity_ended(who);
  const std::string why = fmt::format("its key {} is no longer authorized", who.key);
  for (auto& [id, waiting] : waiting_hellos_)
    std::erase_if(waiting, [&](const Received& hello) {
      return hello.who != nullptr && hello.who->key == who.key;
    });
  std::erase_if(contested_, [&](const auto& entry) {
    const IdentityPtr& sender = entry.second.received.who;
    return sender != nullptr && sender->key == who.key;
  });
  for (Session* session : step_.sessions().opened_by(who)) {
    session->revoked = true;
    fence(*session, why, true);
  }
  for (auto& [id, swarm] : swarms_.touch_all()) swarm->claims.on_key_revoked(who);
}

void Membership::on_access_changed(const AccessChanged& changed) {
  step_.count("access_rules_changed");
  for (auto& [id, swarm] : swarms_.touch_all()) swarm->views.record(step_, access_.rules());
  access_.set_rules(changed.rules);
  std::set<SwarmId> affected;
  for (auto& [id, swarm] : swarms_.touch_all()) {
    swarm->note_if_public();
    if (!swarm->filter.refresh()) continue;
    affected.insert(id);
    swarm->notify(&SwarmService::on_access_changed);
  }
  std::vector<SessionId> ended;
  for (const auto& [id, session] : step_.sessions().all())
    if (!session.inner &&
        (affected.contains(session.swarm) ||
         *access_.rights_of(session.who, session.writer(), session.swarm) != *session.rights))
      ended.push_back(id);
  for (const SessionId id : ended) {
    Session& session = *step_.sessions().by_id(id);
    session.rejoins = true;
    step_.send(session.peer, make_message(NoSession{id}));
    step_.discard_results(id);
    step_.sessions().close(id);
  }
}

void Membership::evict_all(const SwarmId& swarm, const std::string& why) {
  for (const Session* session : step_.sessions().of_swarm(swarm)) fence(*session, why, true);
  release_ended_sessions();
  waiting_hellos_.erase(swarm);
  std::erase_if(contested_, [&](const auto& entry) {
    return get_as<Hello>(*entry.second.received.message).swarm == swarm;
  });
}

void Membership::expire_sessions() {
  for (const SessionId id : step_.sessions().expired(step_.now())) {
    step_.count("leases_expired");
    step_.sessions().close(id);
  }
}

void Membership::fence(const Session& session, const std::string& why, bool notify) {
  step_.count("sessions_fenced");
  if (notify) step_.send(session.peer, make_message(Fenced{session.id, why}));
  step_.discard_results(session.id);
  step_.sessions().close(session.id);
}

void Membership::release_ended_sessions() {
  for (const Session& ended : step_.sessions().take_ended()) {
    Swarm* swarm = swarms_.find(ended.swarm);
    if (swarm == nullptr) continue;
    const Session* holder = step_.sessions().holder(ended.swarm, ended.agent);
    if (holder == nullptr) swarm->ledger.writers().went(ended.agent, step_.wall_millis());
    swarm->notify(&SwarmService::on_session_ended, ended, holder);
  }
}

}  // namespace waggle::coord
