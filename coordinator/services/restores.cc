#include "coordinator/services/restores.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "protocol/storage/epoch_family.h"
#include "protocol/storage/revision_bump.h"

namespace waggle::coord {
namespace {

constexpr const char* kLatestRestoreRow = "latest";
// Running agents reconnect within about a second. Each one that returns extends the wait.
constexpr Millis kWorkersReturn{3'000};
constexpr Millis kWorkersReturnMax{60'000};
// Each start waits for this long after a restore, because the first may be only for inspection.
constexpr std::int64_t kRecentRestoreMillis = std::int64_t{24} * 3600 * 1000;

}  // namespace

void Restores::restore() {
  ledger_.tables().restore<State>(AuxTable::kRestores, [this](const std::string&, State row) {
    state_ = std::move(row);
    return true;
  });
  if (state_.noticed_in &&
      step_.wall_millis() < state_.noticed_wall_millis + kRecentRestoreMillis) {
    awaited_until_ = step_.now() + kWorkersReturn;
    awaited_at_most_until_ = step_.now() + kWorkersReturnMax;
  }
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
  if (!state_.noticed_in || kept_through > state_.kept_through) {
    state_.noticed_in = step_.epoch(ledger_.id());
    state_.noticed_wall_millis = std::max<std::int64_t>(step_.wall_millis(), 0);
    state_.kept_through = kept_through;
    awaited_at_most_until_ = step_.now() + kWorkersReturnMax;
    if (step_.writable()) store();
  }
  awaited_until_ = std::min(step_.now() + kWorkersReturn, awaited_at_most_until_);
}

// An epoch that began after the known restore may be a reboot, or a file copy that was put back.
Result<Revision> Restores::chosen_restore(const Entry& request) const {
  const Lineage& lineage = ledger_.state().row().lineage;
  if (const auto* named = std::get_if<ExpectVersion>(&request.expect)) {
    if (std::ranges::contains(lineage, named->version, &EpochEnd::last)) return named->version;
    return failed(Code::kRejected,
                  fmt::format("no restore has gone back to revision {}", named->version.value()));
  }
  if (state_.noticed_in == step_.epoch(ledger_.id())) return state_.kept_through;
  std::string text = state_.noticed_in
                         ? fmt::format(
                               "the coordinator has begun a new epoch since its last recorded "
                               "restore; for that restore, pass --after {}",
                               state_.kept_through.value())
                         : fmt::format("swarm '{}' has no recorded restore", ledger_.id().value());
  if (!lineage.empty())
    text += fmt::format("; if a file copy or a cluster was just restored, pass --after {}",
                        lineage.back().last.value());
  return failed(Code::kRejected, std::move(text));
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
  const Result<Revision> after = chosen_restore(entry);
  if (!after)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid, after.error().text);
  std::vector<ResendRange>& decisions = state_.decisions;
  if (!std::ranges::contains(decisions, *after, &ResendRange::after)) {
    if (decisions.size() == kResendRangesMax) decisions.erase(decisions.begin());
    decisions.push_back({*after, ledger_.head()});
    store();
  }
  Outcome outcome = ledger_.unchanged();
  outcome.text = fmt::format(
      "agents with a data directory will resend the writes that were lost after revision {}",
      after->value());
  access_.audit_admin(session, "resend", outcome.text);
  return outcome;
}

void Restores::store() {
  ledger_.tables().put(AuxTable::kRestores, kLatestRestoreRow, encode_fields(state_));
}

}  // namespace waggle::coord
