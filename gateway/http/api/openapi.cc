#include "gateway/http/api/openapi.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "gateway/http/api/change_stream.h"
#include "gateway/http/api/value_routes.h"
#include "gateway/http/members/outbox_calls.h"
#include "ops/table/holdings.h"
#include "ops/table/replies/reply_schema.h"

namespace waggle::gateway::http {
namespace {

constexpr const char* kJsonMedia = "application/json";
constexpr const char* kEventMedia = "text/event-stream";
constexpr std::string_view kSchemaPrefix = "#/components/schemas/";

constexpr std::string_view kSharedComponents = R"({
  "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
  "parameters": {
    "swarm": {"name": "swarm", "in": "query", "schema": {"type": "string"},
      "description": "Defaults to the token's swarm, or else the configured one"},
    "ownedSwarm": {"name": "swarm", "in": "query", "schema": {"type": "string"},
      "description": "Also require that this node owns the swarm"},
    "metricNames": {"name": "names", "in": "query", "schema": {"type": "string"},
      "description": "Only these metrics, separated by commas"},
    "metricHistory": {"name": "history", "in": "query", "schema": {"type": "boolean"},
      "description": "Add the commit latency and the traffic of the last five minutes"},
    "idempotencyKey": {"name": "Idempotency-Key", "in": "header",
      "schema": {"type": "string", "minLength": 1, "maxLength": 255},
      "description": "A retry with the same key returns the first result"},
    "lastEventId": {"name": "Last-Event-ID", "in": "header", "schema": {"type": "string"},
      "description": "Resumes after the event with this id"},
    "range": {"name": "Range", "in": "header", "schema": {"type": "string"},
      "description": "One range of bytes; status 416 if it is outside the value"},
    "ifMatch": {"name": "If-Match", "in": "header", "schema": {"type": "string"},
      "description": "Status 412 unless the value has one of these ETags"},
    "ifNoneMatch": {"name": "If-None-Match", "in": "header", "schema": {"type": "string"},
      "description": "Status 304 if the value has one of these ETags"},
    "ifRange": {"name": "If-Range", "in": "header", "schema": {"type": "string"},
      "description": "Ignore Range unless the value still has this ETag"},
    "contentRange": {"name": "Content-Range", "in": "header", "schema": {"type": "string"},
      "description": "bytes FIRST-LAST/SIZE; status 409 unless the upload has FIRST bytes"},
    "member": {"name": "Waggle-Member", "in": "header", "schema": {"type": "string"},
      "description": "Runs the operation as this member; see POST /v1/members"},
    "requiredMember": {"name": "Waggle-Member", "in": "header", "required": true,
      "schema": {"type": "string"}, "description": "The secret from POST /v1/members"}},
  "responses": {"failure": {
    "description": "The request failed or, with status 202, was parked as a conflict",
    "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Failure"}}}}}})";

constexpr std::string_view kSharedTopLevel = R"({
  "servers": [{"url": "/", "description": "The coordinator's HTTP address"}],
  "security": [{"token": []}, {}]})";

constexpr std::string_view kAnswerRequest = R"({
  "type": "object", "required": ["request_id"], "properties": {
    "request_id": {"type": "integer", "description": "From the state_request event"},
    "failed": {"type": "boolean", "description": "Instead of offers: there is no answer"},
    "offers": {"type": "array", "items": {"$ref": "#/components/schemas/Offer"},
      "description": "The member's values for the requested keys"}}})";

constexpr std::string_view kUploadReply = R"({
  "type": "object", "required": ["size"], "properties": {
    "size": {"type": "integer", "description": "Bytes that the upload has"},
    "hash": {"type": "string", "description": "Their checksum, if they exceed 1 MiB"},
    "stub": {"type": "string", "description": "Likewise; pass it to put to commit them"}}})";

Json object_with(std::string name, Json value) {
  return Json().set(std::move(name), std::move(value));
}

Json component(std::string_view path) {
  return object_with("$ref", fmt::format("#/components/{}", path));
}

Json named_schema(std::string_view name) {
  return component(fmt::format("schemas/{}", name));
}

Json::Array shared_parameters(std::initializer_list<std::string_view> names) {
  Json::Array parameters;
  for (const std::string_view name : names)
    parameters.push_back(component(fmt::format("parameters/{}", name)));
  return parameters;
}

void replace_member(Json& object, const std::string& name, Json value) {
  object.erase(name);
  object.set(name, std::move(value));
}

// The table checks the items of these lists in its handlers, and declares them only as objects.
std::string_view item_schema_name(const Parameter& parameter) {
  if (parameter.type != ParameterType::kWrites) return {};
  if (parameter.name == "entries") return "GroupEntry";
  return parameter.name == "writes" ? "KeyWrite" : "";
}

// Code generators read an object without properties as one that must be empty.
Json with_open_objects(Json schema) {
  if (const Json* items = schema.find("items"))
    replace_member(schema, "items", with_open_objects(*items));
  const Json* type = schema.find("type");
  if (type != nullptr && *type == Json("object") && schema.find("properties") == nullptr &&
      schema.find("additionalProperties") == nullptr)
    schema.set("additionalProperties", true);
  return schema;
}

// Code generators also take a default in a named schema to mean that the field is always there.
Json request_schema(const Operation& row, bool with_defaults = true) {
  Json properties = Json::Object{};
  for (const Parameter& parameter : row.parameters) {
    if (parameter.is_cli_only) continue;
    Json schema = with_open_objects(parameter.schema());
    if (const std::string_view items = item_schema_name(parameter); !items.empty())
      replace_member(schema, "items", named_schema(items));
    if (!with_defaults) schema.erase("default");
    properties.set(std::string(parameter.name), std::move(schema));
  }
  Json schema = arguments_schema(row);
  replace_member(schema, "properties", std::move(properties));
  return schema;
}

bool fits_in_group(const Operation& row) {
  Json entries;
  entries.push(object_with("op", row.name).add_all(*parse_json(row.example)));
  return make_request(*find_operation("group"), object_with("entries", entries), AgentId("member"))
      .has_value();
}

Json group_entry_schema() {
  Json::Array choices;
  for (Operation row : operations()) {
    if (!fits_in_group(row)) continue;
    std::erase_if(row.parameters, [](const Parameter& parameter) {
      return parameter.name == "token" || parameter.name == "ephemeral";
    });
    const Parameter name{"op", ParameterType::kString, "", row.summary};
    row.parameters.insert(row.parameters.begin(), name.required().one_of({std::string(row.name)}));
    choices.push_back(request_schema(row, false).set("title", row.name));
  }
  return object_with("description", "A write within a group").set("oneOf", std::move(choices));
}

// A member's stream also has an agent's events, except those that it redefines and those about
// the process.
bool is_sent_on(std::string_view stream, const replies::Shape& shape) {
  static constexpr std::string_view kOnlyInLines[] = {
      "ErrorEvent",  "LaggedEvent",        "HelloEvent",        "QueuedEvent",
      "ResultEvent", "HandlerFailedEvent", "HandlerLaggedEvent"};
  if (shape.stream == stream) return true;
  return stream == "member" && shape.stream == "agent" &&
         std::ranges::count(kOnlyInLines, shape.name) == 0;
}

Json stream_event_schema(std::string_view stream) {
  Json::Array choices;
  for (const replies::Shape& shape : replies::shapes()) {
    if (!is_sent_on(stream, shape)) continue;
    const Json::Array names(shape.events.begin(), shape.events.end());
    Json properties;
    properties.set("event", object_with("type", "string").set("enum", names));
    properties.set("id", object_with("type", "string")).set("data", named_schema(shape.name));
    choices.push_back(object_with("type", "object")
                          .set("properties", std::move(properties))
                          .set("required", Json::Array{"event", "data"}));
  }
  return object_with("description", "A server-sent event, with its data parsed as JSON")
      .set("anyOf", std::move(choices));
}

Json describe_method(std::string_view id, std::string_view summary, Json::Array parameters,
                     Json reply, const std::string& media = kJsonMedia) {
  Json responses = object_with(
      "200", object_with("description", "Success")
                 .set("content", object_with(media, object_with("schema", std::move(reply)))));
  for (const char* status : {"4XX", "default"})
    responses.set(status, component("responses/failure"));
  Json method = object_with("operationId", id);
  method.set("summary", summary).set("parameters", std::move(parameters));
  method.set("responses", std::move(responses));
  return method;
}

Json with_body(Json method, Json body, bool required, const char* media = kJsonMedia) {
  method.set("requestBody",
             object_with("content", object_with(media, std::move(body))).set("required", required));
  return method;
}

Json::Array with_query(Json::Array parameters, const Operation& row) {
  for (const Parameter& parameter : row.parameters) {
    if (parameter.is_cli_only) continue;
    Json encoding = object_with("schema", with_open_objects(parameter.schema()));
    if (parameter.check(Json::Object{}))
      encoding = object_with("content", object_with(kJsonMedia, encoding));
    parameters.push_back(object_with("name", parameter.name)
                             .set("in", "query")
                             .set("required", parameter.is_required)
                             .add_all(encoding));
  }
  return parameters;
}

Json describe_row(const Operation& row) {
  const bool reads = row.only_reads();
  Json::Array parameters =
      shared_parameters({"swarm", row.needs_agent ? "requiredMember" : "member"});
  if (!reads) parameters.push_back(component("parameters/idempotencyKey"));
  const replies::Shape* shape = replies::find_reply(row);
  const Json reply = shape != nullptr ? named_schema(shape->name) : object_with("type", "object");
  const Json body =
      object_with("schema", request_schema(row)).set("example", *parse_json(row.example));
  const bool required = !arguments_schema(row).find("required")->array()->empty();
  Json post = with_body(describe_method(row.name, row.summary, parameters, reply), body, required);
  if (takes_outbox(row)) post.set("x-waggle-outbox", true);
  Json path = object_with("post", post.set("x-waggle-holds", cli::holdings_json(row)));
  if (reads)
    path.set("get", describe_method(fmt::format("{}_by_query", row.name), row.summary,
                                    with_query(parameters, row), reply));
  return path;
}

void add_member_paths(Json& paths) {
  const Json::Array member = shared_parameters({"requiredMember"});
  const Json done = named_schema("MemberAcknowledgement");
  const Json open =
      describe_method("member_open", "Join a swarm as a member",
                      shared_parameters({"swarm", "idempotencyKey"}), named_schema("Membership"));
  const Json close = describe_method("member_close", "Leave and release everything", member, done);
  const Json renew = describe_method("member_renew", "Keep a membership alive", member, done);
  const Json answer = describe_method("member_answer", "Answer a state request", member, done);
  const Json events = describe_method("member_events", "Stream a member's events",
                                      shared_parameters({"requiredMember", "lastEventId"}),
                                      named_schema("MemberStreamEvent"), kEventMedia);
  const Json calls =
      describe_method("member_calls", "Send the numbered calls of a sequenced member", member,
                      named_schema("CallsAccepted"));
  const Json lines = object_with("schema", object_with("type", "string"))
                         .set("example", "{\"seq\":1}\n{\"op\":\"incr\",\"key\":\"visits\"}");
  const Json settings = object_with("schema", named_schema("MemberRequest"));
  const Json offers = object_with("schema", *parse_json(kAnswerRequest));
  paths.set("/v1/members",
            object_with("post", with_body(open, settings, false)).set("delete", close));
  paths.set("/v1/members/renew", object_with("post", renew));
  paths.set("/v1/members/answer", object_with("post", with_body(answer, offers, true)));
  paths.set("/v1/members/calls",
            object_with("post", with_body(calls, lines, true, "application/x-ndjson")));
  paths.set("/v1/members/events", object_with("get", events));
  const Operation& outbox = outbox_operation();
  paths.set("/v1/outbox",
            object_with("get", describe_method(outbox.name, outbox.summary,
                                               with_query(shared_parameters({"swarm"}), outbox),
                                               named_schema("OutboxReply"))));
}

void add_value_paths(Json& paths) {
  constexpr const char* kRawMedia = "application/octet-stream";
  const Json raw = object_with("type", "string").set("format", "binary");
  const auto describe = [&](const Operation& row, std::initializer_list<std::string_view> shared,
                            const Json& reply, const char* media = kJsonMedia) {
    return describe_method(row.name, row.summary, with_query(shared_parameters(shared), row), reply,
                           media);
  };
  Json get = describe(value_get_operation(),
                      {"swarm", "range", "ifRange", "ifMatch", "ifNoneMatch"}, raw, kRawMedia);
  const Json& responses = *get.find("responses");
  replace_member(get, "responses", object_with("206", *responses.find("200")).add_all(responses));
  const Json put = describe(value_put_operation(), {"swarm", "idempotencyKey"},
                            named_schema(replies::find_reply(*find_operation("put"))->name));
  const Operation& upload = value_upload_operation();
  const Json append = describe(upload, {"swarm", "contentRange"}, *parse_json(kUploadReply));
  const Json progress =
      describe_method("value_upload_size", "Show how much an upload has",
                      with_query(shared_parameters({"swarm"}), upload), *parse_json(kUploadReply));
  const Json body = object_with("schema", raw);
  paths.set(std::string(kValuePath),
            object_with("get", get).set("put", with_body(put, body, true, kRawMedia)));
  paths.set(std::string(kValueUploadPath),
            object_with("get", progress).set("put", with_body(append, body, true, kRawMedia)));
}

void add_other_paths(Json& paths) {
  const auto add = [&](const char* path, Json method) {
    paths.set(path, object_with("get", std::move(method)));
  };
  const Json part = describe_method("upload_part", "Send a part of a later request's body", {},
                                    named_schema("PartAccepted"));
  const Json bytes =
      object_with("schema", object_with("type", "string")).set("example", "upload-1 0\n{\"key\":");
  paths.set("/v1/parts",
            object_with("post", with_body(part, bytes, true, "application/octet-stream")));
  paths.set("/v1/requests",
            object_with("delete", describe_method("request_abandon",
                                                  "Keep an unanswered request from running later",
                                                  shared_parameters({"swarm", "idempotencyKey"}),
                                                  named_schema("RequestAbandoned"))));
  const Operation& events = events_operation();
  const Json::Array names = shared_parameters({"metricNames"});
  add("/v1/events", describe_method(events.name, events.summary,
                                    with_query(shared_parameters({"swarm", "lastEventId"}), events),
                                    named_schema("ChangeStreamEvent"), kEventMedia));
  add("/v1/whoami", describe_method("whoami", "Show the caller's identity and default swarm", {},
                                    named_schema("Identity")));
  add("/v1/metrics", describe_method("metrics_json", "Read the metrics as JSON",
                                     shared_parameters({"metricNames", "metricHistory"}),
                                     named_schema("Metrics")));
  add("/metrics", describe_method("metrics", "Read the metrics for Prometheus", names,
                                  object_with("type", "string"), "text/plain"));
  add("/healthz", describe_method("liveness", "Check that the process is not stuck", {},
                                  named_schema("Probe")));
  add("/readyz", describe_method("readiness", "Check that the coordinator can serve",
                                 shared_parameters({"ownedSwarm"}), named_schema("Probe")));
}

Json build_document() {
  Json paths;
  for (const Operation& row : operations())
    paths.set(fmt::format("/v1/{}", row.name), describe_row(row));
  add_member_paths(paths);
  add_value_paths(paths);
  add_other_paths(paths);

  Json components = *parse_json(kSharedComponents);
  Json schemas;
  schemas.set("GroupEntry", group_entry_schema());
  schemas.set("Offer", request_schema(*find_operation("offer"), false));
  schemas.set("ChangeStreamEvent", stream_event_schema("changes"));
  schemas.set("MemberStreamEvent", stream_event_schema("member"));
  add_referenced_shapes(Json::Array{paths, components, schemas}, kSchemaPrefix,
                        replies::Source::kClient, schemas);
  components.set("schemas", std::move(schemas));

  Json document = object_with("openapi", "3.1.0");
  document.set("info", object_with("title", "Waggle").set("version", WAGGLE_VERSION));
  document.add_all(*parse_json(kSharedTopLevel));
  document.set("paths", std::move(paths)).set("components", std::move(components));
  return document;
}

}  // namespace

const Json& openapi_document() {
  static const Json kDocument = build_document();
  return kDocument;
}

}  // namespace waggle::gateway::http
