#include "gateway/http/members/event_log.h"

#include <algorithm>
#include <iterator>

#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

// Of unread events. Changes stop at the first limit, which leaves room for the other events.
constexpr std::size_t kBacklogBytes = 1 << 20;
constexpr std::size_t kUnreadBytesMax = 4 << 20;
constexpr std::size_t kReadBytesKept = 256 << 10;
constexpr Millis kReadEventKeptFor{3'600'000};
constexpr std::size_t kEventPageBytes = 64 << 10;

std::size_t logged_bytes(const EventLog::Entry& entry) {
  return sizeof entry + entry.data.size();
}

}  // namespace

void EventLog::append(const Json& event, const CopyStamp& stamp) {
  Entry entry{0, *event.find("event")->text(), event.dump(), stamp, monotonic_now()};
  const std::lock_guard lock(mutex_);
  if (entry.name == "lagged" && last_id_ > last_read_ && entries_.back().name == "lagged") return;
  entry.id = ++last_id_;
  bytes_ += logged_bytes(entry);
  unread_bytes_ += logged_bytes(entry);
  entries_.push_back(std::move(entry));
  trim(entries_.back().at);
}

// The newest event stays, whatever its size.
void EventLog::trim(Instant now) {
  while (entries_.size() > 1) {
    const Entry& oldest = entries_.front();
    const bool unread = oldest.id > last_read_;
    if (unread ? unread_bytes_ <= kUnreadBytesMax
               : bytes_ - unread_bytes_ <= kReadBytesKept && now - oldest.at <= kReadEventKeptFor)
      break;
    bytes_ -= logged_bytes(oldest);
    if (unread) unread_bytes_ -= logged_bytes(oldest);
    entries_.pop_front();
  }
}

std::uint64_t EventLog::last_id() const {
  const std::lock_guard lock(mutex_);
  return last_id_;
}

bool EventLog::is_backlogged() const {
  const std::lock_guard lock(mutex_);
  return unread_bytes_ > kBacklogBytes;
}

std::uint64_t EventLog::begin_reading() {
  const std::lock_guard lock(mutex_);
  return ++reader_;
}

bool EventLog::is_reader(std::uint64_t reader) const {
  const std::lock_guard lock(mutex_);
  return reader == reader_;
}

EventLog::Page EventLog::read_after(std::uint64_t id) {
  std::unique_lock lock(mutex_);
  const bool was_backlogged = unread_bytes_ > kBacklogBytes;
  auto next = entries_.end();
  while (next != entries_.begin() && std::prev(next)->id > id) --next;
  Page page{next != entries_.end() && next->id > id + 1, {}};
  for (std::size_t bytes = 0; next != entries_.end() && bytes < kEventPageBytes; ++next) {
    page.entries.push_back(*next);
    bytes += logged_bytes(*next);
  }
  // Events that the reader chose to skip count as read.
  for (auto entry = next; entry != entries_.begin() && std::prev(entry)->id > last_read_; --entry)
    unread_bytes_ -= logged_bytes(*std::prev(entry));
  last_read_ = std::max(last_read_, page.entries.empty() ? id : page.entries.back().id);
  const bool drained = was_backlogged && unread_bytes_ <= kBacklogBytes;
  if (page.entries.empty()) trim(monotonic_now());
  lock.unlock();
  if (drained) on_drained_();
  return page;
}

}  // namespace waggle::gateway::http
