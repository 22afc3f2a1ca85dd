// counters.*: rounds in which every agent reports a running total for each of many keys.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>

#include "bench/peer.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "protocol/calls/rounds.h"

namespace waggle::bench {
namespace {

// What the coordinator has used so far.
struct Usage {
  double cpu_micros = 0;
  double written = 0;
  double received = 0;
};

class CountingSwarm {
 public:
  CountingSwarm(std::size_t agents, std::size_t keys)
      : keys_(keys),
        totals_(agents),
        coordinator_(scratch_.path("store")),
        caller_(context_, coordinator_.endpoint(), "~client-counters"),
        loop_(std::make_shared<AgentLoop>()) {
    AgentRuntimeOptions options;
    options.coordinator = coordinator_.endpoint();
    options.swarm = SwarmId(kSwarmName);
    for (std::size_t i = 0; i < agents; ++i) {
      options.agent = AgentId(fmt::format("agent-{}", i));
      options.on_state_request = [this, i](const auto&, const auto&) { return offers(totals_[i]); };
      auto agent = AgentRuntime::open(options, loop_, [this](const Delivery& delivery) {
        if (const auto* settled = get_if<OfferSettled>(&delivery); settled && settled->took)
          ++taken_;
      });
      if (!agent) throw std::runtime_error(agent.error().text);
      agents_.push_back(*std::move(agent));
    }
    round(agents);
  }

  // Raises the totals of the first `changed` agents, and returns when the report has arrived.
  void ask(std::size_t changed) {
    for (std::size_t i = 0; i < changed; ++i) ++totals_[i];
    taken_ = 0;
    const SyncReport report =
        caller_.sync("m/*", request_ = request_.next(), static_cast<std::uint32_t>(agents_.size()));
    if (report.outcome != (changed > 0 ? RoundOutcome::kResolved : RoundOutcome::kUnchanged))
      throw std::runtime_error(fmt::format("a round ended as {}", to_text(report.outcome)));
  }

  // Also waits until every agent has its results, and checks the last key.
  void round(std::size_t changed) {
    ask(changed);
    for (const double deadline = now_micros() + 60e6; taken_ < keys_ * agents_.size();) {
      if (now_micros() > deadline) throw std::runtime_error("not every offer was taken");
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    Counter sum;
    for (const std::atomic<std::int64_t>& total : totals_) sum.total += total.load();
    const RecordPtr record =
        caller_.query(GetQuery{{Key(fmt::format("m/{}", keys_ - 1))}, {}}).changes.at(0).record;
    if (!record || record->value != Value(sum)) throw std::runtime_error("a sum is wrong");
  }

  // The coordinator refreshes its transport counters once a second.
  Usage usage() {
    std::this_thread::sleep_for(std::chrono::milliseconds(1'500));
    const std::vector<NamedCount> counters = caller_.query(StatusQuery{}).counters;
    const auto received = std::ranges::find(counters, "transport_bytes_in", &NamedCount::name);
    if (received == counters.end()) throw std::runtime_error("the coordinator counts no bytes");
    return {cpu_seconds(coordinator_.pid()) * 1e6, written_bytes(coordinator_.pid()),
            static_cast<double>(received->count)};
  }

  [[nodiscard]] const std::string& endpoint() const { return coordinator_.endpoint(); }

 private:
  [[nodiscard]] std::vector<OfferCommand> offers(std::int64_t total) const {
    std::vector<OfferCommand> all;
    all.reserve(keys_);
    for (std::size_t key = 0; key < keys_; ++key)
      all.push_back({{},
                     Key(fmt::format("m/{}", key)),
                     Register{ContentType::kJson, std::to_string(total)},
                     {.crdt = ValueType::kCounter}});
    return all;
  }

  const std::size_t keys_;
  std::vector<std::atomic<std::int64_t>> totals_;
  std::atomic<std::size_t> taken_ = 0;
  const ZmqContext context_;
  ScratchDirectory scratch_;
  Coordinator coordinator_;
  Peer caller_;
  RequestId request_;
  std::shared_ptr<AgentLoop> loop_;
  std::vector<std::unique_ptr<AgentRuntime>> agents_;
};

Usage usage_per_round(CountingSwarm& swarm, std::size_t changed, int rounds) {
  const Usage before = swarm.usage();
  for (int i = 0; i < rounds; ++i) swarm.round(changed);
  const Usage after = swarm.usage();
  return {(after.cpu_micros - before.cpu_micros) / rounds,
          (after.written - before.written) / rounds, (after.received - before.received) / rounds};
}

void measure_changed_totals(Run& run) {
  constexpr std::size_t kAgents = 100;
  constexpr std::size_t kKeys = 1'000;
  constexpr double kOffers = kAgents * kKeys;
  const int rounds = run.quick ? 4 : 20;
  CountingSwarm swarm(kAgents, kKeys);
  const Usage all = usage_per_round(swarm, kAgents, rounds);
  run.report.add({.name = "counters.all",
                  .value = summarise({all.cpu_micros / kOffers}),
                  .unit = "us",
                  .goal = "2 us and 40 B an offer",
                  .reached = all.cpu_micros <= 2 * kOffers && all.written <= 40 * kOffers,
                  .parts = {{"written", with_unit(all.written / kOffers, "B")},
                            {"received", with_unit(all.received / kOffers, "B")}}});
  for (const std::size_t changed : {std::size_t{1}, std::size_t{0}}) {
    const Usage some = usage_per_round(swarm, changed, rounds);
    const auto share = [](double part, double whole, const std::string& unit) {
      return fmt::format("{} ({:.3f})", with_unit(part, unit), part / whole);
    };
    const bool one = changed == 1;
    run.report.add(
        {.name = one ? "counters.one" : "counters.none",
         .value = summarise({some.cpu_micros}),
         .unit = "us",
         .baseline = all.cpu_micros,
         .ratio = some.cpu_micros / all.cpu_micros,
         .goal = one ? "0.15 of the CPU, 0.1 written, 0.05 received"
                     : "0.03 of the CPU, nothing written",
         .reached = one ? some.cpu_micros <= 0.15 * all.cpu_micros &&
                              10 * some.written <= all.written && 20 * some.received <= all.received
                        : some.cpu_micros <= 0.03 * all.cpu_micros && some.written < kKeys * 10,
         .parts = {{"written", share(some.written, all.written, "B")},
                   {"received", share(some.received, all.received, "B")}}});
  }
}

// The p99 latency of one write a millisecond, while `running` is true.
double write_p99(Peer& writer, const std::function<bool()>& running) {
  Samples micros;
  do {
    const double begin = now_micros();
    (void)writer.write("other", random_value(256));
    micros.push_back(now_micros() - begin);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  } while (running());
  return p99_of(std::move(micros));
}

void measure_large_answer(Run& run, std::size_t keys) {
  const int rounds = run.quick ? 1 : 3;
  CountingSwarm swarm(1, keys);
  const ZmqContext context;
  Peer writer(context, swarm.endpoint(), "~client-other");
  const double calm_until = now_micros() + 2e6;
  const double usual = write_p99(writer, [&] { return now_micros() < calm_until; });
  const Usage alone = usage_per_round(swarm, 1, rounds);
  std::future<void> done = std::async(std::launch::async, [&] {
    for (int i = 0; i < rounds; ++i) swarm.round(1);
  });
  const double during = write_p99(
      writer, [&] { return done.wait_for(std::chrono::seconds(0)) != std::future_status::ready; });
  done.get();
  run.report.add(
      {.name = fmt::format("counters.large.{}", keys),
       .value = summarise({during}),
       .unit = "us",
       .baseline = usual,
       .ratio = during / usual,
       .goal = "p99 under 3x",
       .reached = during < 3 * usual,
       .parts = {{"CPU an offer", with_unit(alone.cpu_micros / static_cast<double>(keys), "us")}}});
}

}  // namespace

void measure_counter_rounds(Run& run) {
  if (!run.wanted("counters")) return;
  run.report.section(
      "rounds over counters",
      "counters.all, .one, .none: 100 agents report 1,000 totals each, of which all, one agent's\n"
      "  or none changed. The coordinator's CPU time, per offer for .all and otherwise per round.\n"
      "  counters.large.N: another client's write latency (p99) while one agent reports N totals.");
  try {
    if (run.wanted("counters.all")) measure_changed_totals(run);
    for (const std::size_t keys : {std::size_t{10'000}, std::size_t{100'000}})
      if (run.wanted(fmt::format("counters.large.{}", keys))) measure_large_answer(run, keys);
  } catch (const std::exception& error) {
    run.report.failure("counters", error.what());
  }
}

}  // namespace waggle::bench
