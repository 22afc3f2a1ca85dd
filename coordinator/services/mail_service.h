#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/services/mail_directory.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/swarm_service.h"
#include "features/mail/mail.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

// Delivers, lists, acknowledges and expires messages, and keeps the agents' profiles. A mailbox is
// ordered by the revisions of its records.
class MailService final : public SwarmService, public KeyspaceHandler {
 public:
  using Receive = std::pair<SessionId, RequestId>;
  struct Deliveries {
    std::uint64_t count = 0;  // since the coordinator's start
    std::optional<Receive> latest;
  };
  struct Mailbox {
    std::map<Revision, std::string> ids;
    std::set<std::pair<std::string, Revision>> replies;  // by the message that they answer
    std::map<Revision, Deliveries> deliveries;
    std::size_t bytes = 0;
    std::int64_t acknowledged_wall_millis = 0;  // of the latest acknowledgement, or the start
  };

  MailService(StepContext& step, Ledger& ledger, AccessControl& access);

  // The mailbox that a query names, if the session may read it. Receiving makes it a recipient.
  [[nodiscard]] Result<AgentId> open(const Session& session, const AwaitQuery& query);
  // Adds a page of messages and the mailbox's size to `result`, and counts their delivery unless
  // `receive` is a retransmission.
  void read(const AgentId& agent, const AwaitQuery& query, QueryResult& result,
            const std::optional<Receive>& receive = {});
  // Those that are not empty.
  [[nodiscard]] const std::map<AgentId, Mailbox>& mailboxes() const { return mailboxes_; }
  // In bytes; see limits::mail_quota().
  [[nodiscard]] std::uint64_t quota_used() const { return quota_used_; }

  [[nodiscard]] bool owns(std::string_view key) const override {
    return is_mail_or_profile_key(key);
  }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;

  void restore() override;
  void sweep() override;
  void on_session_opened(const Session& session) override;
  void on_session_ended(const Session& ended, const Session* successor) override;
  void on_clear() override;
  void check_invariants() const override;

 private:
  [[nodiscard]] Outcome send(const Session& session, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome broadcast(const Session& session, const Entry& entry,
                                  const std::string& capability, const StoredMessage& message,
                                  const Author& author);
  [[nodiscard]] Outcome acknowledge(const Session& session, const Entry& entry,
                                    const Author& author);
  [[nodiscard]] Outcome describe(const Session& session, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome forget(const Session& session, const Entry& entry, const Author& author);

  // True for an agent that has written, perhaps before a restart, and has not been removed.
  [[nodiscard]] bool is_known_writer(const AgentId& agent) const;
  // True if messages can be sent to it. Adds a known writer to the directory.
  [[nodiscard]] bool find_recipient(const AgentId& agent);
  // Returns a temporary refusal while members may still be reconnecting after a start.
  [[nodiscard]] std::optional<Outcome> check_rejoined(const Entry& entry) const;
  [[nodiscard]] Outcome unknown_recipient(const Entry& entry, const AgentId& agent) const;
  // Returns nothing if the message can be added to this mailbox. A repetition is not a failure.
  // `earlier_copies` are those of the same broadcast that were accepted for other mailboxes.
  [[nodiscard]] std::optional<Outcome> check_delivery(const Session& session, const Entry& entry,
                                                      const AgentId& to,
                                                      const StoredMessage& message,
                                                      std::size_t earlier_copies = 0);
  [[nodiscard]] bool has_room(const AgentId& agent, std::size_t body_bytes) const;
  // Returns a refusal if this reader can take no further copy of the message.
  [[nodiscard]] std::optional<Outcome> check_mailbox(const Entry& entry, const AgentId& reader,
                                                     std::size_t earlier_copies) const;
  // Returns a refusal if the swarm has no room for this many copies of the message.
  [[nodiscard]] std::optional<Outcome> check_room(const Entry& entry, std::size_t copies) const;
  // These update the index, and return the change that the caller must commit next.
  [[nodiscard]] Change deliver(const AgentId& to, std::string body, const StoredMessage& message);
  [[nodiscard]] Change remove(const Key& key, const Record& record, bool acknowledged);
  void index(const Key& key, const Record& record, const StoredMessage& message);
  // Deletes any number of messages, in commits of a bounded size.
  void discard(const std::vector<Key>& keys);
  void expire();
  // If the instance has left, moves its messages to the mailbox of its agent while that has room.
  void forward(const AgentId& instance);
  // The key of the copy that forward() has made of a message, if that is still unacknowledged.
  [[nodiscard]] std::optional<Key> forwarded_copy(const AgentId& instance,
                                                  const std::string& id) const;

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  std::map<AgentId, Mailbox> mailboxes_;             // those that are not empty
  std::set<AgentId> instances_;                      // those of them that belong to instances
  std::set<std::pair<std::int64_t, Key>> expiring_;  // by wall time
  std::uint64_t quota_used_ = 0;                     // bytes
  MailDirectory directory_;
};

}  // namespace waggle::coord
