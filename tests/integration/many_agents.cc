// Many agents in one process, driven by words on standard input, for
// tests/integration/storm_test.py:
//
//   waggle_many_agents COORDINATOR COUNT
//   write    each of them adds one to the counter `n`
//   look     says how they are, as one line of JSON
//
// It ends with its input.

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "agent/agent.h"
#include "protocol/calls/writes.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle {
namespace {

class Crowd {
 public:
  Crowd(const std::string& coordinator, std::size_t count) {
    AgentRuntimeOptions options;
    options.coordinator = coordinator;
    options.swarm = SwarmId("default");
    options.start_from_head = true;
    for (std::size_t i = 0; i < count; ++i) {
      options.agent = AgentId(fmt::format("agent-{}", i));
      auto agent = AgentRuntime::open(options, loop_, [](const Delivery&) {});
      if (!agent) {
        fmt::print(stderr, "agent {}: {}\n", i, agent.error().text);
        std::exit(1);
      }
      agents_.push_back(std::move(*agent));
    }
  }

  void write() {
    for (const auto& agent : agents_) {
      WriteCommand write;
      write.request = agent->next_request();
      write.entries.push_back({Key("n"), {}, IncrOp{1}, {}});
      if (!agent->post(std::move(write))) std::exit(1);
    }
  }

  // `states`: how many different ones they hold. The revision is the lowest.
  void look() {
    std::size_t attached = 0;
    std::uint64_t unsettled = 0;
    std::uint64_t revision = UINT64_MAX;
    std::set<std::string> states;
    std::map<std::string, std::uint64_t> counters;
    for (const auto& agent : agents_)
      agent->inspect([&](const Agent& core) {
        attached += core.caught_up();
        unsettled += core.outbox().unanswered();
        revision = std::min(revision, core.replica().cursor().revision.value());
        states.insert(to_hex(core.replica().digest()));
        for (const auto& [name, value] : core.counters()) counters[name] += value;
      });
    std::string counted;
    for (const auto& [name, value] : counters)
      counted += fmt::format(R"({}"{}":{})", counted.empty() ? "" : ",", name, value);
    fmt::print(
        R"({{"attached":{},"unsettled":{},"revision":{},"states":{},"digest":"{}","counters":{{{}}}}})"
        "\n",
        attached, unsettled, revision, states.size(), *states.begin(), counted);
    std::fflush(stdout);
  }

 private:
  std::shared_ptr<AgentLoop> loop_ = std::make_shared<AgentLoop>();
  std::vector<std::unique_ptr<AgentRuntime>> agents_;
};

}  // namespace
}  // namespace waggle

int main(int count, char** arguments) {
  if (count != 3) return 2;
  waggle::Crowd crowd(arguments[1], std::strtoul(arguments[2], nullptr, 10));
  for (std::string word; std::getline(std::cin, word);) {
    if (word == "write") crowd.write();
    if (word == "look") crowd.look();
  }
  return 0;
}
