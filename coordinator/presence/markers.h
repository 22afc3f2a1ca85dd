#pragma once

// Facts about presence that must outlive the entities, which are only in memory: that a space is
// geographic, and that a command's entity is private. Each is a key without content. Keys are
// replicated to agents, so the name is a hash and the privacy settings themselves are not stored.

#include <string>
#include <string_view>
#include <vector>

#include "coordinator/state/ledger.h"

namespace waggle::coord {

[[nodiscard]] Key geographic_marker(std::string_view space);
[[nodiscard]] Key privacy_marker(std::string_view space, std::string_view entity,
                                 const AgentId& owner);

class Markers {
 public:
  struct Edit {
    Key marker;
    bool present;
  };

  explicit Markers(Ledger& ledger) : ledger_(ledger) {}

  [[nodiscard]] bool has(const Key& marker) const;
  // False if no entity has a privacy marker. Much cheaper than looking for one per entity.
  [[nodiscard]] bool any_private() const;
  // Commits the edits that change something. REQUIRES: the store is writable.
  void commit(const std::vector<Edit>& edits);

 private:
  Ledger& ledger_;
};

}  // namespace waggle::coord
