// presence.memory, presence.update.* and presence.query: the same workload on Waggle and on Redis.

#include <algorithm>
#include <cmath>
#include <optional>
#include <random>
#include <stdexcept>

#include <fmt/format.h>

#include "bench/presence_agent.h"
#include "bench/redis.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

class GeoComparison {
 public:
  explicit GeoComparison(Run& run)
      : run_(run),
        coordinator_("", 0),
        agent_(coordinator_.endpoint(), "fleet", std::make_shared<AgentLoop>()) {
    if (OtherServer::installed(OtherServer::Kind::kRedisInMemory)) redis_.emplace();
    for (std::size_t i = 0; i < kEntities; ++i)
      fleet_.push_back({fmt::format("entity-{}", i), somewhere()});
  }

  void measure() {
    load();
    const std::size_t count = run_.quick ? 10'000 : kEntities;
    compare("presence.update.pipelined", [&] { return updates(count, 1, kDepth); });
    compare("presence.update.deep", [&] { return updates(count, 1, 10 * kDepth); });
    compare("presence.update.batched", [&] { return updates(count, 1'000, 1); });
    compare("presence.query", [&] { return queries(count / 20); });
  }

 private:
  static constexpr std::size_t kEntities = 100'000;
  static constexpr std::size_t kDepth = 100;
  static constexpr double kRadius = 100;

  // Built before the clock starts.
  struct Workload {
    std::size_t operations = 0;
    std::size_t depth = 0;
    std::vector<presence::CallPtr> calls{};
    std::vector<std::string> pipelines{};  // `depth` Redis commands each

    void add(presence::CallPtr call, const std::vector<std::string>& command) {
      if (calls.size() % depth == 0) pipelines.emplace_back();
      append_redis_command(pipelines.back(), command);
      calls.push_back(std::move(call));
    }
  };

  double between(double low, double high) {
    return std::uniform_real_distribution(low, high)(random_);
  }
  // In a square of about 11 km.
  presence::Position somewhere() {
    return presence::Position::lat_lon(between(48, 48.1), between(11, 11.15));
  }
  static std::string degrees(double value) { return fmt::format("{:.7f}", value); }

  // Entities in random order, each moving by up to about 10 m.
  Workload updates(std::size_t count, std::size_t batch, std::size_t depth) {
    std::shuffle(fleet_.begin(), fleet_.end(), random_);
    Workload work{count, depth};
    for (std::size_t first = 0; first < count; first += batch) {
      presence::SetCall call{"city"};
      std::vector<std::string> command{"GEOADD", "city"};
      for (presence::Move& move : std::span(fleet_).subspan(first, batch)) {
        presence::Vector& at = move.position.coordinates;
        at = {at[0] + between(-1e-4, 1e-4), at[1] + between(-1e-4, 1e-4), 0};
        call.updates.push_back({move});
        command.insert(command.end(), {degrees(at[1]), degrees(at[0]), move.entity});
      }
      work.add(presence::make_call(std::move(call)), command);
    }
    return work;
  }

  Workload queries(std::size_t count) {
    Workload work{count, kDepth};
    for (std::size_t i = 0; i < count; ++i) {
      const presence::Position at = somewhere();
      work.add(
          presence::make_call(presence::QueryCall{{.space = "city", .at = at, .radius = kRadius}}),
          {"GEOSEARCH", "city", "FROMLONLAT", degrees(at.coordinates[1]),
           degrees(at.coordinates[0]), "BYRADIUS", fmt::to_string(kRadius), "m", "ASC", "WITHCOORD",
           "WITHDIST"});
    }
    return work;
  }

  std::size_t run_on_redis(const Workload& work) {
    std::size_t found = 0;
    for (const std::string& pipeline : work.pipelines) found += redis_->run(pipeline, work.depth);
    return found;
  }

  void load() {
    agent_.run(queries(1).calls.front());
    const Workload work = updates(kEntities, 1'000, 1);
    const double before = resident_bytes(coordinator_.pid());
    agent_.run(work.calls, work.depth);
    const double bytes = (resident_bytes(coordinator_.pid()) - before) / kEntities;
    Row row{.name = "presence.memory",
            .value = summarise({bytes}),
            .unit = "B",
            .goal = "< 500 B",
            .reached = bytes < 500};
    if (redis_) {
      const double empty = resident_bytes(redis_->pid());
      run_on_redis(work);
      row.baseline = (resident_bytes(redis_->pid()) - empty) / kEntities;
    }
    if (run_.wanted(row.name)) run_.report.add(row);
  }

  void compare(const std::string& name, const std::function<Workload()>& make) {
    if (!run_.wanted(name)) return;
    Samples rates;
    Samples baselines;
    Samples ratios;
    for (int block = 0; block < (run_.quick ? 3 : 7); ++block) {
      const Workload work = make();
      const double scale = 1e6 * static_cast<double>(work.operations);
      const double start = now_micros();
      const auto found = static_cast<double>(agent_.run(work.calls, work.depth));
      const double middle = now_micros();
      rates.push_back(scale / (middle - start));
      if (!redis_) continue;
      // Redis measures on a sphere, so results near the edge differ.
      if (std::abs(static_cast<double>(run_on_redis(work)) - found) > found / 50)
        throw std::runtime_error("Waggle and Redis found different numbers of entities");
      baselines.push_back(scale / (now_micros() - middle));
      ratios.push_back(rates.back() / baselines.back());
    }
    Row row{name, summarise(rates), "/s"};
    if (redis_) {
      row.baseline = median(baselines);
      row.ratio = median(ratios);
      row.goal = ">= 2x Redis";
      row.reached = *row.ratio >= 2;
    } else {
      row.parts = {{"baseline", "none; install redis-server"}};
    }
    run_.report.add(row);
  }

  Run& run_;
  std::mt19937_64 random_{1};
  Coordinator coordinator_;
  PresenceAgent agent_;
  std::optional<Redis> redis_;
  std::vector<presence::Move> fleet_;
};

}  // namespace

void measure_presence(Run& run) {
  if (!run.wanted("presence.memory") && !run.wanted("presence.update") &&
      !run.wanted("presence.query"))
    return;
  run.report.section(
      "Presence",
      "100,000 entities in WGS84, one connection, no rate limit. The baseline is Redis.\n  "
      "Both get 100 commands at a time, 1,000 (deep), or one of 1,000 entities (batched).");
  try {
    GeoComparison(run).measure();
  } catch (const std::exception& error) {
    run.report.failure("presence", error.what());
  }
}

}  // namespace waggle::bench
