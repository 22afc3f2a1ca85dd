#include "coordinator/gauges.h"

#include "coordinator/rounds/round_service.h"

namespace waggle::coord {

CoordinatorGauges read_gauges(StepContext& step, const SwarmMap& swarms,
                              const RoundService& rounds) {
  CoordinatorGauges all;
  all.writable = step.writable();
  all.schedules = rounds.schedules();
  all.rounds = step.round_durations();
  for (const Swarm& swarm : swarms.all()) {
    const SwarmId& id = swarm.ledger.id();
    const SwarmState& state = swarm.ledger.state();
    SwarmGauges& gauges = all.swarms.emplace_back();
    gauges.swarm = id;
    gauges.revision = state.head().value();
    gauges.keys = state.live_keys();
    gauges.tombstones = state.tombstones();
    gauges.state_bytes = state.bytes();
    gauges.detached_bytes = swarm.values.bytes();
    gauges.ephemeral_keys = swarm.ephemeral.keys().size();
    gauges.claims = swarm.claims.table().size();
    gauges.parked_conflicts = swarm.conflicts.inbox().size();
    gauges.open_rounds = rounds.open_rounds(id);
    gauges.dead_tasks = swarm.tasks.dead_count();
    gauges.open_tasks = swarm.tasks.active().size() - gauges.dead_tasks;
    gauges.mail_bytes = swarm.mail.mailboxes().quota_used();
    gauges.entities = swarm.presence.entity_count();
    gauges.entities_without_zone = swarm.presence.count_without_zone();
    const AgentTotals agents = swarm.lost_agents.totals();
    gauges.agents = agents.by_health;
    gauges.lag_max = agents.max_lag;
    for (const Session* session : step.sessions().of_swarm(id))
      gauges.clock_offset_millis_max =
          std::max(gauges.clock_offset_millis_max, session->clock_offset_millis);
  }
  return all;
}

}  // namespace waggle::coord
