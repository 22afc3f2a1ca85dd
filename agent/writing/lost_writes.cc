#include "agent/writing/lost_writes.h"

#include <algorithm>

#include "protocol/sessions/actor.h"
#include "protocol/writes/time_to_live.h"
#include "resolver/update.h"

namespace waggle::agent_core {

void LostWrites::prepare(StoredWrite& write, Mutation mutation, const Cursor& shared) {
  bool known = complete_;
  write.predecessors = 0;
  for (Entry& entry : mutation.entries) {
    KeyHistory& key = keys_[entry.key];
    known = known && key.known && keeps_positions(mutation, entry, shared.revision);
    write.predecessors += key.writes;
    // A condition on an own write that is lost too will refer to its repetition.
    if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
        expected != nullptr && key.writes > 0 && expected->version == key.last)
      entry.expect = ExpectMine{Seq(1)};
    else if (key.writes == 0 && std::holds_alternative<ExpectMine>(entry.expect))
      entry.expect = ExpectUnchanged{};
    // A key must not return after the end of its time to live.
    if (const std::optional<std::int64_t> ttl = ttl_millis_of(entry.metadata)) {
      const std::int64_t left =
          write.wall_millis + *ttl - static_cast<std::int64_t>(mutation.hlc.millis());
      entry.expires_millis = std::min(left, entry.expires_millis.value_or(left));
    }
    ++key.writes;
    key.last = write.at.revision;
    key.known = key.known && !mutation.resends;
  }
  if (write.obstacle == Obstacle::kNone) write.obstacle = own_obstacle(mutation);
  const Obstacle of_base = rebase(mutation, shared);
  if (write.obstacle == Obstacle::kNone)
    write.obstacle = !known && needs_predecessors(mutation) ? Obstacle::kPositions : of_base;
  if (!mutation.was_lost()) mutation.resends = write.at;
  write.lost_in = shared.epoch;
  write.set(mutation);
}

// An edit cannot be repeated if its positions count the lost edits of others.
bool LostWrites::keeps_positions(const Mutation& mutation, const Entry& entry, Revision shared) {
  const auto* edit = std::get_if<EditOp>(&op_at_path(entry.op));
  const Revision seen = revision_seen(mutation, entry);
  if (edit == nullptr || mutation.kind == MutationKind::kAppend || seen <= shared) return true;
  const std::vector<std::string>& field = field_path(entry.op);
  const auto [first, is_new] = keys_[entry.key].first_foreign.try_emplace(field, shared);
  if (is_new) {
    const RecordPtr held = replica_.find(entry.key);
    const Sequence* const sequence = sequence_in(value_at(held.get(), field, edit->type));
    if (sequence != nullptr && sequence->reaches(shared))
      first->second = sequence->first_change(shared, [this](const AgentId& agent, Incarnation run) {
        return agent != agent_ || has_client_tag(run);
      });
  }
  return !first->second || seen < *first->second;
}

}  // namespace waggle::agent_core
