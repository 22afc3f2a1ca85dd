// `waggle message send`, and the text output of `waggle message receive`.

#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "cli/commands/operation_command.h"
#include "cli/process/log.h"
#include "cli/process/output.h"

namespace waggle::cli {
namespace {

// True if `waggle agent ls` shows the name. False if the agents cannot be listed.
bool is_known_agent(ClientExecutor& executor, const std::string& name) {
  const Result<Request> request = make_request(Json::object({{"op", "agent_list"}}));
  if (!request) return false;
  Result<Reply> reply = executor.execute(*request);
  if (!reply) return false;
  const Arguments listing(std::move(reply->body));
  for (const char* list : {"agents", "offline"})
    for (const Arguments& agent : items_of(listing, list))
      if (agent.text("agent") == name) return true;
  return false;
}

// Text is printed without quotes only if it cannot be mistaken for another body.
std::string body_field(const Json& body) {
  const std::string* text = body.text();
  if (text == nullptr || text->empty() || text->front() == ' ' || text->back() == ' ' ||
      printable(*text) != *text)
    return body.dump();
  const Result<Json> parsed = parse_json(*text);
  return !parsed || (parsed->is_number() && parsed->dump() != *text) ? *text : body.dump();
}

}  // namespace

int run_message_send(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  // Other commands name an agent with --id, so it is easily mistaken for --as.
  const Arguments& given = call.line.arguments;
  const bool named = call.request.arguments.has("agent");
  const std::string id = given.text("message_id");
  if (reply && !id.empty() && !named && is_known_agent(call.executor, id))
    log_warning(fmt::format("--id sets the message id; to send as agent '{0}', use --as {0}", id));
  if (call.line.json || !reply || !reply->ok()) return print_reply(reply, call.line.json);
  const Arguments sent(reply->body);
  if (sent.has("text")) say(sent.text("text"));
  return print_line(sent.text("message_id")) ? kExitDone : kExitFailure;
}

int print_messages(const Invocation&, const Arguments& reply) {
  std::string lines;
  for (const Arguments& message : items_of(reply, "messages")) {
    lines += fmt::format("{}\t{}\t{}\n", message.text("message_id"), message.text("from"),
                         printable(body_field(*message.find("body"))));
  }
  if (lines.empty()) say("no messages");
  return print(lines) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
