#include "gateway/http/members/member_host.h"

#include <algorithm>
#include <chrono>
#include <set>

#include <fmt/format.h>

#include "base/mutex.h"
#include "base/text.h"
#include "gateway/http/auth/tokens.h"
#include "gateway/http/members/member_services.h"
#include "ops/executor/instance_finder.h"
#include "protocol/sessions/instance.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kMemberSweepInterval{200};
// After such a delay, the process may have been paused, so that requests could not be read.
constexpr Millis kHostPause{300};
constexpr std::chrono::milliseconds kVacancyCheck{20};

constexpr std::string_view kGeneratedIdPrefix = "http-";

Result<AgentId> member_name(const Caller& caller, const std::string& id) {
  if (!id.empty())
    if (const Status valid = check_agent_id(id); !valid) return std::unexpected(valid.error());
  if (id.empty())
    return caller.who
               ? caller.who->agent
               : AgentId(fmt::format("{}{:08x}", kGeneratedIdPrefix, random_seed() & UINT32_MAX));
  AgentId wanted(id);
  if (!caller.who || wanted == caller.who->agent || owner_of_instance(wanted) == caller.who->agent)
    return wanted;
  return failed(Code::kDenied, fmt::format(R"(the token belongs to '{}', not to '{}'; omit "id")",
                                           caller.who->agent.value(), printable(id, 64)));
}

std::unexpected<Error> exact_id_in_use(const AgentId& id) {
  return failed(Code::kUnavailable,
                fmt::format("id_in_use: another member is '{}'; retry when it has left or expired",
                            id.value()));
}

Status await_joined(const Caller& caller, Member& member) {
  WakeSignal changed;
  const auto held = member.hold(&changed);
  const Instant deadline = monotonic_now() + Millis{caller.options.timeout_millis};
  while (true) {
    const Member::State state = member.state();
    if (state.ending) return std::unexpected(*state.ending);
    if (state.joined) return {};
    const Millis left = deadline - monotonic_now();
    if (cli::is_id_in_use(state.offline_reason.text) || left <= Millis{0})
      return std::unexpected(state.offline_reason);
    changed.wait_for(std::chrono::milliseconds(left.count));
  }
}

}  // namespace

// The members that have work, by number.
class MemberHost::Wakeups {
 public:
  void add(std::uint64_t number) {
    {
      const MutexLock lock(mutex_);
      numbers_.insert(number);
    }
    added_.notify();
  }

  std::set<std::uint64_t> take(Millis wait) {
    added_.wait_for(std::chrono::milliseconds(wait.count));
    const MutexLock lock(mutex_);
    return std::exchange(numbers_, {});
  }

 private:
  WakeSignal added_;
  Mutex mutex_;
  std::set<std::uint64_t> numbers_ WAGGLE_GUARDED_BY(mutex_);
};

MemberHost::MemberHost(const Settings& settings)
    : members_max_(settings.members),
      result_bytes_(settings.result_bytes),
      wakeups_(std::make_shared<Wakeups>()) {}

MemberHost::~MemberHost() {
  if (!thread_.joinable()) return;
  thread_.request_stop();
  wakeups_->add(0);
  thread_.join();
  for (const auto& [number, member] : members_) member->finish();
}

Result<std::shared_ptr<Member>> MemberHost::open(const Caller& caller, MemberOptions options) {
  const Result<AgentId> name = member_name(caller, options.id);
  if (!name) return std::unexpected(name.error());
  if (owner_of_instance(*name) != *name) options.exact_id = true;
  // One program may run several agents, whose counts must stay apart.
  if (options.run && !name->value().starts_with(kGeneratedIdPrefix))
    options.run =
        Incarnation((options.run.value() ^ hash128(owner_of_instance(*name).value()).low) | 1);
  for (unsigned number = 1;; ++number) {
    const Result<AgentId> id = instance_of(*name, number);
    if (!id) return std::unexpected(id.error());
    if (!await_vacancy(caller, *id, options) && !options.exact_id) continue;
    if (caller.is_gone(Millis{0})) break;
    if (number > 1 || (options.id.empty() && !caller.who)) options.assigned_name = true;
    Result<std::shared_ptr<Member>> member = add(caller, *id, options);
    if (!member && !options.exact_id && cli::is_id_in_use(member.error().text)) continue;
    if (!member) return member;
    const Status joined = await_joined(caller, **member);
    // This also covers a token that was revoked before the member was added.
    if (joined && !caller.is_gone(Millis{0})) return member;
    (*member)->close();
    if (!joined && !cli::is_id_in_use(joined.error().text)) return std::unexpected(joined.error());
    if (!joined && options.exact_id) return exact_id_in_use(*name);
  }
  return failed(Code::kUnavailable, "the request was interrupted");
}

bool MemberHost::await_vacancy(const Caller& caller, const AgentId& id,
                               const MemberOptions& options) {
  MutexLock lock(mutex_);
  const auto found = names_.find({caller.swarm(), id});
  if (found == names_.end()) return true;
  const std::shared_ptr<Member> holder = found->second;
  lock.unlock();
  // An observer is no successor of a member.
  if (options.observer && !holder->options().observer) return false;
  while (!holder->state().ended) {
    if (!holder->expire_if_disconnected() || caller.is_gone(Millis{0})) return false;
    pause_for(kVacancyCheck);
  }
  return true;
}

Result<std::shared_ptr<Member>> MemberHost::add(const Caller& caller, const AgentId& id,
                                                const MemberOptions& options) {
  const MutexLock lock(mutex_);
  if (members_.size() >= members_max_)
    return failed(Code::kOverloaded, "too many members; retry later or raise http.members");
  if (!services_)
    services_ = std::make_unique<MemberServices>(caller.backend, result_bytes_, caller.memory());
  if (!thread_.joinable()) thread_ = std::jthread(std::bind_front(&MemberHost::run, this));
  if (names_.contains({caller.swarm(), id})) return exact_id_in_use(id);
  const auto wake = [wakeups = wakeups_, own = ++last_number_] { wakeups->add(own); };
  auto member = std::make_shared<Member>(caller, id, options, wake);
  names_.emplace(Name{caller.swarm(), id}, member);
  members_.emplace(last_number_, member);
  numbers_.emplace(token_hash(member->secret()), last_number_);
  wake();
  return member;
}

std::shared_ptr<Member> MemberHost::find(const std::string& secret) const {
  // Only hashes are compared, so timing reveals nothing about a secret.
  const std::string hash = token_hash(secret);
  const MutexLock lock(mutex_);
  const auto found = numbers_.find(hash);
  return found != numbers_.end() ? members_.at(found->second) : nullptr;
}

void MemberHost::revoke_unless(const std::function<bool(const IdentityPtr&)>& is_valid) {
  const MutexLock lock(mutex_);
  for (const auto& [number, member] : members_)
    if (!is_valid(member->who())) member->close({Code::kDenied, "the token was revoked"});
}

std::size_t MemberHost::size() const {
  const MutexLock lock(mutex_);
  return members_.size();
}

void MemberHost::run(const std::stop_token& stop) {
  Instant next_sweep = monotonic_now();
  while (!stop.stop_requested()) {
    const Millis wait = size() == 0 ? Millis{3'600'000} : next_sweep - monotonic_now();
    const std::set<std::uint64_t> woken = wakeups_->take(std::max(wait, Millis{0}));
    const Instant now = monotonic_now();
    if (now >= next_sweep) {
      wake_due(now, now - next_sweep);
      next_sweep = now + kMemberSweepInterval;
    }
    for (const std::uint64_t number : woken) step(number, now);
  }
}

void MemberHost::wake_due(Instant now, Millis delay) {
  const MutexLock lock(mutex_);
  for (const auto& [number, member] : members_) {
    if (delay > kHostPause) member->postpone_expiry(delay);
    if (member->is_due(now)) wakeups_->add(number);
  }
}

void MemberHost::step(std::uint64_t number, Instant now) {
  MutexLock lock(mutex_);
  const auto found = members_.find(number);
  if (found == members_.end()) return;
  const std::shared_ptr<Member> member = found->second;
  MemberServices& services = *services_;
  lock.unlock();
  if (member->step(services, now)) return;
  // The name must be free by the time that anyone learns of the end.
  lock.lock();
  names_.erase({member->swarm(), member->agent()});
  numbers_.erase(token_hash(member->secret()));
  members_.erase(number);
  lock.unlock();
  member->finish();
}

}  // namespace waggle::gateway::http
