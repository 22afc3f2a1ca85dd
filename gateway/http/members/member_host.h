#pragma once

// Runs the members of a gateway. They share two threads, which start with the first member, and a
// pool for blocking calls. A member has no descriptor. Thread-safe.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "base/mutex.h"
#include "gateway/http/members/member.h"
#include "gateway/http/settings.h"

namespace waggle::gateway::http {

class MemberHost {
 public:
  explicit MemberHost(const Settings& settings);
  // All members leave their swarms.
  ~MemberHost();

  // Waits until the member has joined as the first free instance of its name, or under its exact
  // id. It takes the place of a member whose client has disconnected.
  [[nodiscard]] Result<std::shared_ptr<Member>> open(const Caller& caller, MemberOptions options);
  // Null if there is none. The member may be ending.
  [[nodiscard]] std::shared_ptr<Member> find(const std::string& secret) const;
  // Ends the members whose identity is no longer valid.
  void revoke_unless(const std::function<bool(const IdentityPtr&)>& is_valid);
  [[nodiscard]] std::size_t size() const;

 private:
  using Name = std::pair<SwarmId, AgentId>;
  class Wakeups;

  // Returns false if a member of this host keeps the id.
  [[nodiscard]] bool await_vacancy(const Caller& caller, const AgentId& id,
                                   const MemberOptions& options);
  Result<std::shared_ptr<Member>> add(const Caller& caller, const AgentId& id,
                                      const MemberOptions& options);
  void run(const std::stop_token& stop);
  void step(std::uint64_t number, Instant now);
  // `delay` is how much too late this is called.
  void wake_due(Instant now, Millis delay);

  const std::size_t members_max_;
  const std::uint64_t result_bytes_;
  const std::shared_ptr<Wakeups> wakeups_;

  mutable Mutex mutex_;
  std::unique_ptr<MemberServices> services_ WAGGLE_GUARDED_BY(mutex_);
  std::map<std::uint64_t, std::shared_ptr<Member>> members_ WAGGLE_GUARDED_BY(mutex_);
  // By the hash of the secret.
  std::map<std::string, std::uint64_t> numbers_ WAGGLE_GUARDED_BY(mutex_);
  std::map<Name, std::shared_ptr<Member>> names_ WAGGLE_GUARDED_BY(mutex_);
  std::uint64_t last_number_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::jthread thread_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
