#include "ops/queries/inspection.h"

#include <utility>

#include <fmt/format.h>

#include "protocol/messages/session.h"

namespace waggle::cli {

Result<Json> inspect_swarm(ClientExecutor& executor, const InspectQuery& query) {
  const Result<QueryResult> result = executor.query(query);
  if (!result) return std::unexpected(result.error());
  Result<Json> document = parse_json(result->document);
  if (document && document->object() != nullptr) return document;
  return failed(Code::kInternal, "the coordinator's reply is not a JSON object");
}

Result<Json::Array> optional_view_items(ClientExecutor& executor, InspectQuery query) {
  Json::Array items;
  query.limit = kMaxInspectionItems;
  do {
    const Result<Json> page = inspect_swarm(executor, query);
    if (!page && page.error().code == Code::kUnsupported) break;
    if (!page) return std::unexpected(page.error());
    if (const Json* found = page->find("items"); found != nullptr && found->array() != nullptr)
      items.insert(items.end(), found->array()->begin(), found->array()->end());
    query.after = Arguments(*page).text("next");
  } while (!query.after.empty());
  return items;
}

Status add_claim_waiters(ClientExecutor& executor, const std::string& glob, Json& reply) {
  Result<Json::Array> waiters =
      optional_view_items(executor, {.view = "claim_waiters", .match = glob});
  // A swarm that does not exist yet has no claims, which is not an error.
  if (!waiters && waiters.error().code != Code::kNotFound) return std::unexpected(waiters.error());
  if (waiters && !waiters->empty()) reply.set("waiters", *std::move(waiters));
  return {};
}

}  // namespace waggle::cli
