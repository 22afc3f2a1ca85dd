// Mailbox, and the broadcast and topology of a StateSynchronizer.

#include <utility>

#include <waggle/agent.h>
#include <waggle/messages.h>
#include <waggle/state_synchronizer.h>

#include "base/json/document_fields.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/synchronizer_parts.h"
#include "features/mail/mail.h"
#include "ops/queries/waits.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

Result<Entry> message_entry(const MessageDraft& draft, const AgentId& from = {}) {
  Result<AgentId> to = select_addressee({draft.to.empty() ? std::nullopt : std::optional(draft.to),
                                         draft.all, draft.capability, !draft.reply_to.empty()});
  if (!to) return std::unexpected(to.error());
  Result<std::string> body = canonical_json("the message", draft.body_json);
  if (!body) return std::unexpected(body.error());
  return send_entry({draft.id.empty() ? to_hex(random_seed()) : draft.id, *std::move(to), from,
                     draft.capability.value_or(""), draft.reply_to, draft.ttl.count()},
                    *std::move(body));
}

WriteGroup group_with(Entry entry) {
  WriteGroup group;
  group.parts().entries.push_back(std::move(entry));
  return group;
}

Expected<WriteTicket> write_mail(SwarmAgent& agent, Result<Entry> entry) {
  if (!entry) return failure_of(entry);
  return agent.write(group_with(*std::move(entry)));
}

}  // namespace

Expected<SentMessage> Mailbox::send(MessageDraft message, std::chrono::milliseconds timeout) {
  if (message.id.empty()) message.id = to_hex(random_seed());
  Result<Entry> entry = message_entry(message);
  if (!entry) return failure_of(entry);
  const Expected<WriteResult> written = agent_.commit(group_with(*std::move(entry)), timeout);
  if (!written) return std::unexpected(written.error());
  return SentMessage{std::move(message.id), recipient_count(written->recipients, written->changed)};
}

Expected<WriteTicket> Mailbox::post(const MessageDraft& message) {
  return write_mail(agent_, message_entry(message));
}

Expected<std::vector<ReceivedMessage>> Mailbox::receive(const ReceiveOptions& options) {
  const AwaitQuery query{
      .wait_millis = std::min(bounded(options.wait).count(), limits::kWaitMillisMax),
      .reply_to = options.reply_to,
      .after = Revision(options.after),
      .limit = options.limit};
  if (Status valid = cli::check_mail_query(query); !valid) return failure_of(valid);
  const auto result = agent_.await(query);
  if (!result) return std::unexpected(result.error());
  std::vector<ReceivedMessage> messages;
  for (const Change& change : (*result)->changes) {
    const Record& record = *change.record;
    StoredMessage stored = stored_message(change.key, record);
    messages.push_back({std::move(stored.id), stored.from.value(),
                        register_of(&record).value_or(Register{}).bytes, std::move(stored.reply_to),
                        stored.broadcast, record.version.value(), record.commit_wall_millis,
                        stored.deliveries, stored.sent_to.value()});
  }
  return messages;
}

Expected<WriteTicket> Mailbox::acknowledge(std::vector<std::string> ids) {
  return write_mail(agent_, ack_entry({}, std::move(ids)));
}

Expected<WriteTicket> Mailbox::describe(const ProfileChange& change) {
  Json::Object fields;
  if (change.role) fields["role"] = *change.role;
  if (change.capabilities) fields["capabilities"] = json_texts(*change.capabilities);
  if (change.status) fields["status"] = *change.status;
  return write_mail(agent_, describe_entry({}, to_json(std::move(fields))));
}

Expected<std::vector<std::string>> StateSynchronizer::Parts::chosen_swarms(
    const std::string& swarm) {
  if (!swarm.empty()) return std::vector{swarm};
  const Expected<QueryResult> status = with_client<QueryResult>(
      "default", "listing swarms",
      [](RequestClient& client) { return client.query(StatusQuery{}, kAnswerMillis); });
  if (!status) return std::unexpected(status.error());
  std::vector<std::string> names;
  for (const SwarmInfo& info : status->swarms) names.push_back(info.swarm.value());
  return names;
}

Expected<TopologyInfo> StateSynchronizer::get_topology_info(const std::string& swarm) {
  const Expected<std::vector<std::string>> names = parts_->chosen_swarms(swarm);
  if (!names) return std::unexpected(names.error());
  TopologyInfo topology;
  for (const std::string& name : *names) {
    const Expected<std::vector<AgentPresence>> present = agents(name);
    if (!present && present.error().code == StatusCode::kNotFound) continue;
    if (!present) return std::unexpected(present.error());
    for (const AgentPresence& agent : *present)
      if (agent.attached && !agent.observer) topology.agents.push_back(agent);
  }
  topology.agent_count = topology.agents.size();
  return topology;
}

Expected<std::uint64_t> StateSynchronizer::broadcast_message(const std::string& from_agent,
                                                             const std::string& message_json,
                                                             const std::string& swarm) {
  Result<Entry> entry =
      message_entry({.body_json = message_json, .all = true}, AgentId(from_agent));
  if (!entry) return failure_of(entry);
  const Expected<std::vector<std::string>> names = parts_->chosen_swarms(swarm);
  if (!names) return std::unexpected(names.error());
  std::uint64_t recipients = 0;
  for (const std::string& name : *names) {
    const Expected<Outcome> outcome = parts_->with_client<Outcome>(
        name, "broadcast_message()",
        [&](RequestClient& client) { return client.write({*entry}, kAnswerMillis); });
    if (!outcome) return std::unexpected(outcome.error());
    if (Expected<void> stored = without_value(checked(to_result(*outcome))); !stored)
      return std::unexpected(std::move(stored.error()));
    recipients += recipient_count(outcome->recipients, outcome->changed);
  }
  return recipients;
}

}  // namespace waggle
