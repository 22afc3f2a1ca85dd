#pragma once

// The entities whose updates an agent refuses; see features/presence/blocking.h. A call can fail
// while earlier ones are pending, so each method takes the call's number, and a failure affects
// only the calls made after it.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "features/presence/calls.h"

namespace waggle::presence {

class BlockedEntities {
 public:
  // No call before `oldest_pending` is still to be sent or answered.
  void add(const BlockCall& block, std::uint64_t number, std::uint64_t oldest_pending);
  void add_all() { overflowed_ = true; }
  // Unblocks the entities that the call has removed or given privacy settings.
  void on_success(const Call& call, std::uint64_t number);
  [[nodiscard]] bool contains(const std::string& space, const std::string& entity,
                              std::uint64_t number) const;
  // The first of the call's entities that is blocked, or null.
  [[nodiscard]] const std::string* find(const SetCall& call, std::uint64_t number) const;

 private:
  std::map<std::pair<std::string, std::string>, std::set<std::uint64_t>> failures_;
  bool overflowed_ = false;  // a failure was not recorded, so every entity counts as blocked
};

}  // namespace waggle::presence
