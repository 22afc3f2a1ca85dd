#include "tests/sim/store_audit.h"

#include <cstddef>
#include <string_view>
#include <vector>

#include "capnp/records.h"
#include "memory/rows/row_audit.h"
#include "memory/rows/store_keys.h"
#include "protocol/values/detached.h"

namespace waggle::sim {
namespace {

namespace keys = store_keys;

class Audit {
 public:
  void add(std::string_view family, std::string_view key, std::string_view value) {
    if (!wrong_.empty()) return;
    if (const Status whole = audit_.add(family, key, value); !whole)
      wrong_ = std::string(family) + ": " + whole.error().text;
  }
  [[nodiscard]] std::string finish() const {
    if (!wrong_.empty()) return wrong_;
    const std::vector<Error> found = audit_.finish();
    return found.empty() ? std::string() : found.front().text;
  }

 private:
  RowAudit audit_;
  std::string wrong_;
};

void add_values(const RowTable& disk, const CoordinatorState& state, Audit& audit) {
  const auto add = [&](const SwarmId& swarm, const Key& key, const Register* value) {
    for (const Stub& stub : stubs_in(key.value(), value))
      for (ValuePlace place{swarm, key, stub.id}; place.index < stub.chunks(); ++place.index)
        if (const Result<std::string> bytes = disk.read_chunk(place))
          audit.add("detached", keys::chunk(place), *bytes);
  };
  for (const RecordRow& row : state.records) add(row.swarm, row.key, register_in(row.record.get()));
  for (const ConflictRow& row : state.conflicts)
    for (const ConflictSide& side : row.conflict->sides)
      if (side.value) add(row.swarm, row.conflict->key, &*side.value);
}

}  // namespace

std::string wrong_on_disk(const RowTable& disk) {
  Audit audit;
  const Result<CoordinatorState> state = disk.load_coordinator();
  if (!state) return state.error().text;
  if (state->store.epoch) audit.add("meta", keys::kStore, encode_stored(state->store));
  for (const SwarmRow& row : state->swarms)
    audit.add("meta", keys::swarm(row.swarm), encode_stored(row));
  for (const RecordRow& row : state->records)
    audit.add("state", keys::state(row.swarm, row.key), encode_stored(*row.record));
  for (const HistoryRow& row : state->history)
    audit.add("history", keys::version({row.swarm, row.key, row.version}),
              encode_stored(*row.record));
  for (const WriterRow& row : state->writers)
    audit.add("writers", keys::writer({row.swarm, row.agent, row.incarnation}), encode_stored(row));
  for (const OutcomeRow& row : state->outcomes)
    audit.add("outcomes", keys::outcome({{row.swarm, row.agent, row.incarnation}, row.seq}),
              encode_stored(row.outcomes));
  for (const ConflictRow& row : state->conflicts)
    audit.add("conflicts", keys::conflict({row.swarm, row.id}), encode_stored(*row.conflict));
  for (const SwarmRow& swarm : state->swarms)
    for (const ReceiptRow& row : disk.receipts({swarm.swarm, {}, {}, SIZE_MAX}))
      audit.add("receipts", keys::receipt(row.swarm, {row.receipt.key, row.at, row.index}),
                encode_stored(row.receipt));
  add_values(disk, *state, audit);

  const AgentState agent = disk.load_agent();
  if (agent.identity.token != Token{}) {
    audit.add("meta", keys::kIdentity, encode_stored(agent.identity));
    audit.add("meta", keys::kCursor,
              encode_stored(HeldState{agent.cursor, agent.view, agent.scope}));
  }
  for (const OutboxRow& row : agent.outbox)
    audit.add("outbox", keys::outbox({row.incarnation, row.seq}),
              keys::order(row.order) + encode_stored(*row.mutation));
  for (const ReplicaRow& row : agent.replica)
    audit.add("replica", row.key.value(), encode_stored(*row.record));
  return audit.finish();
}

}  // namespace waggle::sim
