// crowd.*: thousands of real agents on one coordinator. They run in several processes, because each
// needs four file descriptors.

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <list>
#include <optional>
#include <stdexcept>

#include <fmt/format.h>

#include "bench/peer.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kCrowdProcesses = 4;
constexpr double kCrowdPatienceSeconds = 120;

class Crowd {
 public:
  explicit Crowd(std::size_t agents) : agents_(agents) {
    coordinator_.emplace(scratch_.path("store"));
  }

  double join() {
    const double begin = now_micros();
    for (std::size_t i = 0; i < kCrowdProcesses; ++i)
      processes_.emplace_back(std::vector<std::string>{own_program(), "--crowd",
                                                       coordinator_->endpoint(), std::to_string(i),
                                                       std::to_string(agents_ / kCrowdProcesses)});
    await("attached");
    return now_micros() - begin;
  }

  Samples rounds(std::size_t count) {
    Peer caller(context_, coordinator_->endpoint(), "~client-rounds");
    Samples micros;
    for (std::size_t i = 1; i <= count; ++i) {
      const double begin = now_micros();
      const SyncReport report = caller.sync("bench/round", RequestId(i));
      micros.push_back(now_micros() - begin);
      if (report.answered.size() != agents_)
        throw std::runtime_error(fmt::format("{} of {} answered", report.answered.size(), agents_));
    }
    return micros;
  }

  Samples broadcasts(std::size_t count) {
    Peer writer(context_, coordinator_->endpoint(), "~client-broadcasts");
    Samples micros;
    for (std::size_t i = 0; i < count; ++i) {
      const double begin = now_micros();
      (void)writer.write("bench/write", random_value(256));
      await("changed");
      micros.push_back(now_micros() - begin);
    }
    return micros;
  }

  double reconnect() {
    const std::string endpoint = coordinator_->endpoint();
    const double begin = now_micros();
    kill(coordinator_->pid(), SIGKILL);
    coordinator_.reset();
    coordinator_.emplace(scratch_.path("store"), std::nullopt, endpoint);
    await("attached");
    return now_micros() - begin;
  }

  [[nodiscard]] pid_t pid() const { return coordinator_->pid(); }

 private:
  void await(const std::string& word) {
    for (Child& process : processes_)
      while (process.read_line(kCrowdPatienceSeconds) != word) {
      }
  }

  const std::size_t agents_;
  const ZmqContext context_;
  ScratchDirectory scratch_;
  std::optional<Coordinator> coordinator_;
  std::list<Child> processes_;
};

void measure_crowd_of(Run& run, std::size_t agents) {
  const auto add = [&](const char* what, const Samples& micros) -> void {
    run.report.add(
        {.name = fmt::format("crowd.{}.{}", what, agents),
         .value = summarise(micros),
         .unit = "us",
         .parts = {{"per agent", with_unit(median(micros) / static_cast<double>(agents), "us")}}});
  };
  const std::size_t repetitions = run.quick ? 5 : 15;
  Crowd crowd(agents);
  add("join", {crowd.join()});
  add("round", crowd.rounds(repetitions));
  add("broadcast", crowd.broadcasts(repetitions));
  run.report.add({.name = fmt::format("crowd.memory.{}", agents),
                  .value = summarise({resident_bytes(crowd.pid())}),
                  .unit = "B"});
  add("reconnect", {crowd.reconnect()});
}

}  // namespace

int run_crowd(const std::string& endpoint, std::size_t number, std::size_t count) {
  const auto say = [](const char* word) {
    std::puts(word);
    std::fflush(stdout);
  };
  // The deliveries of all agents come on one thread.
  std::vector<bool> attached(count);
  std::size_t attached_count = 0;
  std::size_t changes = 0;
  const auto deliver = [&](std::size_t i, const Delivery& delivery) {
    if (holds_alternative<StateChanged>(delivery) && ++changes % count == 0) say("changed");
    const auto* link = get_if<LinkChanged>(&delivery);
    if (link == nullptr || attached[i] == (link->link == Link::kAttached)) return;
    attached[i] = !attached[i];
    attached_count = attached[i] ? attached_count + 1 : attached_count - 1;
    if (attached_count == count) say("attached");
  };
  const auto loop = std::make_shared<AgentLoop>();
  std::vector<std::unique_ptr<AgentRuntime>> agents;
  AgentRuntimeOptions options;
  options.coordinator = endpoint;
  options.swarm = SwarmId(kSwarmName);
  options.start_from_head = true;
  for (std::size_t i = 0; i < count; ++i) {
    options.agent = AgentId(fmt::format("agent-{}-{}", number, i));
    auto agent = AgentRuntime::open(options, loop, std::bind_front(deliver, i));
    if (!agent) throw std::runtime_error(agent.error().text);
    agents.push_back(*std::move(agent));
  }
  wait_for_end_of_input();
  std::_Exit(0);  // closing thousands of sockets one by one takes long
}

void measure_crowd(Run& run) {
  if (!run.wanted("crowd")) return;
  // See "Allow two file descriptors per agent" in docs/operate/security.md.
  const std::size_t most = agents_within_file_limit(2, 5'000);
  run.report.section(
      "many agents on one coordinator",
      fmt::format("All join at once, answer a round, receive a write, and reconnect after a kill.\n"
                  "  The open file limit allows {} of the 10,000 agents.",
                  most));
  for (const std::size_t agents : {std::size_t{1'000}, most}) {
    try {
      if (agents > 0) measure_crowd_of(run, agents);
    } catch (const std::exception& error) {
      run.report.failure(fmt::format("crowd.{}", agents), error.what());
    }
  }
}

}  // namespace waggle::bench
