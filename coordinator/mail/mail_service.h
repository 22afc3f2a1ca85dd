#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "coordinator/admission/access_control.h"
#include "coordinator/mail/mailboxes.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/members.h"
#include "coordinator/state/swarm_service.h"
#include "features/mail/mail.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

// Decides who may send, receive and acknowledge messages and where they go, and keeps the agents'
// profiles.
class MailService final : public SwarmService, public KeyspaceHandler {
 public:
  MailService(StepContext& step, Ledger& ledger, Members& members, AccessControl& access);

  // The mailbox that a query names, if the session may read it. Receiving makes it a recipient.
  [[nodiscard]] Result<AgentId> open(const Session& session, const AwaitQuery& query);
  [[nodiscard]] Mailboxes& mailboxes() { return mailboxes_; }
  [[nodiscard]] const Mailboxes& mailboxes() const { return mailboxes_; }

  [[nodiscard]] bool owns(std::string_view key) const override {
    return is_mail_or_profile_key(key);
  }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;

  void restore() override;
  void sweep() override;
  void on_session_ended(const Session& ended, const Session* successor) override;
  void on_clear() override { mailboxes_.clear(); }
  void check_invariants() const override { mailboxes_.check_invariants(); }

 private:
  [[nodiscard]] Outcome send(const Session& session, const Mutation& mutation,
                             const Author& author);
  [[nodiscard]] Outcome broadcast(const Session& session, const Mutation& mutation,
                                  const std::string& capability, const StoredMessage& message,
                                  const Author& author);
  [[nodiscard]] Outcome acknowledge(const Session& session, const Mutation& mutation,
                                    const Author& author);
  [[nodiscard]] Outcome describe(const Session& session, const Entry& entry, const Author& author);
  [[nodiscard]] Outcome forget(const Session& session, const Entry& entry, const Author& author);

  // True for an agent that has written, perhaps before a restart, and has not been removed.
  [[nodiscard]] bool is_known_writer(const AgentId& agent) const;
  // True if messages can be sent to it. Adds a known writer to the members.
  [[nodiscard]] bool find_recipient(const AgentId& agent);
  [[nodiscard]] Outcome unknown_recipient(const Entry& entry, const AgentId& agent) const;
  // Returns nothing if the message can be added to this mailbox. A repetition is not a failure.
  // `earlier_copies` are those of the same broadcast that were accepted for other mailboxes.
  [[nodiscard]] std::optional<Outcome> check_delivery(const Session& session,
                                                      const Mutation& mutation, const AgentId& to,
                                                      const StoredMessage& message,
                                                      std::size_t earlier_copies = 0);
  // If the instance has left, moves its messages to the mailbox of its agent while that has room.
  void forward(const AgentId& instance);
  // The key of the copy that forward() has made of a message, if that is still unacknowledged.
  [[nodiscard]] std::optional<Key> forwarded_copy(const AgentId& instance,
                                                  const std::string& id) const;

  StepContext& step_;
  Ledger& ledger_;
  Members& members_;
  AccessControl& access_;
  Mailboxes mailboxes_;
};

}  // namespace waggle::coord
