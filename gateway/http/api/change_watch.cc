#include "gateway/http/api/change_watch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "runtime/io/polling/wake_signal.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kPollInterval{100};
constexpr Millis kRulesDelay{500};

// The result of one poll, as it applies to each reader.
class PollResult {
 public:
  PollResult(const Result<ChangeWatch::Changes>& changes, std::string_view prefix)
      : changes_(changes), prefix_(prefix) {
    if (!changes) return;
    for (const Change& change : changes->chunk.changes) keys_.emplace_back(change.key.value());
    std::ranges::sort(keys_);
  }

  // Returns true if the reader should fetch. Otherwise it advances the cursor where that is safe.
  bool apply(ChangeWatch::Reader& reader) const {
    if (!changes_) {
      const Code code = changes_.error().code;
      return code == Code::kNotFound ? reader.swarm_exists : code != Code::kOverloaded;
    }
    const DeltaChunk& chunk = changes_->chunk;
    if (!reader.swarm_exists || chunk.reset || chunk.epoch != reader.cursor.epoch) return true;
    Revision& revision = reader.cursor.revision;
    if (revision >= chunk.head) return false;
    const bool covers_reader = chunk.complete && chunk.from <= revision &&
                               reader.prefix.starts_with(prefix_) &&
                               (changes_->view == 0 || changes_->view == reader.view);
    const auto key = std::ranges::lower_bound(keys_, std::string_view(reader.prefix));
    if (!covers_reader || (key != keys_.end() && key->starts_with(reader.prefix))) return true;
    revision = chunk.to;
    return false;
  }

 private:
  const Result<ChangeWatch::Changes>& changes_;
  std::string_view prefix_;
  std::vector<std::string_view> keys_;  // sorted
};

}  // namespace

// A member of its swarm's group for as long as it lives. Make and destroy it with the mutex held.
struct ChangeWatch::Waiter {
  Waiter(ChangeWatch& owner, const SwarmId& swarm, Reader& waiting)
      : watch(owner),
        entry(owner.groups_.try_emplace(swarm).first),
        position(group().waiters.insert(group().waiters.end(), this)),
        reader(waiting) {
    if (group().waiters.size() == 1) group().next_poll = monotonic_now() + kPollInterval;
    if (group().poller == nullptr) group().poller = this;
  }

  ~Waiter() {
    std::list<Waiter*>& waiters = group().waiters;
    waiters.erase(position);
    if (waiters.empty()) {
      watch.groups_.erase(entry);
    } else if (group().poller == this) {
      const auto next = std::ranges::find(waiters, false, &Waiter::due);
      group().poller = next == waiters.end() ? nullptr : *next;
      if (next != waiters.end()) (*next)->signal.notify();
    }
  }

  [[nodiscard]] Group& group() const { return entry->second; }

  ChangeWatch& watch;
  std::map<SwarmId, Group>::iterator entry;
  std::list<Waiter*>::iterator position;
  Reader& reader;
  WakeSignal signal;
  bool due = false;
};

void ChangeWatch::wait(const SwarmId& swarm, Reader& reader, Instant deadline, const Poll& poll,
                       const std::function<bool()>& is_gone) {
  const MutexLock lock(mutex_);
  Waiter waiter(*this, swarm, reader);
  Group& group = waiter.group();
  while (!waiter.due && monotonic_now() < deadline) {
    const bool polls = group.poller == &waiter;
    if (polls && monotonic_now() >= group.next_poll) {
      poll_for(group, poll);
      continue;
    }
    const Millis left = (polls ? std::min(deadline, group.next_poll) : deadline) - monotonic_now();
    const MutexUnlock unlocked(mutex_);
    if (is_gone()) return;
    waiter.signal.wait_interruptibly(std::chrono::milliseconds(left.count));
  }
}

void ChangeWatch::poll_for(Group& group, const Poll& poll) {
  // Ask for the oldest cursor and the longest common prefix.
  Cursor since = group.poller->reader.cursor;
  std::string prefix = group.poller->reader.prefix;
  for (const Waiter* waiter : group.waiters) {
    const Reader& reader = waiter->reader;
    if (waiter->due) continue;
    if (reader.cursor.epoch == since.epoch)
      since.revision = std::min(since.revision, reader.cursor.revision);
    prefix.erase(std::ranges::mismatch(prefix, reader.prefix).in1, prefix.end());
  }
  while (!is_utf8(prefix)) prefix.pop_back();

  Result<Changes> changes;
  std::optional<PollResult> result;
  {
    const MutexUnlock unlocked(mutex_);
    changes = poll(since, prefix);
    result.emplace(changes, prefix);
  }

  const Instant now = monotonic_now();
  group.next_poll = now + kPollInterval;
  for (Waiter* waiter : group.waiters) {
    if (waiter->due) continue;
    const bool old_rules = waiter->reader.fetched_at < rules_apply_at_ && rules_apply_at_ <= now;
    waiter->due = old_rules || result->apply(waiter->reader);
    if (waiter->due) waiter->signal.notify();
  }
}

void ChangeWatch::on_rules_changed() {
  const MutexLock lock(mutex_);
  rules_apply_at_ = monotonic_now() + kRulesDelay;
}

}  // namespace waggle::gateway::http
