#include "agent/writing/position_doubts.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle::agent_core {
namespace {

constexpr std::size_t kDoubtBytesMax = std::size_t{16} << 20;
constexpr Millis kDoubtKeptFor{86'400'000};

}  // namespace

void exclude_own_writes(const OwnThrough& from, std::vector<OwnThrough>& own_through) {
  for (OwnThrough& own : own_through)
    if (own.incarnation == from.incarnation) own.seq = std::min(own.seq, Seq(from.seq.value() - 1));
}

void PositionDoubts::start() {
  for (const Key& key : outbox_.overlaid_keys()) add_hidden(key, false);
}

void PositionDoubts::add(const Key& key, Revision since, const CommonPrefix& prefix) {
  const auto slot = doubts_.try_emplace(key).first;
  Doubt& doubt = slot->second;
  doubt.since = since;
  doubt.prefix.exclude(prefix);
  doubt.receptions = 0;
  doubt.withheld.reset();
  doubt.omitted.reset();
  doubt.made = step_.now();
  by_age_.erase(std::exchange(doubt.order, ++last_order_));
  by_age_.emplace(doubt.order, slot);
  count_bytes(*slot);
  enforce_limits();
}

void PositionDoubts::Hidden::add(const Pending& write, const Entry& entry) {
  if (!write.hoped_for() || (writes.empty() && write.in_view()) || !moves_positions(entry.op))
    return;
  if (write.in_view()) {
    any_shown = true;
    return prefix.include(entry.op);
  }
  if (writes.empty() || writes.back().incarnation != write.mutation.incarnation)
    writes.push_back({write.mutation.incarnation, write.mutation.seq});
  prefix.exclude(entry.op);
}

const PositionDoubts::Hidden& PositionDoubts::hidden_writes(const Key& key) const {
  return outbox_.summarize<Hidden>(key, follower_.cursor_of(key));
}

void PositionDoubts::add_hidden(const Key& key, bool was_read) {
  const Hidden& hidden = hidden_writes(key);
  if (hidden.writes.empty()) return;
  add(key, follower_.cursor_of(key).value_or(Revision()), hidden.prefix);
  if (const auto doubt = doubts_.find(key); was_read && doubt != doubts_.end())
    doubt->second.omitted = hidden.writes.front();
}

void PositionDoubts::on_reception(const Key& key, Reception reception, Revision at,
                                  const std::vector<std::string>& field) {
  if (const auto slot = doubts_.find(key); slot != doubts_.end()) {
    Doubt& doubt = slot->second;
    doubt.omitted.reset();
    if (reception == Reception::kTakenBack) {
      if (doubt.receptions > 0) {
        --doubt.receptions;
        doubt.withheld = at;
      }
      if (doubt.receptions == 0) doubt.prefix.exclude(std::exchange(doubt.lifted, {}));
    } else if (reception != Reception::kVersion ||
               ((at > doubt.since || at == doubt.withheld) && hidden_writes(key).writes.empty())) {
      doubt.lifted.exclude(doubt.prefix.take(field));
      ++doubt.receptions;
    }
    count_bytes(*slot);
  }
  if (reception == Reception::kView) add_hidden(key, true);
}

// A context names a prefix of the own writes, so it cannot leave one out and include a later one.
bool PositionDoubts::exclude_omitted(const Doubt& doubt, Mutation& mutation) const {
  if (!doubt.omitted || mutation.entries.size() != 1 || !mutation.context.epoch) return false;
  const Hidden& hidden = hidden_writes(mutation.entries.front().key);
  if (hidden.any_shown || hidden.writes.empty() || hidden.writes.front() != *doubt.omitted)
    return false;
  for (const OwnThrough& write : hidden.writes)
    exclude_own_writes(write, mutation.context.own_through);
  return true;
}

Status PositionDoubts::check(Mutation& mutation) {
  if (doubts_.empty()) return {};
  const std::vector<Entry>& entries = mutation.entries;
  const auto doubtful = std::ranges::find_if(entries, [&](const Entry& entry) {
    const auto doubt = doubts_.find(entry.key);
    return doubt != doubts_.end() && !doubt->second.prefix.contains(entry.op) &&
           !exclude_omitted(doubt->second, mutation);
  });
  for (const Entry& entry : entries) {
    const auto slot = doubts_.find(entry.key);
    if (slot == doubts_.end()) continue;
    Doubt& doubt = slot->second;
    doubt.omitted.reset();
    doubt.withheld.reset();
    if (doubtful == entries.end()) {
      doubt.prefix.include(entry.op);
      doubt.lifted.include(entry.op);
    } else {
      doubt.prefix.exclude(entry.op);
      doubt.receptions = 0;
    }
    count_bytes(*slot);
  }
  if (doubtful == entries.end()) return {};
  const bool waits = !hidden_writes(doubtful->key).writes.empty();
  return failed(
      Code::kConflict,
      fmt::format("an earlier write to '{}' {}, and the positions of this edit may count "
                  "on it; {}read the key and edit it again",
                  doubtful->key.value(),
                  waits ? "has no outcome yet" : "was refused or left out of the last read",
                  waits ? "wait for it, then " : ""));
}

void PositionDoubts::count_bytes(Doubts::value_type& doubt) {
  auto& [key, state] = doubt;
  bytes_ -= state.bytes;
  state.bytes = sizeof doubt + key.value().size() + state.prefix.bytes() + state.lifted.bytes();
  bytes_ += state.bytes;
}

void PositionDoubts::enforce_limits() {
  while (!by_age_.empty()) {
    const Doubts::iterator oldest = by_age_.begin()->second;
    if (bytes_ <= kDoubtBytesMax && step_.now() - oldest->second.made <= kDoubtKeptFor) return;
    bytes_ -= oldest->second.bytes;
    doubts_.erase(oldest);
    by_age_.erase(by_age_.begin());
  }
}

}  // namespace waggle::agent_core
