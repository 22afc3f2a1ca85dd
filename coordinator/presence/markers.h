#pragma once

// Facts about presence that must outlive the entities, which are only in memory: that a space is
// geographic, and that an entity is private. Each is a key without content. Keys are
// replicated to agents, so the name is a hash and the privacy settings themselves are not stored.
// A marker in use is renewed every day or two. It is kept for at least 30 days after its last use.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"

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

  static constexpr std::int64_t kRenewMillis = std::int64_t{24} * 3600 * 1000;

  Markers(StepContext& step, Ledger& ledger) : step_(step), ledger_(ledger) {}

  [[nodiscard]] bool has(const Key& marker) const;
  // True if the edit would change or renew its marker.
  [[nodiscard]] bool is_due(const Edit& edit) const;
  // False if no entity has a privacy marker. Much cheaper than looking for one per entity.
  [[nodiscard]] bool any_private() const;
  // Fails with kOverloaded if the edits would add more markers than a swarm can have.
  [[nodiscard]] Status check_room(const std::vector<Edit>& edits);
  // Removes the additions that the store cannot take, or that would use more than half of the
  // limit.
  void trim_to_spare_room(std::vector<Edit>& edits);
  // Commits the edits that are due. REQUIRES: the store is writable.
  void commit(const std::vector<Edit>& edits);
  // Looks at the next few markers, and deletes those that have expired.
  void sweep();
  void on_clear() { count_.reset(); }

 private:
  [[nodiscard]] std::size_t count();

  StepContext& step_;
  Ledger& ledger_;
  std::optional<std::size_t> count_;  // of live markers; counted when it is first needed
  Key swept_through_;
};

}  // namespace waggle::coord
