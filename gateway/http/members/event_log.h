#pragma once

// The latest events of a member, numbered from 1, so that its stream can resume. Replies are kept
// until they are confirmed; other events are dropped if there are too many. Thread-safe.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "base/mutex.h"
#include "base/time.h"
#include "gateway/http/api/copy_stamps.h"
#include "gateway/http/client_memory.h"

namespace waggle::gateway::http {

class EventLog {
 public:
  struct Entry {
    std::uint64_t id = 0;
    std::string name;
    std::string data;  // one line of JSON
    CopyStamp stamp{};
    Instant at{};
  };

  // `on_drained` is called when a read ends a backlog.
  EventLog(ClientMemory& memory, std::function<void()> on_drained)
      : on_drained_(std::move(on_drained)), charge_(memory) {}

  void append(const Json& event, const CopyStamp& stamp);
  // Adds a reply, or another event that must not be dropped. Returns the id. The caller bounds
  // these.
  [[nodiscard]] std::uint64_t append_reply(const char* name, std::string data);
  void replace_reply(std::uint64_t id, std::string data);
  // Does nothing and returns false if a reader has had it.
  [[nodiscard]] bool replace_unread_reply(std::uint64_t id, std::string data);
  // Forgets the replies up to this id.
  void confirm(std::uint64_t id);
  [[nodiscard]] std::uint64_t last_id() const;
  // True while so much is unread that further changes should be held back.
  [[nodiscard]] bool is_backlogged() const;

  // The log has one reader. This replaces it, and returns the new one's number.
  [[nodiscard]] std::uint64_t begin_reading();
  [[nodiscard]] bool is_reader(std::uint64_t reader) const;
  // The next events. "lagged" stands for those that were dropped, and for those that may hold
  // values from before the `current` stamp.
  [[nodiscard]] std::vector<Entry> read_after(std::uint64_t id, const CopyStamp& current);

 private:
  void trim(Instant now) WAGGLE_REQUIRES(mutex_);

  const std::function<void()> on_drained_;
  mutable Mutex mutex_;
  std::list<Entry> entries_ WAGGLE_GUARDED_BY(mutex_);
  std::map<std::uint64_t, Entry> replies_ WAGGLE_GUARDED_BY(mutex_);  // by id
  std::uint64_t last_id_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_dropped_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_read_ WAGGLE_GUARDED_BY(mutex_) = 0;
  std::uint64_t reader_ WAGGLE_GUARDED_BY(mutex_) = 0;
  ClientMemory::Charge charge_ WAGGLE_GUARDED_BY(mutex_);  // of `entries_`
  std::size_t unread_bytes_ WAGGLE_GUARDED_BY(mutex_) = 0;
};

}  // namespace waggle::gateway::http
