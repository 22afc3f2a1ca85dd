#include "tests/sim/reader_checkers.h"

#include <variant>

#include <fmt/format.h>

#include "protocol/calls/writes.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"

namespace waggle::sim {
namespace {

std::int64_t total_of(const RecordPtr& record) {
  if (!record || !record->live()) return 0;
  const auto* counter = std::get_if<Counter>(&*record->value);
  return counter ? counter->total.whole() : 0;
}

}  // namespace

// ---- visible -----------------------------------------------------------------------------------

void VisibleChecker::check(Cursor cursor, const char* what) {
  if (cursor.epoch != truth_.history->epoch() || cursor.revision > truth_.history->head())
    truth_.found("visible",
                 fmt::format("a {} tells of {}, durable is {}", what, to_text(cursor),
                             to_text(Cursor{truth_.history->epoch(), truth_.history->head()})));
}

// What some may not read is in nothing that everybody gets.
void VisibleChecker::check_hidden(const Message& message) {
  const auto named = [&](const Key& key) {
    if (is_hidden(key))
      truth_.found("visible",
                   fmt::format("a broadcast {} names {}", name_of(message), key.value()));
  };
  if (const auto* update = get_if<StateUpdate>(&message))
    for (const Change& change : update->changes) {
      named(change.key);
      if (!is_hidden(change.key) && is_hidden(change.key, *change.record))
        truth_.found("visible", fmt::format("a broadcast shows {}, which would write a hidden key",
                                            change.key.value()));
    }
  if (const auto* update = get_if<EphemeralUpdate>(&message))
    for (const Change& change : update->changes) named(change.key);
  if (const auto* request = get_if<StateRequest>(&message))
    for (const AskedKey& asked : request->keys) named(asked.key);
}

void VisibleChecker::on_send(const Send& send) {
  MessagePtr message;
  if (const auto* to = get_if<SendTo>(&send)) message = to->message;
  if (const auto* broadcast = get_if<Broadcast>(&send)) message = broadcast->message;
  if (!message) return;
  if (hides_ && holds_alternative<Broadcast>(send)) check_hidden(*message);
  if (const auto* update = get_if<StateUpdate>(message.get()))
    check({update->epoch, update->to}, "state_update");
  if (const auto* chunk = get_if<DeltaChunk>(message.get()); chunk && !chunk->reset)
    check({chunk->epoch, chunk->to}, "delta_chunk");
  if (const auto* welcome = get_if<Welcome>(message.get()))
    check({welcome->epoch, welcome->head}, "welcome");
  if (const auto* heartbeat = get_if<Heartbeat>(message.get())) {
    check({heartbeat->epoch, heartbeat->head}, "heartbeat");
    // Zeros: some may not read everything, so it is not for everybody.
    const Hash128& digest = heartbeat->digest;
    const std::optional<Hash128> right =
        truth_.chronicle.digest_at({heartbeat->epoch, heartbeat->head});
    if (digest != Hash128{} && (hides_ || right != digest))
      truth_.found("visible", fmt::format("the digest of {} in a heartbeat is wrong",
                                          heartbeat->head.value()));
  }
  if (const auto* result = get_if<SubmitResult>(message.get()))
    for (const MutationResult& one : result->results)
      if (one.outcome.final()) check({result->epoch, one.outcome.revision}, "submit_result");
}

// ---- readers -----------------------------------------------------------------------------------

void ReaderChecker::on_start(const AgentSeen& agent, const AgentState& recovered) {
  Reader& reader = readers_[agent.name];
  reader = {};
  reader.cursor = recovered.cursor;
  for (const ReplicaRow& row : recovered.replica) {
    reader.records[row.key] = row.record;
    reader.digest += digest_part(row.key, *row.record);
  }
  check(agent, reader);
}

void ReaderChecker::check(const AgentSeen& agent, const Reader& reader) {
  const std::string& name = agent.name;
  if (!reader.cursor.epoch || agent.core->subscriptions() != nullptr) return;
  const std::optional<Hash128> digest = agent.blind ? truth_.chronicle.open_digest_at(reader.cursor)
                                                    : truth_.chronicle.digest_at(reader.cursor);
  if (!digest) {
    truth_.found("readers",
                 fmt::format("{} holds {}, which never was", name, to_text(reader.cursor)));
  } else if (*digest != reader.digest) {
    truth_.found("readers", fmt::format("{} was shown another state at {} than was committed", name,
                                        to_text(reader.cursor)));
  }
}

void ReaderChecker::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  const auto* changed = get_if<StateChanged>(&delivery);
  if (changed == nullptr) return;
  Reader& reader = readers_[agent.name];
  if (changed->from != reader.cursor)
    truth_.found("readers", fmt::format("{} goes on from {}, it was at {}", agent.name,
                                        to_text(changed->from), to_text(reader.cursor)));
  const bool same_epoch = changed->to.epoch == reader.cursor.epoch;
  if (same_epoch && changed->to.revision < reader.cursor.revision)
    truth_.found("readers", fmt::format("{} went back from {} to {}", agent.name,
                                        to_text(reader.cursor), to_text(changed->to)));
  if (changed->cleared) {
    reader.records.clear();
    reader.digest = {};
  }
  for (const Change& change : changed->changes) {
    // A new subscription delivers old records.
    if (agent.core->subscriptions() != nullptr) break;
    if (same_epoch && !changed->cleared && change.record->version <= changed->from.revision)
      truth_.found("readers",
                   fmt::format("{}: {}@{} is told as news after {}", agent.name, change.key.value(),
                               change.record->version.value(), changed->from.revision.value()));
    const auto held = reader.records.find(change.key);
    if (held != reader.records.end()) {
      if (same_epoch && change.record->version < held->second->version)
        truth_.found("readers", fmt::format("{}: {} went back to version {}", agent.name,
                                            change.key.value(), change.record->version.value()));
      reader.digest -= digest_part(change.key, *held->second);
      reader.records.erase(held);
    }
    if (!change.record->live()) continue;
    reader.records[change.key] = change.record;
    reader.digest += digest_part(change.key, *change.record);
  }
  reader.cursor = changed->to;
  check(agent, reader);
}

// ---- groups ------------------------------------------------------------------------------------

void GroupChecker::on_turn(const AgentSeen& agent) {
  for (const auto& [left, right] : pairs_) {
    const Replica& replica = agent.core->replica();
    if (total_of(replica.find(left)) != total_of(replica.find(right)))
      truth_.found("groups", fmt::format("{} holds half a group: {} is {}, {} is {}", agent.name,
                                         left.value(), total_of(replica.find(left)), right.value(),
                                         total_of(replica.find(right))));
    const std::int64_t shown_left = total_of(agent.core->view(left));
    const std::int64_t shown_right = total_of(agent.core->view(right));
    if (shown_left != shown_right)
      truth_.found("groups", fmt::format("{} shows half a group: {} is {}, {} is {}", agent.name,
                                         left.value(), shown_left, right.value(), shown_right));
  }
}

// ---- views -------------------------------------------------------------------------------------

void ViewChecker::on_start(const AgentSeen& agent, const AgentState& recovered) {
  // An empty disk has nothing that could be counted twice or missed.
  viewers_[agent.name] = {recovered.outbox.empty() && !recovered.cursor.epoch &&
                              truth_.ledger.of_agent(agent.id).empty(),
                          {}};
}

void ViewChecker::on_restore() {
  for (auto& [name, viewer] : viewers_) viewer.settled = false;
}

void ViewChecker::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  const auto* settled = get_if<WriteSettled>(&delivery);
  if (settled == nullptr || settled->outcome.code == Code::kCommitted) return;
  viewers_[agent.name].settled = false;
}

// But for those that a clear undid which the agent holds.
std::optional<std::int64_t> ViewChecker::own_total(const AgentSeen& agent, const Key& key) {
  Own& own = own_[agent.name];
  const std::vector<Deed*>& deeds = truth_.ledger.of_agent(agent.id);
  for (; own.looked < deeds.size(); ++own.looked)
    for (const Entry& entry : deeds[own.looked]->entries)
      if (const auto* incr = std::get_if<IncrOp>(&entry.op); incr != nullptr && entry.key == key)
        own.increments.emplace_back(deeds[own.looked], incr->amount.whole());
  std::int64_t total = 0;
  const Subscriptions* const partial = agent.core->subscriptions();
  const std::optional<Revision> held =
      partial ? partial->cursor_of(key) : agent.core->replica().cursor().revision;
  if (!held) return std::nullopt;
  const Revision cleared = truth_.history->cleared_before(*held);
  for (const auto& [deed, amount] : own.increments) {
    const std::optional<Revision> at = truth_.history->committed(deed->id);
    if (at && *at < cleared) continue;
    const bool committed = at.has_value();
    const bool pending = !deed->vanished && !deed->settled;
    if (pending && !committed && deed->refused) return std::nullopt;
    if (pending || committed) total += amount;
  }
  return total;
}

void ViewChecker::on_turn(const AgentSeen& agent) {
  Viewer& viewer = viewers_[agent.name];
  const Agent& core = *agent.core;
  const Key key = own_counter(agent.id);
  const Epoch epoch = core.replica().cursor().epoch;
  if (!agent.told || (epoch && epoch != truth_.history->epoch())) return;
  if (!viewer.settled) {
    if (!core.caught_up() || !core.outbox().empty() ||
        core.replica().cursor().revision != truth_.history->head())
      return;
    viewer.settled = true;
  }
  const std::int64_t shown = total_of(core.view(key));
  const std::optional<std::int64_t> expected = own_total(agent, key);
  if (!expected || shown == *expected) return;
  truth_.found("views", fmt::format("{} shows {} = {}, its own writes make {}", agent.name,
                                    key.value(), shown, *expected));
  viewer.settled = false;
}

}  // namespace waggle::sim
