#pragma once

// The latest events of a member, numbered from 1, so that its stream can resume. Thread-safe.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "base/time.h"
#include "gateway/http/api/copy_stamps.h"

namespace waggle::gateway::http {

class EventLog {
 public:
  struct Entry {
    std::uint64_t id = 0;
    std::string name;
    std::string data;  // one line of JSON
    CopyStamp stamp;
    Instant at{};
  };
  struct Page {
    bool skipped = false;  // events before these were discarded
    std::vector<Entry> entries;
  };

  // `on_drained` is called when a read ends a backlog.
  explicit EventLog(std::function<void()> on_drained) : on_drained_(std::move(on_drained)) {}

  void append(const Json& event, const CopyStamp& stamp);
  [[nodiscard]] std::uint64_t last_id() const;
  // True while so much is unread that further changes should be held back.
  [[nodiscard]] bool is_backlogged() const;

  // The log has one reader. This replaces it, and returns the new one's number.
  [[nodiscard]] std::uint64_t begin_reading();
  [[nodiscard]] bool is_reader(std::uint64_t reader) const;
  [[nodiscard]] Page read_after(std::uint64_t id);

 private:
  void trim(Instant now);  // REQUIRES: the mutex is held

  const std::function<void()> on_drained_;
  mutable std::mutex mutex_;  // guards the rest
  std::list<Entry> entries_;
  std::uint64_t last_id_ = 0;
  std::uint64_t last_read_ = 0;
  std::uint64_t reader_ = 0;
  std::size_t bytes_ = 0;
  std::size_t unread_bytes_ = 0;
};

}  // namespace waggle::gateway::http
