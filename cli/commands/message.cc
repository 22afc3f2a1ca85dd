// Text output of `waggle message send` and `waggle message receive`.

#include <fmt/format.h>

#include "base/text.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"

namespace waggle::cli {

int print_sent_message(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || !reply->ok()) return print_reply(reply, false);
  const Arguments sent(reply->body);
  if (sent.has("text")) say(sent.text("text"));
  return print_line(sent.text("message_id")) ? kExitDone : kExitFailure;
}

int print_messages(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || !reply->ok()) return print_reply(reply, false);
  std::string lines;
  for (const Json& item : *reply->body.find("messages")->array()) {
    const Arguments message(item);
    lines += fmt::format("{}\t{}\t{}\n", message.text("message_id"), message.text("from"),
                         printable(message.text("body")));
  }
  if (lines.empty()) say("no messages");
  return print(lines) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
