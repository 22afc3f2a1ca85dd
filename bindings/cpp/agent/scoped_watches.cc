#include "bindings/cpp/agent/scoped_watches.h"

#include <algorithm>
#include <condition_variable>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/text.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "memory/forks.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/subscriptions.h"

namespace waggle {
namespace {

using WatchCallback = std::function<void(const StateChange&)>;

bool is_subscribed(const SubscriptionsListed& listed, std::string_view pattern) {
  return std::ranges::any_of(listed.subscriptions, [&](const SubscriptionState& state) {
    return std::ranges::any_of(state.subscription.patterns,
                               [&](const std::string& one) { return glob_covers(one, pattern); });
  });
}

}  // namespace

struct ScopedWatch::Parts {
  Parts(std::string_view glob, bool partial, WatchCallback call)
      : pattern(glob),
        subscribed(partial),
        callback(std::make_shared<WatchCallback>(std::move(call))) {}

  const std::string pattern;
  bool subscribed;  // used on the agent's thread; never true for a full replica
  Mutex mutex;
  std::condition_variable returned;
  std::shared_ptr<WatchCallback> callback WAGGLE_GUARDED_BY(mutex);  // null once it is cancelled
  std::optional<std::thread::id> running_on WAGGLE_GUARDED_BY(mutex);
  ForkCheck fork;
};

Expected<ScopedWatch> SwarmAgent::watch(std::string_view pattern, WatchCallback on_change) {
  if (!on_change) return failure(StatusCode::kRejected, "watch() needs a function");
  if (const Status shape = check_key(pattern); !shape) return failure_of(shape);
  if (const LinkStatus link = parts_->desk->link(); link.state == LinkState::kEnded)
    return failure(StatusCode::kUnavailable, "the agent has ended: " + link.text);
  if (parts_->partial) {
    const auto listed = parts_->ask_for<SubscriptionsListed>(SubscriptionCommand{}, "watch()");
    if (!listed) return std::unexpected(listed.error());
    if (!is_subscribed(*listed, pattern))
      return failure(StatusCode::kRejected,
                     fmt::format("no subscription covers '{}'; subscribe to it first", pattern));
  }
  ScopedWatch made;
  made.parts_ =
      std::make_shared<ScopedWatch::Parts>(pattern, parts_->partial, std::move(on_change));
  parts_->desk->watches().add(made.parts_);
  return made;
}

ScopedWatch& ScopedWatch::operator=(ScopedWatch&& other) noexcept {
  ScopedWatch(std::move(other)).parts_.swap(parts_);
  return *this;
}

void ScopedWatch::cancel() {
  const std::shared_ptr<Parts> parts = std::move(parts_);
  if (!parts || parts->fork.inherited()) return;
  std::shared_ptr<WatchCallback> callback;  // its captures are destroyed without the lock
  MutexLock lock(parts->mutex);
  callback.swap(parts->callback);
  while (parts->running_on && parts->running_on != std::this_thread::get_id())
    parts->returned.wait(lock);
}

void ScopedWatches::add(const std::shared_ptr<ScopedWatch::Parts>& watch) {
  const MutexLock lock(mutex_);
  std::erase_if(watches_, [](const auto& one) { return one.expired(); });
  watches_.push_back(watch);
}

std::vector<std::shared_ptr<ScopedWatch::Parts>> ScopedWatches::active() {
  std::vector<std::shared_ptr<ScopedWatch::Parts>> all;
  const MutexLock lock(mutex_);
  for (const auto& one : watches_)
    if (auto watch = one.lock()) all.push_back(std::move(watch));
  return all;
}

void ScopedWatches::deliver(const Delivery& delivery) {
  if (const auto* changed = get_if<StateChanged>(&delivery)) {
    for (const auto& watch : active()) notify(*watch, *changed, /*durable=*/true);
  } else if (const auto* ephemeral = get_if<EphemeralChanged>(&delivery)) {
    const auto watches = active();
    StateChanged unversioned;
    if (!watches.empty()) unversioned.changes = ephemeral->changes;
    for (const auto& watch : watches) notify(*watch, unversioned, /*durable=*/false);
  } else if (const auto* listed = get_if<SubscriptionsListed>(&delivery)) {
    for (const auto& watch : active())
      if (std::exchange(watch->subscribed, is_subscribed(*listed, watch->pattern)) &&
          !watch->subscribed)
        desk_.warnings().add(
            AgentWarnings::Topic::kReplica,
            fmt::format("the watch of '{}' misses changes: no subscription covers it",
                        watch->pattern));
  }
}

void ScopedWatches::notify(ScopedWatch::Parts& watch, const StateChanged& all, bool durable) {
  StateChanged matching{all.from, all.to, all.source, all.round, all.cleared, {}};
  for (const Change& change : all.changes)
    if (glob_match(watch.pattern, change.key.value())) matching.changes.push_back(change);
  if (matching.changes.empty() && !matching.cleared) return;
  MutexLock lock(watch.mutex);
  std::shared_ptr<WatchCallback> callback = watch.callback;
  if (!callback) return;
  watch.running_on = std::this_thread::get_id();
  lock.unlock();
  const StateChange change = to_state_change(matching);
  desk_.unloaded().note({}, change.items);
  if (desk_.note_received(durable ? received(matching) : ReceivedCommand()))
    desk_.warnings().run_callback("a watch's callback", [&] { (*callback)(change); });
  callback.reset();
  lock.lock();
  watch.running_on.reset();
  watch.returned.notify_all();
}

}  // namespace waggle
