#include "cli/process/state_command.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <set>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/glob.h"
#include "base/limits.h"
#include "ops/record_json.h"
#include "ops/reports.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {
namespace {

constexpr int kHandlerPollMillis = 10;

// Drops the offers for other keys as they arrive, so that a handler may print any number of them.
class PrintedOffers {
 public:
  PrintedOffers(AgentId agent, const StateRequested& request)
      : agent_(std::move(agent)), keys_(request.keys.begin(), request.keys.end()) {
    for (const Key& key : keys_)
      if (!is_plain_key(key.value())) globs_.push_back(key);
  }

  Status add(std::string_view output, bool is_last) {
    for (Json& item : splitter_.split(output, is_last)) {
      OfferCommand offer = parse_report_item(std::move(item), ++printed_, agent_);
      if (offer.key.empty())
        offer.invalid += R"(; print lines such as {"key":"load","value":3})";
      else if (!keys_.contains(offer.key) && (globs_.empty() || !matches_any(globs_, offer.key)))
        continue;
      bytes_ += offer.key.value().size() + offer.invalid.size() +
                (offer.value ? offer.value->bytes.size() : 0);
      for (const auto& entry : offer.hints.clock)
        bytes_ += entry.first.size() + sizeof entry.second;
      offers_.push_back(std::move(offer));
      if (offers_.size() > limits::kOffersPerAgent || bytes_ > kReportTextBytes)
        return failed(Code::kRejected,
                      fmt::format("it printed more than {} offers or {} bytes for the round's keys",
                                  limits::kOffersPerAgent, kReportTextBytes));
    }
    return {};
  }
  std::vector<OfferCommand> take() { return std::move(offers_); }

 private:
  AgentId agent_;
  std::set<Key> keys_;
  std::vector<Key> globs_;
  ReportSplitter splitter_;
  std::vector<OfferCommand> offers_;
  std::size_t printed_ = 0;
  std::size_t bytes_ = 0;
};

// Reads the child's output until it exits. The child is not reaped.
Status read_until_exit(pid_t child, int output, PrintedOffers& offers, std::int64_t millis,
                       const std::stop_token& stop) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(millis);
  std::array<char, 16384> block{};
  pollfd readable{output, POLLIN, 0};
  while (!stop.stop_requested() && std::chrono::steady_clock::now() < deadline) {
    siginfo_t ended{};
    waitid(P_PID, child, &ended, WEXITED | WNOHANG | WNOWAIT);
    if (poll(&readable, 1, ended.si_pid != 0 ? 0 : kHandlerPollMillis) > 0) {
      const ssize_t got = read(output, block.data(), block.size());
      if (got == 0) readable.fd = -1;
      if (got <= 0) continue;
      if (Status fits = offers.add(std::string_view(block.data(), got), false); !fits) return fits;
    } else if (ended.si_pid != 0) {
      if (ended.si_status == 0) return offers.add({}, true);
      return failed(
          Code::kRejected,
          fmt::format("it ended with {} {}", ended.si_code == CLD_EXITED ? "exit code" : "signal",
                      ended.si_status));
    }
  }
  return failed(Code::kTimeout, "it did not finish before the round timed out");
}

Status run_handler(const std::string& command, const Environment& environment,
                   const StateRequested& request, PrintedOffers& offers,
                   const std::stop_token& stop) {
  const Json line = Json::object({{"event", "state_request"},
                                  {"round", to_hex(request.round.value())},
                                  {"keys", names_json(request.keys)},
                                  {"remaining_ms", request.remaining_millis}});
  std::array<int, 2> pipe{};
  if (pipe2(pipe.data(), O_CLOEXEC) != 0) return failed(Code::kUnavailable, std::strerror(errno));
  const int input = memory_file(line.dump() + '\n');
  const pid_t child =
      input < 0 ? -1 : start_child({"/bin/sh", "-c", command}, environment, {input, pipe[1], true});
  Status output = failed(Code::kUnavailable, std::strerror(errno));
  if (input >= 0) close(input);
  close(pipe[1]);
  if (child > 0) {
    output = read_until_exit(child, pipe[0], offers, request.remaining_millis, stop);
    if (!output) kill(-child, SIGKILL);
    waitpid(child, nullptr, 0);
  }
  close(pipe[0]);
  return output;
}

}  // namespace

StateHandler state_command_handler(const AgentId& agent, std::string command,
                                   Environment environment) {
  return [agent, script = std::move(command), variables = std::move(environment)](
             const StateRequested& request,
             const std::stop_token& stop) -> Result<std::vector<OfferCommand>> {
    PrintedOffers offers(agent, request);
    const Status ran = run_handler(script, variables, request, offers, stop);
    if (!ran) return std::unexpected(ran.error());
    return offers.take();
  };
}

}  // namespace waggle::cli
