#include "cli/process/state_command.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <sstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/limits.h"
#include "ops/record_json.h"
#include "ops/reports.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kHandlerOutputBytes = 2 * limits::kOfferBytes;  // JSON escapes take room
constexpr int kHandlerPollMillis = 10;

// Reads the child's output until it exits. The child is not reaped.
Result<std::string> read_until_exit(pid_t child, int output, std::int64_t millis,
                                    const std::stop_token& stop) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(millis);
  std::string text;
  std::array<char, 16384> block{};
  pollfd readable{output, POLLIN, 0};
  while (!stop.stop_requested() && std::chrono::steady_clock::now() < deadline) {
    siginfo_t ended{};
    waitid(P_PID, child, &ended, WEXITED | WNOHANG | WNOWAIT);
    if (poll(&readable, 1, ended.si_pid != 0 ? 0 : kHandlerPollMillis) > 0) {
      const ssize_t got = read(output, block.data(), block.size());
      if (got == 0) readable.fd = -1;
      if (got > 0) text.append(block.data(), got);
      if (text.size() > kHandlerOutputBytes)
        return failed(Code::kRejected,
                      fmt::format("it printed more than {} bytes", kHandlerOutputBytes));
    } else if (ended.si_pid != 0) {
      if (ended.si_status == 0) return text;
      return failed(
          Code::kRejected,
          fmt::format("it ended with {} {}", ended.si_code == CLD_EXITED ? "exit code" : "signal",
                      ended.si_status));
    }
  }
  return failed(Code::kTimeout, "it did not finish before the round timed out");
}

Result<std::string> run_handler(const std::string& command, const Environment& environment,
                                const StateRequested& request, const std::stop_token& stop) {
  const Json line = Json::object({{"event", "state_request"},
                                  {"round", to_hex(request.round.value())},
                                  {"keys", names_json(request.keys)},
                                  {"remaining_ms", request.remaining_millis}});
  std::array<int, 2> pipe{};
  if (pipe2(pipe.data(), O_CLOEXEC) != 0) return failed(Code::kUnavailable, std::strerror(errno));
  const int input = memory_file(line.dump() + '\n');
  const pid_t child =
      input < 0 ? -1 : start_child({"/bin/sh", "-c", command}, environment, {input, pipe[1], true});
  Result<std::string> output = failed(Code::kUnavailable, std::strerror(errno));
  if (input >= 0) close(input);
  close(pipe[1]);
  if (child > 0) {
    output = read_until_exit(child, pipe[0], request.remaining_millis, stop);
    if (!output) kill(-child, SIGKILL);
    waitpid(child, nullptr, 0);
  }
  close(pipe[0]);
  return output;
}

// Accepts JSON lines, or one document in any layout that is an offer or an array of offers.
Result<std::vector<OfferCommand>> parse_offers(const std::string& output, const AgentId& agent) {
  std::vector<Result<Json>> items;
  if (const Result<Json> whole = parse_json(output); whole && whole->array() != nullptr) {
    items.assign(whole->array()->begin(), whole->array()->end());
  } else if (whole) {
    items.push_back(whole);
  } else {
    std::istringstream lines(output);
    for (std::string line; std::getline(lines, line) && items.size() <= limits::kOffersPerAgent;)
      if (line.find_first_not_of(" \t\r") != std::string::npos) items.push_back(parse_json(line));
  }
  if (items.size() > limits::kOffersPerAgent)
    return failed(Code::kRejected, fmt::format("it printed more than the limit of {} offers",
                                               limits::kOffersPerAgent));
  Result<std::vector<OfferCommand>> offers = parse_report(std::move(items), agent);
  if (!offers) offers.error().text += R"(; print lines such as {"key":"load","value":3})";
  return offers;
}

}  // namespace

StateHandler state_command_handler(const AgentId& agent, std::string command,
                                   Environment environment) {
  return [agent, script = std::move(command), variables = std::move(environment)](
             const StateRequested& request,
             const std::stop_token& stop) -> Result<std::vector<OfferCommand>> {
    const Result<std::string> output = run_handler(script, variables, request, stop);
    if (!output) return std::unexpected(output.error());
    return parse_offers(*output, agent);
  };
}

}  // namespace waggle::cli
