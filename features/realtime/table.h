#pragma once

// The entities of a category, sorted by key. Copies share the entities.

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/realtime_types.h>

#include "base/status.h"

namespace waggle::realtime {

// New states by key. An unset state removes the key.
using Writes = std::map<std::string, std::optional<std::string>, std::less<>>;

// What a set or a removal writes.
[[nodiscard]] inline std::optional<std::string> new_state_of(const Update& update) {
  if (update.kind == UpdateKind::kRemove) return std::nullopt;
  return update.data;
}

class Table {
 public:
  [[nodiscard]] const std::vector<EntityPtr>& entities() const { return entities_; }
  [[nodiscard]] const Entity* find(std::string_view key) const;
  [[nodiscard]] std::optional<std::string> state_of(std::string_view key) const;

  // Applies all writes, or none if one is invalid or they do not fit. Fields other than the key and
  // the state are copied from `stamp`.
  [[nodiscard]] Status write(const Writes& writes, const Entity& stamp);
  // Returns false if the entity is out of order or does not fit.
  [[nodiscard]] bool append(EntityPtr entity);

 private:
  [[nodiscard]] std::vector<EntityPtr>::const_iterator lower_bound(std::string_view key) const;

  std::vector<EntityPtr> entities_;
  std::size_t bytes_ = 0;
};
using TablePtr = std::shared_ptr<const Table>;

}  // namespace waggle::realtime
