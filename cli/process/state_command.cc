#include "cli/process/state_command.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <istream>
#include <set>
#include <span>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/glob.h"
#include "base/limits.h"
#include "base/text.h"
#include "ops/input/reports.h"
#include "ops/json/record_json.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {
namespace {

constexpr int kHandlerPollMillis = 10;
constexpr std::size_t kReportTextBytes = 2 * limits::kOfferBytes;  // JSON escapes take room

// A child's output. It ends when the child exits, which is not reaped, or with a failure.
class HandlerOutput final : public std::streambuf {
 public:
  HandlerOutput(pid_t child, int output, std::int64_t millis, std::stop_token stop)
      : child_(child),
        readable_{output, POLLIN, 0},
        deadline_(std::chrono::steady_clock::now() + std::chrono::milliseconds(millis)),
        stop_(std::move(stop)) {}

  void start_value() { value_bytes_ = 0; }
  [[nodiscard]] const Status& status() const { return status_; }

 private:
  int_type underflow() override {
    if (value_bytes_ > kReportTextBytes)
      return end(failed(Code::kRejected,
                        fmt::format("it printed a value of over {} bytes", kReportTextBytes)));
    while (!stop_.stop_requested() && std::chrono::steady_clock::now() < deadline_) {
      siginfo_t ended{};
      waitid(P_PID, child_, &ended, WEXITED | WNOHANG | WNOWAIT);
      if (poll(&readable_, 1, ended.si_pid != 0 ? 0 : kHandlerPollMillis) > 0) {
        const ssize_t got = read(readable_.fd, block_.data(), block_.size());
        if (got == 0) readable_.fd = -1;
        if (got <= 0) continue;
        value_bytes_ += got;
        setg(block_.data(), block_.data(), block_.data() + got);
        return traits_type::to_int_type(block_.front());
      }
      if (ended.si_pid == 0) continue;
      if (ended.si_status == 0) return end({});
      return end(failed(
          Code::kRejected,
          fmt::format("it ended with {} {}", ended.si_code == CLD_EXITED ? "exit code" : "signal",
                      ended.si_status)));
    }
    return end(failed(Code::kTimeout, "it did not finish before the round timed out"));
  }

  int_type end(Status status) {
    status_ = std::move(status);
    return traits_type::eof();
  }

  pid_t child_;
  pollfd readable_;
  std::chrono::steady_clock::time_point deadline_;
  std::stop_token stop_;
  std::array<char, 16384> block_{};
  std::size_t value_bytes_ = 0;
  Status status_;
};

// Each JSON value is an offer or an array of offers. Those for other keys are dropped after
// each value, so that a handler may print any number of values.
Result<std::vector<OfferCommand>> read_offers(HandlerOutput& output, const AgentId& agent,
                                              const StateRequested& request) {
  constexpr std::string_view kHint = R"(; print UTF-8 lines such as {"key":"load","value":3})";
  const std::set<Key> keys(request.keys.begin(), request.keys.end());
  std::vector<Key> globs;
  for (const Key& key : keys)
    if (!is_plain_key(key.value())) globs.push_back(key);
  std::vector<OfferCommand> offers;
  std::size_t printed = 0;
  std::size_t bytes = 0;
  for (std::istream in(&output); !(in >> std::ws).eof(); output.start_value()) {
    Result<Json> value = read_json(in);
    if (!output.status()) break;
    if (!value)
      return failed(Code::kRejected, fmt::format("offer {} is not JSON: {}{}", printed + 1,
                                                 printable(value.error().text, 256), kHint));
    const std::span items =
        value->array() != nullptr ? std::span(*value->array()) : std::span(&*value, 1);
    for (Json& item : items) {
      OfferCommand offer = parse_report_item(std::move(item), ++printed, agent);
      if (offer.key.empty())
        offer.invalid += kHint;
      else if (!keys.contains(offer.key) && (globs.empty() || !matches_any(globs, offer.key)))
        continue;
      bytes += offer.key.value().size() + offer.invalid.size() +
               (offer.value ? offer.value->bytes.size() : 0);
      for (const auto& entry : offer.hints.clock) bytes += entry.first.size() + sizeof entry.second;
      offers.push_back(std::move(offer));
      if (offers.size() > limits::kOffersPerAgent || bytes > kReportTextBytes)
        return failed(Code::kRejected,
                      fmt::format("it printed more than {} offers or {} bytes for the round's keys",
                                  limits::kOffersPerAgent, kReportTextBytes));
    }
  }
  if (!output.status()) return std::unexpected(output.status().error());
  return offers;
}

Result<std::vector<OfferCommand>> run_handler(const std::string& command,
                                              const Environment& environment, const AgentId& agent,
                                              const StateRequested& request,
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
  Result<std::vector<OfferCommand>> offers = failed(Code::kUnavailable, std::strerror(errno));
  if (input >= 0) close(input);
  close(pipe[1]);
  if (child > 0) {
    HandlerOutput output(child, pipe[0], request.remaining_millis, stop);
    offers = read_offers(output, agent, request);
    if (!offers) kill(-child, SIGKILL);
    waitpid(child, nullptr, 0);
  }
  close(pipe[0]);
  return offers;
}

}  // namespace

StateHandler state_command_handler(const AgentId& agent, std::string command,
                                   Environment environment) {
  return [agent, script = std::move(command), variables = std::move(environment)](
             const StateRequested& request, const std::stop_token& stop) {
    return run_handler(script, variables, agent, request, stop);
  };
}

}  // namespace waggle::cli
