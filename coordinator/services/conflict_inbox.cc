#include "coordinator/services/conflict_inbox.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"

namespace waggle {
namespace {

std::size_t bytes_of(const ConflictSide& side) {
  return side.value ? side.value->bytes.size() : 0;
}

// Without what it began from.
bool fits(const ParkedConflict& conflict, std::size_t bytes) {
  for (const ConflictSide& side : conflict.sides) bytes += bytes_of(side);
  return conflict.sides.size() < limits::kConflictSides && bytes <= limits::kConflictBytes;
}

// In their order, each that still fits. What somebody wants is worth more than what it came from.
void add_sides(ParkedConflict& conflict, std::vector<ConflictSide> sides) {
  for (ConflictSide& side : sides)
    if (fits(conflict, bytes_of(side))) conflict.sides.push_back(std::move(side));
  if (conflict.ancestor && value_bytes(conflict) > limits::kConflictBytes)
    conflict.ancestor.reset();
}

}  // namespace

void ConflictInbox::restore(ParkedConflict conflict) {
  const ConflictId id = conflict.id;
  by_key_[conflict.key] = id;
  bytes_ += value_bytes(conflict);
  by_id_.emplace(id, std::move(conflict));
}

const ParkedConflict* ConflictInbox::find(ConflictId id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

const ParkedConflict* ConflictInbox::of_key(const Key& key) const {
  const auto found = by_key_.find(key);
  return found == by_key_.end() ? nullptr : find(found->second);
}

bool ConflictInbox::has_room(const Key& key, std::size_t bytes) const {
  const ParkedConflict* waits = of_key(key);
  if (bytes_ + bytes > limits::kConflictsBytes) return false;
  return waits != nullptr ? fits(*waits, bytes) : by_id_.size() < limits::kConflicts;
}

bool ConflictInbox::holds(const Key& key, const AgentId& agent, const Register& value) const {
  const ParkedConflict* waits = of_key(key);
  // The first side is what stood.
  return waits != nullptr &&
         std::ranges::any_of(waits->sides | std::views::drop(1), [&](const ConflictSide& side) {
           return side.agent == agent && side.value == value;
         });
}

const ParkedConflict& ConflictInbox::park(ParkedConflict conflict, std::vector<Row>& rows) {
  WAGGLE_CHECK(has_room(conflict.key, 0) && conflict.sides.size() >= 2);
  std::vector<ConflictSide> sides = std::exchange(conflict.sides, {});
  const auto waits = by_key_.find(conflict.key);
  if (waits == by_key_.end()) {
    const ConflictId id = conflict.id;
    by_key_[conflict.key] = id;
    add_sides(conflict, std::move(sides));
    const ParkedConflict& parked = by_id_.emplace(id, std::move(conflict)).first->second;
    bytes_ += value_bytes(parked);
    rows.emplace_back(ConflictRow{swarm_, id, parked});
    return parked;
  }
  // What stood at first is side A for good; only what is new comes in.
  ParkedConflict& parked = by_id_.at(waits->second);
  bytes_ -= value_bytes(parked);
  if (parked.ancestor != conflict.ancestor) parked.ancestor.reset();
  sides.erase(sides.begin());
  add_sides(parked, std::move(sides));
  bytes_ += value_bytes(parked);
  rows.emplace_back(ConflictRow{swarm_, parked.id, parked});
  return parked;
}

void ConflictInbox::supersede_side(const Key& key, const Author& author, std::size_t bytes) {
  if (!by_key_.contains(key)) return;
  std::vector<ConflictSide>& sides = by_id_.at(by_key_.at(key)).sides;
  const auto earlier = std::find_if(sides.begin() + 1, sides.end(), [&](const ConflictSide& side) {
    // A write made after the side was parked may not build on it, if the agent restarted between.
    return side.agent == author.agent && side.version == author.seen &&
           std::cmp_less_equal(author.hlc.millis(), side.wall_millis);
  });
  if (earlier == sides.end()) return;
  ConflictSide dropped = std::move(*earlier);
  const auto place = sides.erase(earlier);
  if (has_room(key, bytes)) {
    bytes_ -= bytes_of(dropped);
  } else {
    sides.insert(place, std::move(dropped));
  }
}

void ConflictInbox::close(ConflictId id, std::vector<Row>& rows) {
  const auto found = by_id_.find(id);
  WAGGLE_CHECK(found != by_id_.end());
  bytes_ -= value_bytes(found->second);
  by_key_.erase(found->second.key);
  by_id_.erase(found);
  rows.emplace_back(ConflictRow{swarm_, id, std::nullopt});
}

void ConflictInbox::close_all(std::vector<Row>& rows) {
  while (!by_id_.empty()) close(by_id_.begin()->first, rows);
}

std::vector<const ParkedConflict*> ConflictInbox::list(std::string_view glob,
                                                       ConflictId after) const {
  std::vector<const ParkedConflict*> found;
  for (auto at = by_id_.upper_bound(after); at != by_id_.end(); ++at)
    if (glob.empty() || glob_match(glob, at->second.key.value())) found.push_back(&at->second);
  return found;
}

}  // namespace waggle
