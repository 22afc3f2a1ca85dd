#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"

namespace waggle::sim {
namespace {

class IntervalMonitor final : public Application {
 public:
  using Application::Application;

  // The network has been healthy for a while, so no sync can be overdue.
  void at_end(const std::vector<AgentSeen>& agents) override {
    constexpr std::int64_t kSlackMillis = 3'000;
    for (const AgentSeen& agent : agents) {
      const std::int64_t overdue = world_.now() - sync_due_[agent.index];
      if (plan_.uses_interval(agent.index) && overdue > kSlackMillis)
        truth_.found("intervals", fmt::format("{}: a sync is {} ms overdue", agent.name, overdue));
    }
  }

 private:
  void start(std::size_t n) override { sync_due_[n] = world_.now(); }

  void observe(std::size_t n, const Delivery& delivery) override {
    if (!plan_.uses_interval(n)) return;
    if (const auto* changed = get_if<StateChanged>(&delivery)) {
      if (changed->source == ChangeSource::kUpdate)
        truth_.found("intervals", name(n) + " applied a broadcast in interval mode");
    } else if (holds_alternative<CaughtUp>(delivery)) {
      truth_.story.count("interval syncs");
      expect_sync(n, plan_.interval->sync_every);
    } else if (const auto* step = get_if<RecoveryStep>(&delivery)) {
      expect_sync(n, step->retry_in);
    }
  }

  // A pull that completes during a backoff does not shorten it.
  void expect_sync(std::size_t n, Millis within) {
    sync_due_[n] = std::max(sync_due_[n], world_.now() + within.count);
  }

  std::vector<std::int64_t> sync_due_ = std::vector<std::int64_t>(plan_.agents);
};

}  // namespace

std::unique_ptr<Checker> make_interval_monitor(World& world) {
  return std::make_unique<IntervalMonitor>(world);
}

}  // namespace waggle::sim
