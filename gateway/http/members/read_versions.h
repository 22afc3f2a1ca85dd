#pragma once

// The versions of the keys that a member's application has received. The agent core knows them only
// for subscribed keys, so `if_unchanged` is turned into `if_version` before a call reaches it.

#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"
#include "ops/json.h"
#include "protocol/event.h"

namespace waggle::cli::http {

class ReadVersions {
 public:
  // Takes the result of a read, or an object with "changes". Returns the same for the agent core.
  [[nodiscard]] ReceivedCommand note_read(const Json& result);
  // Takes the result of a write with that operation and key.
  void note_write(const std::string& operation, const std::string& key, const Json& result);
  // Rewrites a call and the entries of a group. Fails for a key whose version is not known.
  [[nodiscard]] Status apply(Json& call) const;

 private:
  struct Known {
    std::uint64_t version;  // 0: absent
    std::uint64_t order;
  };

  // Forgets the key that was received longest ago if there is no room.
  void remember(const std::string& key, std::uint64_t version);
  void forget(const std::string& key);

  std::map<std::string, Known> versions_;
  std::map<std::uint64_t, std::map<std::string, Known>::iterator> by_order_;
  std::uint64_t last_order_ = 0;
};

}  // namespace waggle::cli::http
