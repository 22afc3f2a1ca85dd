#pragma once

// A coordinator and three devices on the simulated network and disks. Unlike World it has no oracle
// for single keys, so a test brings its own checks.

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "agent/agent.h"
#include "capnp/codec.h"
#include "coordinator/coordinator.h"
#include "protocol/messages/compressed_frame.h"
#include "protocol/messages/session.h"
#include "protocol/storage/revision_bump.h"
#include "tests/sim/machine.h"
#include "tests/sim/network.h"

namespace waggle::sim {

class SmallWorld {
 public:
  static constexpr std::size_t kDevices = 3;

  struct Setup {
    std::optional<IntervalOptions> interval = {};       // of device 0
    std::optional<PartialReplicaOptions> partial = {};  // of device 0
    Policies policies = {};
    bool asks_application = false;
    bool power_failures = true;  // a restart loses a random part of what was not synced
    // Replaces a message, or drops it by returning null.
    std::function<MessagePtr(std::size_t sender, MessagePtr)> intercept = {};
  };

  SmallWorld(const Plan& plan, Setup setup)
      : setup_(std::move(setup)),
        random_(plan.seed),
        network_(
            timeline_, random_, story_, plan,
            [this](Event event) { machines_[kDevices].arrive(std::move(event)); },
            [this](std::size_t peer, Event event) { machines_[peer].arrive(std::move(event)); }) {
    for (std::size_t n = 0; n <= kDevices; ++n) {
      const auto stored = [this, n](const Batch& batch) {
        if (n == kDevices && on_commit) on_commit(batch);
      };
      const auto deliver = [this, n](const Delivery& delivery) {
        if (on_delivery) on_delivery(n, delivery);
        if (const auto* step = get_if<RecoveryStep>(&delivery); step && n == 0)
          recovery.push_back(*step);
      };
      machines_.emplace_back(
          std::to_string(n), timeline_, random_, stored,
          Machine::Wiring{[this, n](const Send& send) { route(n, send); }, deliver, [] {}, [] {}},
          nullptr);
      if (n < kDevices) network_.add_peer(std::to_string(n));
    }
    restart_coordinator();
    for (std::size_t n = 0; n < kDevices; ++n) restart(n);
  }

  void restart_coordinator() {
    Machine& machine = machines_[kDevices];
    if (machine.running()) machine.stop(setup_.power_failures);
    network_.coordinator_went_down();
    CoordinatorOptions options;
    options.seed = random_.next();
    options.beat.interval_millis = 1'000;
    options.policies = setup_.policies;
    options.check_rounds = true;
    auto core = std::make_unique<Coordinator>(std::move(options),
                                              machine.store().durable().load_coordinator().value());
    coordinator_ = core.get();
    machine.start(std::move(core));
    network_.coordinator_came_up();
  }

  // Starts the coordinator from a snapshot.
  void restore(const RowTable& backup) {
    machines_[kDevices].stop(false);
    CoordinatorState state = backup.load_coordinator().value();
    begin_epoch(state.store, state.swarms, random_.id<Epoch>());
    bump_revisions(state.store, state.swarms, kWallStart + timeline_.now());
    Batch batch{{state.store}, true};
    batch.rows.append_range(state.swarms);
    store().replace(backup);
    store().write(std::move(batch));
    restart_coordinator();
  }

  void restart(std::size_t n) {
    Machine& machine = machines_[n];
    if (machine.running()) machine.stop(setup_.power_failures);
    network_.peer_went_down(n);
    AgentOptions options;
    options.seed = random_.next();
    options.swarm = SwarmId("hive");
    options.agent = AgentId(machine.name());
    if (n == 0) options.interval = setup_.interval;
    if (n == 0) options.partial = setup_.partial;
    options.asks_application = setup_.asks_application;
    auto core = std::make_unique<Agent>(std::move(options), machine.store().durable().load_agent());
    agents_[n] = core.get();
    machine.start(std::move(core));
  }

  // Nothing passes until the device's socket has a new connection, which its transport reports.
  void reconnect_after(std::size_t n, std::int64_t millis) {
    set_offline(n, true);
    timeline_.after(millis, [this, n] {
      set_offline(n, false);
      machines_[n].arrive(ConnectionChanged{.up = true});
    });
  }

  void set_offline(std::size_t n, bool offline) {
    for (const Leg leg : {Leg::kUp, Leg::kDown, Leg::kBroadcast}) network_.cut(n, leg, offline);
  }
  void post(std::size_t n, Command command) { machines_[n].post(std::move(command)); }
  void after(std::int64_t millis, std::function<void()> action) {
    timeline_.after(millis, std::move(action));
  }
  void run_for(std::int64_t millis) {
    const std::int64_t until = timeline_.now() + millis;
    timeline_.after(millis, [] {});
    while (timeline_.step(until)) {
    }
  }
  [[nodiscard]] const Agent& agent(std::size_t n) const { return *agents_[n]; }
  [[nodiscard]] const Coordinator& coordinator() const { return *coordinator_; }
  [[nodiscard]] SimStore& store() { return machines_[kDevices].store(); }
  [[nodiscard]] SimStore& store_of(std::size_t n) { return machines_[n].store(); }
  [[nodiscard]] SimNetwork& network() { return network_; }

  std::function<void(const Batch&)> on_commit;
  std::function<void(std::size_t device, const Delivery&)> on_delivery;
  std::vector<RecoveryStep> recovery;
  std::size_t bytes = 0;  // of all frames but heartbeats

 private:
  MessagePtr through_codec(const MessagePtr& message, Packing compression = Packing::kNone) {
    if (holds_alternative<Heartbeat>(*message) || holds_alternative<HeartbeatAck>(*message) ||
        holds_alternative<AgentHeartbeat>(*message))
      return message;
    const std::string frame = compress_frame(encode(*message), compression);
    bytes += frame.size();
    return make_message(decode(frame).value());
  }

  MessagePtr intercepted(std::size_t sender, const MessagePtr& message) const {
    return setup_.intercept ? setup_.intercept(sender, message) : message;
  }

  void route(std::size_t n, const Send& send) {
    if (const auto* up = get_if<SendUp>(&send)) {
      if (const MessagePtr message = intercepted(n, up->message))
        network_.send_up(n, through_codec(message, up->compression));
    }
    if (const auto* to = get_if<SendTo>(&send)) {
      if (const MessagePtr message = intercepted(n, to->message))
        network_.send_down(to->peer, through_codec(message, to->compression));
    }
    if (const auto* all = get_if<Broadcast>(&send))
      if (const MessagePtr message = intercepted(n, all->message))
        network_.broadcast(through_codec(message));
    if (const auto* open = get_if<OpenChannel>(&send)) network_.open_channel(*open);
    if (const auto* join = get_if<JoinChannel>(&send)) network_.join_channel(n, *join);
    if (holds_alternative<LeaveChannel>(send)) network_.leave_channel(n);
    if (holds_alternative<Redial>(send)) network_.reconnect(n);
  }

  Setup setup_;
  Prng random_;
  Timeline timeline_;
  Story story_{false};
  SimNetwork network_;
  std::deque<Machine> machines_;  // the devices, then the coordinator
  const Coordinator* coordinator_ = nullptr;
  const Agent* agents_[kDevices] = {};
};

}  // namespace waggle::sim
