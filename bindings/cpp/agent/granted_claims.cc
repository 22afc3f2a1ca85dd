#include "bindings/cpp/agent/granted_claims.h"

#include <utility>

#include "bindings/cpp/conversion/convert.h"
#include "features/tasks/limits.h"
#include "protocol/calls/link.h"

namespace waggle {
namespace {

constexpr std::chrono::milliseconds kPrefetchedRemembered{20 * limits::kPrefetchMillis};

void stop_guards(std::stop_source& ended) {
  const InCallback within;
  ended.request_stop();
}

}  // namespace

ClaimCommand release_command(const std::string& pattern, FenceToken token) {
  ClaimCommand command;
  command.verb = ClaimVerb::kRelease;
  command.pattern = pattern;
  command.token = token;
  command.keeps_checkpoint = true;
  return command;
}

void GrantedClaims::note(const Delivery& delivery) {
  if (const auto* done = get_if<ClaimDone>(&delivery)) {
    const ClaimResult& result = done->result;
    const bool ok = result.code == Code::kCommitted;
    if (done->verb == ClaimVerb::kTake && ok) add(result.pattern, result.token, result.prefetched);
    if (done->verb == ClaimVerb::kHandover && ok) end(result.pattern, {}, /*lost=*/false);
    if (done->verb != ClaimVerb::kTake && result.reason == Reason::kStaleToken)
      end(result.pattern, result.token, /*lost=*/done->verb != ClaimVerb::kRelease);
    if (done->verb == ClaimVerb::kRelease && ok) end(result.pattern, result.token, /*lost=*/false);
  } else if (const auto* gained = get_if<ClaimGained>(&delivery)) {
    add(gained->pattern, gained->token, {});
  } else if (const auto* lost = get_if<ClaimLost>(&delivery)) {
    end(lost->pattern, lost->token, /*lost=*/true);
  } else if (const auto* link = get_if<LinkChanged>(&delivery)) {
    if (link->link == Link::kEnded) end_all();
  }
}

void GrantedClaims::add(const std::string& pattern, FenceToken token,
                        const std::vector<PrefetchedTask>& ahead) {
  const Clock::time_point now = Clock::now();
  MutexLock lock(mutex_);
  prefetched_.erase(token);
  std::erase_if(prefetched_, [now](const auto& one) { return one.second.returned_by < now; });
  for (const PrefetchedTask& task : ahead)
    prefetched_[task.token] = {task.pattern, now + kPrefetchedRemembered};
  Grant& grant = grants_.try_emplace(pattern, Grant{token}).first->second;
  ++grant.takes;
  if (grant.token == token && !grant.ended.stop_requested()) return;
  Grant replaced = std::exchange(grant, Grant{token, 1});
  lock.unlock();
  stop_guards(replaced.ended);
}

void GrantedClaims::end(const std::string& pattern, FenceToken token, bool lost) {
  MutexLock lock(mutex_);
  const auto found = grants_.find(pattern);
  if (found == grants_.end() || (token && found->second.token != token)) return;
  Grant grant = found->second;
  if (!lost || !grant.guarded) grants_.erase(found);
  lock.unlock();
  stop_guards(grant.ended);
}

std::set<std::string> GrantedClaims::end_all() {
  MutexLock lock(mutex_);
  auto grants = std::exchange(grants_, {});
  prefetched_.clear();
  lock.unlock();
  std::set<std::string> held;
  for (auto& [pattern, grant] : grants) {
    if (!grant.ended.stop_requested()) held.insert(pattern);
    stop_guards(grant.ended);
  }
  return held;
}

void GrantedClaims::forget(const std::string& pattern) {
  const MutexLock lock(mutex_);
  grants_.erase(pattern);
}

std::vector<ClaimCommand> GrantedClaims::take_prefetched() {
  const MutexLock lock(mutex_);
  std::vector<ClaimCommand> releases;
  for (const auto& [token, task] : std::exchange(prefetched_, {}))
    if (Clock::now() < task.returned_by) releases.push_back(release_command(task.pattern, token));
  return releases;
}

std::stop_token GrantedClaims::add_guard(const std::string& pattern, FenceToken token) {
  Grant over{token, 1};
  over.ended.request_stop();
  const MutexLock lock(mutex_);
  Grant& grant = grants_.try_emplace(pattern, over).first->second;
  if (grant.token != token) return over.ended.get_token();
  grant.guarded = true;
  return grant.ended.get_token();
}

bool GrantedClaims::remove_guard(const std::string& pattern, const std::stop_token& grant) {
  const MutexLock lock(mutex_);
  const auto found = grants_.find(pattern);
  if (found == grants_.end() || found->second.ended.get_token() != grant) return false;
  if (--found->second.takes > 0) return false;
  grants_.erase(found);
  return true;
}

}  // namespace waggle
