#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/state/ledger.h"
#include "features/mail/mail.h"

namespace waggle::coord {

// The agents to which messages can be sent. Its entries are stored only once a swarm has used
// messages or profiles, so joining any other swarm still makes no commit.
class MailDirectory {
 public:
  // `has_mail` tells whether an agent has unacknowledged messages.
  MailDirectory(StepContext& step, Ledger& ledger, std::function<bool(const AgentId&)> has_mail)
      : step_(step), ledger_(ledger), has_mail_(std::move(has_mail)) {}

  [[nodiscard]] bool knows(const AgentId& agent) const { return entries_.contains(agent); }
  // True if the entries were read from the store at the start.
  [[nodiscard]] bool was_restored() const { return restored_; }
  // True for an instance that is not a member. Nobody can be expected to use its name again.
  [[nodiscard]] bool has_left(const AgentId& agent) const;
  // True if it is connected, or has received by command in the last ten minutes.
  [[nodiscard]] bool is_present(const AgentId& agent) const;
  // The known ones among the agent itself and its instances.
  [[nodiscard]] std::vector<AgentId> with_instances(const AgentId& agent) const;
  // The members, and the agents with a profile but not instances that have left. With a capability,
  // only those that declare it.
  [[nodiscard]] std::vector<AgentId> audience(const std::string& capability) const;

  // Makes the agent known, and sets whether it is a member. Returns false if there is no room,
  // which never happens to a connected member.
  bool note(const AgentId& agent, std::optional<bool> member = {});
  // Like note(), for an agent that sends or describes itself. An instance that does so is a member.
  bool note_active(const AgentId& agent);
  // Like note(), for an agent that has no session and joins by receiving.
  bool note_receiver(const AgentId& agent);
  void set_capabilities(const AgentId& agent, std::set<std::string> capabilities);
  // A connected member stays known, and loses only its profile.
  void forget(const AgentId& agent);

  // Ends the membership of agents that have been absent for a day, or of instances for ten minutes.
  void expire_members();

  // Commits the changed entries. Until the first call or a restore, store() does nothing.
  void start_storing() {
    storing_ = true;
    store();
  }
  void store();
  void restore(const AgentId& agent, const Record& record);
  void on_clear();

 private:
  struct Known {
    bool member = false;                                // has joined and not left
    std::optional<std::set<std::string>> capabilities;  // set if it has a profile
    std::uint64_t last_used = 0;
    Instant last_present;  // connected or receiving; no earlier than the coordinator's start
    std::optional<Instant> last_received;  // by command
  };

  [[nodiscard]] bool is_connected(const AgentId& agent) const;
  void evict_idle();

  StepContext& step_;
  Ledger& ledger_;
  std::function<bool(const AgentId&)> has_mail_;
  std::map<AgentId, Known> entries_;
  std::set<AgentId> changed_;  // their records may differ from entries_
  std::uint64_t uses_ = 0;
  Instant next_scan_;
  bool storing_ = false;
  bool restored_ = false;
};

}  // namespace waggle::coord
