
#include <csignal>
#include <optional>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include "cli/args/operation_request.h"
#include "cli/commands/operation_command.h"
#include "cli/process/line_buffer.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "ops/executor/agent_executor.h"
#include "ops/presence/presence_json.h"
#include "ops/realtime/realtime_json.h"
#include "protocol/calls/presence.h"
#include "runtime/io/random.h"

namespace waggle::cli {
namespace {

// Prints the events of one watch without ever blocking on standard output.
class WatchPrinter {
 public:
  explicit WatchPrinter(const CommandLine& line)
      : json_(line.json), count_(line.arguments.natural("count")) {}

  int run(const AgentRuntimeOptions& options, Request request, std::int64_t timeout_millis) {
    const auto agent = AgentExecutor::open(
        options, timeout_millis,
        {.on_notice = say,
         .on_delivery = [this](const Delivery& delivery) { on_delivery(delivery); },
         .is_backlogged = [this] { return lines_.size() > kBacklogBytes; }});
    if (!agent) return fail(agent.error(), json_);
    const auto submitted = (*agent)->submit(std::move(request), {}, [this](const Reply& reply) {
      if (!reply.ok()) stop({reply.code, reply.message});
    });
    if (!submitted) stop(submitted.error());
    exit_code_ = follow(**agent);
    (*agent)->close();
    return *exit_code_;
  }

 private:
  static constexpr std::size_t kBacklogBytes = std::size_t{1} << 20;

  int follow(AgentExecutor& agent) {
    while (!exit_code_ || !lines_.empty()) {
      pollfd fds[] = {{signals_.fd(), POLLIN, 0},
                      {agent.fd(), POLLIN, 0},
                      {STDOUT_FILENO, static_cast<short>(lines_.empty() ? 0 : POLLOUT), 0}};
      if (poll(fds, std::size(fds), -1) < 0) continue;
      if (const int number = signals_.take(); number != 0) return 128 + number;
      if (fds[2].revents != 0 && (lines_.empty() || !lines_.write_some())) return 128 + SIGPIPE;
      agent.poll();
      if (agent.failure()) stop(*agent.failure());
    }
    return *exit_code_;
  }

  void on_delivery(const Delivery& delivery) {
    if (const auto* events = get_if<PresenceDelivery>(&delivery)) add(*events->response);
    if (const auto* frame = get_if<RealtimeDelivery>(&delivery)) add(*frame->response);
  }

  void add(const realtime::Response& response) {
    const auto* change = std::get_if<realtime::Change>(&response.what);
    if (change == nullptr || exit_code_) return;
    if (change->ended) return stop({static_cast<Code>(change->ended->code), change->ended->text});
    lines_.add(realtime_event_json(response));
    if (++printed_ == count_) exit_code_ = kExitDone;
  }

  void add(const presence::Response& response) {
    for (const presence::WatchEvent& event : response.events) {
      if (exit_code_) return;
      lines_.add(presence_event_json(event));
      if (event.kind == presence::EventKind::kEnded && event.text != presence::kWatchExpired) {
        stop({Code::kRejected, event.text});
      } else if (event.kind == presence::EventKind::kEnded ||
                 (event.sighting.details && ++printed_ == count_)) {
        exit_code_ = kExitDone;
      }
    }
  }

  void stop(const Error& error) {
    if (!exit_code_) exit_code_ = fail(error, json_);
  }

  const bool json_;
  const std::uint64_t count_;  // 0: unlimited
  std::uint64_t printed_ = 0;
  Signals signals_;
  LineBuffer lines_;
  std::optional<int> exit_code_;
};

}  // namespace

int run_watch_command(const CommandLine& line, const Config& config) {
  AgentRuntimeOptions options = agent_options(config);
  options.agent = AgentId("~watch-" + to_hex(random_seed()));
  options.role = Role::kObserver;
  options.partial.emplace();  // needs no keys
  CommandLine as_observer = line;
  as_observer.arguments.set("agent", options.agent.value());
  auto request = request_from(as_observer);
  if (!request) return request.error();
  WatchPrinter printer(line);
  // An agent retries indefinitely, but a wrong address should fail like any other command.
  if (const auto client = dial(config); !client) return fail(client.error(), line.json);
  return printer.run(options, *std::move(request), config.timeout_millis);
}

}  // namespace waggle::cli
