#include "coordinator/services/conflict_inbox.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"
#include "coordinator/limits.h"
#include "crdt/stub.h"

namespace waggle {
namespace {

// Excludes the ancestor, which is dropped if the sides need its room.
std::size_t side_bytes(const ParkedConflict& conflict) {
  std::size_t bytes = 0;
  for (const ConflictSide& side : conflict.sides) bytes += value_bytes(side);
  return bytes;
}

std::uint64_t detached_side_bytes(const ParkedConflict& conflict) {
  std::uint64_t bytes = 0;
  for (const ConflictSide& side : conflict.sides)
    if (side.value) bytes += stub_of(&*side.value).value_or(Stub()).size;
  return bytes;
}

bool fits(const ParkedConflict& conflict, std::size_t bytes) {
  return conflict.sides.size() < limits::kConflictSides &&
         side_bytes(conflict) + bytes <= limits::kConflictBytes;
}

// True if the author has not read the key since it wrote the side, or if the side was still in its
// view: the new write predates the parking, and has not seen the version that won.
bool builds_on(const Author& author, const ConflictSide& side, Revision winner) {
  if (!side.incarnation || !author.own({side.agent, side.incarnation, side.seq})) return false;
  if (author.seen == side.version && author.incarnation == side.incarnation) return true;
  return (author.seen == side.version || author.seen < winner) &&
         std::cmp_less_equal(author.hlc.millis(), side.wall_millis);
}

// In their order, each that still fits. What somebody wants is worth more than what it came from.
void add_sides(ParkedConflict& conflict, std::vector<ConflictSide> sides) {
  for (ConflictSide& side : sides)
    if (fits(conflict, value_bytes(side))) conflict.sides.push_back(std::move(side));
  if (conflict.ancestor && value_bytes(conflict) > limits::kConflictBytes)
    conflict.ancestor.reset();
}

}  // namespace

void ConflictInbox::add_to_totals(const ParkedConflict& conflict) {
  bytes_ += value_bytes(conflict);
  detached_bytes_ += detached_side_bytes(conflict);
}

void ConflictInbox::subtract_from_totals(const ParkedConflict& conflict) {
  bytes_ -= value_bytes(conflict);
  detached_bytes_ -= detached_side_bytes(conflict);
}

void ConflictInbox::restore(ParkedConflict conflict) {
  const ConflictId id = conflict.id;
  by_key_[conflict.key] = id;
  add_to_totals(conflict);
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
    add_to_totals(parked);
    rows.emplace_back(ConflictRow{swarm_, id, parked});
    return parked;
  }
  // What stood at first is side A for good; only what is new comes in.
  ParkedConflict& parked = by_id_.at(waits->second);
  subtract_from_totals(parked);
  if (parked.ancestor != conflict.ancestor) parked.ancestor.reset();
  sides.erase(sides.begin());
  add_sides(parked, std::move(sides));
  add_to_totals(parked);
  rows.emplace_back(ConflictRow{swarm_, parked.id, parked});
  return parked;
}

const ParkedConflict* ConflictInbox::replace_side(const ParkedConflict& update,
                                                  const Author& author, std::vector<Row>& rows) {
  const ParkedConflict* const parked = of_key(update.key);
  const auto is_earlier = [&](const ConflictSide& side) {
    return builds_on(author, side, parked->sides.front().version);
  };
  return replace_side(update, is_earlier, rows);
}

const ParkedConflict* ConflictInbox::replace_side(const ParkedConflict& update,
                                                  const IsEarlier& is_earlier,
                                                  std::vector<Row>& rows) {
  const auto waits = by_key_.find(update.key);
  if (waits == by_key_.end()) return nullptr;
  ParkedConflict& parked = by_id_.at(waits->second);
  const auto others = parked.sides | std::views::drop(1) | std::views::reverse;
  const auto earlier = std::ranges::find_if(others, is_earlier);
  if (earlier == others.end()) return nullptr;

  const std::size_t freed = value_bytes(*earlier);
  const std::size_t needed = value_bytes(update.sides.back());
  if (needed > freed && (side_bytes(parked) + needed - freed > limits::kConflictBytes ||
                         bytes_ + needed - freed > limits::kConflictsBytes))
    return nullptr;
  subtract_from_totals(parked);
  *earlier = update.sides.back();
  if (parked.ancestor != update.ancestor || value_bytes(parked) > limits::kConflictBytes)
    parked.ancestor.reset();
  add_to_totals(parked);
  rows.emplace_back(ConflictRow{swarm_, parked.id, parked});
  return &parked;
}

void ConflictInbox::close(ConflictId id, std::vector<Row>& rows) {
  const auto found = by_id_.find(id);
  WAGGLE_CHECK(found != by_id_.end());
  subtract_from_totals(found->second);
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
