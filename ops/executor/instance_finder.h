#pragma once

// Processes that start from one command, such as editor windows or the workers of a web server,
// each need their own instance of the agent: NAME, NAME~2 and so on (protocol/sessions/instance.h).
//
// A lock keeps the processes of one machine apart, even while the coordinator is down. Without a
// key, the coordinator refuses an id that is in use elsewhere. With a key it would replace the
// holder, so its list of agents is read first.

#include <chrono>
#include <future>
#include <set>

#include "memory/parent_only.h"
#include "ops/executor/client_executor.h"
#include "protocol/calls/link.h"
#include "protocol/sessions/actor.h"

namespace waggle::cli {

// True for the text with which a coordinator refuses an id that another process has.
[[nodiscard]] bool is_id_in_use(std::string_view refusal);
// True if the link failed because another process has the agent's id.
[[nodiscard]] bool reports_taken_id(const LinkChanged& link);

class InstanceFinder {
 public:
  // An empty `agent` stands for the agent of the key, or else for `fallback`.
  InstanceFinder(ClientOptions options, AgentId agent, AgentId fallback = {});
  ~InstanceFinder();
  InstanceFinder(const InstanceFinder&) = delete;
  InstanceFinder& operator=(const InstanceFinder&) = delete;

  // Reserves a free id until the next call. Fails with kUnavailable if it should be called again.
  [[nodiscard]] Result<AgentId> find(std::chrono::milliseconds wait);
  // Another process turned out to use this id.
  void avoid(const AgentId& id) { avoided_.insert(id); }
  // True if the user asked for this id, or it is that of the key.
  [[nodiscard]] bool is_chosen(const AgentId& id) const { return id == chosen_; }

 private:
  struct Roster {
    AgentId key_owner;
    std::set<AgentId> present;
  };

  static Result<Roster> fetch_roster(ClientOptions options, const AgentId& agent);
  Result<Roster> await_roster(std::chrono::milliseconds wait);
  bool try_lock(const AgentId& id);
  void unlock();

  const ClientOptions options_;
  const AgentId agent_;
  const AgentId fallback_;
  AgentId chosen_;
  std::set<AgentId> avoided_;
  std::future<Result<Roster>> roster_;
  std::chrono::steady_clock::time_point retry_at_;
  Error last_error_{Code::kUnavailable, "no coordinator answers"};
  int lock_ = -1;
  ParentOnly lock_in_parent_only_;
};

}  // namespace waggle::cli
