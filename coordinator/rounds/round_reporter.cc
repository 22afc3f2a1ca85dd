#include "coordinator/rounds/round_reporter.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/rounds/round_report.h"

namespace waggle::coord {

RightsPtr RoundReporter::caller_rights(const Swarm& swarm, const Round& round) const {
  if (round.request.schedule) return Rights::all();
  // Use the rights of the session that has the caller's connection now.
  const Session* const session = step_.sessions().by_peer(round.request.caller);
  return session != nullptr && session->swarm == round.request.swarm ? session->rights
                                                                     : swarm.filter.public_rights();
}

void RoundReporter::redact_reports(Round& round) {
  const Swarm* const swarm = swarms_.find(round.request.swarm);
  if (swarm == nullptr || round.request.schedule) return;
  const RightsPtr rights = caller_rights(*swarm, round);
  redact_key_reports(round.result.reports, swarm->filter.visible_to(*rights), round.request.named);
}

void RoundReporter::report(Round& round, RoundOutcome outcome, Code code, std::string text) {
  SyncReport report;
  report.session = round.request.caller_session;
  report.request = round.request.call.request;
  report.round = round.id;
  report.outcome = outcome;
  report.code = code;
  report.text = std::move(text);
  Swarm* const swarm = swarms_.find(round.request.swarm);
  // A caller does not learn of a commit that may be in keys which it cannot read.
  if (round.result.committed && outcome == RoundOutcome::kUnchanged && swarm != nullptr &&
      !swarm->filter.visible_to(*caller_rights(*swarm, round)))
    report.outcome = RoundOutcome::kResolved;
  if (round.result.interrupted)
    add_text(report, "some keys were already settled before the coordinator restarted");
  else if (!report.text.empty() && (round.result.committed || !round.settling.through.empty()))
    add_text(report, "some keys were already settled");
  if (swarm != nullptr) report.head = swarm->ledger.head();
  report.elapsed_millis = (step_.now() - round.request.started).count;
  if (round.id) step_.round_durations().observe(report.elapsed_millis * 1000);
  redact_reports(round);
  describe_round(round, report);
  if (!report.missing.empty()) step_.count("rounds_incomplete");
  // A round that is decided early, for example by a quorum, does not need the missing answers.
  if (!report.missing.empty() && step_.now() >= round.request.deadline)
    step_.count("rounds_timed_out");
  step_.count("rounds_reported");
  if (swarm != nullptr) swarm->journal.record(round, report, step_.wall_millis());
  if (round.request.schedule) return schedules_.finish_round(*round.request.schedule, report);
  abridge_members(report);
  const MessagePtr message = make_message(std::move(report));
  if (round.id || round.request.poll_at) reports_.add(round, message);
  step_.send(round.request.caller, message);
}

void RoundReporter::report_too_few_offers(Round& round) {
  step_.count("rounds_short_of_offers");
  std::string text =
      fmt::format("too few offers: {} of the required {} members offered within {} ms; {}",
                  round.voters_offering(), round.request.min_offers,
                  (round.request.deadline - round.request.started).count,
                  round.result.reports.empty() && !round.result.committed
                      ? "nothing was committed, and the offers remain"
                      : "the keys that were still open were not settled");
  if (!round.result.refused.empty())
    text += fmt::format("{}was refused: {}", kOfferProblemText,
                        round.result.refused.begin()->second.offers.begin()->second.text);
  else if (!round.result.unusable.empty())
    text += fmt::format("{}could not be used: {}", kOfferProblemText, round.result.unusable);
  report(round, RoundOutcome::kNoQuorum, Code::kCommitted, std::move(text));
}

}  // namespace waggle::coord
