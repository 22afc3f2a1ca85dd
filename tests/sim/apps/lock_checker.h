#pragma once

// Checks one lock that several callers of each agent take and release.
//
//   holders     at most one caller of an agent is told that it holds the lock
//   call_order  pipelined writes, checkpoints, releases and takes take effect in call order
//
// Every renewal and release must carry a checkpoint: a number greater than those of earlier calls.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/checkers.h"

namespace waggle::sim {

class LockChecker final : public Checker {
 public:
  LockChecker(Truth& truth, std::string pattern) : Checker(truth), pattern_(std::move(pattern)) {}

  void on_start(const AgentSeen& agent, const AgentState& recovered) override;
  void on_command(const AgentSeen& agent, const Command& command) override;
  void on_delivery(const AgentSeen& agent, const Delivery& delivery) override;
  void on_commit(const Batch& batch) override;
  void on_restore() override;

 private:
  struct Grant {
    FenceToken token;
    std::uint64_t restores = 0;  // when it was requested
  };
  struct Request {
    ClaimCommand command;
    std::uint64_t restores = 0;
  };
  struct Process {
    std::map<RequestId, Request> requests;
    std::map<std::string, Grant> holders;  // by caller, from the grant to the call of release
    std::set<FenceToken> released;         // unless the release failed
  };

  void on_grant(const AgentSeen& agent, const Request& take, const ClaimDone& done);
  void on_failure(Process& process, const ClaimCommand& command);
  void check_record(const RecordPtr& record);

  std::string pattern_;
  std::map<std::size_t, Process> processes_;  // by agent
  // By agent and token, since a restore with a stopped clock can repeat a token.
  std::map<std::pair<std::size_t, FenceToken>, const Deed*> last_writes_;
  std::map<std::uint64_t, const Deed*> released_writes_;  // by the checkpoint of the release
  std::map<std::string, std::uint64_t> checkpoints_;      // the newest committed, by token
  std::set<std::uint64_t> abandoned_;  // checkpoints of failed calls, which may apply at any time
};

}  // namespace waggle::sim
