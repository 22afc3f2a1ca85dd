#pragma once

// Request bodies that arrive in parts. A client such as fetch() cannot see the progress of a single
// request, but it sees each part being accepted. Thread-safe.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "base/time.h"
#include "gateway/http/api/caller.h"
#include "gateway/http/settings.h"

namespace waggle::gateway::http {

class Uploads {
 public:
  explicit Uploads(const Settings& settings)
      : body_bytes_(settings.body_bytes), charge_(*settings.memory) {}

  // `part` is the line "ID OFFSET", followed by the bytes. Parts may repeat and come in any order.
  [[nodiscard]] Status add(const Caller& caller, std::string_view part, Instant now);
  void expire(Instant now);
  // `header` is "ID SIZE". Returns the whole body, and forgets the upload.
  [[nodiscard]] Result<std::string> take(const Caller& caller, std::string_view header);

 private:
  using Name = std::pair<std::string, std::string>;  // the caller's token id, and the upload's id
  struct Upload {
    std::map<std::uint64_t, std::string> parts;  // by offset
    std::uint64_t cost = 0;
    Instant expires;
  };

  const std::uint64_t body_bytes_;
  Mutex mutex_;
  std::map<Name, Upload> uploads_ WAGGLE_GUARDED_BY(mutex_);
  ClientMemory::Charge charge_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::gateway::http
