#include "coordinator/services/restores.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "protocol/epoch_family.h"
#include "protocol/revision_bump.h"

namespace waggle::coord {
namespace {

constexpr const char* kLatestRestoreRow = "latest";
// Running agents reconnect within about a second. Each one that returns extends the wait.
constexpr Millis kWorkersReturn{3'000};
constexpr Millis kWorkersReturnMax{60'000};

}  // namespace

void Restores::restore() {
  ledger_.tables().restore<State>(AuxTable::kRestores, [this](const std::string&, State row) {
    state_ = std::move(row);
    return true;
  });
  for (const EpochEnd& end : ledger_.state().row().lineage | std::views::reverse)
    if (!same_family(end.epoch, step_.epoch(ledger_.id()))) return note_restore(end.last);
}

void Restores::on_session_opened(const Session& session) {
  const Cursor& held = session.cursor;
  const SwarmRow& row = ledger_.state().row();
  if (!ledger_.was_undone(held) || !was_skipped(step_.store(), row, held.revision)) return;
  Revision kept_through;
  for (const EpochEnd& end : row.lineage)
    if (end.last < held.revision) kept_through = end.last;
  note_restore(kept_through);
}

void Restores::note_restore(Revision kept_through) {
  if (!state_.restored || kept_through > state_.kept_through) {
    state_.restored = true;
    state_.kept_through = kept_through;
    awaited_at_most_until_ = step_.now() + kWorkersReturnMax;
    if (step_.writable()) store();
  }
  awaited_until_ = std::min(step_.now() + kWorkersReturn, awaited_at_most_until_);
}

// Revisions rise across restores, so a range that ends at the head covers no later one.
Outcome Restores::apply(const Session& session, const Mutation& mutation,
                        const Author& /*author*/) {
  const Entry& entry = mutation.entries.front();
  if (Violation text = access_.check_pattern(session, Act::kAdminister, "*"))
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (entry.key.value() != kResendLostKey || entry.op != Op(FlagOp{}))
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kReserved,
                           "the key is reserved; use `waggle agent resend`");
  if (!state_.restored)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid,
                           fmt::format("swarm '{}' knows of no restore; if it was restored from a "
                                       "file copy, retry once an agent has returned",
                                       ledger_.id().value()));
  std::vector<ResendRange>& decisions = state_.decisions;
  if (decisions.empty() || decisions.back().after != state_.kept_through) {
    if (decisions.size() == kResendRangesMax) decisions.erase(decisions.begin());
    decisions.push_back({state_.kept_through, ledger_.head()});
    store();
  }
  Outcome outcome = ledger_.unchanged();
  outcome.text = fmt::format(
      "agents with a data directory will send again the writes that were lost after revision {}",
      state_.kept_through.value());
  access_.audit_admin(session, "resend", outcome.text);
  return outcome;
}

void Restores::store() {
  ledger_.tables().put(AuxTable::kRestores, kLatestRestoreRow, encode_fields(state_));
}

}  // namespace waggle::coord
