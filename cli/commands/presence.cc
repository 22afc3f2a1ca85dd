#include "cli/commands/presence.h"

#include <csignal>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <unistd.h>

#include "cli/args/operation_request.h"
#include "cli/process/line_buffer.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "io/random.h"
#include "ops/agent_executor.h"
#include "ops/presence/presence_json.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

std::string position_cell(const Arguments& entity) {
  if (entity.has("lat")) return entity.text("lat") + ',' + entity.text("lon");
  return fmt::format("{}", fmt::join(numbers_from(entity, "position"), ","));
}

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
    const Status submitted = (*agent)->submit(std::move(request), {}, [this](const Reply& reply) {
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
    const auto* delivered = std::get_if<PresenceDelivery>(&delivery);
    if (delivered == nullptr) return;
    for (const presence::WatchEvent& event : delivered->response->events) {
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

int print_entities(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || call.arguments.flag("geojson")) return print_reply(reply, reply.has_value());
  std::vector<std::vector<std::string>> rows = {
      {"ENTITY", "DISTANCE", "POSITION", "TYPE", "STATUS", "OWNER", "ATTRIBUTES"}};
  if (call.arguments.flag("extrapolate")) rows.front().emplace_back("PREDICTED");
  for (const Json& item : *reply->body.find("entities")->array()) {
    const Arguments entity(item);
    rows.push_back({printable(entity.text("entity")),
                    fmt::format("{:.2f}", *number_from(entity, "distance")),
                    position_cell(entity)});
    for (const char* name : {"type", "status", "owner", "attributes"})
      rows.back().push_back(printable(entity.text(name), 80));
    if (const Json* predicted = entity.find("predicted"))
      rows.back().push_back(position_cell(Arguments(*predicted)));
  }
  if (rows.size() == 1) {
    say(fmt::format("no entity in space '{}' matches", printable(call.arguments.text("space"))));
    return kExitDone;
  }
  if (reply->body.find("truncated") != nullptr)
    say("more entities match; use a smaller area or a filter");
  return print(table(rows)) ? kExitDone : kExitFailure;
}

int run_presence_watch(CommandLine line, const Config& config) {
  AgentRuntimeOptions options = agent_options(config);
  options.agent = AgentId("~watch-" + to_hex(random_seed()));
  options.role = Role::kObserver;
  options.partial.emplace();  // needs no keys
  line.arguments.set("agent", options.agent.value());
  auto request = request_from(line);
  if (!request) return request.error();
  WatchPrinter printer(line);
  // An agent retries indefinitely, but a wrong address should fail like any other command.
  if (const auto client = dial(config); !client) return fail(client.error(), line.json);
  return printer.run(options, *std::move(request), config.timeout_millis);
}

}  // namespace waggle::cli
