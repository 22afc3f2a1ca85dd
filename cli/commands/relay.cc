// `waggle relay`: a relay until TERM or INT.

#include "runtime/io/relay/relay.h"

#include <csignal>
#include <cstdint>
#include <string>

#include <fmt/format.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "ops/json/record_json.h"
#include "runtime/io/addresses/beacon.h"

namespace waggle::cli {
namespace {

Result<RelayOptions> read_relay_options(const CommandLine& line, const Config& config) {
  RelayOptions options;
  options.name = line.arguments.has("name") ? line.arguments.text("name") : "relay";
  if (const Status valid = check_agent_id(options.name); !valid)
    return failed(Code::kRejected, "--name: " + valid.error().text);
  if (line.arguments.has("name") && !config.key.empty())
    return failed(Code::kRejected,
                  "--name: a relay with a key has the name that the key is authorized for");
  const Result<LinkKeysPtr> keys = read_link_keys(config.key, config.coordinator_key);
  if (!keys) return std::unexpected(keys.error());
  const Result<Endpoint> listen =
      parse_server_listen(config.listen, *keys != nullptr || line.serve.insecure_listen);
  if (!listen) return std::unexpected(listen.error());
  const Result<std::string> address = resolve_coordinator(config.coordinator, *keys);
  if (!address) return std::unexpected(address.error());
  const auto coordinators = parse_dial_list(*address);
  if (!coordinators) return std::unexpected(coordinators.error());
  const Result<LocalUsers> users = LocalUsers::named(config.allowed_users);
  if (!users) return std::unexpected(users.error());
  options.coordinators = *coordinators;
  options.default_address = config.coordinator.empty();
  options.listen = *listen;
  options.users = *users;
  options.keys = *keys;
  options.channel_port_low = config.broadcast_port_low;
  options.channel_port_high = config.broadcast_port_high;
  options.peer_queue_bytes = config.peer_queue_bytes;
  options.io_threads = config.io_threads;
  return options;
}

std::string relay_ready_line(const Endpoint& bound, const Config& config, bool json) {
  const std::string coordinator = coordinator_or_default(config.coordinator);
  if (!json)
    return fmt::format("waggle {} relay ready on {}, coordinator {}\n", WAGGLE_VERSION,
                       bound.text(), coordinator);
  Json out;
  out.set("event", "ready").set("contract", kContract).set("version", WAGGLE_VERSION);
  out.set("endpoint", bound.text()).set("coordinator", coordinator);
  return out.set("pid", static_cast<std::int64_t>(getpid())).dump() + '\n';
}

}  // namespace

int relay_serve(const CommandLine& line, const Config& config) {
  configure_log(config.log);
  Signals signals;
  MessageThread messages;
  Result<RelayOptions> options = read_relay_options(line, config);
  if (!options) return fail(options.error(), line.json);
  options->on_warning = log_warning;
  options->on_recovery = say;
  options->on_ready = [&](const Endpoint& bound) {
    messages.add(relay_ready_line(bound, config, line.json || config.log.json),
                 MessageThread::To::kOutput);
    notify_supervisor("READY=1\nSTATUS=listening on " + bound.text());
  };
  options->should_stop = [&signals] {
    const int signal = signals.take();
    if (signal != SIGHUP || signals.from_terminal()) return signal != 0;
    say("HUP received: nothing to reload; the authorized keys come from the coordinator");
    return false;
  };
  if (const Status ended = run_relay(*options); !ended) return fail(ended.error(), line.json);
  notify_supervisor("STOPPING=1");
  say("stopped");
  return kExitDone;
}

}  // namespace waggle::cli
