#include "agent/reading/caller_reads.h"

#include <algorithm>

#include <fmt/format.h>

#include "agent/reading/received_versions.h"

namespace waggle::agent_core {
namespace {

// Besides two for each key of the replica.
constexpr std::size_t kCallerReadsKept = 262'144;
constexpr std::size_t kListingsOfCaller = 64;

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
    state.read_count = 1;
    state.was_conditional = key == first_condition_;
    read_of(state, *first_).turn = turn_;
  }
  return &state;
}

CallerReads::Read& CallerReads::read_of(KeyState& state, CallerId caller) {
  const auto [slot, is_new] = state.reads.try_emplace(caller.value());
  if (is_new) ++size_;
  return slot->second;
}

// Unless it had a condition, this agent's write of a CRDT may hide another agent's change.
bool CallerReads::is_own(const KeyState& state, const Record* held) const {
  if (held == nullptr) return state.deleted_here;
  return held->writer.agent == step_.options().agent &&
         (register_in(held) != nullptr || state.was_conditional);
}

void CallerReads::note_read(CallerId caller, const Key& key, const Path& field,
                            std::optional<Revision> version) {
  KeyState* const state = state_of(caller, key);
  if (state == nullptr) return;
  const RecordPtr held = view_.replica().find(key);
  const Revision latest = held ? held->version : Revision();
  // An own write was counted when it was made.
  const bool own = is_own(*state, held.get());
  const bool is_hidden = !version && view_.hiding_write(key) != nullptr;
  if (!is_hidden && std::exchange(state->version, version.value_or(latest)) != state->version &&
      !own)
    state->changed = ++turn_;
  ++state->read_count;
  const bool lags = version && (view_.has_pending_write(key) || (own && *version < latest));
  const Turn turn = lags && state->last_writer.value_or(caller) != caller ? 0 : turn_;
  if (field.empty() || !state->reads.contains(caller.value()))
    read_of(*state, caller) = {turn};
  else if (read_of(*state, caller).fields.insert_or_assign(field, turn).second)
    ++size_;
}

void CallerReads::note_listing(CallerId caller, const Listed& range) {
  if (!first_) first_ = caller;
  newest_ = std::max(newest_, caller);
  listed_ = turn_;
  if (caller == *first_ && keys_.empty()) return;
  std::vector<Listing>& listings = listings_[caller.value()];
  size_ -= std::erase_if(listings, [&](const Listing& one) {
    return one.range.scan == range.scan && one.range.last == range.last;
  });
  listings.push_back({range, turn_});
  if (listings.size() > kListingsOfCaller)
    listings.erase(listings.begin());
  else
    ++size_;
}

const CallerReads::Listing* CallerReads::listing_of(CallerId caller, const Key& key) const {
  const auto own = listings_.find(caller.value());
  if (own == listings_.end()) return nullptr;
  const auto found = std::ranges::find_last_if(
      own->second, [&](const Listing& one) { return one.range.covers(key); });
  return found.empty() ? nullptr : &found.front();
}

void CallerReads::note_write(CallerId caller, const Entry& entry) {
  KeyState* const state = state_of(caller, entry.key);
  if (state == nullptr) {
    first_condition_ = is_condition(entry) ? std::optional(entry.key) : std::nullopt;
    return;
  }
  const auto read = state->reads.find(caller.value());
  const Listing* const listing = listing_of(caller, entry.key);
  const bool borrows = is_condition(entry) && read == state->reads.end() && listing == nullptr;
  const bool was_current = (read != state->reads.end() && read->second.turn >= state->changed) ||
                           (listing != nullptr && listing->turn >= state->changed);
  state->changed = ++turn_;
  state->last_writer = caller;
  state->deleted_here = std::holds_alternative<DeleteOp>(entry.op);
  state->was_conditional = is_condition(entry);
  state->is_ambiguous = borrows && state->read_count > state->reads_before_write + 1;
  state->reads_before_write = state->read_count;
  if (!borrows && (was_current || overwrites(entry.op))) read_of(*state, caller) = {turn_};
}

std::optional<bool> CallerReads::is_outdated(KeyState& state, CallerId caller, const Entry& entry) {
  const Listing* const listing = listing_of(caller, entry.key);
  if (listing == nullptr && !state.reads.contains(caller.value()) && caller > forgotten_through_)
    return std::nullopt;
  Read& read = read_of(state, caller);
  Turn turn = std::max(read.turn, listing != nullptr ? listing->turn : 0);
  if (const auto field = read.fields.find(field_path(entry.op)); field != read.fields.end())
    turn = std::max(turn, field->second);
  if (turn > 0 && turn >= state.changed) return false;
  if (!read.refused_after) read.refused_after = state.read_count;
  if (state.read_count == *read.refused_after) return true;
  // It writes again after a refusal, so another thread may have repeated the read for it.
  state.reads.erase(caller.value());
  return std::nullopt;
}

Status CallerReads::check(CallerId caller, const Entry& entry) {
  KeyState* const state = state_of(caller, entry.key);
  if (state == nullptr) return {};
  const std::optional<bool> outdated = is_outdated(*state, caller, entry);
  const bool lacks_read =
      !outdated && state->read_count == state->reads_before_write && listed_ < state->changed;
  if (lacks_read && state->is_ambiguous)
    return failed(
        Code::kRejected,
        fmt::format(R"(several threads or tasks have read '{}', and others write it, so )"
                    R"("if_unchanged" cannot tell which read is meant; read and write in )"
                    R"(the same one, or use "if_version")",
                    entry.key.value()));
  if (outdated.value_or(lacks_read && state->last_writer.value_or(caller) != caller))
    return failed(Code::kConflict,
                  fmt::format("another thread or task of this agent has written '{}', or read a "
                              "newer version, since this one read it; read it and write again",
                              entry.key.value()));
  return {};
}

Status CallerReads::check(CallerId caller, const std::vector<Entry>& entries) {
  for (const Entry& entry : entries)
    if (is_condition(entry) && !entry.base.given)
      if (Status own = check(caller, entry); !own) return own;
  return {};
}

}  // namespace waggle::agent_core
