#include "tests/sim/apps/applications.h"

#include "tests/sim/apps/lock_checker.h"
#include "tests/sim/world.h"

namespace waggle::sim {

void add_applications(World& world) {
  const Plan& plan = world.plan();
  if (plan.interval) world.add_checker(make_interval_monitor(world));
  if (plan.trees) world.add_checker(make_tree_editor(world));
  if (plan.presence) world.add_checker(make_presence_tracker(world));
  if (plan.realtime) world.add_checker(make_realtime_game(world));
  if (plan.realtime) world.add_checker(make_realtime_guesses(world));
  if (plan.tasks && plan.seed % 4 == 3) world.add_checker(make_batch_worker(world));
  if (!plan.guarantees) return;
  world.add_checker(make_causal_reader(world));
  world.add_checker(std::make_unique<LockChecker>(world.truth(), kLockPattern));
  world.add_checker(make_locked_counter(world));
  world.add_checker(make_own_write_reader(world));
  world.add_checker(make_document_editor(world));
  world.add_checker(make_document_patcher(world));
}

}  // namespace waggle::sim
