#include "tests/sim/random_world.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "protocol/calls/waits.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/partial_replicas.h"
#include "tests/sim/workload.h"
#include "tests/sim/world.h"

namespace waggle::sim {
namespace {

// Of what Workload asks for; a claim begins anew with a coordinator that was restarted.
constexpr std::int64_t kLongestWaitMillis = 10'000;
constexpr std::int64_t kLongestClaimMillis = 45'000;

class Chaos {
 public:
  Chaos(World& world, const Plan& plan)
      : world_(world), plan_(plan), random_(world.random()), workload_(world.random(), plan) {
    const auto add = [&](bool on, const char* name, bool (Chaos::*fault)()) {
      if (on) faults_.push_back({name, fault});
    };
    add(plan.crash_coordinator, "coordinator crashes", &Chaos::crash_coordinator);
    add(plan.crash_agents, "agent crashes", &Chaos::crash_agent);
    add(plan.lose_agent_data, "agents that lost their data", &Chaos::lose_agent_data);
    add(plan.restore_coordinator, "coordinator restores", &Chaos::restore);
    add(plan.lose_coordinator_data, "coordinator lost its data", &Chaos::lose_coordinator_data);
    add(plan.reconnect, "silent reconnects", &Chaos::reconnect);
    add(plan.partitions, "one-way partitions", &Chaos::partition);
    add(plan.failing_syncs, "syncs told to fail", &Chaos::fail_sync);
    add(plan.clocks, "wall clocks that jump", &Chaos::jump_clock);
    add(plan.clocks_of_other_years, "wall clocks off by years", &Chaos::jump_for_years);
    add(plan.clocks_unsteady, "wall clocks that swing", &Chaos::swing_clock);
    add(plan.clocks_unsteady, "wall clocks that stand still", &Chaos::freeze_clock);
    add(plan.replays, "frames of earlier connections replayed", &Chaos::replay);
    add(plan.twins, "other processes with an agent's id", &Chaos::twin);
    add(plan.compact, "compactions", &Chaos::compact);
    add(plan.offline, "agents offline", &Chaos::offline);
    add(plan.disk_full, "full disks or memory", &Chaos::run_out_of_room);
    add(plan.leave, "agents that leave", &Chaos::leave);
  }

  void begin() {
    world_.truth().chronicle.steady_clock = !(plan_.clocks || plan_.clocks_of_other_years ||
                                              plan_.clocks_unsteady || plan_.clocks_drift);
    if (plan_.slow_disk) {
      world_.coordinator_machine().habits().latency_max = random_.between(1, 60);
      for (std::size_t n = 0; n < world_.agents(); ++n)
        world_.machine(n).habits().latency_max = random_.between(0, 40);
    }
    for (std::size_t n = 0; n < world_.agents(); ++n) {
      std::int64_t offset = plan_.clocks ? random_.between(-4'000, 3'000) : 0;
      if (plan_.clocks_far_ahead && random_.chance(1, 3)) offset = random_.between(5'500, 60'000);
      world_.machine(n).clock().set_wall_offset(offset);
    }
    if (plan_.clocks_drift) {
      world_.story().count("worlds whose wall clocks drift");
      Prng random(plan_.seed);  // of its own: without drift a world is as it was
      const auto drift = [&](Machine& machine) {
        machine.clock().set_wall_drift(random.between(-10'000, 10'000));
      };
      drift(world_.coordinator_machine());
      for (std::size_t n = 0; n < world_.agents(); ++n) drift(world_.machine(n));
    }
    world_.start_coordinator();
    for (std::size_t n = 0; n < world_.agents(); ++n) {
      world_.timeline().after(random_.between(0, plan_.smallest ? 5 : 3'000), [this, n] {
        if (!over() && !world_.agent_runs(n)) world_.start_agent(n);
      });
      write_later(n);
      if (plan_.partial) subscribe_later(n);
    }
    if (!faults_.empty()) fault_later();
    if (plan_.clients) client_later();
    world_.begin_others(plan_.chaos_millis);
  }

 private:
  struct Fault {
    const char* name;
    bool (Chaos::*strike)();  // false: there was nothing to strike
  };

  [[nodiscard]] bool over() const { return world_.now() >= plan_.chaos_millis; }

  void subscribe_later(std::size_t n) {
    world_.timeline().after(random_.between(1, 1'500), [this, n] {
      if (over()) return;
      world_.command(n, draw_subscription_command(random_, !plan_.uses_interval(n)));
      subscribe_later(n);
    });
  }

  // Some takes are withdrawn, often so soon that the grant is on its way.
  void call(std::size_t n, Command command) {
    const auto* claim = get_if<ClaimCommand>(&command);
    const bool withdraws =
        claim != nullptr && claim->verb == ClaimVerb::kTake && random_.chance(1, 4);
    const auto* write = get_if<WriteCommand>(&command);
    const bool chains = plan_.chains_takes && write != nullptr && !write->entries.empty() &&
                        is_task_key(write->entries.front().key.value());
    const RequestId request = world_.command(n, std::move(command));
    if (chains && world_.agent_runs(n)) call(n, workload_.take_task());
    if (!withdraws) return;
    const std::int64_t longest = random_.chance(1, 2) ? 20 : 3'000;
    world_.timeline().after(random_.between(0, longest), [this, n, request] {
      if (!over()) (void)world_.command(n, WithdrawCommand{request});
    });
  }

  void write_later(std::size_t n) {
    world_.timeline().after(random_.between(1, 2 * plan_.write_every_millis), [this, n] {
      if (over()) return;
      // Now and then many at once, so that groups, updates and windows fill.
      const std::uint64_t many =
          !plan_.smallest && random_.chance(1, 20) ? random_.below(30) + 1 : 1;
      for (std::uint64_t i = 0; i < many && world_.agent_runs(n); ++i)
        call(n, workload_.next(world_.agent(n), world_.agent_id(n), plan_.observes(n)));
      if (!plan_.smallest && random_.chance(1, 20)) settle(n);
      if (random_.chance(1, 20)) write_together();
      write_later(n);
    });
  }
  // All of them the same register in the same millisecond, so that stamps are equal now and then.
  void write_together() {
    const bool merges = plan_.strategies && random_.chance(1, 3);
    const Key key(fmt::format("{}/{}", merges ? "json" : "r", random_.below(merges ? 2 : 4)));
    for (std::size_t n = 0; n < world_.agents(); ++n)
      if (world_.agent_runs(n) && !plan_.observes(n))
        (void)world_.command(n, WriteCommand{{}, {workload_.put_on(world_.agent(n), key)}, {}, {}});
  }
  // By an agent or by a client, as they come. They know of what waits as a person would who looked.
  void settle(std::size_t n) {
    std::vector<ParkedConflict> waiting = world_.truth().history->waiting();
    // The tree checker looks for parked lines in the inbox.
    std::erase_if(waiting, [](const ParkedConflict& one) { return tree::is_tree_key(one.key); });
    if (waiting.empty()) return;
    world_.story().count("settlements asked for");
    const Entry entry = workload_.settlement(waiting);
    if (random_.chance(1, 2)) {
      world_.write_by_client({entry});
    } else if (world_.agent_runs(n)) {
      (void)world_.command(n, WriteCommand{{}, {entry}});
    }
  }
  void client_later() {
    world_.timeline().after(random_.between(50, 2'000), [this] {
      if (over()) return;
      world_.write_by_client(workload_.client_entries());
      client_later();
    });
  }
  void fault_later() {
    world_.timeline().after(random_.between(1, 2 * plan_.fault_every_millis), [this] {
      if (over()) return;
      if (plan_.restore_coordinator && random_.chance(1, 4) && world_.coordinator_runs())
        world_.back_up();
      const Fault& fault = faults_[random_.below(faults_.size())];
      if ((this->*fault.strike)()) world_.story().count(fault.name);
      fault_later();
    });
  }

  [[nodiscard]] std::size_t any_agent() { return random_.below(world_.agents()); }
  void start_coordinator_later() {
    world_.timeline().after(random_.between(1, 4'000), [this] {
      if (!world_.coordinator_runs()) world_.start_coordinator();
    });
  }
  void start_agent_later(std::size_t n) {
    world_.timeline().after(random_.between(1, 4'000), [this, n] {
      if (!world_.agent_runs(n)) world_.start_agent(n);
    });
  }

  bool crash_coordinator() {
    if (!world_.coordinator_runs()) return false;
    world_.stop_coordinator(random_.chance(3, 4));
    start_coordinator_later();
    return true;
  }
  bool crash_agent() {
    const std::size_t n = any_agent();
    if (!world_.agent_runs(n)) return false;
    world_.stop_agent(n, random_.chance(3, 4));
    start_agent_later(n);
    return true;
  }
  bool lose_agent_data() {
    const std::size_t n = any_agent();
    if (!world_.agent_runs(n) || !random_.chance(1, 3)) return false;
    world_.stop_agent(n, true);
    world_.lose_data(n);
    start_agent_later(n);
    return true;
  }
  bool restore() {
    if (!world_.coordinator_runs() || !random_.chance(1, 2)) return false;
    world_.stop_coordinator(true);
    const bool restored = world_.restore();
    start_coordinator_later();
    return restored;
  }
  bool lose_coordinator_data() {
    if (!world_.coordinator_runs() || !random_.chance(1, 4)) return false;
    world_.stop_coordinator(true);
    world_.lose_coordinator_data();
    start_coordinator_later();
    return true;
  }
  bool reconnect() {
    world_.network().reconnect(world_.peer(any_agent()));
    return true;
  }
  bool partition() {
    const std::size_t n = any_agent();
    const Leg leg = static_cast<Leg>(random_.below(3));
    world_.cut(n, leg, true);
    const std::int64_t longest = random_.chance(1, 2) ? 30'000 : 8'000;
    world_.timeline().after(random_.between(100, longest),
                            [this, n, leg] { world_.cut(n, leg, false); });
    return true;
  }
  bool fail_sync() {
    if (over()) return false;
    if (random_.chance(1, 2)) {
      world_.coordinator_machine().habits().fail_next = true;
    } else {
      world_.machine(any_agent()).habits().fail_next = true;
    }
    return true;
  }
  [[nodiscard]] Machine& any_machine() {
    return random_.chance(1, 3) ? world_.coordinator_machine() : world_.machine(any_agent());
  }
  bool jump_for_years() {
    constexpr std::int64_t kYear = std::int64_t{365} * 24 * 3'600'000;
    // Back to 1973 at most: no machine's clock stands before 1970.
    constexpr std::int64_t kYears[] = {0, 0, 1, 1, -1, -1, 100, -50};
    any_machine().clock().set_wall_offset(kYears[random_.below(std::size(kYears))] * kYear);
    return true;
  }
  bool swing_clock() {
    Machine& machine = any_machine();
    const std::int64_t offset = machine.clock().wall_offset();
    const std::int64_t by = random_.between(5, 4'000);
    const std::int64_t pause = random_.between(1, 50);
    for (std::int64_t n = 0; n < 20; ++n)
      world_.timeline().after(n * pause, [&machine, offset = n % 2 == 0 ? offset + by : offset] {
        machine.clock().set_wall_offset(offset);
      });
    return true;
  }
  bool freeze_clock() {
    Machine& machine = any_machine();
    machine.clock().freeze();
    world_.timeline().after(random_.between(200, 6'000), [&machine] { machine.clock().thaw(); });
    return true;
  }
  bool replay() {
    bool any = false;
    const std::size_t peer = world_.peer(any_agent());
    for (std::uint64_t n = random_.below(5) + 1; n > 0; --n)
      any = world_.network().replay(peer) || any;
    return any;
  }
  bool twin() {
    world_.say_hello_as(any_agent(), random_.chance(1, 2));
    return true;
  }
  bool jump_clock() {
    Machine& machine = any_machine();
    const bool far = plan_.clocks_far_ahead && random_.chance(1, 4);
    machine.clock().set_wall_offset(far ? random_.between(-60'000, 60'000)
                                        : random_.between(-4'000, 4'000));
    return true;
  }
  bool compact() {
    const std::uint64_t head = world_.truth().history->head().value();
    world_.compact(random_.chance(1, 2)
                       ? Revision(head - random_.below(std::min<std::uint64_t>(head, 5) + 1))
                       : Revision{});
    return true;
  }
  bool offline() {
    const std::size_t n = any_agent();
    for (const Leg leg : {Leg::kUp, Leg::kDown, Leg::kBroadcast}) world_.cut(n, leg, true);
    world_.timeline().after(random_.between(500, 12'000), [this, n] {
      for (const Leg leg : {Leg::kUp, Leg::kDown, Leg::kBroadcast}) world_.cut(n, leg, false);
    });
    return true;
  }
  bool run_out_of_room() {
    const std::int64_t millis = random_.between(100, 4'000);
    world_.truth().chronicle.ran_out_of_room = true;
    if (millis % 3 == 0) {  // within the margin for the holders of tasks
      world_.coordinator_machine().post(Measured{{}, -1});
      world_.timeline().after(millis, [this] { world_.coordinator_machine().post(Measured{}); });
      return true;
    }
    world_.coordinator_machine().post(SpaceChanged{false, "the disk is full", millis % 2 == 0});
    world_.timeline().after(millis,
                            [this] { world_.coordinator_machine().post(SpaceChanged{true, {}}); });
    return true;
  }
  bool leave() {
    const std::size_t n = any_agent();
    if (!world_.agent_runs(n)) return false;
    (void)world_.command(n, LeaveCommand{});
    world_.timeline().after(random_.between(100, 3'000),
                            [this, n, life = world_.machine(n).life()] {
                              if (!world_.agent_runs(n) || world_.machine(n).life() != life) return;
                              world_.stop_agent(n, false);
                              start_agent_later(n);
                            });
    return true;
  }

  World& world_;
  const Plan& plan_;
  Prng& random_;
  Workload workload_;
  std::vector<Fault> faults_;
};

}  // namespace

std::int64_t heal_and_check(World& world, const std::function<bool()>& stop) {
  world.heal();
  const std::int64_t healed = world.now();
  const std::int64_t bound = healed + world.plan().heal_millis;
  std::string restless = "never looked";
  int schedules = world.plan().settings ? 2 : 0;
  // A schedule goes on writing after the workload, and paced subscriptions may never catch up.
  const auto remove_a_schedule_after = [&](std::int64_t time) {
    if (schedules > 0 && world.now() > time && world.client().idle())
      world.write_by_client(
          {{Key(fmt::format("{}s{}", kScheduleKeys, --schedules)), {}, DeleteOp{}, {}}});
  };
  while (!stop() && world.now() < bound && !restless.empty()) {
    remove_a_schedule_after((healed + bound) / 2);
    const std::int64_t look = world.now() + 250;
    while (!stop() && world.step(look)) {
    }
    restless = world.restless();
  }
  const std::int64_t rested = world.now() - healed;
  if (!stop() && !restless.empty())
    world.truth().found("progress", fmt::format("{} s after healing: {}",
                                                world.plan().heal_millis / 1000, restless));
  // Two more beats: digests are compared, timeouts of reads and rounds are over. A claim that
  // ends meanwhile is given up by its holder somewhat before the coordinator frees it.
  if (!stop()) {
    const std::int64_t last = world.now() + kLongestClaimMillis;
    std::int64_t look = world.now() + kLongestWaitMillis + 2 * world.plan().beat_millis;
    do {
      remove_a_schedule_after(last - kLongestClaimMillis / 2);
      while (!stop() && world.step(look)) {
      }
      look += 250;
    } while (!stop() && look < last && !world.restless().empty());
    if (!stop() && !world.restless().empty())
      world.truth().found("progress", "at rest, and then not any more: " + world.restless());
    if (!stop() && world.restless().empty()) world.check_end();
  }
  return rested;
}

RunResult run_world(const Plan& plan, RunOptions options) {
  RunResult result;
  World world(plan, options.told, std::move(options.saboteur));
  if (plan.through_codec && options.codec) {
    world.network().set_codec(options.codec);
    world.story().count("worlds through the codec");
  }
  if (plan.observers > 0) world.story().count("observers", plan.observers);
  if (plan.unstored > 0) world.story().count("agents without a data directory", plan.unstored);
  if (plan.partial) world.story().count("worlds with partial replicas");
  add_applications(world);
  Chaos chaos(world, plan);
  chaos.begin();
  const auto stop = [&] {
    const std::vector<Finding>& findings = world.story().findings();
    return options.wanted ? std::any_of(findings.begin(), findings.end(), options.wanted)
                          : !findings.empty();
  };
  // What was started in the chaos may end a little later: processes that come up again, partitions.
  while (!stop() && world.step(plan.chaos_millis)) {
  }
  result.batches =
      (plan.dying_is_agent ? world.machine(0) : world.coordinator_machine()).habits().batches;
  if (!stop()) result.healed_millis = heal_and_check(world, stop);
  result.findings = world.story().findings();
  result.faults = world.story().faults();
  result.fingerprint = world.story().fingerprint();
  result.deeds = world.timeline().done();
  result.commits = world.truth().history->head().value();
  result.writes = world.truth().ledger.all().size();
  result.frames = world.network().sent();
  result.virtual_millis = world.now();
  return result;
}

}  // namespace waggle::sim
