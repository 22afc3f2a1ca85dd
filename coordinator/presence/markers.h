#pragma once

// Facts about presence that must outlive the entities, which are only in memory: that a space is
// geographic, and that an entity is private. Each is a key without content. Keys are
// replicated to agents, so the name is a hash and the privacy settings themselves are not stored.
// A marker in use is renewed every day or two. It is kept for at least 30 days after its last use.
// A marker for which the state has no room overflows into a side table, until it is used
// while there is room. A privacy marker also has such a row for its stamp, which must not be
// replicated.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/stored_names.h"

namespace waggle::coord {

[[nodiscard]] Key geographic_marker(std::string_view space);
[[nodiscard]] Key privacy_marker(std::string_view space, std::string_view entity,
                                 const AgentId& owner);

class Markers {
 public:
  struct Edit {
    Key marker;
    bool present;
    bool overflows = false;  // a new marker becomes a row instead of a key
  };

  static constexpr std::int64_t kRenewMillis = std::int64_t{24} * 3600 * 1000;

  Markers(StepContext& step, Ledger& ledger)
      : step_(step), ledger_(ledger), tables_(ledger.tables()) {}

  void restore();
  [[nodiscard]] bool has(const Key& marker) const;
  // True if the edit would change or renew its marker.
  [[nodiscard]] bool is_due(const Edit& edit) const;
  // False if no entity has a privacy marker. Much cheaper than looking for one per entity.
  [[nodiscard]] bool any_private() const;
  // Fails if the edits would add more markers than the swarm or the disk can take.
  [[nodiscard]] Status check_room(const std::vector<Edit>& edits);
  // Lets the additions overflow that the state cannot take, or that would use more than half of the
  // limit on keys.
  void plan_overflow(std::vector<Edit>& edits);
  // Commits the edits that are due. REQUIRES: the store is writable, or all edits overflow.
  void commit(const std::vector<Edit>& edits);
  // Identifies the last privacy settings and the process that gave them. Zero if unknown.
  [[nodiscard]] std::uint64_t stamp(const Key& marker) const;
  void set_stamp(const Key& marker, std::uint64_t value);
  // Looks at the next few markers, and deletes those that have expired.
  void sweep();
  void on_clear();
  // The failed calls that got no marker. They expire like markers.
  [[nodiscard]] StoredNames& blocks() { return blocks_; }
  [[nodiscard]] const StoredNames& blocks() const { return blocks_; }

 private:
  [[nodiscard]] bool has_key(const Key& marker) const;
  [[nodiscard]] bool is_key_due(const Edit& edit) const;
  [[nodiscard]] bool has_room_for_key(std::size_t planned = 0) const;
  [[nodiscard]] std::size_t count() const;

  StepContext& step_;
  Ledger& ledger_;
  SideTables& tables_;
  StoredNames overflow_{tables_, AuxTable::kPresenceMarkers};
  StoredNames blocks_{tables_, AuxTable::kBlockedEntities};
  std::int64_t swept_day_ = 0;                // when the rows were last swept
  mutable std::optional<std::size_t> count_;  // of live markers; counted when it is first needed
  Key swept_through_;
};

}  // namespace waggle::coord
