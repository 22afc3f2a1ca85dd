// Makes the calls of the parity table through SwarmAgent::call().
//
//   waggle_parity_agent COORDINATOR SWARM ID KEY COORDINATOR_KEY
//
// An input line has an operation, a space and its arguments. An output line has the reply.

#include <chrono>
#include <iomanip>
#include <iostream>
#include <string>
#include <vector>

#include <waggle/agent.h>

int main(int argc, char** argv) {
  constexpr std::chrono::seconds kPatience{40};
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  const auto agent = waggle::SwarmAgent::open({.coordinator = arguments.at(0),
                                               .swarm = arguments.at(1),
                                               .agent = arguments.at(2),
                                               .observer = arguments.at(2) == "observer",
                                               .key = arguments.at(3),
                                               .coordinator_key = arguments.at(4)});
  if (!agent || !(*agent)->wait_attached(kPatience)) return 1;
  std::cout << "{}\n" << std::flush;
  for (std::string operation, call; std::getline(std::cin >> operation, call);) {
    const auto reply = (*agent)->call(operation, call, kPatience);
    if (reply || !reply.error().reply_json.empty())
      std::cout << (reply ? *reply : reply.error().reply_json);
    else
      std::cout << R"({"ok":false,"code":")" << name_of(reply.error().code) << R"(","text":)"
                << std::quoted(reply.error().text) << '}';
    std::cout << '\n' << std::flush;
  }
  return 0;
}
