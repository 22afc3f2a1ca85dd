#include "agent/reading/caller_reads.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::agent_core {
namespace {

// Besides two for each key of the replica.
constexpr std::size_t kCallerReadsKept = 262'144;
// A caller may have another one repeat its read. Until then, the writes that it has queued behind a
// refused one fail too.
constexpr Millis kRefusedReadCounts{1'000};

}  // namespace

CallerReads::KeyState* CallerReads::state_of(CallerId caller, const Key& key) {
  if (size_ > kCallerReadsKept + 2 * view_.replica().records().size()) {
    keys_.clear();
    listings_.clear();
    size_ = 0;
    forgotten_through_ = newest_;
  }
  newest_ = std::max(newest_, caller);
  if (!first_) first_ = caller;
  const bool is_alone = caller == *first_ && !forgotten_through_;
  if (is_alone && keys_.empty() && listings_.empty()) return nullptr;
  const auto [slot, is_new] = keys_.try_emplace(key.value());
  KeyState& state = slot->second;
  if (!is_new) return &state;
  ++size_;
  if (const std::optional<Revision> version = received_version(key);
      version && !forgotten_through_) {
    state.version = *version;
    read_of(state, *first_).turn = turn_;
  }
  return &state;
}

CallerReads::Read& CallerReads::read_of(KeyState& state, CallerId caller) {
  const auto [slot, is_new] = state.reads.try_emplace(caller.value());
  if (is_new) ++size_;
  return slot->second;
}

void CallerReads::note_read(CallerId caller, const Key& key, std::optional<Revision> version) {
  KeyState* const state = state_of(caller, key);
  if (state == nullptr) return;
  const RecordPtr held = view_.replica().find(key);
  const Revision latest = held ? held->version : Revision();
  // An own write was counted when it was made. One of a CRDT may hide another agent's.
  const bool is_own =
      held ? register_in(held.get()) != nullptr && held->writer.agent == step_.options().agent
           : state->deleted_here;
  if (std::exchange(state->version, version.value_or(latest)) != state->version && !is_own)
    state->changed = ++turn_;
  const bool lags = version && (view_.has_pending_write(key) || (is_own && *version < latest));
  read_of(*state, caller) = {lags && state->last_writer.value_or(caller) != caller ? 0 : turn_};
}

void CallerReads::note_listing(CallerId caller, const Listed& range) {
  if (!first_) first_ = caller;
  newest_ = std::max(newest_, caller);
  if (caller == *first_ && keys_.empty()) return;
  if (listings_.insert_or_assign(caller.value(), std::pair(range, turn_)).second) ++size_;
}

void CallerReads::note_write(CallerId caller, const Entry& entry) {
  KeyState* const state = state_of(caller, entry.key);
  if (state == nullptr) return;
  const Turn before = std::exchange(state->changed, ++turn_);
  state->last_writer = caller;
  state->deleted_here = std::holds_alternative<DeleteOp>(entry.op);
  const auto read = state->reads.find(caller.value());
  if (overwrites(entry.op) || (read != state->reads.end() && read->second.turn >= before))
    read_of(*state, caller) = {turn_};
}

bool CallerReads::is_outdated(CallerId caller, const Key& key) {
  KeyState* const state = state_of(caller, key);
  if (state == nullptr) return false;
  if (!state->reads.contains(caller.value())) {
    const auto listing = listings_.find(caller.value());
    if (listing != listings_.end() && listing->second.first.covers(key))
      read_of(*state, caller).turn = listing->second.second;
    else if (caller > forgotten_through_)
      return false;
  }
  Read& read = read_of(*state, caller);
  if ((read.turn > 0 && read.turn >= state->changed) || step_.now() >= read.counts_until)
    return false;
  read.counts_until = std::min(read.counts_until, step_.now() + kRefusedReadCounts);
  return true;
}

Status CallerReads::check(CallerId caller, const std::vector<Entry>& entries) {
  for (const Entry& entry : entries)
    if (std::holds_alternative<ExpectUnchanged>(entry.expect) && !entry.base.given &&
        is_outdated(caller, entry.key))
      return failed(Code::kConflict,
                    fmt::format("another thread or task of this agent has written '{}', or read a "
                                "newer version, since this one read it; read it and write again",
                                entry.key.value()));
  return {};
}

}  // namespace waggle::agent_core
