// Text output of `waggle message send` and `waggle message receive`.

#include <fmt/format.h>

#include "base/text.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"

namespace waggle::cli {

int print_sent_message(const Invocation&, const Arguments& reply) {
  if (reply.has("text")) say(reply.text("text"));
  return print_line(reply.text("message_id")) ? kExitDone : kExitFailure;
}

int print_messages(const Invocation&, const Arguments& reply) {
  std::string lines;
  for (const Arguments& message : items_of(reply, "messages")) {
    lines += fmt::format("{}\t{}\t{}\n", message.text("message_id"), message.text("from"),
                         printable(message.text("body")));
  }
  if (lines.empty()) say("no messages");
  return print(lines) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
