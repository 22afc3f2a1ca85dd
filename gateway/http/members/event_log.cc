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

std::size_t backlog_bytes(const ClientMemory& memory) {
  return memory.is_short() ? ClientMemory::kGuaranteedBytes : kBacklogBytes;
}

std::size_t logged_bytes(const EventLog::Entry& entry) {
  return sizeof entry + entry.data.size();
}

bool is_event_without_values(std::string_view name) {
  return name == "caught_up" || name == "claim_lost" || name == "lagged" || name == "link" ||
         name == "state_request" || name == "subscription_expired" || name == "watch_ended" ||
         name == "writes_lost";
}

EventLog::Entry gap_entry(std::uint64_t last_id) {
  return {last_id, "lagged",
          R"({"event":"lagged","text":"earlier events were discarded; read the current claims, )"
          R"(proposals and keys again"})"};
}

}  // namespace

void EventLog::append(const Json& event, const CopyStamp& stamp) {
  Entry entry{0, *event.find("event")->text(), event.dump(), stamp, monotonic_now()};
  const MutexLock lock(mutex_);
  if (entry.name == "lagged" && unread_bytes_ > 0 && entries_.back().name == "lagged") return;
  entry.id = ++last_id_;
  charge_.add(logged_bytes(entry));
  unread_bytes_ += logged_bytes(entry);
  entries_.push_back(std::move(entry));
  trim(entries_.back().at);
}

std::uint64_t EventLog::append_reply(const char* name, std::string data) {
  const MutexLock lock(mutex_);
  ++last_id_;
  replies_.emplace(last_id_, Entry{last_id_, name, std::move(data)});
  return last_id_;
}

void EventLog::replace_reply(std::uint64_t id, std::string data) {
  const MutexLock lock(mutex_);
  replies_.at(id).data = std::move(data);
}

bool EventLog::replace_unread_reply(std::uint64_t id, std::string data) {
  const MutexLock lock(mutex_);
  if (id <= last_read_) return false;
  replies_.at(id).data = std::move(data);
  return true;
}

void EventLog::confirm(std::uint64_t id) {
  const MutexLock lock(mutex_);
  replies_.erase(replies_.begin(), replies_.upper_bound(id));
}

// The newest event stays, whatever its size.
void EventLog::trim(Instant now) {
  const std::size_t read_max =
      charge_.memory().is_short() ? ClientMemory::kGuaranteedBytes : kReadBytesKept;
  while (entries_.size() > 1) {
    const Entry& oldest = entries_.front();
    const bool unread = oldest.id > last_read_;
    if (unread
            ? unread_bytes_ <= kUnreadBytesMax
            : charge_.bytes() - unread_bytes_ <= read_max && now - oldest.at <= kReadEventKeptFor)
      break;
    charge_.remove(logged_bytes(oldest));
    if (unread) unread_bytes_ -= logged_bytes(oldest);
    last_dropped_ = oldest.id;
    entries_.pop_front();
  }
}

std::uint64_t EventLog::last_id() const {
  const MutexLock lock(mutex_);
  return last_id_;
}

bool EventLog::is_backlogged() const {
  const MutexLock lock(mutex_);
  return unread_bytes_ > backlog_bytes(charge_.memory());
}

std::uint64_t EventLog::begin_reading() {
  const MutexLock lock(mutex_);
  return ++reader_;
}

bool EventLog::is_reader(std::uint64_t reader) const {
  const MutexLock lock(mutex_);
  return reader == reader_;
}

std::vector<EventLog::Entry> EventLog::read_after(std::uint64_t id, const CopyStamp& current) {
  MutexLock lock(mutex_);
  const bool was_backlogged = unread_bytes_ > ClientMemory::kGuaranteedBytes;  // perhaps
  auto next = entries_.end();
  while (next != entries_.begin() && std::prev(next)->id > id) --next;
  std::vector<Entry> page;
  for (std::size_t bytes = 0; bytes < kEventPageBytes; bytes += logged_bytes(page.back())) {
    const auto reply = replies_.upper_bound(id);
    const std::uint64_t reply_id = reply != replies_.end() ? reply->first : UINT64_MAX;
    const auto event_is_next = [&]() WAGGLE_REQUIRES(mutex_) {
      return next != entries_.end() && next->id < reply_id;
    };
    std::uint64_t gap_end = last_dropped_ < reply_id ? last_dropped_ : 0;
    while (event_is_next() && next->stamp != current && !is_event_without_values(next->name))
      gap_end = (next++)->id;
    if (gap_end > id) {
      page.push_back(gap_entry(gap_end));
    } else if (event_is_next()) {
      page.push_back(*next++);
    } else if (reply != replies_.end()) {
      page.push_back(reply->second);
    } else {
      break;
    }
    id = page.back().id;
  }
  // Events that the reader chose to skip count as read.
  for (auto entry = next; entry != entries_.begin() && std::prev(entry)->id > last_read_; --entry)
    unread_bytes_ -= logged_bytes(*std::prev(entry));
  last_read_ = std::max(last_read_, id);
  const bool drained = was_backlogged && unread_bytes_ <= backlog_bytes(charge_.memory());
  if (page.empty()) trim(monotonic_now());
  lock.unlock();
  if (drained) on_drained_();
  return page;
}

}  // namespace waggle::gateway::http
