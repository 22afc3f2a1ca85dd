#pragma once

// Everything in a result costs a model's context. A result that is too long is shortened, and its
// whole text is kept for a while so that it can be read in parts.

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>

#include "gateway/namespace.h"
#include "ops/arguments.h"

namespace waggle::gateway::mcp {

inline constexpr std::size_t kResultBytesMax = 50'000;

// An item of a list as it appears in a shortened result: each long field NAME is replaced by
// NAME_preview. A field is never cut under its own name, where it could be taken for the whole.
[[nodiscard]] Json abbreviated_item(const Json& item);

// Thread-safe.
class LongResults {
 public:
  // Returns at most kResultBytesMax of JSON. Only `owner` can read the rest, and
  // `on_last_part` is called when it has.
  [[nodiscard]] Json fit(Json result, const std::string& owner,
                         std::function<void()> on_last_part = {});
  // Runs the tool result_read.
  [[nodiscard]] Json read(const Arguments& arguments, const std::string& owner);

 private:
  using Clock = std::chrono::steady_clock;
  struct Kept {
    std::string id;
    std::string owner;
    std::string text;
    Clock::time_point until;
    std::function<void()> on_last_part;
  };

  // Returns the result's field "shortened".
  Json keep(std::string text, const std::string& owner, std::function<void()> on_last_part);
  void evict();

  std::mutex mutex_;       // guards the rest
  std::deque<Kept> kept_;  // oldest first
  std::size_t bytes_ = 0;
};

}  // namespace waggle::gateway::mcp
