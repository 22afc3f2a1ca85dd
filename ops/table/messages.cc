// Operations on messages and on agents' profiles.

#include <algorithm>
#include <utility>

#include "features/mail/mail.h"
#include "ops/input/op_fields.h"
#include "ops/queries/waits.h"
#include "ops/table/rows.h"
#include "protocol/calls/waits.h"
#include "protocol/calls/writes.h"
#include "runtime/io/random.h"

namespace waggle::cli {
namespace {

Status set_mail_write(Request& request, Result<Entry> entry) {
  if (!entry) return std::unexpected(entry.error());
  WriteCommand write;
  write.entries.push_back(*std::move(entry));
  request.command = std::move(write);
  return {};
}

AgentId acting_agent(const Request& request) {
  return AgentId(request.arguments.text("agent"));
}

Result<AgentId> addressee(const Arguments& arguments) {
  const auto given = [&](const char* name) {
    return arguments.has(name) ? std::optional<std::string>(arguments.text(name)) : std::nullopt;
  };
  return select_addressee(
      {given("to"), arguments.flag("all"), given("capability"), arguments.has("reply_to")});
}

Status build_message_send(Request& request) {
  Arguments& arguments = request.arguments;
  Result<AgentId> to = addressee(arguments);
  if (!to) return std::unexpected(to.error());
  if (arguments.has("ttl") && arguments.millis("ttl") == 0)
    return wrong(R"("ttl" must be at least 1ms)");
  if (!arguments.has("message_id")) arguments.set("message_id", to_hex(random_seed()));
  const Envelope envelope{arguments.text("message_id"), *std::move(to),
                          acting_agent(request),        arguments.text("capability"),
                          arguments.text("reply_to"),   arguments.millis("ttl")};
  return set_mail_write(request, send_entry(envelope, arguments.find("body")->canonical()));
}

template <AwaitSubject kSubject>
Status build_mail_query(Request& request) {
  const Arguments& arguments = request.arguments;
  const auto limit = std::min<std::uint64_t>(arguments.natural("limit"), UINT32_MAX);
  const AwaitQuery query{kSubject,
                         arguments.millis("wait"),
                         acting_agent(request),
                         arguments.text("reply_to"),
                         Revision(arguments.natural("after")),
                         static_cast<std::uint32_t>(limit)};
  request.command = AwaitCommand{{}, query};
  return check_mail_query(query);
}

Status build_message_ack(Request& request) {
  return set_mail_write(request,
                        ack_entry(acting_agent(request), request.arguments.texts("message_id")));
}

Status build_agent_describe(Request& request) {
  Json changes = request.arguments.json();
  changes.erase("agent");
  if (changes.object()->empty()) return wrong(R"(give "role", "capabilities" or "status")");
  return set_mail_write(request, describe_entry(acting_agent(request), changes.canonical()));
}

Status build_agent_forget(Request& request) {
  if (Status valid = check_mailbox_name(acting_agent(request)); !valid) return valid;
  request.not_found = fmt::format("there is no agent '{}'", request.arguments.text("agent"));
  return set_mail_write(request, forget_entry(acting_agent(request)));
}

}  // namespace

std::vector<Operation> message_rows() {
  using enum ParameterType;
  return {
      {.name = "message_send",
       .command = "message send",
       .summary = "Send a message to one agent, or to several",
       .effect = Effect::kWrite,
       .parameters =
           {Parameter{"to", kString, "TO", "Recipient"}.may_be_empty(),
            Parameter{"body", kJson, "BODY", "Content, as JSON or text"}
                .free_text()
                .required()
                .required_on_cli(false)
                .may_be_empty(),
            Parameter{"recipient", kString, "--to AGENT", "The same as TO"}.cli_only(),
            {"all", kFlag, "--all", "Send to all other members"},
            {"capability", kString, "--capability NAME", "Send to the agents that have it"},
            {"reply_to", kString, "--reply-to ID", "Message that this answers"},
            {"ttl", kDuration, "--ttl TIME", "Time to live of the unacknowledged message"},
            {"message_id", kString, "--id ID", "Random by default; a repetition is sent once"},
            acting_parameter()},
       .example = R"({"to":"scout","body":{"look":"north"}})",
       .cli_example = "scout 'look north' --as ada",
       .cli_help = "Prints the message id. Omit TO with --all or --capability, or to answer the\n"
                   "sender of --reply-to. Reads standard input if BODY is - or missing.",
       .build = build_message_send,
       .generated_id = "message_id",
       .add_outcome = add_delivery},
      {.name = "message_receive",
       .command = "message receive",
       .summary = "Get the oldest unacknowledged messages",
       .parameters =
           {Parameter{"wait", kDuration, "--wait TIME", "How long to wait if there is none"}
                .defaults_to("0s"),
            Parameter{"limit", kPositive, "--limit N", "At most this many, up to 1000"}.defaults_to(
                100),
            {"reply_to", kString, "--reply-to ID", "Only replies to this message"},
            {"after", kNatural, "--after REVISION", "Only messages with a later `revision`"},
            acting_parameter()},
       .example = R"({"limit":10})",
       .cli_example = "--as scout --limit 10",
       .cli_help =
           "Prints a line for each message: its id, sender and body, separated by tabs.\n"
           "The body is JSON, or plain text where `message send` would read it as that text.",
       .build = build_mail_query<AwaitSubject::kMessages>,
       .event = "messages",
       .shows_messages = true,
       .await_reply = messages_reply},
      {.name = "message_ack",
       .command = "message ack",
       .summary = "Acknowledge handled messages, which deletes them",
       .effect = Effect::kWrite,
       .parameters =
           {Parameter{"message_id", kNames, "ID", "Message ids"}.required().may_be_empty(),
            acting_parameter()},
       .example = R"({"message_id":"m1"})",
       .cli_example = "m1 --as scout",
       .cli_help = "Fails if the mailbox does not know one of the ids. Repeating it succeeds.",
       .build = build_message_ack},
      {.name = "inbox",
       .command = "message inbox",
       .summary = "Count unacknowledged messages, and list the proposals that await your vote",
       .parameters = {acting_parameter()},
       .cli_example = "--as scout",
       .build = build_mail_query<AwaitSubject::kInbox>,
       .event = "inbox",
       .shows_messages = true,
       .shows_awaited_votes = true,
       .await_reply = inbox_reply},
      {.name = "agent_describe",
       .command = "agent describe",
       .summary = "Tell others your role, capabilities or status",
       .effect = Effect::kWrite,
       .parameters =
           {Parameter{"role", kString, "--role TEXT", "Your role in the team"}.may_be_empty(),
            Parameter{"capabilities", kStrings, "--capabilities NAME,...", "What you can do"}
                .may_be_empty(),
            Parameter{"status", kString, "--status TEXT", "What you are doing now"}.may_be_empty(),
            acting_parameter()},
       .example = R"({"agent":"ada","role":"reviewer","capabilities":["python"]})",
       .cli_example = "--as ada --role reviewer --capabilities python",
       .cli_help = "What is not given stays as it is; an empty value removes it.",
       .build = build_agent_describe},
      {.name = "agent_forget",
       .command = "agent rm",
       .summary = "Delete the profile and mailbox of an agent and its instances",
       .effect = Effect::kWrite,
       .parameters = {Parameter{"agent", kString, "AGENT", "Agent id"}.required()},
       .example = R"({"agent":"ada"})",
       .cli_example = "ada",
       .build = build_agent_forget},
  };
}

}  // namespace waggle::cli
