#include "tests/sim/apps/lock_checker.h"

#include <fmt/format.h>

#include "features/claims/claim_record.h"
#include "tests/sim/apps/numbers.h"

namespace waggle::sim {

void LockChecker::on_start(const AgentSeen& agent, const AgentState& /*recovered*/) {
  processes_[agent.index] = {};
}

// A restore brings back claims that were released.
void LockChecker::on_restore() {
  for (auto& [index, process] : processes_) process.released.clear();
  last_writes_.clear();
  released_writes_.clear();
  checkpoints_.clear();
}

void LockChecker::on_command(const AgentSeen& agent, const Command& command) {
  if (const auto* write = get_if<WriteCommand>(&command); write && write->fence)
    last_writes_[{agent.index, write->fence}] = truth_.ledger.of_agent(agent.id).back();
  const auto* claim = get_if<ClaimCommand>(&command);
  if (claim == nullptr || claim->pattern != pattern_) return;
  Process& process = processes_[agent.index];
  process.requests.emplace(claim->request, Request{*claim, truth_.restores});
  if (claim->verb != ClaimVerb::kRelease) return;
  const auto holder = process.holders.extract(claim->caller);
  if (holder && holder.mapped().restores == truth_.restores) process.released.insert(claim->token);
  if (const auto write = last_writes_.find({agent.index, claim->token});
      write != last_writes_.end())
    released_writes_[std::stoull(claim->checkpoint.value().bytes)] = write->second;
}

void LockChecker::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  Process& process = processes_[agent.index];
  if (const auto* lost = get_if<ClaimLost>(&delivery); lost && lost->pattern == pattern_) {
    std::erase_if(process.holders,
                  [&](const auto& one) { return one.second.token == lost->token; });
  } else if (const auto* failure = get_if<CommandFailed>(&delivery)) {
    if (const auto request = process.requests.extract(failure->request))
      on_failure(process, request.mapped().command);
  } else if (const auto* done = get_if<ClaimDone>(&delivery)) {
    const auto request = process.requests.extract(done->request);
    if (!request) return;
    if (done->result.code != Code::kCommitted) return on_failure(process, request.mapped().command);
    if (done->verb == ClaimVerb::kTake) on_grant(agent, request.mapped(), *done);
  }
}

void LockChecker::on_failure(Process& process, const ClaimCommand& command) {
  if (command.checkpoint) abandoned_.insert(std::stoull(command.checkpoint->bytes));
  if (command.verb == ClaimVerb::kRelease) process.released.erase(command.token);
}

void LockChecker::on_grant(const AgentSeen& agent, const Request& take, const ClaimDone& done) {
  Process& process = processes_[agent.index];
  const std::string& caller = take.command.caller;
  const FenceToken token = done.result.token;
  if (process.released.contains(token))
    truth_.found("call_order", fmt::format("{}: a take overtook the release of token {}",
                                           agent.name, token.value()));
  for (const auto& [holder, grant] : process.holders) {
    if (holder != caller) {
      truth_.found("holders", fmt::format("{}: '{}' was granted the lock while '{}' holds it",
                                          agent.name, caller, holder));
    } else if (grant.token == token && !done.repeated) {
      truth_.found("holders", agent.name + ": a repeated take is not marked as repeated");
    }
  }
  process.holders.insert_or_assign(caller, Grant{token, take.restores});
}

void LockChecker::on_commit(const Batch& batch) {
  for (const Row& row : batch.rows) {
    const auto* record = std::get_if<RecordRow>(&row);
    if (record != nullptr && record->key == claim_key(pattern_)) check_record(record->record);
  }
}

void LockChecker::check_record(const RecordPtr& record) {
  const auto token = record->metadata.find("token");
  const std::uint64_t checkpoint = number_of(record);
  if (token == record->metadata.end() || abandoned_.contains(checkpoint)) return;
  std::uint64_t& newest = checkpoints_[token->second];
  if (checkpoint < newest)
    truth_.found("call_order",
                 fmt::format("checkpoint {} replaced the later checkpoint {}", checkpoint, newest));
  newest = checkpoint;

  const auto released = released_writes_.extract(checkpoint);
  if (!released) return;
  const Deed& write = *released.mapped();
  if (!truth_.history->committed(write.id) && !write.refused && !write.settled && !write.vanished)
    truth_.found("call_order", fmt::format("a release overtook the write {}", write.id));
}

}  // namespace waggle::sim
