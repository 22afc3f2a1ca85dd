// Operations on the coordinator and on whole swarms.

#include "protocol/messages/admin.h"

#include <cstdint>
#include <map>
#include <utility>

#include "features/mail/mail.h"
#include "ops/executor/client_executor.h"
#include "ops/history/purge.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/queries/health.h"
#include "ops/queries/inspection.h"
#include "ops/queries/records.h"
#include "ops/queries/shard_status.h"
#include "ops/table/rows.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/messages/session.h"
#include "protocol/writes/request_metadata.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

Result<std::map<AgentId, Profile>> list_profiles(RequestClient& client,
                                                 const ClientOptions& options) {
  std::map<AgentId, Profile> profiles;
  const Status read =
      each_record(client, std::string(kProfileKeys) + '*', options, [&](const Change& change) {
        if (std::optional<Profile> profile = profile_of(change.record.get()))
          profiles.emplace(address_of(change.key).agent, *std::move(profile));
      });
  if (!read && read.error().code != Code::kDenied) return std::unexpected(read.error());
  return profiles;
}

Json profile_json(const Profile& profile) {
  return Json::object(
      {{"role", profile.role},
       {"capabilities", Json::Array(profile.capabilities.begin(), profile.capabilities.end())},
       {"status", profile.status}});
}

Json swarm_json(const SwarmInfo& swarm) {
  Json out;
  out.set("swarm", swarm.swarm.value()).set("revision", swarm.head.value());
  out.set("floor", swarm.floor.value()).set("keys", swarm.keys);
  out.set("tombstones", swarm.tombstones).set("state_bytes", swarm.state_bytes);
  out.set("agents", swarm.agents).set("open_rounds", swarm.open_rounds);
  return out.set("digest", to_hex(swarm.digest)).set("channel", swarm.channel);
}

void add_relays(const QueryResult& status, Json& out) {
  if (Result<Json> relays = parse_json(status.document); relays && relays->array() != nullptr)
    out.set("relays", *std::move(relays));
}

// Appends the shard's swarms to `swarms`.
Json shard_json(const ShardStatus& shard, Json& swarms) {
  Json out;
  out.set("shard", shard.shard);
  if (!shard.status) return out.set("problem", shard.status.error().text);
  const QueryResult& status = *shard.status;
  for (const SwarmInfo& swarm : status.swarms)
    swarms.push(swarm_json(swarm).set("shard", shard.shard));
  out.set("version", status.version).set("epoch", to_hex(status.at.epoch.value()));
  out.set("writable", status.writable).set("uptime_ms", status.uptime_millis);
  add_relays(status, out);
  return out.set("counters", counters_json(status.counters));
}

Result<Reply> call_coordinator_status(ClientExecutor& executor, const Request&) {
  const auto found = executor.query(StatusQuery{});
  if (!found) return std::unexpected(found.error());
  Json out;
  out.set("endpoint", coordinator_or_default(executor.options().coordinator))
      .set("version", found->version);
  out.set("epoch", to_hex(found->at.epoch.value())).set("level", to_text(found->level));
  out.set("writable", found->writable).set("uptime_ms", found->uptime_millis);
  Json swarms{Json::Array{}};
  Json shard_list{Json::Array{}};
  const std::vector<ShardStatus> shards = query_shards(executor.options(), *found);
  for (const ShardStatus& shard : shards) shard_list.push(shard_json(shard, swarms));
  if (shards.empty())
    for (const SwarmInfo& swarm : found->swarms) swarms.push(swarm_json(swarm));
  out.set("swarms", std::move(swarms)).set("counters", counters_json(found->counters));
  add_relays(*found, out);
  if (!shards.empty()) out.set("shards", std::move(shard_list));
  Reply reply{out};
  if (const Status complete = check_all_answered(shards); !complete) {
    reply.code = complete.error().code;
    reply.message = complete.error().text;
  }
  return reply;
}

Result<Reply> call_agent_list(ClientExecutor& executor, const Request& request) {
  const std::uint64_t limit =
      request.arguments.has("limit") ? request.arguments.natural("limit") : UINT64_MAX;
  // Even with a limit, only the whole list tells which agents are offline.
  const auto found = executor.client().agents({}, executor.options().timeout_millis);
  if (!found) return std::unexpected(found.error());
  auto profiles = list_profiles(executor.client(), executor.options());
  if (!profiles) return std::unexpected(profiles.error());
  const auto mailboxes = read_view(executor, {.view = "mailbox_sizes"});
  if (!mailboxes) return std::unexpected(mailboxes.error());
  // What is known about each agent apart from its session.
  std::map<std::string, Json> details;
  for (const auto& [agent, profile] : *profiles)
    details[agent.value()].set("profile", profile_json(profile));
  for (const Json& item : mailboxes->items) {
    const Arguments mailbox(item);
    details[mailbox.text("agent")].set("unread", mailbox.natural("unread"));
  }
  Json agents{Json::Array{}};
  for (const AgentInfo& agent : found->agents) {
    const auto own = details.extract(agent.agent.value());
    if (agents.array()->size() == limit) continue;
    Json one;
    one.set("agent", agent.agent.value()).set("role", to_text(agent.role));
    one.set("health", to_text(agent.health)).set("attached", agent.attached);
    one.set("cursor", to_text(agent.cursor)).set("heard_ms_ago", agent.heard_millis_ago);
    one.set("over_limit", agent.over_limit);
    if (own) one.add_all(own.mapped());
    agents.push(one.set("session", to_hex(agent.session.value())));
  }
  Json::Array offline;
  for (const auto& [agent, known] : details) {
    if (offline.size() == limit) break;
    Json one = Json::object({{"agent", agent}});
    if (known.find("profile") == nullptr) one.set("profile", profile_json({}));
    one.add_all(known);
    offline.push_back(std::move(one));
  }
  Json out;
  out.set("swarm", executor.options().swarm).set("cursor", to_text(found->at));
  out.set("agents", std::move(agents));
  if (!offline.empty()) out.set("offline", std::move(offline));
  if (found->agents.size() > limit || details.size() > limit) out.set("more", true);
  return Reply{std::move(out)};
}

Result<Reply> call_clear(ClientExecutor& executor, const Request& request) {
  if (!request.arguments.flag("yes"))
    return wrong(R"(this deletes every key; confirm with "yes":true)");
  Entry entry{{}, {}, ClearOp{}, {}};
  if (request.arguments.flag("force")) entry.metadata[kForceMetadata] = "true";
  return executor.commit({std::move(entry)});
}

Result<Reply> call_swarm_delete(ClientExecutor& executor, const Request& request) {
  if (!request.arguments.flag("yes"))
    return wrong(R"(this deletes the swarm; confirm with "yes":true)");
  const auto done = executor.client().delete_swarm(request.arguments.flag("force"),
                                                   executor.options().timeout_millis);
  if (!done) return std::unexpected(done.error());
  return Reply{Json::object({{"swarm", executor.options().swarm}, {"deleted_keys", done->keys}})};
}

Result<Reply> call_resend_lost(ClientExecutor& executor, const Request& request) {
  Entry entry{Key(kResendLostKey), {}, FlagOp{}, {}};
  if (request.arguments.has("after"))
    entry.expect = ExpectVersion{Revision(request.arguments.natural("after"))};
  return executor.commit({std::move(entry)});
}

}  // namespace

std::vector<Operation> admin_rows() {
  using enum ParameterType;
  return {
      {.name = "coordinator_status",
       .command = "status",
       .summary = "Show the coordinator and its swarms",
       .parameters = {Parameter{"counters", kFlag, "--counters",
                                "Also show the counters since startup"}
                          .cli_only()},
       .call = call_coordinator_status,
       .touches = touches::summary},
      {.name = "health",
       .command = "health",
       .summary = "Check the coordinator's consistency, performance and resources",
       .parameters = {{"strict", kFlag, "--strict", "Fail on warnings too"}},
       .cli_help = "Exits with 5 if a check is critical or the coordinator is unreachable.",
       .call = call_health,
       .touches = touches::nothing},
      {.name = "agent_list",
       .command = "agent ls",
       .summary = "List the swarm's agents, their health, profiles and mail",
       .parameters = {{"limit", kPositive, "--limit N",
                       "Only the first N connected and N offline agents"}},
       .call = call_agent_list,
       .touches = touches::summary,
       .size_limit = "limit",
       .lists_agents = true,
       .paged_by_offset = true},
      {.name = "resend_lost",
       .command = "agent resend",
       .summary = "Ask all agents to resend the writes lost in the last restore",
       .effect = Effect::kAdmin,
       .parameters = {{"after", ParameterType::kNatural, "--after REVISION",
                       "The revision of the restored backup, if the command asks for it"}},
       .cli_help =
           "Connected agents do so within a heartbeat, and the others when they return. Only\n"
           "agents with a data directory keep their writes, for two days and within 64 MiB.\n"
           "Repeating it sends nothing twice. What does not return stays in their refused_list.",
       .call = call_resend_lost,
       .touches = touches::everything},
      {.name = "compact",
       .command = "compact",
       .summary = "Discard old tombstones, and give back the disk space of deleted data",
       .effect = Effect::kAdmin,
       .parameters = {{"floor", kNatural, "--floor REVISION",
                       "Discard up to this revision; agents further behind get a snapshot"},
                      {"history", kFlag, "--history",
                       "Also discard the swarm's history, which holds the deleted values"},
                      {"wait", kFlag, "", "Return once the space is free, and say how much"},
                      {"timeout", kDuration, "", "How long to wait; 10 minutes by default"}},
       .cli_help = "Waits until the store has rewritten its files, at most --timeout [10m].",
       .call = call_compact,
       .touches = touches::everything},
      {.name = "clear",
       .command = "clear",
       .summary = "Delete every key of the swarm",
       .effect = Effect::kAdmin,
       .parameters = {Parameter{"key", kKey, "KEY", "Delete only this key"}.cli_only(),
                      {"yes", kFlag, "--yes", "Confirm the deletion"},
                      token_parameter().cli_only(),
                      {"force", kFlag, "--force", "Also delete keys that require a vote"}},
       .example = R"({"yes":true})",
       .cli_example = "--yes",
       .cli_help = "--token applies only with KEY, and --force only without it.",
       .call = call_clear,
       .touches = touches::everything},
      {.name = "swarm_delete",
       .command = "swarm rm",
       .summary = "Delete a swarm and all its data",
       .effect = Effect::kAdmin,
       .parameters =
           {Parameter{"swarm", kString, "NAME", "Swarm to delete"}.required().cli_only(),
            {"yes", kFlag, "--yes", "Confirm the deletion"},
            {"force", kFlag, "--force",
             "Delete it even if agents are attached, claims are held or keys require a vote"}},
       .example = R"({"yes":true,"force":true})",
       .cli_example = "staging --yes --force",
       .call = call_swarm_delete,
       .touches = touches::everything},
  };
}

}  // namespace waggle::cli
