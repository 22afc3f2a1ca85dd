#include "gateway/http/members/checked_call.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "ops/executor/call_queue.h"
#include "ops/input/reports.h"
#include "protocol/calls/claims.h"
#include "protocol/values/detached.h"

namespace waggle::gateway::http {
namespace {

// A client looks up the task or proposal that it changes, which an agent does not.
Json lookup_call(const Request& request) {
  if (request.operation->call == nullptr || !WriteSubject(request).is_write) return {};
  for (const auto& [name, show] :
       {std::pair("task_id", "task_show"), std::pair("proposal_id", "proposal_show")})
    if (const Json* id = request.arguments.find(name))
      return Json::object({{"op", show}, {name, *id}});
  return {};
}

// It depends on no earlier call, and a delay could cost the claim.
bool is_plain_renewal(const Request& request) {
  const auto* claim = request.command ? get_if<ClaimCommand>(&*request.command) : nullptr;
  return claim != nullptr && claim->verb == ClaimVerb::kRenew && claim->token &&
         !claim->checkpoint && claim->ttl_millis == 0;
}

}  // namespace

WriteSubject::WriteSubject(const Request& request)
    : is_write(request.command && (is_durable_write(*request.command) ||
                                   holds_alternative<EphemeralCommand>(*request.command))),
      key(request.arguments.text("key")),
      not_found(request.not_found) {}

Result<MemberCall> check_member_call(Request request, bool is_observer) {
  if (is_observer && request.operation->effect != Effect::kRead)
    return failed(Code::kDenied, R"(an observer can only read and watch; join without "observer")");
  if (const auto* write = request.command ? get_if<WriteCommand>(&*request.command) : nullptr;
      write != nullptr && std::ranges::any_of(write->entries, is_large_put, &Entry::op))
    return failed(Code::kRejected,
                  "the value is larger than 1 MiB; send it with PUT /v1/value/upload, and then put "
                  "its \"stub\"");
  Json lookup = lookup_call(request);
  const bool urgent = is_plain_renewal(request);
  request.from_handler = true;
  return MemberCall{std::move(request), std::move(lookup), urgent};
}

const Operation& answer_operation() {
  using enum ParameterType;
  static const Operation kAnswer{
      .name = "answer",
      .summary = "Answer a state request",
      .parameters = {Parameter{"request_id", kPositive, "", "From the event"}.required(),
                     {"offers", kValue, "", "Arguments of offer"},
                     {"failed", kFlag, "", "There is no answer"}}};
  return kAnswer;
}

Result<StateAnswer> check_answer(Json arguments, const AgentId& agent) {
  const Result<Request> request = make_request(answer_operation(), std::move(arguments));
  if (!request) return std::unexpected(request.error());
  const std::uint64_t request_id = request->arguments.natural("request_id");
  const Json* const offers = request->arguments.find("offers");
  if (request->arguments.flag("failed") == (offers != nullptr))
    return failed(Code::kRejected, R"(give either "offers" or "failed":true)");
  if (offers == nullptr)
    return StateAnswer{request_id, failed(Code::kInternal, "the client could not answer")};
  const Json::Array* const list = offers->array();
  if (list == nullptr) return failed(Code::kRejected, R"("offers": expected a list of objects)");
  Result<std::vector<OfferCommand>> report = cli::parse_report(*list, agent);
  if (!report) return std::unexpected(report.error());
  return StateAnswer{request_id, std::move(report)};
}

Code code_of_result(const Json& result) {
  if (const Json* name = result.find("code"))
    for (int code = 0; code <= static_cast<int>(Code::kInternal); ++code)
      if (*name == Json(to_text(static_cast<Code>(code)))) return static_cast<Code>(code);
  return is_failure(result) ? Code::kInternal : Code::kCommitted;
}

Reply member_reply(Reply answer, const WriteSubject& subject) {
  Json& result = answer.body;
  Reply reply{{}, code_of_result(result)};
  const Json* const text = result.find("text");
  if (!reply.ok() && text != nullptr && *text == Json("")) result.erase("text");
  reply.message = to_text(reply.code);
  if (subject.is_write) {
    if (!subject.key.empty() && result.find("key") == nullptr) reply.body.set("key", subject.key);
    for (const char* name : {"task_id", "proposal_id"})
      if (const Json* id = result.find(name)) reply.body.set("id", *id);
    const Json* const changed = result.find("changed");
    if (reply.code == Code::kCommitted && changed != nullptr && *changed == Json(false) &&
        !subject.not_found.empty()) {
      reply.code = Code::kNotFound;
      reply.message = subject.not_found;
    }
  }
  reply.body.add_all(std::move(result));
  return reply;
}

}  // namespace waggle::gateway::http
