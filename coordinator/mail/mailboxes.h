#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "coordinator/state/ledger.h"
#include "features/mail/mail.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

// The body of the message that a write sends.
[[nodiscard]] inline const std::string& body_of(const Entry& entry) {
  return std::get<PutOp>(entry.op).bytes;
}

// The index of a swarm's unacknowledged messages, and the bounds on their size. A mailbox is
// ordered by the revisions of its records.
class Mailboxes {
 public:
  static constexpr std::size_t kPageBytes = std::size_t{1} << 20;

  using Receive = std::pair<Incarnation, RequestId>;  // with the process that made it
  struct Mailbox {
    std::map<Revision, std::string> ids;
    std::set<std::pair<std::string, Revision>> replies;  // by the message that they answer
    std::size_t bytes = 0;
    std::int64_t acknowledged_wall_millis = 0;  // of the latest acknowledgement, or the start
  };

  Mailboxes(StepContext& step, Ledger& ledger) : step_(step), ledger_(ledger) {}

  // Those that are not empty.
  [[nodiscard]] const std::map<AgentId, Mailbox>& all() const { return mailboxes_; }
  // Those of them that belong to instances.
  [[nodiscard]] const std::set<AgentId>& instances() const { return instances_; }
  // In bytes; see limits::mail_quota().
  [[nodiscard]] std::uint64_t quota_used() const { return quota_used_; }
  [[nodiscard]] std::uint64_t deliveries_of(const Key& message) const {
    const auto found = deliveries_.find(message);
    return found == deliveries_.end() ? 0 : found->second.count;
  }

  [[nodiscard]] bool has_room(const AgentId& agent, std::size_t body_bytes) const;
  // Returns a refusal if this reader can take no further copy of the message.
  [[nodiscard]] std::optional<Outcome> check_mailbox(const Entry& entry, const AgentId& reader,
                                                     bool present,
                                                     std::size_t earlier_copies) const;
  // Returns a refusal if the swarm has no room for this many copies of the message.
  [[nodiscard]] std::optional<Outcome> check_room(const Entry& entry, std::size_t copies) const;

  // Adds a page of messages and the mailbox's size to `result`, and counts their delivery unless
  // `receive` is a retransmission.
  void read(const AgentId& agent, const AwaitQuery& query, QueryResult& result,
            const std::optional<Receive>& receive = {});

  // These update the index, and return the change that the caller must commit next.
  [[nodiscard]] Change deliver(const AgentId& to, std::string body, const StoredMessage& message);
  [[nodiscard]] Change remove(const Key& key, const Record& record, bool acknowledged);
  // Deletes any number of messages, in commits of a bounded size.
  void discard(const std::vector<Key>& keys);
  void expire();

  void restore(const Key& key, const Record& record);
  // Call it after the messages have been restored.
  void restore_deliveries();
  void clear();
  void check_invariants() const;

 private:
  struct Deliveries {
    std::uint64_t count = 0;
    Receive latest;

    friend void layout(Fields& fields, Deliveries& row) {
      fields.number(row.count);
      fields.fixed(row.latest.first);
      fields.number(row.latest.second, UINT64_MAX);
    }
  };

  void index(const Key& key, const Record& record, const StoredMessage& message);

  StepContext& step_;
  Ledger& ledger_;
  std::map<AgentId, Mailbox> mailboxes_;
  std::set<AgentId> instances_;
  std::set<std::pair<std::int64_t, Key>> expiring_;  // by wall time
  std::map<Key, Deliveries> deliveries_;
  std::uint64_t quota_used_ = 0;
};

}  // namespace waggle::coord
