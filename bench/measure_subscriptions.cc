// Compares subscribing to 100 keys of a large swarm with joining a swarm of only those keys.

#include <cstdio>
#include <sstream>
#include <stdexcept>

#include <fmt/format.h>
#include <unistd.h>
#include <waggle/agent.h>

#include "bench/peer.h"
#include "bench/process.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kSubscribedKeys = 100;
constexpr std::size_t kSubscribedValueBytes = 100;
constexpr double kJoinGoal = 2;

struct JoinCosts {
  Samples micros;
  Samples bytes;

  // Each agent gets a new process, so that its memory can be measured.
  void measure(const Coordinator& coordinator, const std::string& pattern) {
    Child agent({own_program(), "--join", coordinator.endpoint(), pattern});
    std::istringstream(agent.read_line(60)) >> micros.emplace_back() >> bytes.emplace_back();
  }
};

Row join_row(const std::string& name, const Samples& partial, const Samples& full,
             const std::string& unit) {
  const double ratio = median(partial) / median(full);
  return {.name = name,
          .value = summarise(partial),
          .unit = unit,
          .baseline = median(full),
          .ratio = ratio,
          .goal = fmt::format("at most {}", kJoinGoal),
          .reached = ratio <= kJoinGoal};
}

}  // namespace

int join_once(const std::string& endpoint, const std::string& pattern) {
  AgentConfig config{
      .coordinator = endpoint, .swarm = kSwarmName, .agent = fmt::format("joiner-{}", getpid())};
  if (!pattern.empty()) config.subscriptions = {{.patterns = {pattern}}};
  const double begin = now_micros();
  const auto agent = SwarmAgent::open(config);
  if (!agent) return 1;
  const auto keys = (*agent)->list("plan/*");
  const double elapsed = now_micros() - begin;
  if (!keys || keys->items.size() != kSubscribedKeys) return 1;
  const double bytes = resident_bytes(getpid());
  if (!(*agent)->leave()) return 1;
  fmt::print("{} {}\n", elapsed, bytes);
  return std::fflush(stdout);
}

void measure_subscriptions(Run& run) {
  if (!run.wanted("subscribe")) return;
  run.report.section(
      "partial replica: 100 of N keys",
      "subscribe.time.N: from opening an agent until it has read its keys. subscribe.memory.N: its "
      "resident memory.\n  The baseline is a full replica of a swarm that has only those keys.");
  const std::size_t keys = run.quick ? 10'000 : 1'000'000;
  try {
    const ScratchDirectory scratch;
    const Coordinator small(scratch.path("small"));
    const Coordinator large(scratch.path("large"));
    const ZmqContext context;
    fill(context, small.endpoint(), "plan/", kSubscribedKeys, kSubscribedValueBytes);
    fill(context, large.endpoint(), "plan/", kSubscribedKeys, kSubscribedValueBytes);
    fill(context, large.endpoint(), "other/", keys - kSubscribedKeys, kSubscribedValueBytes);
    JoinCosts full;
    JoinCosts partial;
    for (int i = 0; i < (run.quick ? 5 : 31); ++i) {
      full.measure(small, "");
      partial.measure(large, "plan/*");
    }
    run.report.add(
        join_row(fmt::format("subscribe.time.{}", keys), partial.micros, full.micros, "us"));
    run.report.add(
        join_row(fmt::format("subscribe.memory.{}", keys), partial.bytes, full.bytes, "B"));
  } catch (const std::exception& error) {
    run.report.failure("subscribe", error.what());
  }
}

}  // namespace waggle::bench
