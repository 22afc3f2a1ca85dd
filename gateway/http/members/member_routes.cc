#include "gateway/http/members/member_routes.h"

#include <chrono>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "gateway/http/api/operation_call.h"
#include "gateway/http/api/request_arguments.h"
#include "gateway/http/members/member_call.h"
#include "gateway/http/members/member_stream.h"
#include "gateway/http/members/resume_json.h"
#include "ops/input/durations.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kMemberTtlMin{1'000};
constexpr Millis kMemberTtlMax{3'600'000};
// Ends the `resume` of a member whose id the server chose. Its client rejoins under that exact id.
constexpr const char* kAssignedNameMark = "~";

const Operation& open_member_operation() {
  using enum ParameterType;
  static const Operation kOpen{
      .name = "members",
      .summary = "Open a membership",
      .parameters = {{"id", kString, "", "Agent id"},
                     {"exact_id", kFlag, "", "Fail if the id is in use"},
                     Parameter{"ttl", kDuration, "", "Time to live"}.defaults_to("30s"),
                     {"observer", kFlag, "", "Only read and watch"},
                     {"answers_state_requests", kFlag, "", "Get state_request events"},
                     {"sequenced", kFlag, "", "Send numbered calls"},
                     {"lost_claims", kNumberMap, "", "Fencing tokens by pattern"},
                     {"acknowledged", kWrites, "", "Writes of earlier memberships"},
                     {"run", kString, "", "Names this run of the client"},
                     {"resumable", kFlag, "", "Get resume events"},
                     {"resume", kString, "", "From the previous membership"},
                     {"tasks", kNumberMap, "", "Fencing tokens of the client's tasks by pattern"}}};
  return kOpen;
}

Status read_claim_tokens(const Arguments& arguments, std::string_view name,
                         std::map<std::string, FenceToken>& tokens) {
  const auto refuse = [&](const std::string& text) {
    return failed(Code::kRejected, fmt::format(R"("{}": {})", name, text));
  };
  const Json* const claims = arguments.find(name);
  if (claims == nullptr) return {};
  if (claims->object()->size() > limits::kClaims)
    return refuse(fmt::format("expected at most {}", limits::kClaims));
  for (const auto& [pattern, number] : *claims->object()) {
    if (Status valid = check_claim_pattern(pattern); !valid) return refuse(valid.error().text);
    std::uint64_t token = 0;
    if (!number.natural(token) || token == 0)
      return refuse("expected a fencing token for each pattern");
    tokens.emplace(pattern, FenceToken(token));
  }
  return {};
}

Status read_resume_options(const Arguments& arguments, MemberOptions& options) {
  if (arguments.has("tasks") != arguments.has("resume"))
    return failed(Code::kRejected, R"("resume" and "tasks" go together; "tasks" may be empty)");
  if (!arguments.flag("resumable") && !arguments.has("resume")) return {};
  if (!options.sequenced)
    return failed(Code::kRejected, R"(only a "sequenced" membership can be resumed)");
  options.resumes.first = options.process = Incarnation(random_seed() | 1);
  if (!arguments.has("resume")) return {};
  std::string resume = arguments.text("resume");
  options.assigned_name = resume.ends_with(kAssignedNameMark);
  if (options.assigned_name) resume.pop_back();
  Result<Resumption> resumes = parse_resumption(resume);
  if (!resumes) return std::unexpected(resumes.error());
  options.resumes = *std::move(resumes);
  std::map<std::string, FenceToken> tasks;
  if (Status valid = read_claim_tokens(arguments, "tasks", tasks); !valid) return valid;
  for (const auto& [pattern, token] : tasks) options.resumes.tasks.push_back(token);
  return {};
}

Result<MemberOptions> check_member_options(Json settings) {
  const Result<Request> request = make_request(open_member_operation(), std::move(settings));
  if (!request) return std::unexpected(request.error());
  const Arguments& arguments = request->arguments;
  MemberOptions options{.id = arguments.text("id"),
                        .ttl = Millis{arguments.millis("ttl")},
                        .observer = arguments.flag("observer"),
                        .answers_state_requests = arguments.flag("answers_state_requests"),
                        .exact_id = arguments.flag("exact_id"),
                        .sequenced = arguments.flag("sequenced"),
                        .expected_to_leave = true,
                        .rejoins = arguments.has("resume") || arguments.has("lost_claims") ||
                                   arguments.has("acknowledged")};
  if (options.ttl < kMemberTtlMin || options.ttl > kMemberTtlMax)
    return failed(Code::kRejected, fmt::format(R"("ttl" must be between {} and {})",
                                               duration_text(kMemberTtlMin.count),
                                               duration_text(kMemberTtlMax.count)));
  if (options.observer && options.answers_state_requests)
    return failed(Code::kRejected, "an observer cannot answer state requests");
  if (arguments.has("run")) options.run = Incarnation(hash128(arguments.text("run")).low | 1);
  Status valid = read_claim_tokens(arguments, "lost_claims", options.lost_claims);
  if (valid) valid = read_resume_options(arguments, options);
  if (!valid) return std::unexpected(valid.error());
  if (const Json* list = arguments.find("acknowledged")) {
    Result<std::vector<AcknowledgedWrite>> writes = parse_acknowledged(*list);
    if (!writes) return std::unexpected(writes.error());
    options.acknowledged = *std::move(writes);
  }
  return options;
}

Response serve_answer(Connection& connection, Member& member, const Target& target) {
  OrResponse<Json> arguments = read_arguments(connection, answer_operation(), target.query);
  if (!arguments) return arguments.error();
  Result<StateAnswer> answer = check_answer(*std::move(arguments), member.agent());
  return answer ? answer_as_member(member, *std::move(answer)) : error_response(answer.error());
}

Response serve_calls(const Caller& caller, Member& member, std::string_view body) {
  if (!member.options().sequenced)
    return error_response(400, R"(this path needs a membership with "sequenced":true)");
  Result<CallBatch> batch = parse_call_batch(body, member.agent(), member.options().observer);
  return batch ? submit_as_member(caller, member, *std::move(batch))
               : error_response(batch.error());
}

Response serve_leave(Member& member) {
  WakeSignal changed;
  const auto held = member.hold(&changed);
  member.leave();
  while (!member.state().ended) changed.wait_for(std::chrono::seconds(1));
  return ok_response();
}

}  // namespace

std::optional<Response> MemberRoutes::serve(Connection& connection, const Caller& caller,
                                            const Target& target) {
  static const std::map<std::string_view, const char*> kMethods = {{"/v1/members", "DELETE"},
                                                                   {"/v1/members/events", "GET"},
                                                                   {"/v1/members/answer", "POST"},
                                                                   {"/v1/members/calls", "POST"},
                                                                   {"/v1/members/renew", "POST"}};
  const RequestHead& request = connection.request();
  const std::string& path = target.path;
  const Operation* const operation =
      path.starts_with("/v1/") && request.headers.contains("waggle-member")
          ? find_operation(path.substr(4))
          : nullptr;
  if (operation == nullptr) {
    if (!kMethods.contains(path)) return std::nullopt;
    if (path == "/v1/members" && request.method == "POST") return open(connection, caller, target);
    if (request.method != kMethods.at(path))
      return wrong_method(path == "/v1/members" ? "POST, DELETE" : kMethods.at(path));
  }
  const OrResponse<std::shared_ptr<Member>> found = find(request, caller);
  if (!found) return found.error();
  Member& member = **found;
  const auto held = member.hold();
  // The last request of a program that has died can be read after its stream has closed.
  if (!caller.is_gone(Millis{0})) member.note_request();
  if (operation != nullptr) {
    Response response = serve_operation(connection, caller, member, *operation, target);
    // Its stream may have closed during a long wait.
    if (!caller.is_gone(Millis{0})) member.note_request();
    return response;
  }
  if (path == "/v1/members/answer") return serve_answer(connection, member, target);
  // Reading the body keeps the connection open.
  const OrResponse<std::string> body = connection.read_body();
  if (!body) return body.error();
  if (path == "/v1/members/calls") return serve_calls(caller, member, *body);
  if (path == "/v1/members/events")
    return open_member_stream(caller, *found, request.header("last-event-id"));
  return path == "/v1/members" ? serve_leave(member) : ok_response();
}

Response MemberRoutes::open(Connection& connection, const Caller& caller, const Target& target) {
  const OrResponse<Json> settings =
      read_arguments(connection, open_member_operation(), target.query);
  if (!settings) return settings.error();
  const Result<MemberOptions> options = check_member_options(*settings);
  if (!options) return error_response(options.error());
  if (!connection.request().headers.contains("idempotency-key")) return join(caller, *options);

  const std::string key = connection.request().header("idempotency-key");
  if (const Status valid = check_length("Idempotency-Key", key, kIdempotencyKeyBytes); !valid)
    return error_response(valid.error());
  const ChainHash scope = chain_hash(
      Json(Json::Array{caller.who ? caller.who->key : "", caller.options.swarm, key}).dump());
  if (auto reserved = responses_.reserve(scope, chain_hash(settings->canonical()), monotonic_now());
      !reserved)
    return std::move(reserved.error());
  // A retry will fetch the response, so the member must outlast this connection.
  Caller patient = caller;
  patient.is_gone = [&caller](Millis /*wait*/) { return caller.is_revoked(); };
  Response response = join(patient, *options);
  if (response.status == 200) {
    responses_.store(scope, response, monotonic_now());
  } else {
    responses_.release(scope);
  }
  return response;
}

Response MemberRoutes::join(const Caller& caller, const MemberOptions& options) {
  const Result<Json> lost = options.rejoins ? check_rejoin(caller, options.acknowledged) : Json();
  if (!lost) return error_response(lost.error());
  const Result<std::shared_ptr<Member>> member = host_.open(caller, options);
  if (!member) return error_response(member.error());
  if (!lost->is_null()) (*member)->events().append(*lost, (*member)->copy_stamp());
  Json reply = Json::object({{"member", (*member)->secret()}});
  reply.add_all(membership_json(**member)).set("body_bytes", body_bytes_);
  if (options.resumes.first)
    reply.set("resume", resumption_text(options.resumes, options.process) +
                            (options.assigned_name ? kAssignedNameMark : ""));
  return json_response(reply.set("epoch", to_hex((*member)->state().joined_at.epoch.value())));
}

OrResponse<std::shared_ptr<Member>> MemberRoutes::find(const RequestHead& request,
                                                       const Caller& caller) const {
  const auto gone = [](const std::string& text) {
    return std::unexpected(json_response(member_gone_json(text), status_of(Code::kStale)));
  };
  if (!request.headers.contains("waggle-member"))
    return std::unexpected(error_response(
        400, "the header Waggle-Member is missing; POST /v1/members returns its value"));
  std::shared_ptr<Member> member = host_.find(request.header("waggle-member"));
  if (!member)
    return gone(fmt::format("the membership has ended{}; open a new one with POST /v1/members",
                            caller.backend.owns ? ", or was opened on another node" : ""));
  if (!member->belongs_to(caller))
    return std::unexpected(
        error_response({Code::kDenied, "the membership was opened with another token"}));
  if (const std::optional<Error> ending = member->state().ending) return gone(ending->text);
  // The caller's swarm may be only the default, so look at what the request names.
  if (const Result<Target> target = parse_target(request.target);
      target && target->query.contains("swarm") && caller.swarm() != member->swarm())
    return std::unexpected(
        error_response(400, fmt::format("the membership is in swarm '{}', not in '{}'",
                                        member->swarm().value(), caller.options.swarm)));
  return member;
}

Response MemberRoutes::serve_operation(Connection& connection, const Caller& caller, Member& member,
                                       const Operation& operation, const Target& target) {
  const RequestHead& request = connection.request();
  const bool reads = operation.only_reads();
  if (request.method != "POST" && !(reads && (request.method == "GET" || request.method == "HEAD")))
    return wrong_method(reads ? "GET, HEAD, POST" : "POST");
  OrResponse<Json> arguments = read_arguments(connection, operation, target.query);
  if (!arguments) return arguments.error();
  if (operation.ends_session) return serve_leave(member);
  Caller in_swarm = caller;
  in_swarm.options.swarm = member.swarm().value();
  std::optional<std::string> key;
  if (request.headers.contains("idempotency-key")) key = request.header("idempotency-key");
  return call_as_member(in_swarm, member, operation, *std::move(arguments), key, responses_);
}

void MemberRoutes::set_permissions(const Permissions& permissions) {
  std::map<std::string, IdentityPtr> valid;  // by token id
  if (permissions.tokens)
    for (const auto& [hash, who] : *permissions.tokens) valid.emplace(who->key, who);
  host_.revoke_unless([&](const IdentityPtr& who) {
    return who ? valid.contains(who->key) && *valid.at(who->key) == *who : !permissions.tokens;
  });
}

}  // namespace waggle::gateway::http
