#include "gateway/http/gateway.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "gateway/dashboard/assets.h"
#include "gateway/http/api/change_stream.h"
#include "gateway/http/api/metrics_format.h"
#include "gateway/http/api/openapi.h"
#include "gateway/http/api/operation_call.h"
#include "gateway/http/api/query_arguments.h"
#include "gateway/http/api/request_arguments.h"
#include "gateway/http/api/value_routes.h"
#include "gateway/http/auth/origin.h"
#include "gateway/http/members/outbox_calls.h"
#include "ops/input/nearest.h"
#include "ops/queries/health.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

// A request with Waggle-Upload may have this in place of kApiPrefix.
constexpr std::string_view kUploadedPrefix = "/v1/parts/";

constexpr std::string_view kApiPrefix = "/v1/";

// A cluster node may block while it looks up a swarm's shard, which a fiber must not.
GatewayOptions with_nonblocking_backend(GatewayOptions options) {
  Backend& backend = options.backend;
  if (!backend.owns) return options;
  backend.owns = [owns = backend.owns](const SwarmId& swarm) {
    bool owned = false;
    run_blocking([&] { owned = owns(swarm); });
    return owned;
  };
  return options;
}

bool asks_to_wait(const Operation& operation, const Json& arguments) {
  if (operation.waits) return true;
  return std::ranges::any_of(std::array{"wait", "at_least"}, [&](const char* name) {
    const Json* value = arguments.find(name);
    return value != nullptr && *value != Json(nullptr) && *value != Json(false);
  });
}

bool is_get(const RequestHead& request) {
  return request.method == "GET" || request.method == "HEAD";
}

// Omits the query string, which may hold private keys or a misplaced token.
std::string logged_path(const RequestHead& request) {
  return printable(request.target.substr(0, request.target.find('?')), 128);
}

// A proxy's connection says nothing about the user behind it.
Status check_without_token(const Connection& connection, const LocalUsers& users) {
  for (const auto& [name, value] : connection.request().headers)
    if (name.starts_with("x-forwarded-") || name == "forwarded" || name == "via" ||
        name == "x-real-ip")
      return failed(Code::kDenied,
                    "a request through a proxy needs a token; create one with `waggle token new "
                    "AGENT --tokens FILE`, and start the server with --http-tokens FILE");
  return users.admit(connection.user());
}

Response serve_file(const RequestHead& request, const Asset& asset) {
  Response file{200, std::string(asset.content_type), std::string(asset.body)};
  const std::string tag = fmt::format("\"{}\"", to_hex(hash128(file.body)));
  file.headers = {{"Cache-Control", "no-cache"}, {"ETag", tag}};
  if (request.header("if-none-match").contains(tag)) {
    file.status = 304;
    file.body.clear();
  }
  return file;
}

Response unknown_path(const std::string& path) {
  std::vector<std::string> known{"/healthz", "/readyz", "/metrics", "/v1/events"};
  for (const Operation& row : operations()) known.push_back(fmt::format("/v1/{}", row.name));
  const std::string shown = printable(path, 64);
  const std::string hint = did_you_mean(shown, known);
  return error_response(
      {Code::kNotFound,
       fmt::format("unknown path '{}'{}", shown, hint.empty() ? "; see /v1/openapi.json" : hint)});
}

// Applies ?names=A,B. The prefix "waggle_" is optional.
void select_metrics(const QueryString& query, MetricSet& metrics) {
  std::string list;
  for (const auto& [name, value] : query)
    if (name == "names") list += fmt::format(",{},", value);
  if (list.empty()) return;
  const auto listed = [&](const std::string& name) {
    return list.contains(fmt::format(",{},", name));
  };
  std::erase_if(metrics.families, [&](const auto& entry) {
    return !listed(entry.first) && !listed(entry.first.substr(entry.first.find('_') + 1));
  });
}

Json sample_json(std::int64_t wall_millis, const MetricSet& metrics) {
  return Json().set("time_ms", wall_millis).set("metrics", metrics_json(metrics));
}

// Only of the metrics that `seen` still has, so the caller's permissions and choice apply.
Json::Array metric_history_json(const Observation& seen) {
  Json::Array samples;
  for (MetricSample& sample : seen.history()) {
    std::erase_if(sample.metrics.families, [&](const auto& family) {
      return !seen.metrics.families.contains(family.first);
    });
    samples.push_back(sample_json(sample.wall_millis, sample.metrics));
  }
  return samples;
}

Response serve_identity(const Caller& caller) {
  return json_response(Json::object({{"agent", principal(caller.who).value()},
                                     {"swarm", caller.options.swarm},
                                     {"authenticated", caller.who != nullptr},
                                     {"version", WAGGLE_VERSION}}));
}

Response serve_outbox(const RequestHead& request, const Caller& caller, const QueryString& query) {
  if (!is_get(request)) return wrong_method("GET, HEAD");
  const Operation& row = outbox_operation();
  const Result<Request> checked = make_request(row, query_arguments(row.parameters, query));
  return checked ? describe_outbox(caller, checked->arguments) : error_response(checked.error());
}

}  // namespace

Gateway::Gateway(GatewayOptions options, Permissions permissions)
    : options_(with_nonblocking_backend(std::move(options))) {
  set_permissions(std::move(permissions));
}

void Gateway::set_permissions(Permissions permissions) {
  change_watch_.on_rules_changed();
  const MutexLock lock(mutex_);
  permissions_ = std::make_shared<const Permissions>(std::move(permissions));
  members_.set_permissions(*permissions_);
}

std::shared_ptr<const Permissions> Gateway::permissions() const {
  const MutexLock lock(mutex_);
  return permissions_;
}

Response Gateway::respond(Connection& connection) {
  const RequestHead& request = connection.request();
  Result<Target> target = parse_target(request.target);
  const bool is_probe = target && (target->path == "/healthz" || target->path == "/readyz");
  // Load balancers omit Host. Browsers, which the check guards against, never do.
  if (!is_probe || request.headers.contains("host") || request.headers.contains("origin"))
    if (const Status safe = check_host_and_origin(request, options_.settings.allowed_hosts,
                                                  options_.settings.allowed_origins);
        !safe)
      return deny(connection, status_of(safe.error().code), safe.error());
  if (!target) return error_response(target.error());
  if (auto preflight = answer_preflight(request)) return *std::move(preflight);
  std::string& path = target->path;
  if (request.headers.contains("waggle-upload") && path.starts_with(kUploadedPrefix))
    path.replace(0, kUploadedPrefix.size(), "/v1/");
  Result<IdentityPtr> who = permissions()->authenticate(request);
  const bool anonymous = who && *who == nullptr;
  if (Status local =
          anonymous ? check_without_token(connection, options_.settings.users) : Status();
      !local)
    who = std::unexpected(std::move(local.error()));

  if (is_probe) {
    // OPTIONS is the default method of HAProxy's checks.
    if (!is_get(request) && request.method != "OPTIONS") return wrong_method("GET, HEAD, OPTIONS");
    return serve_probe(who, *target);
  }
  const auto assets = dashboard_assets();
  const auto asset = std::ranges::find(assets, path, &Asset::path);
  if (asset != assets.end())
    return is_get(request) ? serve_file(request, *asset) : wrong_method("GET, HEAD");
  if (!who) return deny(connection, anonymous ? status_of(who.error().code) : 401, who.error());
  Result<Caller> caller = make_caller(connection, *who, target->query);
  if (!caller) return deny(connection, status_of(caller.error().code), caller.error());
  return serve_api(connection, *std::move(caller), *target);
}

Response Gateway::serve_api(Connection& connection, Caller caller, const Target& target) {
  const auto metrics = [&] { return serve_metrics(caller.who, target); };
  // These need no slot, so they are served at any load.
  if (const std::map<std::string_view, std::function<Response()>> routes =
          {{"/metrics", metrics},
           {"/v1/metrics", metrics},
           {"/v1/openapi.json", [] { return json_response(openapi_document()); }},
           {"/v1/whoami", [&] { return serve_identity(caller); }}};
      routes.contains(target.path))
    return is_get(connection.request()) ? routes.at(target.path)() : wrong_method("GET, HEAD");

  if (caller.memory().is_short()) uploads_.expire(monotonic_now());
  using enum RequestSlots::Use;
  const auto slot = std::make_shared<RequestSlots::Slot>(slots_);
  if (const Status room = slot->use_for(kShort); !room) return error_response(room.error());
  // A copy of the caller may outlive the request, and must not keep its slot.
  caller.begin_wait = [weak = std::weak_ptr(slot)] {
    const auto held = weak.lock();
    return held ? held->use_for(kWait) : Status();
  };
  Response response = serve_work(connection, caller, target);
  // A revocation ends a waiting call here or in the coordinator, whichever notices it first.
  const bool ended = response.status == status_of(Code::kUnavailable) ||
                     response.status == status_of(Code::kDenied);
  if (ended && caller.is_revoked())
    return deny(connection, 401, {Code::kDenied, "the token was revoked"});
  if (!response.stream) return response;
  if (const Status room = slot->use_for(kStream); !room) return error_response(room.error());
  response.stream = [slot, run = std::move(response.stream)](const BodyWriter& write) {
    run(write);
  };
  return response;
}

Response Gateway::serve_work(Connection& connection, const Caller& caller, const Target& target) {
  const std::string& path = target.path;
  if (path == "/v1/parts") return serve_part(connection, caller);
  if (const RequestHead& request = connection.request();
      request.headers.contains("waggle-upload")) {
    // Together, the two could exceed http.body_bytes.
    if (connection.has_unread_body())
      return error_response(400, "a request with Waggle-Upload must have no body of its own");
    Result<std::string> body = uploads_.take(caller, request.header("waggle-upload"));
    if (!body) return error_response(body.error());
    if (const Status held = connection.set_body(*std::move(body)); !held)
      return error_response(held.error());
  }
  if (path == kValuePath || path == kValueUploadPath)
    return serve_value(connection, caller, target);
  if (path == "/mcp") return mcp_.serve(connection, caller, target);
  if (auto response = members_.serve(connection, caller, target)) return *std::move(response);
  if (path == "/v1/events") return serve_events(connection.request(), caller, target.query);
  if (path == "/v1/requests")
    return connection.request().method == "DELETE"
               ? abandon_request(caller, connection.request().header("idempotency-key"), responses_)
               : wrong_method("DELETE");
  if (path == "/v1/outbox") return serve_outbox(connection.request(), caller, target.query);
  if (path.starts_with(kApiPrefix))
    if (const Operation* operation = find_operation(path.substr(kApiPrefix.size())))
      return serve_operation(connection, caller, *operation, target.query);
  return unknown_path(path);
}

Response Gateway::serve_part(Connection& connection, const Caller& caller) {
  if (connection.request().method != "POST") return wrong_method("POST");
  const OrResponse<std::string> part = connection.read_body();
  if (!part) return part.error();
  const Status added = uploads_.add(caller, *part, monotonic_now());
  return added ? ok_response() : error_response(added.error());
}

Response Gateway::serve_value(Connection& connection, const Caller& caller, const Target& target) {
  const RequestHead& request = connection.request();
  const bool writes = request.method == "PUT";
  if (!writes && !is_get(request)) return wrong_method("GET, HEAD, PUT");
  if (request.headers.contains("waggle-member"))
    return error_response(
        400, fmt::format(
                 "this path takes no Waggle-Member; a member uploads to {} and then puts the stub",
                 kValueUploadPath));
  const bool uploads = target.path == kValueUploadPath;
  const Operation& row = uploads  ? value_upload_operation()
                         : writes ? value_put_operation()
                                  : value_get_operation();
  const Result<Request> checked = make_request(row, query_arguments(row.parameters, target.query));
  if (!checked) return error_response(checked.error());
  // An upload lasts as long as the client chooses.
  if (const Status room = writes ? caller.begin_wait() : Status(); !room)
    return error_response(room.error());
  if (uploads) return upload_value(connection, caller, checked->arguments);
  return writes ? put_value(connection, caller, checked->arguments, responses_)
                : get_value(request, caller, checked->arguments);
}

// Takes "swarm" out of the query.
Result<Caller> Gateway::make_caller(const Connection& connection, const IdentityPtr& who,
                                    QueryString& query) {
  ClientOptions client = options_.client;
  client.open_port = [this, who](const SwarmId& swarm) {
    return options_.backend.connect(swarm, who);
  };
  if (who && !who->swarm.empty()) client.swarm = who->swarm.value();
  if (const auto named = query.extract("swarm")) client.swarm = named.mapped();
  if (query.contains("swarm")) return failed(Code::kRejected, "'swarm' is given more than once");
  if (const Status valid = check_swarm_id(client.swarm); !valid)
    return std::unexpected(valid.error());
  if (who && !who->enters(SwarmId(client.swarm)))
    return failed(Code::kDenied,
                  fmt::format("{} is valid only in swarm '{}'", who->key, who->swarm.value()));
  if (who) client.acts_for = who->agent;
  const auto is_revoked = [this, &connection, who] {
    const Result<IdentityPtr> current = permissions()->authenticate(connection.request());
    return !current || (who && **current != *who);
  };
  const auto is_gone = [&connection, is_revoked](Millis wait) {
    return connection.wait_for_hangup(wait) || is_revoked();
  };
  return Caller{options_.backend,  read_budget_, *options_.stamps, who,
                std::move(client), is_gone,      is_revoked};
}

Response Gateway::serve_operation(Connection& connection, const Caller& caller,
                                  const Operation& operation, const QueryString& query) {
  const RequestHead& request = connection.request();
  if (operation.needs_agent)
    return error_response(400, fmt::format(R"(only a member can run "{}"; POST /v1/members )"
                                           "returns the value for the header Waggle-Member",
                                           operation.name));
  const bool reads = operation.effect == Effect::kRead;
  if (request.method != "POST" && !(reads && is_get(request)))
    return wrong_method(reads ? "GET, HEAD, POST" : "POST");
  OrResponse<Json> arguments = read_arguments(connection, operation, query);
  if (!arguments) return arguments.error();
  if (const Status room = asks_to_wait(operation, *arguments) ? caller.begin_wait() : Status();
      !room)
    return error_response(room.error());
  if (reads || !request.headers.contains("idempotency-key"))
    return call_operation(caller, operation, *std::move(arguments));
  return call_operation_once(caller, operation, *std::move(arguments),
                             request.header("idempotency-key"), responses_);
}

Response Gateway::serve_events(const RequestHead& request, const Caller& caller,
                               const QueryString& query) {
  if (!is_get(request)) return wrong_method("GET, HEAD");
  const Operation& events = events_operation();
  const Result<Request> checked = make_request(events, query_arguments(events.parameters, query));
  if (!checked) return error_response(checked.error());
  return open_change_stream(caller, change_watch_, checked->arguments,
                            request.header("last-event-id"));
}

bool Gateway::filter_metrics(const IdentityPtr& who, MetricSet& metrics) const {
  const SwarmId own = who && !who->swarm.empty() ? who->swarm : SwarmId(options_.client.swarm);
  return permissions()->filter_metrics(who, own, metrics);
}

Response Gateway::serve_probe(const Result<IdentityPtr>& who, const Target& target) const {
  const bool readiness = target.path == "/readyz";
  bool serves = true;
  if (const auto swarm = target.query.find("swarm"); readiness && swarm != target.query.end()) {
    if (const Status valid = check_swarm_id(swarm->second); !valid)
      return error_response(valid.error());
    serves = !options_.backend.owns || options_.backend.owns(SwarmId(swarm->second));
  }
  Observation seen = options_.backend.observe();
  Reply reply = health_reply(seen.checks);
  const bool ready = seen.live && seen.ready && serves &&
                     std::ranges::none_of(seen.checks, &HealthCheck::stops_service);
  const bool passed = readiness ? ready : seen.live;
  if (!who || !filter_metrics(*who, seen.metrics)) {
    reply.body.erase("checks");
    if (!reply.ok()) reply.message = "a health check failed";
  }
  reply.body.set("live", seen.live).set("ready", ready);
  reply.code = passed ? Code::kCommitted : Code::kUnavailable;
  if (reply.message.empty())
    reply.message = serves ? "the coordinator is not serving" : "this node does not own the swarm";
  return reply_response(std::move(reply));
}

Response Gateway::serve_metrics(const IdentityPtr& who, const Target& target) const {
  Observation seen = options_.backend.observe();
  MetricSet& metrics = seen.metrics;
  metrics.gauge("waggle_build_info", "Always 1.", 1, {{"version", WAGGLE_VERSION}});
  metrics.gauge("waggle_http_client_bytes", "Memory held for HTTP clients.",
                options_.settings.memory->used());
  metrics.gauge("waggle_http_members", "Open memberships.", members_.host().size());
  std::map<std::string, CheckStatus> worst;  // a cluster repeats checks for each shard
  for (const HealthCheck& check : seen.checks)
    worst[check.name] = std::max(worst[check.name], check.status);
  for (const auto& [name, status] : worst)
    metrics.gauge("waggle_health_check_status", "0 ok, 1 warning, 2 critical.",
                  static_cast<int>(status), {{"check", name}});
  using enum RequestSlots::Use;
  const std::size_t waits = slots_.count(kWait);
  metrics.gauge("waggle_http_streams", "Open event streams.", slots_.count(kStream));
  metrics.gauge("waggle_http_operations", "Operations in progress.", slots_.count(kShort) + waits);
  metrics.gauge("waggle_http_waits", "Operations in progress that were asked to wait.", waits);
  {
    const MutexLock lock(mutex_);
    for (const auto& [status, count] : responses_by_status_)
      metrics.counter("waggle_http_responses_total", "HTTP responses.", count,
                      {{"status", std::to_string(status)}});
  }
  filter_metrics(who, metrics);
  select_metrics(target.query, metrics);
  if (!target.path.starts_with(kApiPrefix))
    return {200, kPrometheusMedia, prometheus_text(metrics)};
  Json body = sample_json(seen.wall_millis, metrics);
  if (const auto flag = target.query.find("history");
      flag != target.query.end() && flag->second == "true")
    body.set("history", metric_history_json(seen));
  return json_response(body);
}

Response Gateway::deny(const Connection& connection, int status, const Error& error) const {
  if (options_.on_access && error.code == Code::kDenied) {
    AccessNote note;
    note.wall_millis = SystemClock().now().wall_millis;
    note.from = connection.peer();
    note.what = "http";
    note.on = logged_path(connection.request());
    note.why = error.text;
    options_.on_access(note);
  }
  return error_response(status, error.text, error.code);
}

void Gateway::on_response(const Connection& connection, Response& response) {
  const RequestHead& request = connection.request();
  add_cors_headers(request, options_.settings.allowed_origins, response);
  const int status = response.status;
  options_.log_request(fmt::format("HTTP {} {} from {}: {}", printable(request.method, 16),
                                   logged_path(request), connection.peer(), status));
  const MutexLock lock(mutex_);
  ++responses_by_status_[status];
}

void Gateway::on_failure(std::string_view reason) {
  options_.log_failure(fmt::format("an HTTP connection failed: {}", reason));
}

}  // namespace waggle::gateway::http
