// Views of a swarm's size, agents and spaces.

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "coordinator/inspection/views.h"

namespace waggle::coord::inspection {
namespace {

std::vector<AgentCondition> swarm_agents(Context& context) {
  std::vector<AgentCondition> agents = context.swarm.lost_agents.with_connected();
  context.scanned += agents.size();
  return agents;
}

Document agent_item(const Context& context, const AgentCondition& agent) {
  return {{"agent", text(agent.agent.value())},
          {"role", text(to_text(agent.role))},
          {"health", text(to_text(agent.health))},
          {"connected", {agent.connected}},
          {"attached", {agent.attached}},
          {"lag", count(agent.lag)},
          {"heard_ms_ago", json_number((context.step.now() - agent.heard).count)},
          {"over_limit", count(agent.over_limit)}};
}

std::string_view system_name(presence::System system) {
  if (system == presence::System::kWgs84) return "wgs84";
  return system == presence::System::kCartesian3 ? "3d" : "2d";
}

}  // namespace

Result<Document> swarm_summary(Context& context) {
  std::map<Health, std::uint64_t> by_health;
  std::uint64_t max_lag = 0;
  for (const AgentCondition& agent : swarm_agents(context)) {
    ++by_health[agent.health];
    if (agent.connected) max_lag = std::max(max_lag, agent.lag);
  }
  Document agents;
  for (const Health health :
       {Health::kHealthy, Health::kDegraded, Health::kCritical, Health::kFailed})
    agents.emplace(to_text(health), count(by_health[health]));
  const Swarm& swarm = context.swarm;
  Document summary{{"swarm", text(context.reader.swarm.value())},
                   {"uptime_ms", json_number(context.step.uptime().count)},
                   {"revision", count(swarm.ledger.head().value())},
                   {"keys", count(swarm.ledger.state().live_keys())},
                   {"agents", {std::move(agents)}},
                   {"max_lag", count(max_lag)}};
  if (!context.reader.rights->everything(Act::kRead)) return summary;
  summary["state_bytes"] = count(swarm.ledger.state().bytes());
  summary["conflicts"] = count(swarm.conflicts.inbox().size());
  summary["tasks"] = count(swarm.tasks.active().size());
  summary["claims"] = count(swarm.claims.table().size());
  summary["proposals"] = count(swarm.proposals.open_count());
  return summary;
}

Result<Document> agent_page(Context& context) {
  const Result<std::uint64_t> offset = context.after_number();
  if (!offset) return std::unexpected(offset.error());
  std::vector<AgentCondition> agents = swarm_agents(context);
  std::erase_if(agents, [&](const AgentCondition& agent) {
    return !context.wants_name(agent.agent.value()) || !context.wants_state(to_text(agent.health));
  });
  // Small lags are commits in flight. Ignoring them keeps the order stable.
  constexpr std::uint64_t kLagStep = 100;
  std::ranges::sort(agents, [&](const AgentCondition& left, const AgentCondition& right) {
    return std::forward_as_tuple(right.health, right.lag / kLagStep, left.agent) <
           std::forward_as_tuple(left.health, left.lag / kLagStep, right.agent);
  });
  Json::Array items;
  std::uint64_t next = *offset;
  for (; next < agents.size() && items.size() < context.limit(); ++next)
    append(items, agent_item(context, agents[next]));
  return page(std::move(items), next < agents.size() ? std::to_string(next) : "");
}

// An agent without a session can still hold claims, so any name has an answer.
Result<Document> agent_show(Context& context) {
  const AgentId name(context.query.match);
  const std::vector<AgentCondition> agents = swarm_agents(context);
  const auto found = std::ranges::find(agents, name, &AgentCondition::agent);
  Document document{{"agent", text(name.value())}, {"connected", {false}}};
  if (found != agents.end()) document = agent_item(context, *found);
  document.merge(claims_of_agent(context, name));
  return document;
}

Result<Document> presence_spaces(Context& context) {
  Json::Array spaces;
  for (const auto& [name, system] :
       context.swarm.presence.visible_spaces(context.reader, context.scanned))
    append(spaces, {{"space", text(name)}, {"system", text(system_name(system))}});
  return Document{{"spaces", {std::move(spaces)}}};
}

}  // namespace waggle::coord::inspection
