#include "features/mail/mail.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "features/mail/limits.h"
#include "features/tasks/task.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {
namespace {

Entry guarded_entry(Key key, Op op, Metadata metadata = {}) {
  return {std::move(key), ExpectVersion{Revision(limits::kNumberMax)}, std::move(op),
          std::move(metadata)};
}

// 0 if it is absent, and -1 if it is malformed.
std::int64_t metadata_number(const Metadata& metadata, const char* name) {
  const std::string text = metadata_text(metadata, name);
  return text.empty() ? 0 : parse_number<std::int64_t>(text).value_or(-1);
}

Result<AgentId> writer_or(const AgentId& agent) {
  if (agent.empty()) return AgentId(kOwnName);
  if (Status valid = check_mailbox_name(agent); !valid) return std::unexpected(valid.error());
  return agent;
}

Status check_envelope(const Envelope& envelope, std::size_t body_bytes) {
  const std::string& to = envelope.to.value();
  for (const Status& valid :
       {check_message_id(envelope.id),
        to == kAllMembers || to == kOriginalSender ? Status() : check_mailbox_name(envelope.to),
        envelope.from.empty() ? Status() : check_mailbox_name(envelope.from),
        envelope.capability.empty() ? Status() : check_capability(envelope.capability),
        envelope.reply_to.empty() && to != kOriginalSender ? Status()
                                                           : check_message_id(envelope.reply_to)})
    if (!valid) return valid;
  if (envelope.ttl_millis < 0 || envelope.ttl_millis > kMaxTtlMillis)
    return failed(Code::kRejected, "message: expected a time to live of 1 ms to 100 years");
  if (body_bytes <= limits::kMessageBytes) return {};
  return failed(Code::kRejected,
                fmt::format("the message has {} bytes, at most {} are allowed; store large data "
                            "under a key and send its name",
                            body_bytes, limits::kMessageBytes));
}

}  // namespace

Key mailbox_key(const AgentId& agent) {
  return Key(std::string(kMailKeys).append(agent.value()));
}

Key message_key(const AgentId& agent, std::string_view id) {
  return Key(fmt::format("{}{}/{}", kMailKeys, agent.value(), id));
}

Key profile_key(const AgentId& agent) {
  return Key(std::string(kProfileKeys).append(agent.value()));
}

MailAddress address_of(const Key& key) {
  const std::string_view rest = std::string_view(key.value()).substr(key.value().find('/') + 1);
  const std::size_t slash = rest.find('/');
  if (slash == std::string_view::npos) return {AgentId(rest), {}};
  return {AgentId(rest.substr(0, slash)), std::string(rest.substr(slash + 1))};
}

Status check_mailbox_name(const AgentId& agent) {
  if (!is_reserved_agent(agent) || agent.value() == kClientPrefix)
    return check_agent_id(agent.value());
  return failed(Code::kRejected, fmt::format("'{}' is a reserved name and has no mailbox",
                                             printable(agent.value(), 64)));
}

Status check_message_id(std::string_view id) {
  return check_document_id("message", id);
}

Result<AgentId> select_addressee(const Recipients& given) {
  const bool to_many = given.all || given.capability;
  if (given.capability && given.capability->empty())
    return failed(Code::kRejected, R"("capability" is empty)");
  if (given.to) {
    if (to_many) return failed(Code::kRejected, R"("to" excludes "all" and "capability")");
    AgentId to(*given.to);
    if (Status valid = check_mailbox_name(to); !valid) return std::unexpected(valid.error());
    return to;
  }
  if (to_many) return AgentId(kAllMembers);
  if (given.is_reply) return AgentId(kOriginalSender);
  return failed(Code::kRejected,
                R"(name the recipient with "to", "all", "capability" or "reply_to")");
}

Result<Entry> send_entry(const Envelope& envelope, std::string body_json) {
  if (Status valid = check_envelope(envelope, body_json.size()); !valid)
    return std::unexpected(valid.error());
  Metadata metadata;
  if (!envelope.from.empty()) metadata["from"] = envelope.from.value();
  if (!envelope.capability.empty()) metadata["capability"] = envelope.capability;
  if (!envelope.reply_to.empty()) metadata["reply_to"] = envelope.reply_to;
  if (envelope.ttl_millis != 0) metadata["expires_in"] = fmt::to_string(envelope.ttl_millis);
  return guarded_entry(message_key(envelope.to, envelope.id),
                       PutOp{ContentType::kJson, std::move(body_json)}, std::move(metadata));
}

Result<Envelope> read_envelope(const Entry& entry) {
  const auto* put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr || put->type != ValueType::kRegister || put->content != ContentType::kJson)
    return failed(Code::kRejected, fmt::format("keys that begin with '{}' are reserved; use "
                                               "`waggle message`",
                                               kMailKeys));
  MailAddress address = address_of(entry.key);
  Envelope envelope{std::move(address.id),
                    std::move(address.agent),
                    AgentId(metadata_text(entry.metadata, "from")),
                    metadata_text(entry.metadata, "capability"),
                    metadata_text(entry.metadata, "reply_to"),
                    metadata_number(entry.metadata, "expires_in")};
  if (Status valid = check_envelope(envelope, put->bytes.size()); !valid)
    return std::unexpected(valid.error());
  return envelope;
}

Result<Entry> ack_entry(const AgentId& agent, std::vector<std::string> ids) {
  const Result<AgentId> name = writer_or(agent);
  if (!name) return std::unexpected(name.error());
  if (ids.size() > limits::kMessagesPerCall)
    return failed(Code::kRejected, fmt::format("expected at most {} message ids, got {}",
                                               limits::kMessagesPerCall, ids.size()));
  for (const std::string& id : ids)
    if (Status valid = check_message_id(id); !valid) return std::unexpected(valid.error());
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return guarded_entry(mailbox_key(*name), SetRemoveOp{std::move(ids)});
}

Result<Entry> describe_entry(const AgentId& agent, std::string changes_json) {
  const Result<AgentId> name = writer_or(agent);
  if (!name) return std::unexpected(name.error());
  Profile scratch;
  if (Status valid = update_profile(scratch, changes_json); !valid)
    return std::unexpected(valid.error());
  return guarded_entry(profile_key(*name), PutOp{ContentType::kJson, std::move(changes_json)});
}

Result<Entry> forget_entry(const AgentId& agent) {
  const Result<AgentId> name = writer_or(agent);
  if (!name) return std::unexpected(name.error());
  return guarded_entry(profile_key(*name), DeleteOp{});
}

void report_delivery(Outcome& outcome, std::size_t recipients, std::string_view remark) {
  static_assert(limits::kBroadcastRecipients <= UINT16_MAX);
  outcome.recipients = static_cast<std::uint16_t>(recipients);
  outcome.text = fmt::format("delivered to {} agent{}{}{}", recipients, recipients == 1 ? "" : "s",
                             remark.empty() ? "" : "; ", remark);
}

std::uint64_t recipient_count(std::uint64_t recipients, bool changed) {
  return recipients == 0 && changed ? 1 : recipients;
}

Metadata to_metadata(const StoredMessage& message) {
  Metadata metadata{{"from", message.from.value()}, {"hash", message.fingerprint}};
  if (!message.reply_to.empty()) metadata["reply_to"] = message.reply_to;
  if (message.expires_wall_millis != 0)
    metadata["expires_at"] = fmt::to_string(message.expires_wall_millis);
  if (message.broadcast) metadata["broadcast"] = "true";
  if (message.marked) metadata["marked"] = "true";
  if (message.sent_earlier) metadata["sent_earlier"] = "true";
  if (!message.sent_to.empty()) metadata["sent_to"] = message.sent_to.value();
  if (message.deliveries != 0) metadata["deliveries"] = fmt::to_string(message.deliveries);
  return metadata;
}

StoredMessage stored_message(const Key& key, const Record& record) {
  const Metadata& metadata = record.metadata;
  return {address_of(key).id,
          AgentId(metadata_text(metadata, "from")),
          metadata_text(metadata, "reply_to"),
          metadata_number(metadata, "expires_at"),
          metadata.contains("broadcast"),
          metadata_text(metadata, "hash"),
          AgentId(metadata_text(metadata, "sent_to")),
          static_cast<std::uint64_t>(
              std::max<std::int64_t>(metadata_number(metadata, "deliveries"), 0)),
          metadata.contains("marked"),
          metadata.contains("sent_earlier")};
}

Status update_profile(Profile& profile, std::string_view json) {
  const Result<Json::Object> object = document_object("profile", json);
  if (!object) return std::unexpected(object.error());
  const DocumentFields fields("profile", *object);
  const auto read_or_clear = [&](const char* name, std::size_t most, std::string& out) {
    const Json* given = fields.find(name);
    if (given == nullptr || *given != json_text("")) return fields.read_text(name, most, out);
    out.clear();
    return Status();
  };
  std::vector<std::string> capabilities;
  for (const Status& read :
       {fields.only({"role", "capabilities", "status"}),
        read_or_clear("role", limits::kIdBytes, profile.role),
        read_or_clear("status", limits::kProfileStatusBytes, profile.status),
        fields.read_names("capabilities", 0, limits::kTaskCan, check_capability, capabilities)})
    if (!read) return read;
  if (fields.find("capabilities") != nullptr)
    profile.capabilities = {capabilities.begin(), capabilities.end()};
  return {};
}

std::optional<Profile> profile_of(const Record* record) {
  const std::optional<Register> stored = register_of(record);
  Profile profile;
  if (!stored || !update_profile(profile, stored->bytes)) return std::nullopt;
  return profile;
}

std::string to_json(const Profile& profile) {
  return to_json(Json{Json::Object{{"role", json_text(profile.role)},
                                   {"capabilities", json_texts(profile.capabilities)},
                                   {"status", json_text(profile.status)}}});
}

}  // namespace waggle
