#include "gateway/http/members/call_batch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "gateway/http/members/outbox_calls.h"
#include "gateway/http/members/resume_json.h"
#include "ops/input/durations.h"
#include "ops/presence/dropped_calls.h"

namespace waggle::gateway::http {
namespace {

// Skips blank lines. Empty at the end.
std::string_view take_batch_line(std::string_view& body) {
  body.remove_prefix(std::min(body.find_first_not_of(" \t\r\n"), body.size()));
  const std::string_view line = body.substr(0, body.find('\n'));
  body.remove_prefix(line.size());
  return line;
}

Result<CallBatch> parse_batch_header(std::string_view line) {
  using enum ParameterType;
  static const Operation kHeader{
      .name = "calls",
      .summary = "The first line of a batch",
      .parameters = {Parameter{"seq", kPositive, "", "Number of the next line"}.required(),
                     {"events_after", kNatural, "", "Return the events after this id"},
                     {"wait", kDuration, "", "How long to wait for an event"}}};
  Result<Json> json = parse_json(line);
  if (!json) return std::unexpected(json.error());
  const Result<Request> header = make_request(kHeader, *std::move(json));
  if (!header) return std::unexpected(header.error());
  const Arguments& fields = header->arguments;
  CallBatch batch{.first_seq = fields.natural("seq"), .wait = Millis{fields.millis("wait")}};
  if (fields.has("events_after")) batch.events_after = fields.natural("events_after");
  if (batch.wait > kBatchWaitMax || (fields.has("wait") && !batch.events_after))
    return failed(Code::kRejected, fmt::format(R"("wait" needs "events_after", and is at most {})",
                                               duration_text(kBatchWaitMax.count)));
  return batch;
}

CallBatch::Line resume_line(Result<ResumeCommand> command) {
  if (!command) return command.error();
  Request request = resume_request(*std::move(command));
  WriteSubject subject(request);
  return CallBatch::Call{{.request = std::move(request), .numbered = true}, std::move(subject)};
}

// An offer of an earlier membership is repeated with its state in "resume".
Result<Request> make_numbered_request(Json call, const AgentId& agent) {
  if (call.find("outbox") != nullptr) return make_outbox_request(std::move(call), agent);
  const Json* const given = call.find("resume");
  if (given == nullptr || given->text() == nullptr) return make_request(std::move(call), agent);
  std::string state = from_base64(*given->text()).value_or("");
  Json plain = call;
  plain.erase("resume");
  Result<Request> request = make_request(std::move(plain), agent);
  auto* const offer =
      request && request->command ? get_if<OfferCommand>(&*request->command) : nullptr;
  if (offer == nullptr) return make_request(std::move(call), agent);  // refuses the field
  if (state.empty()) return failed(Code::kRejected, R"("resume": expected the state of the offer)");
  offer->resume = std::move(state);
  return request;
}

// Such a line has one field, and no "op".
CallBatch::Line parse_control_line(const std::string& name, const Json& value,
                                   const AgentId& agent) {
  if (name == "answer") {
    Result<StateAnswer> answer = check_answer(value, agent);
    if (!answer) return answer.error();
    return *std::move(answer);
  }
  if (name == "seen" && value.array() != nullptr) return versions_in(*value.array());
  if (name == "resume" && value.array() != nullptr)
    return resume_line(parse_resume_entries(*value.array()));
  if (name == "resumed" && value == Json(true)) return resume_line(ResumeCommand{.complete = true});
  if (std::uint64_t number = 0; value.natural(number)) {
    if (name == "received") return CallBatch::Received{number};
    if (name == "abandon") return CallBatch::Abandon{number};
    if (name == "asked") return CallBatch::Asked{number};
  }
  return Error{Code::kRejected,
               R"(expected "op", "answer", "resumed":true, a list in "seen" or "resume", or a )"
               R"(whole number in "received", "abandon" or "asked")"};
}

CallBatch::Line parse_batch_line(std::string_view line, const AgentId& agent, bool is_observer) {
  Result<Json> json = parse_json(line);
  if (const Json::Object* fields = json ? json->object() : nullptr;
      fields != nullptr && fields->size() == 1 && !fields->contains("op"))
    return parse_control_line(fields->begin()->first, fields->begin()->second, agent);
  Result<Request> request =
      json
          ? make_numbered_request(*std::move(json), agent)
          : refuse_call(line, {Code::kRejected, "the call is not valid JSON: " + json.error().text},
                        agent);
  if (!request) return request.error();
  if (request->operation->ends_session)
    return Error{Code::kRejected, "to leave, send DELETE /v1/members"};
  WriteSubject subject(*request);
  Result<MemberCall> call = check_member_call(*std::move(request), is_observer);
  if (!call) return call.error();
  call->numbered = true;
  return CallBatch::Call{*std::move(call), std::move(subject)};
}

}  // namespace

Result<CallBatch> parse_call_batch(std::string_view body, const AgentId& agent, bool is_observer) {
  Result<CallBatch> batch = parse_batch_header(take_batch_line(body));
  if (!batch)
    return failed(Code::kRejected,
                  R"(the first line must be a header such as {"seq":1}: )" + batch.error().text);
  for (auto line = take_batch_line(body); !line.empty(); line = take_batch_line(body)) {
    if (batch->lines.size() == kBatchLinesMax)
      return failed(Code::kRejected,
                    fmt::format("a batch has at most {} lines after its header", kBatchLinesMax));
    batch->lines.push_back(parse_batch_line(line, agent, is_observer));
  }
  return batch;
}

}  // namespace waggle::gateway::http
