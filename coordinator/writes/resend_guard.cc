#include "coordinator/writes/resend_guard.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <vector>

#include <fmt/format.h>

#include "base/hash.h"
#include "base/parse_number.h"

namespace waggle::coord {
namespace {

std::string purge_hash(const Key& key) {
  return to_hex(hash128("purge " + key.value()));
}

// A duplicate knows only an upper bound of its revision, so the revision alone is not unique.
std::string write_hash(const AgentId& agent, const Mutation& lost) {
  return to_hex(hash128(fmt::format("{} {} {} {}", lost.hlc.bits, lost.resends->revision.value(),
                                    agent.value(), lost.entries.front().key.value())));
}

}  // namespace

void ResendGuard::restore() {
  ledger_.tables().restore_bytes(AuxTable::kResendGuard,
                                 [this](const std::string& hash, const std::string& row) {
                                   const auto revision = parse_number<std::uint64_t>(row);
                                   return revision && revisions_.emplace(hash, *revision).second;
                                 });
}

std::optional<Outcome> ResendGuard::check(const AgentId& agent, const Mutation& mutation) const {
  if (!mutation.was_lost()) return std::nullopt;
  // A second restore may have brought back the history that the first had lost.
  if ((mutation.resends->epoch && !ledger_.was_undone(*mutation.resends)) ||
      revisions_.contains(write_hash(agent, mutation)))
    return ledger_.unchanged();
  for (const Entry& entry : mutation.entries) {
    const auto purge = revisions_.find(purge_hash(entry.key));
    if (purge == revisions_.end() || purge->second <= mutation.resends->revision) continue;
    Outcome outcome = ledger_.refusal(
        entry.key, Code::kRejected, Reason::kBaseLost,
        fmt::format("'{}' was purged, so this lost write is not applied again", entry.key.value()));
    outcome.returned.emplace();
    return outcome;
  }
  return std::nullopt;
}

void ResendGuard::note_outcome(const AgentId& agent, const Mutation& mutation,
                               const Outcome& outcome) {
  if (mutation.was_lost() && (outcome.changed || outcome.code == Code::kParked))
    add(write_hash(agent, mutation));
}

void ResendGuard::note_purge(const Key& key) {
  add(purge_hash(key));
}

void ResendGuard::add(const std::string& hash) {
  revisions_[hash] = ledger_.head();
  ledger_.tables().put(AuxTable::kResendGuard, hash, std::to_string(ledger_.head().value()));
  if (revisions_.size() <= side_table(AuxTable::kResendGuard).entries) return;
  auto ages = revisions_ | std::views::values | std::ranges::to<std::vector>();
  const auto oldest_kept = ages.begin() + std::ssize(ages) / 4;
  std::ranges::nth_element(ages, oldest_kept);
  std::erase_if(revisions_, [&](const auto& row) {
    if (row.second >= *oldest_kept) return false;
    ledger_.tables().erase(AuxTable::kResendGuard, row.first);
    return true;
  });
}

}  // namespace waggle::coord
