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

constexpr Millis kPollIntervalMin{2};
constexpr Millis kPollIntervalMax{100};
constexpr std::int64_t kMicrosPerFetch = 200;
// Also bounds how late a change of the rules, or the deletion of the swarm, is noticed.
constexpr Millis kCommitWait{500};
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

void ChangeWatch::wait(const SwarmId& swarm, Reader& reader, Instant deadline,
                       const Source& source) {
  const MutexLock lock(mutex_);
  Waiter waiter(*this, swarm, reader);
  Group& group = waiter.group();
  // The poller has passed a commit that this reader has yet to fetch.
  if (reader.cursor.epoch == group.awaited.epoch && reader.cursor.revision < group.awaited.revision)
    return;
  const std::int64_t now_micros = 1'000 * (monotonic_now() - Instant{0}).count;
  paced_until_micros_ = std::clamp(paced_until_micros_ + kMicrosPerFetch, now_micros,
                                   now_micros + 1'000 * kPollIntervalMax.count);
  if (group.waiters.size() == 1)
    group.next_poll =
        std::max(reader.fetched_at + kPollIntervalMin, Instant{paced_until_micros_ / 1'000});
  while (!waiter.due && monotonic_now() < deadline) {
    const bool polls = group.poller == &waiter;
    if (polls && monotonic_now() >= group.next_poll) {
      poll_for(group, source);
      if (const MutexUnlock unlocked(mutex_); source.is_gone()) return;
      continue;
    }
    const Millis left = (polls ? std::min(deadline, group.next_poll) : deadline) - monotonic_now();
    const MutexUnlock unlocked(mutex_);
    if (source.is_gone()) return;
    waiter.signal.wait_interruptibly(std::chrono::milliseconds(left.count));
  }
}

std::pair<Cursor, std::string> ChangeWatch::Group::common_range() const {
  Cursor since = poller->reader.cursor;
  std::string prefix = poller->reader.prefix;
  for (const Waiter* waiter : waiters) {
    const Reader& reader = waiter->reader;
    if (waiter->due) continue;
    if (reader.cursor.epoch == since.epoch)
      since.revision = std::min(since.revision, reader.cursor.revision);
    prefix.erase(std::ranges::mismatch(prefix, reader.prefix).in1, prefix.end());
  }
  while (!is_utf8(prefix)) prefix.pop_back();
  return {since, std::move(prefix)};
}

void ChangeWatch::poll_for(Group& group, const Source& source) {
  const Revision after = (group.awaited = group.common_range().first).revision;
  bool has_waited = false;
  {
    const MutexUnlock unlocked(mutex_);
    has_waited = source.await_commit(after, kCommitWait);
  }
  group.awaited = {};

  const auto [since, prefix] = group.common_range();
  Result<Changes> changes;
  std::optional<PollResult> result;
  {
    const MutexUnlock unlocked(mutex_);
    if (source.is_gone()) return;
    changes = source.poll(since, prefix);
    result.emplace(changes, prefix);
  }

  const Instant now = monotonic_now();
  group.next_poll = has_waited && changes
                        ? std::max(now + kPollIntervalMin, Instant{paced_until_micros_ / 1'000})
                        : now + kPollIntervalMax;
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
