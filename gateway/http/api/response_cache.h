#pragma once

// Remembers the responses to requests with an idempotency key. Thread-safe.

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/hash.h"
#include "base/mutex.h"
#include "base/time.h"
#include "gateway/http/api/copy_stamps.h"
#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

// False for the plain outcome of a write.
[[nodiscard]] bool may_hold_value(const Json& body);

class ResponseCache {
 public:
  static constexpr Millis kRetention{24 * 3'600'000};

  // The fingerprint with which a key is abandoned. It gets 409 while the real request runs.
  static constexpr ChainHash kAbandoned{};

  explicit ResponseCache(std::size_t bytes_max = 64 << 20) : bytes_max_(bytes_max) {}

  // Reserves the key, or returns the response for a key that is already taken. A reservation must
  // end with store() or release(). A response from another stamp is withheld if it may hold a
  // value.
  [[nodiscard]] OrResponse<void> reserve(const ChainHash& key, const ChainHash& request,
                                         Instant now, const CopyStamp& stamp = {});
  void store(const ChainHash& key, const Response& response, Instant now);
  void release(const ChainHash& key);

 private:
  struct Entry {
    ChainHash request;
    CopyStamp stamp;
    std::optional<Response> response{};  // empty while the request runs
  };

  void evict(Instant now) WAGGLE_REQUIRES(mutex_);

  const std::size_t bytes_max_;
  Mutex mutex_;
  std::map<ChainHash, Entry> entries_ WAGGLE_GUARDED_BY(mutex_);
  // Of stored responses, oldest first.
  std::deque<std::pair<Instant, ChainHash>> expiries_ WAGGLE_GUARDED_BY(mutex_);
  std::size_t bytes_ WAGGLE_GUARDED_BY(mutex_) = 0;
};

}  // namespace waggle::gateway::http
