#pragma once

// Everything in a result costs a model's context. A result that is too long is kept for a while,
// so that it can be read in pages or as text.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "gateway/mcp/result_pages.h"
#include "ops/input/arguments.h"

namespace waggle::gateway::mcp {

// Thread-safe.
class LongResults {
 public:
  // Gets each page that the owner reads, or null when it has read the whole text.
  using ReadHandler = std::function<void(const Json* page)>;
  // Returns at most kResultBytesMax of JSON. Only `owner` can read the rest.
  [[nodiscard]] Json fit(Json result, const std::string& owner, ReadHandler on_read = {});
  // Runs the tool result_read.
  [[nodiscard]] Json read(const Arguments& arguments, const std::string& owner);

 private:
  using Clock = std::chrono::steady_clock;
  struct Kept {
    [[nodiscard]] std::size_t bytes() const;
    [[nodiscard]] Json read_page(std::uint64_t number) const;
    [[nodiscard]] Json read_part(std::uint64_t offset);

    std::string id;
    std::string owner;
    std::string text;
    std::vector<std::string> pages;
    Clock::time_point until;
    ReadHandler on_read;
  };

  void evict() WAGGLE_REQUIRES(mutex_);

  Mutex mutex_;
  std::deque<Kept> kept_ WAGGLE_GUARDED_BY(mutex_);  // oldest first
  std::size_t bytes_ WAGGLE_GUARDED_BY(mutex_) = 0;
};

}  // namespace waggle::gateway::mcp
