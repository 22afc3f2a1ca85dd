#pragma once

// The versions of the keys that a member's application has received. The agent core knows them only
// for subscribed keys, so `if_unchanged` is turned into `if_version` before a call reaches it.
// So is `if_mine`, because a write that runs as a command has another writer than the agent.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "gateway/namespace.h"
#include "ops/observed.h"
#include "protocol/event.h"

namespace waggle::gateway::http {

class ReadVersions {
 public:
  // The revision of each item that exists must be its key's version.
  void note_reads(const ReceivedCommand& command);
  void note_writes(const std::vector<Observed::Write>& writes);
  // Forgets the keys that were last received long before `now`.
  void forget_old(Instant now);
  // Rewrites a call and the entries of a group. Fails for a key whose version is not known.
  [[nodiscard]] Status apply(Json& call) const;

 private:
  struct Known {
    std::optional<std::uint64_t>
        version;  // 0: absent; empty: the application does not know the value
    std::uint64_t order = 0;
    std::uint64_t own_seq = 0;  // of the member's last write to the key; 0: none
    std::uint64_t own_version = 0;
    Instant received_at{};
  };

  // Forgets the key that was received longest ago if there is no room.
  Known& remember(const std::string& key, std::optional<std::uint64_t> version);

  std::map<std::string, Known> versions_;
  std::map<std::uint64_t, std::map<std::string, Known>::iterator> by_order_;
  std::uint64_t last_order_ = 0;
};

}  // namespace waggle::gateway::http
