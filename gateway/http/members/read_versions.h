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
  struct Versions {
    // 0: absent; empty: the application does not know the value
    std::optional<std::uint64_t> received;
    // Of the member's last write to the key:
    std::optional<std::uint64_t> written;  // what it made `received`
    std::uint64_t own_seq = 0;             // 0: none
    std::uint64_t own_version = 0;
  };
  using Basis = std::map<std::string, Versions>;

  // The revision of each item that exists must be its key's version.
  void note_reads(const ReceivedCommand& command);
  void note_writes(const std::vector<Observed::Write>& writes);
  // Forgets the keys that were last received long before `now`.
  void forget_old(Instant now);
  // What is known now of the keys that a call has such conditions on. Normalizes that call.
  [[nodiscard]] Basis basis_of(Json& call) const;
  // Rewrites a call once the earlier writes of its keys have settled. Reads since basis_of() do not
  // count. Fails for a key whose version is not known.
  [[nodiscard]] Status apply(Json& call, const Basis& basis) const;

 private:
  struct Known : Versions {
    std::uint64_t order = 0;
    Instant received_at{};
  };

  [[nodiscard]] Versions versions_of(const std::string& key) const;
  // Forgets the key that was received longest ago if there is no room.
  Known& remember(const std::string& key, std::optional<std::uint64_t> version);

  std::map<std::string, Known> versions_;
  std::map<std::uint64_t, std::map<std::string, Known>::iterator> by_order_;
  std::uint64_t last_order_ = 0;
};

}  // namespace waggle::gateway::http
