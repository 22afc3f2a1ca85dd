#include "agent/presence/blocked_entities.h"

#include "features/presence/blocking.h"
#include "features/presence/limits.h"

namespace waggle::presence {

void BlockedEntities::add(const BlockCall& block, std::uint64_t number,
                          std::uint64_t oldest_pending) {
  for (const std::string& entity : block.entities) {
    if (failures_.size() >= limits::kEntities && !failures_.contains({block.space, entity})) {
      overflowed_ = true;
      return;
    }
    std::set<std::uint64_t>& numbers = failures_[{block.space, entity}];
    numbers.insert(number);
    // Of the failures before all pending calls, one is enough.
    while (numbers.size() > 1 && *std::next(numbers.begin()) < oldest_pending)
      numbers.erase(numbers.begin());
  }
}

void BlockedEntities::on_success(const Call& call, std::uint64_t number) {
  if (failures_.empty()) return;
  const auto unblock = [&](const std::string& space, const std::string& entity) {
    const auto found = failures_.find({space, entity});
    if (found == failures_.end()) return;
    std::set<std::uint64_t>& numbers = found->second;
    // Including its own number: a call that timed out can still succeed.
    numbers.erase(numbers.begin(), numbers.upper_bound(number));
    if (numbers.empty()) failures_.erase(found);
  };
  if (const auto* set = std::get_if<SetCall>(&call.what); set != nullptr && gives_privacy(*set))
    for (const Update& update : set->updates) unblock(set->space, update.move.entity);
  if (const auto* remove = std::get_if<RemoveCall>(&call.what); remove != nullptr && !remove->force)
    for (const std::string& entity : remove->entities) unblock(remove->space, entity);
}

bool BlockedEntities::contains(const std::string& space, const std::string& entity,
                               std::uint64_t number) const {
  if (overflowed_ || failures_.empty()) return overflowed_;
  const auto found = failures_.find({space, entity});
  return found != failures_.end() && *found->second.begin() < number;
}

const std::string* BlockedEntities::find(const SetCall& call, std::uint64_t number) const {
  for (const Update& update : call.updates)
    if (contains(call.space, update.move.entity, number)) return &update.move.entity;
  return nullptr;
}

}  // namespace waggle::presence
