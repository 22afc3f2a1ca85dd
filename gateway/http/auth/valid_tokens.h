#pragma once

// The tokens in force, for the coordinator, which ends the claims of revoked ones. Thread-safe.

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "gateway/http/auth/tokens.h"

namespace waggle::gateway::http {

class ValidTokens {
 public:
  // Returns the identities that are no longer valid, including those whose agent or swarm changed.
  std::vector<IdentityPtr> replace(TokenTable tokens) {
    const MutexLock lock(mutex_);
    std::vector<IdentityPtr> ended;
    for (const auto& [hash, who] : tokens_)
      if (const auto kept = tokens.find(hash); kept == tokens.end() || *kept->second != *who)
        ended.push_back(who);
    tokens_ = std::move(tokens);
    return ended;
  }

  [[nodiscard]] std::set<std::string> ids() const {
    const MutexLock lock(mutex_);
    std::set<std::string> ids;
    for (const auto& [hash, who] : tokens_) ids.insert(who->key);
    return ids;
  }

 private:
  mutable Mutex mutex_;
  TokenTable tokens_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
