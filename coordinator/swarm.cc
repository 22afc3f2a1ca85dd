#include "coordinator/swarm.h"

#include <utility>

namespace waggle::coord {

Swarm::Swarm(StepContext& step, AccessControl& access, SwarmRow row)
    : ledger(step, std::move(row), services),
      members(step, ledger),
      spent_offers(step, ledger),
      early_decisions(step, ledger.tables()),
      jobs(step.options()),
      filter(ledger, access),
      publisher(step, ledger, filter),
      presence(step, ledger, access),
      claims(step, ledger, access, presence),
      realtime(step, ledger, access, claims.table()),
      gate(step, ledger, claims.table(), jobs),
      rules(step, ledger, access, filter, claims.table(), gate),
      restores(step, ledger, access),
      resends(ledger),
      outboxes(step, ledger),
      tasks(step, ledger, claims),
      task_service(step, ledger, rules, claims, restores, tasks),
      schedules(step, ledger, access, tasks, task_service.writes()),
      proposal_rules(step, ledger, members, access, filter),
      proposals(step, ledger, access, presence, rules, proposal_rules),
      mail(step, ledger, members, access),
      waits(step, ledger, filter, tasks, proposals, mail),
      conflicts(step, ledger, gate),
      values(step, ledger, access, filter, gate, conflicts.inbox()),
      ephemeral(step, ledger, filter, rules, publisher),
      subscriptions(step, ledger, filter, ephemeral.keys()),
      retention(step, ledger, access),
      expiry(step, ledger, gate),
      trees(step, ledger, gate, conflicts),
      ancestors(step, ledger),
      key_writer(step, ledger, gate, conflicts, trees, ancestors, jobs),
      dry_runs(step, ledger, gate, presence),
      writes(step, ledger, access, filter, rules, key_writer, dry_runs, jobs, values, spent_offers,
             resends, outboxes),
      committer(step, ledger, gate, conflicts),
      lost_agents(step, ledger.id(), members),
      claimants(step, ledger.id(), claims.table()),
      activity(step, ledger, claims.table(), tasks) {
  services = {&members,     &claims,   &proposals,     &waits,        &task_service,    &retention,
              &ephemeral,   &presence, &subscriptions, &conflicts,    &expiry,          &publisher,
              &journal,     &realtime, &trees,         &ancestors,    &lost_agents,     &mail,
              &claimants,   &values,   &activity,      &spent_offers, &early_decisions, &schedules,
              &last_offers, &restores, &resends,       &outboxes};
  claims.set_delegate(task_service.assignment());
  claims.set_release_observer([this](const Claim& claim) { activity.on_released(claim); });
  ephemeral.set_observer([this](const auto& changes) { subscriptions.on_changes(changes); });
  gate.add_keyspace(trees);
  writes.add_handler(proposals);
  writes.add_handler(schedules);  // its keys are below those of tasks
  writes.add_handler(task_service.writes());
  writes.add_handler(presence);
  writes.add_handler(mail);
  writes.add_handler(restores);
}

void Swarm::restore() {
  ledger.commit_migrated_records();
  const std::vector<Key> purged = ledger.repeat_purges();
  notify(&SwarmService::restore);
  if (!purged.empty()) task_service.cancellation().cancel_dependents_of(purged);
  for (const Key& key : purged) {
    resends.note_purge(key);
    conflicts.on_purged(key);
    values.on_purged(key);
    proposals.on_purged(key);
  }
}

void Swarm::note_if_public() {
  if (filter.public_rights()->everything(Act::kRead)) ledger.mark_public();
}

void Swarm::finish_group() {
  note_if_public();
  values.release_unused();
  publisher.publish(ledger.finish_group());
  notify(&SwarmService::flush);
  members.store();
  ledger.store_tables();
  // Last, because it describes the state after the updates.
  publisher.send_heartbeat_if_due(ephemeral.keys().at());
}

}  // namespace waggle::coord
