// `waggle serve`: a coordinator until TERM or INT. The first signal drains and exits 0, the second
// exits at once. HUP reloads the access files at once, and reopens the access log.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "cli/commands/access_files.h"
#include "cli/commands/commands.h"
#include "cli/commands/serve_cluster.h"
#include "cli/commands/serve_http.h"
#include "cli/commands/serve_settings.h"
#include "cli/process/access_log.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "cli/snapshots/snapshot_schedule.h"
#include "gateway/http/auth/valid_tokens.h"
#include "memory/snapshot/erasures.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle::cli {
namespace {

bool has_terminal() {
  const int terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (terminal >= 0) close(terminal);
  return terminal >= 0;
}

// Runs beside the coordinator's loop: stops it on a signal, and reloads its access files.
class StopOnSignal {
 public:
  // `log` may be null.
  StopOnSignal(Signals& signals, AccessFiles& files, AccessFiles::Holders holders, AccessLog* log)
      : files_(files),
        holders_(holders),
        log_(log),
        over_(eventfd(0, EFD_CLOEXEC)),
        thread_([this, &signals] { watch(signals); }) {}
  ~StopOnSignal() {
    const std::uint64_t one = 1;
    (void)!write(over_, &one, sizeof one);
    thread_.join();
    close(over_);
  }
  [[nodiscard]] int signal() const { return signal_; }

 private:
  void reload_changed() {
    const std::vector<std::string> news = files_.reload(holders_, AccessFiles::Which::kChanged);
    if (!news.empty()) say(fmt::format("files changed: {}", fmt::join(news, ", ")));
  }

  void reload_all() {
    const Status logs = log_ == nullptr ? Status() : log_->reopen();
    if (!logs) log_warning(logs.error().text);
    std::vector<std::string> news = files_.reload(holders_, AccessFiles::Which::kAll);
    if (log_ != nullptr && logs) news.emplace_back("access log reopened");
    if (files_.empty() && log_ == nullptr)
      news.emplace_back("nothing to reload; other settings need a restart");
    if (!news.empty()) say(fmt::format("HUP received: {}", fmt::join(news, ", ")));
  }

  void watch(Signals& signals) {
    const bool stays = !files_.empty() || log_ != nullptr || Signals::ignores(SIGHUP);
    const int timeout = files_.empty() ? -1 : static_cast<int>(WatchedFiles::kPollInterval.count);
    pollfd fds[] = {{signals.fd(), POLLIN, 0}, {over_, POLLIN, 0}};
    while (true) {
      const int ready = poll(fds, 2, timeout);
      if (ready == 0 && signal_ == 0) reload_changed();
      if (ready <= 0) continue;
      const int signal = signals.take();
      // Without nohup or files to reload, a coordinator ends when its terminal is closed.
      if (signal == SIGHUP && (stays || !had_terminal_ || has_terminal())) {
        reload_all();
      } else if (signal != 0 && (signal_ == 0 || !signals.duplicate())) {
        if (signal_ != 0) _exit(128 + signal);
        signal_ = signal;
        say(fmt::format(
            "{} received: finishing pending requests; send it again to exit immediately",
            signal_name(signal)));
        holders_.server.stop();
        notify_supervisor("STOPPING=1");
      }
      if (fds[1].revents != 0) return;
    }
  }

  AccessFiles& files_;
  const AccessFiles::Holders holders_;
  AccessLog* log_;
  const bool had_terminal_ = has_terminal();
  int over_;
  std::atomic<int> signal_ = 0;
  std::thread thread_;
};

std::string ready_line(const CoordinatorRuntime& runtime, const std::string& data,
                       std::int64_t elapsed_millis) {
  std::string text = fmt::format("waggle {} ready on {} after {}, data {}, epoch {}, level {}",
                                 WAGGLE_VERSION, runtime.endpoint(), duration_text(elapsed_millis),
                                 data.empty() ? "in memory" : data, to_hex(runtime.epoch().value()),
                                 to_text(runtime.level()));
  if (const std::string key = runtime.fingerprint(); !key.empty())
    text += fmt::format(", key {} ({} authorized)", key, counted(runtime.authorized(), "key"));
  const auto swarms = runtime.recovered();
  text += swarms.empty() ? std::string(", no swarm yet")
                         : fmt::format(", {}: ", counted(swarms.size(), "swarm"));
  for (const auto& swarm : swarms)
    text += fmt::format("{}{} at revision {} ({})", &swarm == swarms.data() ? "" : ", ",
                        swarm.swarm.value(), swarm.head.value(), counted(swarm.keys, "key"));
  return text;
}

Json ready_json(const CoordinatorRuntime& runtime, const std::string& data,
                std::int64_t elapsed_millis) {
  Json out;
  out.set("event", "ready").set("contract", kContract).set("version", WAGGLE_VERSION);
  out.set("endpoint", runtime.endpoint()).set("data", data.empty() ? Json() : Json(data));
  out.set("epoch", to_hex(runtime.epoch().value())).set("level", to_text(runtime.level()));
  out.set("pid", static_cast<std::int64_t>(getpid())).set("elapsed_ms", elapsed_millis);
  if (const std::string key = runtime.fingerprint(); !key.empty())
    out.set("key", key).set("authorized", static_cast<std::uint64_t>(runtime.authorized()));
  Json swarms{Json::Array{}};
  for (const auto& swarm : runtime.recovered()) {
    Json one;
    one.set("swarm", swarm.swarm.value()).set("revision", swarm.head.value());
    swarms.push(one.set("keys", swarm.keys));
  }
  return out.set("swarms", std::move(swarms));
}

Result<OpenedServer> open_single(const CoordinatorRuntimeOptions& options,
                                 std::chrono::steady_clock::time_point started) {
  auto runtime = CoordinatorRuntime::open(options);
  if (!runtime) return std::unexpected(runtime.error());
  if (const std::string notice = (*runtime)->notice(); !notice.empty()) log_warning(notice);
  if ((*runtime)->level() != Level::kDurable)
    say(options.data.empty()
            ? "all state is in memory and will be lost when this process exits"
            : "durability is \"written\": a power failure may lose about the last second");
  const auto elapsed = (std::chrono::steady_clock::now() - started) / std::chrono::milliseconds(1);
  const CoordinatorRuntime& ready = **runtime;
  // Scheduled snapshots stay in one series across reboots.
  return OpenedServer{std::move(*runtime), ready_json(ready, options.data, elapsed),
                      ready_line(ready, options.data, elapsed),
                      to_hex(ready.first_epoch().value())};
}

// Adds what a cluster node without shards would not report. `snapshots` may be null.
Backend complete_backend(Server& server, const SnapshotSchedule* snapshots,
                         const AccessFiles& files) {
  Backend backend = server.backend();
  backend.observe = [snapshots, &files, observe = backend.observe] {
    Observation seen = snapshots != nullptr ? snapshots->add_to(observe()) : observe();
    for (HealthCheck& check : check_health(files.counters()))
      if (std::ranges::count(seen.checks, check.name, &HealthCheck::name) == 0)
        seen.checks.push_back(std::move(check));
    return seen;
  };
  return backend;
}

}  // namespace

int serve(const CommandLine& line, const Config& config) {
  const auto started = std::chrono::steady_clock::now();
  configure_log(config.log);
  Signals signals(Signals::Quit::kLeft, Signals::IgnoredHangup::kTaken);
  MessageThread messages;
  AccessFiles files(config);
  auto settings = read_serve_settings(
      line, config, [](const Error& missing) -> Status { return std::unexpected(missing); });
  if (!settings) return settings.error();
  CoordinatorRuntimeOptions& options = settings->options;
  const std::unique_ptr<SnapshotSchedule>& snapshots = settings->snapshots;
  options.counters = [&files, others = options.counters] {
    StatusCounters counters = files.counters();
    if (others) counters.merge(others());
    return counters;
  };
  if (!snapshots && !options.data.empty() && has_queued_erasures(options.data))
    log_warning(fmt::format(
        "purges are queued for a snapshot directory; set --snapshot-dir again, or delete "
        "'{}/erasures' if its snapshots will not be restored",
        options.data));
  if (line.coordinator && *line.coordinator != options.listen)
    log_warning(
        fmt::format("serve ignores --coordinator and listens on {}; use --listen", options.listen));
  const auto http_endpoint = open_http(settings->http);
  if (!http_endpoint) return fail(http_endpoint.error(), line.json);
  gateway::http::ValidTokens tokens;
  if (*http_endpoint && (*http_endpoint)->credentials.tokens) {
    tokens.replace(*(*http_endpoint)->credentials.tokens);
    options.token_ids = [&tokens] { return tokens.ids(); };
  }
  if (const Status made = make_default_parents(options.data); !made)
    return fail(made.error(), line.json);

  std::unique_ptr<AccessLog> access;
  if (!config.access_log.empty()) {
    Result<std::unique_ptr<AccessLog>> opened = AccessLog::open(config.access_log);
    if (!opened) return fail(opened.error(), line.json);
    access = std::move(*opened);
  }
  gateway::http::CopyStamps stamps;
  stamps.set_rules(options.core.access);
  options.on_access = [log = access.get(), &stamps](const AccessNote& note) {
    if (!note.refused && note.on == "purge") stamps.note_purge(SwarmId(note.swarm));
    if (log != nullptr) log->add(note);
  };
  Result<OpenedServer> opened = config.cluster.database.empty()
                                    ? open_single(options, started)
                                    : open_cluster_node(settings->cluster, options);
  if (!opened)
    return fail({opened.error().code, "cannot start: " + opened.error().text}, line.json);
  auto& [server, json, text, origin] = *opened;
  Result<std::unique_ptr<Beacon>> beacon;
  if (line.serve.beacon) {
    const auto port = line.serve.beacon_port.value_or(kDefaultBeaconPort);
    beacon =
        start_beacon(server->endpoint(), server->fingerprint(), static_cast<std::uint16_t>(port));
  }
  if (!beacon) return fail(beacon.error(), line.json);
  if (!options.key.empty() && server->authorized() == 0)
    log_warning(
        fmt::format("no client can connect because '{}' has no keys; add one with `waggle "
                    "keys authorize`",
                    options.authorized_keys));

  Status ended;
  {
    std::unique_ptr<HttpService> http;
    if (*http_endpoint)
      http = std::make_unique<HttpService>(
          **http_endpoint, config,
          HttpCoordinator{server->endpoint(), complete_backend(*server, snapshots.get(), files),
                          options.core.access, options.users, options.on_access, stamps});
    const StopOnSignal stop(signals, files, {*server, http.get(), tokens, stamps}, access.get());
    if (http) {
      json.set("http", (*http_endpoint)->url());
      text += "; dashboard at " + (*http_endpoint)->url();
    }
    // Connections are queued from here on and answered by run(). A reader that is gone is fine, and
    // so is one that does not read.
    messages.add((line.json || config.log.json ? json.dump() : text) + '\n',
                 MessageThread::To::kOutput);
    notify_supervisor(fmt::format("READY=1\nSTATUS=listening on {}", server->endpoint()));
    const std::jthread saving = snapshots ? snapshots->start(origin) : std::jthread();
    ended = server->run();
  }
  if (!ended) return fail(ended.error(), line.json);
  say("stopped");
  return kExitDone;
}

}  // namespace waggle::cli
