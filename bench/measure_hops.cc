// presence.hops: queries with three hops and no area, in two worlds of the same density. The larger
// has a hundred times the entities, but a query reaches as many, and so should take as long.

#include <cmath>
#include <random>

#include <fmt/format.h>

#include "bench/presence_agent.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

class RelayWorld {
 public:
  RelayWorld(PresenceAgent& agent, std::size_t entities)
      : agent_(agent),
        space_(fmt::format("world-{}", entities)),
        side_(kSpacing * std::sqrt(static_cast<double>(entities))) {
    const auto settings = std::make_shared<const presence::Settings>(
        presence::Settings{.broadcast_radius = kRadius, .max_propagation = kRelays});
    for (std::size_t first = 0; first < entities; first += kBatch) {
      presence::SetCall call{.space = space_, .settings = settings};
      for (std::size_t i = first; i < first + kBatch; ++i)
        call.updates.push_back({{fmt::format("entity-{}", i), somewhere(0)}});
      agent_.run(presence::make_call(std::move(call)));
    }
  }

  // Returns the queries per second.
  double query(std::size_t count) {
    std::vector<presence::CallPtr> calls;
    calls.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
      calls.push_back(
          presence::make_call(presence::QueryCall{{space_, somewhere((kRelays + 1) * kRadius)}}));
    const double start = now_micros();
    reached_ += agent_.run(calls, kDepth);
    queries_ += count;
    return 1e6 * static_cast<double>(count) / (now_micros() - start);
  }

  [[nodiscard]] std::string reached_per_query() const {
    return fmt::format("{:.1f}", static_cast<double>(reached_) / static_cast<double>(queries_));
  }

 private:
  static constexpr double kSpacing = 10;  // the mean distance between neighbours, in metres
  static constexpr double kRadius = 15;
  static constexpr std::uint64_t kRelays = 3;
  static constexpr std::size_t kBatch = 1'000;
  static constexpr std::size_t kDepth = 100;

  presence::Position somewhere(double margin) {
    std::uniform_real_distribution coordinate(margin, side_ - margin);
    const double x = coordinate(random_);
    return presence::Position::xy(x, coordinate(random_));
  }

  PresenceAgent& agent_;
  std::string space_;
  double side_;
  std::mt19937_64 random_{1};
  std::size_t reached_ = 0;
  std::size_t queries_ = 0;
};

Row compare_relay_worlds(bool quick) {
  const Coordinator coordinator("", 0);
  PresenceAgent agent(coordinator.endpoint(), "fleet", std::make_shared<AgentLoop>());
  RelayWorld large(agent, 100'000);
  RelayWorld small(agent, 1'000);
  const std::size_t count = quick ? 300 : 2'000;
  Samples rates;
  Samples baselines;
  Samples ratios;
  for (int block = 0; block < (quick ? 3 : 7); ++block) {
    rates.push_back(large.query(count));
    baselines.push_back(small.query(count));
    ratios.push_back(rates.back() / baselines.back());
  }
  return {.name = "presence.hops",
          .value = summarise(rates),
          .unit = "/s",
          .baseline = median(baselines),
          .ratio = median(ratios),
          .goal = ">= 0.5x",
          .reached = median(ratios) >= 0.5,
          .parts = {{"reached per query", large.reached_per_query()},
                    {"in the baseline", small.reached_per_query()}}};
}

}  // namespace

void measure_hops(Run& run) {
  if (!run.wanted("presence.hops")) return;
  run.report.section(
      "Presence propagation",
      "Queries with three hops and no area among 100,000 entities, 100 at a time.\n  "
      "The baseline has 1,000 entities at the same density.");
  try {
    run.report.add(compare_relay_worlds(run.quick));
  } catch (const std::exception& error) {
    run.report.failure("presence.hops", error.what());
  }
}

}  // namespace waggle::bench
