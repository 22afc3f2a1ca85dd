#include "tests/sim/plan.h"

namespace waggle::sim {
namespace {

LinkRates rates(Prng& random, bool loss, bool doubles, bool overtaking, bool late) {
  LinkRates rates;
  // Mostly small rates: a link that loses a third of everything hides what a rare loss breaks.
  const auto rate = [&](std::uint64_t most) {
    return random.chance(3, 4) ? random.below(most / 10 + 1) + 1 : random.below(most) + 1;
  };
  if (loss) rates.lost = rate(300);
  if (doubles) rates.doubled = rate(500);
  if (overtaking) rates.overtaken = rate(500);
  if (late) {
    rates.late = rate(100);
    rates.late_millis = random.between(500, 8'000);
  }
  rates.latency_min = random.between(1, 5);
  rates.latency_max = rates.latency_min + random.between(0, 60);
  return rates;
}

}  // namespace

Plan Plan::drawn(std::uint64_t seed) {
  Prng random(seed * 2 + 1);
  const auto coin = [&] { return random.chance(1, 2); };
  Plan plan;
  plan.seed = seed;
  plan.agents = static_cast<std::size_t>(random.between(1, 6));
  plan.chaos_millis = random.between(4'000, 20'000);
  constexpr std::int64_t kBeats[] = {300, 1'000, 2'000, 5'000};
  plan.beat_millis = kBeats[random.below(4)];
  plan.fault_every_millis = random.between(300, 4'000);
  plan.write_every_millis = random.between(50, 1'000);
  const bool loss = coin(), doubles = coin(), overtaking = coin(), late = coin();
  plan.up = rates(random, loss, doubles, overtaking, late);
  plan.down = rates(random, loss, doubles, overtaking, late);
  plan.broadcast = rates(random, loss, doubles, overtaking, late);
  plan.through_codec = random.chance(1, 4);
  plan.crash_coordinator = coin();
  plan.crash_agents = coin();
  plan.lose_agent_data = coin();
  plan.restore_coordinator = random.chance(1, 3);
  plan.reconnect = coin();
  plan.partitions = coin();
  plan.failing_syncs = coin();
  plan.slow_disk = coin();
  plan.clocks = coin();
  plan.clocks_far_ahead = coin();
  plan.compact = coin();
  plan.offline = coin();
  plan.disk_full = random.chance(1, 4);
  plan.leave = random.chance(1, 4);
  plan.channel_fails = random.chance(1, 4);
  plan.tombstones_max = coin() ? random.below(8) : 100'000;
  plan.chunk_bytes = coin() ? static_cast<std::uint32_t>(random.between(1, 2'000)) : 0;
  plan.rounds = coin();
  plan.clients = coin();
  plan.mixed_types = coin();
  plan.clears = random.chance(1, 3);
  plan.lose_coordinator_data = random.chance(1, 6);
  if (random.chance(1, 3)) plan.observers = random.below(plan.agents);
  if (random.chance(1, 4)) plan.unstored = random.below(plan.agents) + 1;
  plan.all_types = random.chance(2, 3);
  plan.strategies = random.chance(2, 3);
  plan.ephemeral = coin();
  plan.claims = coin();
  plan.proposals = coin();
  plan.tasks = coin();
  plan.clocks_of_other_years = random.chance(1, 4);
  plan.clocks_unsteady = random.chance(1, 4);
  plan.replays = coin();
  plan.twins = random.chance(1, 4);
  plan.hidden = random.chance(1, 4);
  plan.flood = random.chance(1, 4);
  plan.tight_limits = !plan.flood && random.chance(1, 4);
  plan.swaps = !plan.clears && coin();
  Prng more(~seed);
  plan.clocks_drift = more.chance(1, 4);
  if (more.chance(1, 2)) plan.round_slice_keys = more.below(3) + 1;
  plan.partial = more.chance(1, 6);
  const auto draw_interval = [&more] {
    return IntervalOptions{.flush_count = more.below(20) + 1,
                           .flush_after = Millis{more.between(50, 1'500)},
                           .sync_every = Millis{more.between(500, 2'000)}};
  };
  if (more.chance(1, 6)) plan.interval = draw_interval();
  plan.trees = more.chance(1, 10);
  plan.presence = more.chance(1, 10);
  plan.realtime = more.chance(1, 12);
  plan.guarantees = more.chance(1, 5);
  if (plan.partial && more.chance(1, 4)) plan.interval = draw_interval();
  // Not drawn, so that the seeds that CMakeLists.txt names keep their histories.
  plan.chains_takes = seed % 4 == 1 || seed % 8 == 3;
  plan.detached = seed % 3 == 1;
  plan.settings = seed % 7 == 5;
  plan.task_trees = seed % 11 == 7;
  plan.tasks = plan.tasks || plan.settings || plan.task_trees;
  // Rates and pauses can be checked only by a clock that nobody sets.
  if (seed % 14 == 5)
    plan.clocks = plan.clocks_of_other_years = plan.clocks_unsteady = plan.clocks_drift = false;
  plan.large_values = seed % 15 == 1 && !plan.tight_limits;
  if (seed % 4 == 1) {
    plan.job_millis = more.chance(1, 2) ? more.between(1, 20) : more.between(100, 600);
    plan.inline_work_bytes = more.chance(1, 2) ? 0 : more.below(100);
  }
  return plan;
}

Plan Plan::calm(std::size_t agents) {
  Plan plan;
  plan.agents = agents;
  plan.rounds = false;
  plan.clients = false;
  plan.up.latency_max = plan.up.latency_min;
  plan.down.latency_max = plan.down.latency_min;
  plan.broadcast.latency_max = plan.broadcast.latency_min;
  return plan;
}

}  // namespace waggle::sim
