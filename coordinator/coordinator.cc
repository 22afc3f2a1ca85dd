#include "coordinator/coordinator.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>

#include "base/overload.h"
#include "coordinator/gauges.h"
#include "coordinator/router.h"

namespace waggle {
namespace {

using coord::SwarmService;

constexpr Millis kSweepInterval{1'000};
constexpr Millis kIdleSweepDelay{60'000};
constexpr Millis kStallThreshold{250};
constexpr std::size_t kGroupBytesMax = std::size_t{8} << 20;
// One update names all writers of its group, and must fit a frame.
constexpr std::size_t kGroupWritersMax = 8'192;

}  // namespace

Coordinator::Coordinator(CoordinatorOptions options, CoordinatorState recovered,
                         RecordTables records)
    : step_(std::make_unique<coord::StepContext>(std::move(options), recovered)),
      access_(std::make_unique<coord::AccessControl>(*step_)),
      limiter_(std::make_unique<coord::RateLimiter>(*step_)),
      swarms_(std::make_unique<coord::SwarmMap>(*step_, *access_)),
      schedules_(std::make_unique<coord::ScheduleRunner>(*step_, *swarms_)),
      rounds_(std::make_unique<coord::RoundService>(*step_, *access_, *swarms_, *schedules_)),
      status_(std::make_unique<coord::StatusReporter>(*step_, *access_, *swarms_, *rounds_)),
      reads_(std::make_unique<coord::Reads>(*step_, *access_, *limiter_, *swarms_, *rounds_,
                                            *status_)),
      membership_(std::make_unique<coord::Membership>(*step_, *access_, *swarms_, *rounds_)),
      admin_(
          std::make_unique<coord::SwarmAdmin>(*step_, *access_, *swarms_, *rounds_, *membership_)),
      router_(std::make_unique<coord::Router>(*step_, *limiter_, *swarms_, *rounds_, *reads_,
                                              *membership_, *admin_)) {
  swarms_->load(std::move(recovered), std::move(records));
}

Coordinator::~Coordinator() = default;

void Coordinator::step(const Event& event, const Now& now, Actions& actions) {
  step_->begin(now, actions);
  if (!std::exchange(started_, true)) {
    next_sweep_ = now.monotonic + kSweepInterval;
    for (const auto& [id, swarm] : swarms_->touch_all()) swarm->restore();
    rounds_->restore();
    schedules_->read_changed_schedules();
  }
  // The events of one turn share their time, so only the first one follows a stall.
  if (now.monotonic > last_step_ && woke_late_by(kStallThreshold))
    swarms_->notify(&SwarmService::on_stall, now.monotonic - last_step_);
  last_step_ = now.monotonic;
  dispatch(event);
}

void Coordinator::dispatch(const Event& event) {
  const Overload handlers{
      [&](const Received& received) { router_->on_received(received); },
      [&](const Malformed& malformed) { router_->on_malformed(malformed); },
      [&](const Subscribed& subscribed) { membership_->on_subscribed(subscribed); },
      [&](const ChannelOpened& opened) { membership_->on_channel_opened(opened); },
      [&](const ChannelFailed& failure) { membership_->on_channel_failed(failure); },
      [&](const PeerLost& lost) { membership_->on_peer_lost(lost.peer); },
      [&](const IdentityEnded& ended) { membership_->on_identity_ended(*ended.who); },
      [&](const AccessChanged& changed) { membership_->on_access_changed(changed); },
      [&](const SpaceChanged& space) {
        step_->set_space(space);
        swarms_->notify(&SwarmService::on_space_changed);
      },
      [&](const Measured& measured) {
        step_->set_room(measured);
        // Each swarm may have tombstones to give up.
        if (step_->memory_is_short()) (void)swarms_->touch_all();
        status_->on_measured(measured);
      },
      [&](const AncestorLoaded& loaded) {
        if (auto* swarm = swarms_->find(loaded.read->swarm)) swarm->ancestors.on_loaded(loaded);
        rounds_->on_ancestor_loaded();
      },
      [&](const JobDone& done) { router_->on_job_done(done.job); },
      [&](const Tick&) { tick(); },
      [](const auto&) {}};  // the remaining events are for agents
  std::visit(handlers, event);
}

void Coordinator::tick() {
  // Agents are not to blame for their silence while this process was paused.
  if (woke_late_by(Millis{step_->options().beat.interval_millis})) {
    step_->count("stalls");
    step_->sessions().refresh_all(step_->now());
  }
  swarms_->notify(&SwarmService::tick);
  membership_->tick();
  if (step_->now() < next_sweep_) return;
  next_sweep_ = step_->now() + kSweepInterval;
  membership_->expire_sessions();
  step_->sweep();
  limiter_->sweep();
  rounds_->sweep();
  admin_->delete_unused();
  swarms_->sweep();
}

void Coordinator::finish(const Now& now, Actions& actions) {
  step_->begin(now, actions);
  if (started_) schedules_->add_scheduled_tasks();
  const auto before_rounds = static_cast<std::ptrdiff_t>(actions.send.size());
  rounds_->conclude_finished();
  const auto after_rounds = static_cast<std::ptrdiff_t>(actions.send.size());
  schedules_->store_added_schedules();
  membership_->release_ended_sessions();
  swarms_->finish_group();
  // Send the one broadcast with the new state before a round's many individual results.
  std::rotate(actions.send.begin() + before_rounds, actions.send.begin() + after_rounds,
              actions.send.end());
  // After the updates, so that members already have the state that they are asked about.
  rounds_->ask_pending();
  step_->finish_group();
  limiter_->finish_group();
  actions.wake_at = expected_wake_ = next_wake();
}

void Coordinator::express(const Now& now, ExpressActions& actions) {
  swarms_->express(now.monotonic, actions);
}

bool Coordinator::full() const {
  return step_->group_bytes() > kGroupBytesMax || step_->group_writers() > kGroupWritersMax;
}

bool Coordinator::woke_late_by(Millis margin) const {
  return expected_wake_ != Instant::never() && step_->now() - expected_wake_ > margin;
}

Instant Coordinator::next_wake() const {
  const bool idle =
      sessions().size() == 0 && !membership_->awaits_channel_retry() && swarms_->unused().empty();
  const Instant sweep = idle ? next_sweep_ + kIdleSweepDelay : next_sweep_;
  return std::min({sweep, schedules_->next_wake(), rounds_->asker().next_wake(),
                   swarms_->next_wake(), membership_->next_wake()});
}

Epoch Coordinator::epoch() const {
  return step_->store().epoch;
}

std::vector<SwarmId> Coordinator::swarms() const {
  std::vector<SwarmId> ids;
  for (const coord::Swarm& swarm : swarms_->all()) ids.push_back(swarm.ledger.id());
  return ids;
}

const SwarmState* Coordinator::swarm(const SwarmId& id) const {
  const coord::Swarm* found = swarms_->peek(id);
  return found == nullptr ? nullptr : &found->ledger.state();
}

const EphemeralKeys* Coordinator::ephemeral(const SwarmId& id) const {
  const coord::Swarm* found = swarms_->peek(id);
  return found == nullptr ? nullptr : &found->ephemeral.keys();
}

const Claims* Coordinator::claims(const SwarmId& id) const {
  const coord::Swarm* found = swarms_->peek(id);
  return found == nullptr ? nullptr : &found->claims.table();
}

const Sessions& Coordinator::sessions() const {
  return step_->sessions();
}

const std::map<std::string, std::uint64_t>& Coordinator::counters() const {
  return step_->counters();
}

CoordinatorGauges Coordinator::gauges() const {
  return coord::read_gauges(*step_, *swarms_, *rounds_);
}

void Coordinator::check_invariants() const {
  for (const coord::Swarm& swarm : swarms_->all()) {
    swarm.ledger.state().check_invariants();
    for (const SwarmService* service : swarm.services) service->check_invariants();
  }
}

}  // namespace waggle
