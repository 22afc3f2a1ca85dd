#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/writes/mutation.h"

// Messages and profiles as writes and as records. Sending is a put of the body at
// "~mailbox/TO/ID", and acknowledging is a removal of ids from "~mailbox/AGENT". Both therefore
// wait in the outbox, keep their order and apply once.
namespace waggle {

// These stand for an agent's name in the key of a write.
inline constexpr std::string_view kOwnName = "~self";
inline constexpr std::string_view kAllMembers = "~all";
inline constexpr std::string_view kOriginalSender = "~sender";  // of the message in `reply_to`

[[nodiscard]] Key mailbox_key(const AgentId& agent);
[[nodiscard]] Key message_key(const AgentId& agent, std::string_view id);
[[nodiscard]] Key profile_key(const AgentId& agent);

struct MailAddress {
  AgentId agent;
  std::string id;  // empty for a mailbox or a profile
};
// REQUIRES: is_mail_or_profile_key(key).
[[nodiscard]] MailAddress address_of(const Key& key);

// A name that can have a mailbox: an agent's, or "~client" for all anonymous clients.
[[nodiscard]] Status check_mailbox_name(const AgentId& agent);
[[nodiscard]] Status check_message_id(std::string_view id);

struct Envelope {
  std::string id;
  AgentId to;                   // an agent, kAllMembers or kOriginalSender
  AgentId from{};               // empty: the writer
  std::string capability{};     // with kAllMembers: only agents that have it
  std::string reply_to{};       // the id of a message
  std::int64_t ttl_millis = 0;  // 0: it never expires
};

// How a caller addresses a message.
struct Recipients {
  std::optional<std::string> to;
  bool all = false;
  std::optional<std::string> capability;
  bool is_reply = false;
};
// The value for Envelope::to. Fails with kRejected.
[[nodiscard]] Result<AgentId> select_addressee(const Recipients& given);

// These validate their input, and fail with kRejected. An empty `agent` means the writer.
[[nodiscard]] Result<Entry> send_entry(const Envelope& envelope, std::string body_json);
[[nodiscard]] Result<Envelope> read_envelope(const Entry& entry);
[[nodiscard]] Result<Entry> ack_entry(const AgentId& agent, std::vector<std::string> ids);
// `changes_json` has any of "role", "capabilities" and "status". The others keep their values.
[[nodiscard]] Result<Entry> describe_entry(const AgentId& agent, std::string changes_json);
[[nodiscard]] Result<Entry> forget_entry(const AgentId& agent);

// Sets the number of recipients, and a text that states it.
void report_delivery(Outcome& outcome, std::size_t recipients, std::string_view remark);
// The arguments are fields of the outcome of a sent message.
[[nodiscard]] std::uint64_t recipient_count(std::uint64_t recipients, bool changed);

// A message as it is stored.
struct StoredMessage {
  std::string id;
  AgentId from;
  std::string reply_to{};
  std::int64_t expires_wall_millis = 0;  // 0: never
  bool broadcast = false;
  std::string fingerprint{};     // recognizes a repetition
  AgentId sent_to{};             // the instance that left, if it was forwarded from one
  std::uint64_t deliveries = 0;  // only in the answer to a receive; never stored
  // Of a tombstone: it was acknowledged in a history that a restore has lost, with the message.
  bool marked = false;
  bool sent_earlier = false;  // before the epoch in which it arrived
};
[[nodiscard]] Metadata to_metadata(const StoredMessage& message);
// Also reads the tombstone of an acknowledged message, which keeps `from` and `fingerprint`.
[[nodiscard]] StoredMessage stored_message(const Key& key, const Record& record);

struct Profile {
  std::string role;
  std::set<std::string> capabilities;
  std::string status;
};
// Applies a profile's JSON, or the changes to one.
[[nodiscard]] Status update_profile(Profile& profile, std::string_view json);
[[nodiscard]] std::optional<Profile> profile_of(const Record* record);
[[nodiscard]] std::string to_json(const Profile& profile);

}  // namespace waggle
