// `waggle status`, `waggle agent ls`, `waggle agent health`, `waggle compact`.

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/size_text.h"
#include "base/text.h"
#include "cli/commands/documents.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"

namespace waggle::cli {
namespace {

// All shards of a cluster have the same level.
std::string status_line(const Arguments& status, std::string_view level) {
  if (status.has("problem")) return "no answer\n";
  return fmt::format("up {}, epoch {}, level {}{}\n", duration_text(status.integer("uptime_ms")),
                     status.text("epoch"), level,
                     status.flag("writable") ? "" : ", REFUSES WRITES: the disk is full");
}

void add_profile_cells(std::vector<std::string>& row, const Arguments& agent) {
  const Arguments profile(agent.has("profile") ? *agent.find("profile") : Json());
  const std::string capabilities = fmt::format("{}", fmt::join(profile.texts("capabilities"), ","));
  for (const std::string& text : {profile.text("role"), capabilities, profile.text("status")})
    row.push_back(text.empty() ? "-" : printable(text, 80));
}

std::vector<std::string> swarm_cells(const Arguments& swarm) {
  const bool hidden = is_hidden(swarm.natural("keys"), swarm.natural("state_bytes"));
  return {swarm.text("swarm"),
          swarm.text("revision"),
          swarm.text("floor"),
          swarm.text("keys"),
          swarm.text("tombstones"),
          hidden ? "hidden" : size_text(swarm.natural("state_bytes")),
          swarm.text("agents"),
          swarm.text("open_rounds"),
          hidden ? "hidden" : swarm.text("digest")};
}

std::vector<std::string> relay_cells(const Arguments& relay) {
  const bool connected = relay.flag("connected");
  const char* state = connected ? "connected" : "lost";
  // The agents of a lost relay have moved or gone.
  return {printable(relay.text("name")), printable(relay.text("address")),
          relay.flag("full") ? "full" : state, connected ? relay.text("agents") : "-",
          wall_text(relay.integer("since_ms"))};
}

}  // namespace

int print_status(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply) return fail(reply.error(), false);
  const Arguments status(reply->body);
  const std::string level = status.text("level");
  std::vector<Arguments> shards = items_of(status, "shards");
  const bool sharded = !shards.empty();
  if (!sharded) shards.push_back(status);
  std::string text =
      fmt::format("waggle {} at {}, {}", status.text("version"), status.text("endpoint"),
                  sharded ? counted(shards.size(), "shard") + '\n' : status_line(status, level));
  TableRows swarms;
  TableRows relays;
  TableRows counters;
  const auto add_row = [&](TableRows& rows, std::vector<std::string> cells, std::string shard) {
    if (sharded) cells.push_back(std::move(shard));
    rows.push_back(std::move(cells));
  };
  add_row(swarms,
          {"SWARM", "REVISION", "FLOOR", "KEYS", "DELETED", "STATE", "AGENTS", "ROUNDS", "DIGEST"},
          "SHARD");
  add_row(relays, {"RELAY", "ADDRESS", "STATE", "AGENTS", "SINCE"}, "SHARD");
  add_row(counters, {"COUNTER", "VALUE"}, "SHARD");
  for (const Arguments& swarm : items_of(status, "swarms"))
    add_row(swarms, swarm_cells(swarm), swarm.text("shard"));
  for (const Arguments& shard : shards) {
    if (sharded)
      text += fmt::format("shard {}: {}", shard.text("shard"), status_line(shard, level));
    for (const Arguments& relay : items_of(shard, "relays"))
      add_row(relays, relay_cells(relay), shard.text("shard"));
    if (const Json* counts = shard.find("counters"))
      for (const auto& [name, count] : counts->members())
        add_row(counters, {name, count.dump()}, shard.text("shard"));
  }
  text += swarms.size() > 1 ? table(swarms) : std::string("no swarm yet\n");
  if (relays.size() > 1) text += '\n' + table(relays);
  if (call.line.arguments.flag("counters")) text += '\n' + table(counters);
  if (!print(text)) return kExitFailure;
  return reply->ok() ? kExitDone : print_reply(reply, false);
}

int print_agents(const Invocation& call, const Arguments& reply) {
  const std::vector<Arguments> agents = items_of(reply, "agents");
  const bool described =
      reply.has("offline") ||
      std::ranges::any_of(agents, [](const Arguments& agent) { return agent.has("profile"); });
  TableRows rows = {{"AGENT", "ROLE", "HEALTH", "ATTACHED", "REVISION", "HEARD", "OVER LIMIT"}};
  const std::vector<Arguments> offline = items_of(reply, "offline");
  const auto has_mail = [](const Arguments& agent) { return agent.has("unread"); };
  const bool mail = std::ranges::any_of(agents, has_mail) || std::ranges::any_of(offline, has_mail);
  if (mail) rows.front().emplace_back("UNREAD");
  const auto add_details = [&](const Arguments& agent) {
    if (mail) rows.back().push_back(has_mail(agent) ? agent.text("unread") : "-");
    if (described) add_profile_cells(rows.back(), agent);
  };
  if (described) rows.front().insert(rows.front().end(), {"TEAM ROLE", "CAPABILITIES", "STATUS"});
  for (const Arguments& agent : agents) {
    const std::string cursor = agent.text("cursor");
    rows.push_back({agent.text("agent"), agent.text("role"), agent.text("health"),
                    agent.flag("attached") ? "yes" : "no", cursor.substr(cursor.find('@') + 1),
                    duration_text(agent.integer("heard_ms_ago")) + " ago",
                    agent.natural("over_limit") == 0 ? "-" : agent.text("over_limit")});
    add_details(agent);
  }
  for (const Arguments& agent : offline) {
    rows.push_back({agent.text("agent"), "-", "-", "no", "-", "-", "-"});
    add_details(agent);
  }
  const int code = print_table(rows, fmt::format("no agents in swarm '{}'", call.options.swarm));
  if (code == kExitDone && reply.flag("more")) say("more agents follow; raise --limit");
  return code;
}

int print_agent_health(const Invocation& call, const Arguments& reply) {
  TableRows rows = {{"AGENT", "HEALTH", "CONNECTED", "LAG", "HEARD"}};
  const std::vector<Arguments> agents = items_of(reply, "items");
  const bool relayed =
      std::ranges::any_of(agents, [](const Arguments& agent) { return agent.has("relay"); });
  if (relayed) rows.front().emplace_back("RELAY");
  for (const Arguments& agent : agents) {
    const bool connected = agent.flag("connected");
    const auto heard = static_cast<std::int64_t>(agent.natural("heard_ms_ago"));
    rows.push_back({printable(agent.text("agent")), agent.text("health"), connected ? "yes" : "no",
                    agent.text("lag"), duration_text(heard) + " ago"});
    if (relayed) rows.back().push_back(agent.has("relay") ? printable(agent.text("relay")) : "-");
  }
  const int code =
      print_table(rows, fmt::format("no matching agents in swarm '{}'", call.options.swarm));
  if (code == kExitDone && rows.size() > 1 && reply.has("next"))
    say("more agents follow; use --state, --match or --limit");
  return code;
}

int print_compaction(const Invocation&, const Arguments& reply) {
  std::string text = fmt::format("floor {}, forgot {}", reply.natural("floor"),
                                 counted(reply.natural("forgotten"), "deletion"));
  if (reply.has("freed_bytes"))
    text += fmt::format("\nfreed {}; the store has {}, and its history counts as {}",
                        size_text(reply.natural("freed_bytes")),
                        size_text(reply.natural("store_bytes")),
                        size_text(reply.natural("history_bytes")));
  return print_line(text) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
