#include "ops/queries/health.h"

#include <utility>

#include "ops/executor/client_executor.h"
#include "ops/queries/shard_status.h"
#include "runtime/monitoring/health_checks.h"

namespace waggle::cli {
namespace {

HealthCheck unreachable_check(const Error& error) {
  return {"reachable", "availability", CheckStatus::kCritical, error.text,
          error.code == Code::kOverloaded
              ? "Raise the limit that is named, or stop some agents."
              : "Check the address, the keys and the coordinator's log."};
}

std::vector<HealthCheck> checks_of(const Result<QueryResult>& status) {
  if (!status) return {unreachable_check(status.error())};
  StatusCounters counters;
  for (const NamedCount& counter : status->counters) counters[counter.name] = counter.count;
  counters["writable"] = status->writable ? 1 : 0;
  return check_health(counters);
}

}  // namespace

Reply health_reply(const std::vector<HealthCheck>& checks, bool strict) {
  Reply reply{};
  Json::Array items;
  for (const HealthCheck& check : checks) {
    items.push_back(Json::object({{"name", check.name},
                                  {"category", check.category},
                                  {"status", to_text(check.status)},
                                  {"evidence", check.evidence},
                                  {"remedy", check.remedy}}));
    if (check.status < (strict ? CheckStatus::kWarning : CheckStatus::kCritical)) continue;
    reply.code = Code::kUnavailable;
    reply.message += (reply.message.empty() ? "failed health checks: " : ", ") + check.name;
  }
  reply.body.set("status", to_text(worst_status(checks))).set("checks", std::move(items));
  return reply;
}

Reply unreachable_reply(const Error& error) {
  Reply reply = health_reply({unreachable_check(error)});
  reply.code = error.code;
  return reply;
}

Result<Reply> call_health(ClientExecutor& executor, const Request& request) {
  const auto status = executor.query(StatusQuery{});
  if (!status) return unreachable_reply(status.error());
  Observation all;
  for (const ShardStatus& shard : query_shards(executor.options(), *status)) {
    Observation part;
    part.checks = checks_of(shard.status);
    all.merge(part, {{"shard", std::to_string(shard.shard)}});
  }
  if (all.checks.empty()) all.checks = checks_of(status);
  return health_reply(all.checks, request.arguments.flag("strict"));
}

}  // namespace waggle::cli
