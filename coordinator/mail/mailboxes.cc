#include "coordinator/mail/mailboxes.h"

#include <algorithm>
#include <memory>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/check.h"
#include "features/mail/limits.h"
#include "protocol/sessions/instance.h"

namespace waggle::coord {
namespace {

// This fraction of the quota is kept for agents that are present, so that mail which nobody reads
// cannot block theirs.
constexpr std::uint64_t kMailReserveDivisor = 4;
// What a message counts for its key and metadata.
constexpr std::size_t kMessageOverheadBytes = 256;

}  // namespace

bool Mailboxes::has_room(const AgentId& agent, std::size_t body_bytes) const {
  const auto found = mailboxes_.find(agent);
  return found == mailboxes_.end() || (found->second.ids.size() < limits::kMailboxMessages &&
                                       found->second.bytes + body_bytes <= limits::kMailboxBytes);
}

std::optional<Outcome> Mailboxes::check_mailbox(const Entry& entry, const AgentId& reader,
                                                bool present, std::size_t earlier_copies) const {
  const std::uint64_t quota = limits::mail_quota(step_.options().state_bytes_max);
  const std::uint64_t open_to_all = quota - quota / kMailReserveDivisor;
  const std::uint64_t needed =
      (earlier_copies + 1) * (body_of(entry).size() + kMessageOverheadBytes);
  if (quota_used_ + needed > open_to_all && !present)
    return ledger_.refusal(
        entry.key, Code::kRejected, Reason::kMailboxFull,
        fmt::format("'{}' is absent, and the swarm's unacknowledged messages would use {} bytes; "
                    "above {} only agents that are present get mail. Remove departed agents with "
                    "`waggle agent rm`",
                    reader.value(), quota_used_ + needed, open_to_all));
  if (has_room(reader, body_of(entry).size())) return std::nullopt;
  const Mailbox& mailbox = mailboxes_.at(reader);
  return ledger_.refusal(entry.key, Code::kRejected, Reason::kMailboxFull,
                         fmt::format("the mailbox of '{}' is full: it has {} unacknowledged "
                                     "messages with {} bytes; use `waggle message ack`",
                                     reader.value(), mailbox.ids.size(), mailbox.bytes));
}

std::optional<Outcome> Mailboxes::check_room(const Entry& entry, std::size_t copies) const {
  if (ledger_.full())
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kMailboxFull,
                           ledger_.state_full_text());
  const std::uint64_t quota = limits::mail_quota(step_.options().state_bytes_max);
  const std::uint64_t needed = copies * (body_of(entry).size() + kMessageOverheadBytes);
  if (quota_used_ + needed <= quota) return std::nullopt;
  return ledger_.refusal(
      entry.key, Code::kRejected, Reason::kMailboxFull,
      fmt::format("the swarm's unacknowledged messages use {} bytes, and this "
                  "one needs {}; the limit is {} (a quarter of "
                  "limits.state_bytes_max); use `waggle message ack` or `agent rm`",
                  quota_used_, needed, quota));
}

Change Mailboxes::deliver(const AgentId& to, std::string body, const StoredMessage& message) {
  Change change{
      message_key(to, message.id),
      ledger_.system_record(Register{ContentType::kJson, std::move(body)}, to_metadata(message))};
  index(change.key, *change.record, message);
  step_.count(message.sent_to.empty() ? "messages_delivered" : "messages_forwarded");
  return change;
}

void Mailboxes::index(const Key& key, const Record& record, const StoredMessage& message) {
  const AgentId agent = address_of(key).agent;
  Mailbox& mailbox = mailboxes_[agent];
  if (is_instance(agent)) instances_.insert(agent);
  mailbox.ids.emplace_hint(mailbox.ids.end(), record.version, message.id);
  mailbox.bytes += size_of(*record.value);
  quota_used_ += size_of(*record.value) + kMessageOverheadBytes;
  if (!message.reply_to.empty()) mailbox.replies.emplace(message.reply_to, record.version);
  if (message.expires_wall_millis != 0) expiring_.emplace(message.expires_wall_millis, key);
}

void Mailboxes::read(const AgentId& agent, const AwaitQuery& query, QueryResult& result,
                     const std::optional<Receive>& receive) {
  const auto found = mailboxes_.find(agent);
  result.counters = {{"unread", found == mailboxes_.end() ? 0 : found->second.ids.size()}};
  if (found == mailboxes_.end() || query.subject != AwaitSubject::kMessages) return;
  Mailbox& mailbox = found->second;
  const std::size_t limit = std::clamp<std::size_t>(query.limit, 1, limits::kMessagesPerCall);
  std::size_t bytes = 0;
  const auto add = [&](const std::string& id) {
    result.more = result.changes.size() == limit || bytes >= kPageBytes;
    if (result.more) return;
    Key key = message_key(agent, id);
    auto record = std::make_shared<Record>(*ledger_.find(key));
    StoredMessage message = stored_message(key, *record);
    // An expired message is still here while the disk is full.
    if (message.expires_wall_millis != 0 && message.expires_wall_millis <= step_.wall_millis())
      return;
    Deliveries& deliveries = deliveries_[key];
    if (!receive || std::exchange(deliveries.latest, *receive) != *receive) {
      ++deliveries.count;
      ledger_.tables().put(AuxTable::kDeliveries, key.value(), encode_fields(deliveries));
    }
    message.deliveries = deliveries.count;
    record->metadata = to_metadata(message);
    bytes += size_of(*record->value);
    result.changes.push_back({std::move(key), std::move(record)});
  };
  if (query.reply_to.empty()) {
    for (auto next = mailbox.ids.upper_bound(query.after);
         next != mailbox.ids.end() && !result.more; ++next)
      add(next->second);
    return;
  }
  for (auto next = mailbox.replies.upper_bound({query.reply_to, query.after});
       next != mailbox.replies.end() && next->first == query.reply_to && !result.more; ++next)
    add(mailbox.ids.at(next->second));
}

// A tombstone can still route a reply. That of an acknowledged message also recognizes a
// repetition.
Change Mailboxes::remove(const Key& key, const Record& record, bool acknowledged) {
  const StoredMessage message = stored_message(key, record);
  const auto found = mailboxes_.find(address_of(key).agent);
  Mailbox& mailbox = found->second;
  mailbox.ids.erase(record.version);
  if (deliveries_.erase(key) > 0) ledger_.tables().erase(AuxTable::kDeliveries, key.value());
  mailbox.bytes -= size_of(*record.value);
  quota_used_ -= size_of(*record.value) + kMessageOverheadBytes;
  if (!message.reply_to.empty()) mailbox.replies.erase({message.reply_to, record.version});
  if (message.expires_wall_millis != 0) expiring_.erase({message.expires_wall_millis, key});
  if (acknowledged) mailbox.acknowledged_wall_millis = step_.wall_millis();
  if (mailbox.ids.empty()) {
    instances_.erase(found->first);
    mailboxes_.erase(found);
  }
  Metadata kept = to_metadata(
      {.id = {}, .from = message.from, .fingerprint = acknowledged ? message.fingerprint : ""});
  return {key, ledger_.system_record(std::nullopt, std::move(kept))};
}

void Mailboxes::discard(const std::vector<Key>& keys) {
  ledger_.commit_in_chunks(
      keys, [this](const Key& key) { return remove(key, *ledger_.find(key), false); });
}

void Mailboxes::expire() {
  std::vector<Key> due;
  for (const auto& [at, key] : expiring_) {
    if (at > step_.wall_millis() || !step_.may_delete()) break;
    due.push_back(key);
  }
  if (due.empty()) return;
  step_.count("messages_expired", due.size());
  discard(due);
}

void Mailboxes::restore(const Key& key, const Record& record) {
  index(key, record, stored_message(key, record));
  mailboxes_.at(address_of(key).agent).acknowledged_wall_millis = step_.wall_millis();
}

void Mailboxes::restore_deliveries() {
  ledger_.tables().restore<Deliveries>(AuxTable::kDeliveries,
                                       [this](const std::string& key, Deliveries row) {
                                         const RecordPtr record = ledger_.find(Key(key));
                                         if (record && record->live())
                                           deliveries_.emplace(Key(key), row);
                                         else
                                           ledger_.tables().erase(AuxTable::kDeliveries, key);
                                         return true;
                                       });
}

void Mailboxes::clear() {
  deliveries_.clear();
  mailboxes_.clear();
  instances_.clear();
  expiring_.clear();
  quota_used_ = 0;
}

void Mailboxes::check_invariants() const {
  std::uint64_t used = 0;
  for (const auto& [agent, mailbox] : mailboxes_) {
    std::size_t bytes = 0;
    for (const auto& [version, id] : mailbox.ids) {
      const RecordPtr record = ledger_.find(message_key(agent, id));
      WAGGLE_CHECK(record && record->live() && record->version == version);
      bytes += size_of(*record->value);
    }
    WAGGLE_CHECK(!mailbox.ids.empty() && bytes == mailbox.bytes);
    WAGGLE_CHECK(instances_.contains(agent) == is_instance(agent));
    used += bytes + mailbox.ids.size() * kMessageOverheadBytes;
  }
  WAGGLE_CHECK(used == quota_used_);
}

}  // namespace waggle::coord
