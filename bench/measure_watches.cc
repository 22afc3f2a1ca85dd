// presence.watch: the time from an entity's scheduled update until a watcher's callback has it.

#include <chrono>
#include <cmath>
#include <deque>
#include <exception>
#include <thread>

#include <fmt/format.h>

#include "bench/presence_agent.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

constexpr int kFieldSide = 100;  // entities per row, 10 m apart
constexpr int kWatcherSide = 10;
constexpr double kWatchRadius = 56.4;  // each watch covers 1% of the field
constexpr int kPhases = 10;
constexpr double kPhaseMicros = 5'000;

// Moves every tenth entity. The velocity carries the tick to the watchers.
presence::CallPtr field_update(int tick) {
  presence::SetCall call{"field"};
  for (int i = tick % kPhases; i < kFieldSide * kFieldSide; i += kPhases) {
    const int row = i / kFieldSide;
    const double angle = i + tick / 200.0;
    call.updates.push_back({{std::to_string(i),
                             presence::Position::xy(10 * (i % kFieldSide) + 5 * std::cos(angle),
                                                    10 * row + 5 * std::sin(angle)),
                             {static_cast<double>(tick), 0, 0}}});
  }
  return presence::make_call(std::move(call));
}

Samples watch_latencies(int ticks) {
  Samples latencies;
  latencies.reserve(static_cast<std::size_t>(ticks) * 2 * kFieldSide * kFieldSide / kPhases);
  double start = 0;
  const auto record = [&](const std::vector<presence::WatchEvent>& events) {
    const double now = now_micros();
    for (const presence::WatchEvent& event : events)
      if (const double tick = event.sighting.velocity[0] - kPhases;
          tick >= 0 && event.kind != presence::EventKind::kLeave)
        latencies.push_back(now - start - tick * kPhaseMicros);
  };
  const Coordinator coordinator("");
  const auto loop = std::make_shared<AgentLoop>();
  PresenceAgent publisher(coordinator.endpoint(), "fleet", std::make_shared<AgentLoop>());
  for (int tick = 0; tick < kPhases; ++tick) publisher.run(field_update(tick));
  std::deque<PresenceAgent> watchers;
  for (int i = 0; i < kWatcherSide * kWatcherSide; ++i) {
    const int row = i / kWatcherSide;
    const auto center = presence::Position::xy(100 * (i % kWatcherSide) + 45, 100 * row + 45);
    watchers.emplace_back(coordinator.endpoint(), fmt::format("watcher-{}", i), loop, record)
        .run(presence::make_call(
            presence::WatchCall{"area", {.space = "field", .at = center, .radius = kWatchRadius}}));
  }
  start = now_micros() + 200'000;
  for (int tick = 0; tick < ticks;) {
    std::vector<presence::CallPtr> due{field_update(kPhases + tick)};
    std::this_thread::sleep_for(
        std::chrono::duration<double, std::micro>(start + tick * kPhaseMicros - now_micros()));
    // A late publisher sends what is overdue together. The delay still counts.
    for (++tick;
         tick < ticks && due.size() < kPhases && start + tick * kPhaseMicros <= now_micros();
         ++tick)
      due.push_back(field_update(kPhases + tick));
    publisher.run(due, due.size());
  }
  // The reply to a query follows all earlier events.
  for (PresenceAgent& watcher : watchers)
    watcher.run(presence::make_call(presence::QueryCall{{"empty"}}));
  watchers.clear();
  return latencies;
}

}  // namespace

void measure_watches(Run& run) {
  const std::string name = "presence.watch";
  if (!run.wanted(name)) return;
  run.report.section(
      "Presence watches",
      "10,000 entities at 20 Hz, a tenth of them every 5 ms. 100 agents each watch 1% of\n  the "
      "field. From the scheduled time of an update to the watcher's callback.");
  try {
    const Samples latencies = watch_latencies(run.quick ? 100 : 2'000);
    const double p99 = p99_of(latencies);
    run.report.add(
        {.name = name,
         .value = summarise(latencies),
         .unit = "us",
         .goal = "p99 < 20 ms",
         .reached = p99 < 20'000,
         .parts = {{"p99", with_unit(p99, "us")}, {"events", std::to_string(latencies.size())}}});
  } catch (const std::exception& error) {
    run.report.failure(name, error.what());
  }
}

}  // namespace waggle::bench
