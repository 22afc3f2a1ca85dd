#include "gateway/http/api/openapi.h"

#include <utility>

#include <fmt/format.h>

#include "gateway/http/api/change_stream.h"

namespace waggle::cli::http {
namespace {

constexpr const char* kJsonMedia = "application/json";

constexpr std::string_view kSharedParts = R"({
  "security": [{"token": []}, {}],
  "components": {
    "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
    "parameters": {
      "swarm": {"name": "swarm", "in": "query", "schema": {"type": "string"},
        "description": "Defaults to the token's swarm, or else the configured one"},
      "idempotencyKey": {"name": "Idempotency-Key", "in": "header",
        "schema": {"type": "string", "minLength": 1, "maxLength": 255},
        "description": "A retry with the same key returns the first result"},
      "lastEventId": {"name": "Last-Event-ID", "in": "header", "schema": {"type": "string"},
        "description": "Resumes after this cursor; overrides since"}},
    "responses": {"failure": {
      "description": "The request failed or, with status 202, was parked as a conflict",
      "content": {"application/json": {"schema": {
        "type": "object", "required": ["code", "text"],
        "properties": {"code": {"type": "string"}, "text": {"type": "string"}}}}}}}}})";

Json member(std::string name, Json value) {
  return Json().set(std::move(name), std::move(value));
}

Json component(std::string_view path) {
  return member("$ref", fmt::format("#/components/{}", path));
}

Json describe_method(std::string_view id, std::string_view summary, Json::Array parameters = {},
                     const std::string& media = kJsonMedia) {
  const Json schema = member("type", media == kJsonMedia ? "object" : "string");
  const Json success = Json::object(
      {{"description", "Success"}, {"content", member(media, member("schema", schema))}});
  return Json::object(
      {{"operationId", id},
       {"summary", summary},
       {"parameters", std::move(parameters)},
       {"responses", member("200", success).set("default", component("responses/failure"))}});
}

Json::Array describe_query(const Operation& row) {
  Json::Array parameters{component("parameters/swarm")};
  for (const Parameter& parameter : row.parameters) {
    if (parameter.is_cli_only) continue;
    Json encoding = member("schema", parameter.schema());
    if (parameter.check(Json::Object{})) encoding = member("content", member(kJsonMedia, encoding));
    parameters.push_back(
        Json::object(
            {{"name", parameter.name}, {"in", "query"}, {"required", parameter.is_required}})
            .add_all(encoding));
  }
  return parameters;
}

Json describe_row(const Operation& row) {
  const bool reads = row.effect == Effect::kRead;
  Json::Array parameters{component("parameters/swarm")};
  if (!reads) parameters.push_back(component("parameters/idempotencyKey"));
  const Json body =
      member("schema", arguments_schema(row)).set("example", *parse_json(row.example));
  Json path = member("post", describe_method(row.name, row.summary, parameters)
                                 .set("requestBody", member("content", member(kJsonMedia, body))));
  if (reads)
    path.set("get", describe_method(fmt::format("{}_by_query", row.name), row.summary,
                                    describe_query(row)));
  return path;
}

}  // namespace

Json openapi_document() {
  Json paths;
  for (const Operation& row : operations())
    if (!row.needs_agent) paths.set(fmt::format("/v1/{}", row.name), describe_row(row));

  const Operation& events = events_operation();
  Json::Array resumable = describe_query(events);
  resumable.push_back(component("parameters/lastEventId"));
  const Json owned = Json::object({{"name", "swarm"},
                                   {"in", "query"},
                                   {"schema", member("type", "string")},
                                   {"description", "Also require that this node owns the swarm"}});
  const Json::Object others = {
      {"/v1/events", describe_method(events.name, events.summary, resumable, "text/event-stream")},
      {"/v1/whoami", describe_method("whoami", "Show the caller's identity and default swarm")},
      {"/v1/metrics", describe_method("metrics_json", "Read the metrics as JSON")},
      {"/metrics", describe_method("metrics", "Read the metrics for Prometheus", {}, "text/plain")},
      {"/healthz", describe_method("liveness", "Check that the process is not stuck")},
      {"/readyz", describe_method("readiness", "Check that the coordinator can serve",
                                  Json::Array(1, owned))}};
  for (const auto& [path, method] : others) paths.set(path, member("get", method));

  return Json::object({{"openapi", "3.1.0"},
                       {"info", member("title", "Waggle").set("version", WAGGLE_VERSION)},
                       {"paths", paths}})
      .add_all(*parse_json(kSharedParts));
}

}  // namespace waggle::cli::http
