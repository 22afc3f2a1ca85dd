#include "coordinator/rounds/round_service.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "coordinator/rounds/round_report.h"
#include "coordinator/rounds/round_request.h"
#include "features/tasks/task.h"
#include "protocol/rounds/round_time.h"

namespace waggle::coord {
namespace {

// A caller repeats its request at least every 2 s. One that has not may have lost its connection.
constexpr Millis kCallerProbedAfter{2'500};

RoundCall call_of(const Session& session, RequestId request) {
  return {session.swarm, session.agent, session.process_id(), request};
}

// The number of members that offered a value for one of the keys, which are sorted.
std::uint32_t members_offering(const Round& round, const std::vector<Key>& keys) {
  std::set<AgentId> members;
  AnswerMerge merge = round.merge_answers();
  for (const Key& key : keys)
    for (const Word& word : merge.take(key))
      if (word.entry->is_offer()) members.insert(round.voter(round.asking.roster[word.member]));
  return static_cast<std::uint32_t>(members.size());
}

}  // namespace

void RoundService::on_sync_request(const Session& session, const SyncRequest& request) {
  const RoundCall call = call_of(session, request.request);
  for (Round* round : rounds_.unfinished()) {
    if (round->request.call != call) continue;
    round->request.caller = session.peer;
    round->request.caller_session = session.id;
    round->request.caller_heard = step_.now();
    return;
  }
  Round round = plan_round(step_, session.swarm, request);
  if (reporter_.recent().answer(session, call, round.request.named)) return;
  round.request.caller = session.peer;
  round.request.caller_session = session.id;
  round.request.call = call;
  round.result.interrupted = reporter_.recent().interrupted(call);
  round.result.committed = static_cast<bool>(round.result.interrupted);
  round.request.asker =
      session.sender.together.empty() ? session.sender.own : session.sender.together;
  Status valid = check_round_keys(step_, request);
  if (valid) valid = check_access(session, request);
  if (const Swarm* swarm = swarms_.find(session.swarm); valid && swarm && !request.area.empty()) {
    // The caller repeats a request that gets this reply.
    if (const Status known = swarm->members.check_positions_known(); !known)
      return step_.send(session.peer, make_message(ErrorReply{session.id, request.request,
                                                              Code::kOverloaded, known.error().text,
                                                              Members::kRepublishTime.count}));
    Result<std::set<AgentId>> agents = swarm->presence.agents_in(session, request.area);
    if (!agents) return enqueue(std::move(round), std::unexpected(agents.error()));
    round.request.in_area = *std::move(agents);
  }
  enqueue(std::move(round), valid);
}

void RoundService::withdraw(const Session& session, RequestId request) {
  const std::size_t ended = rounds_.abandon([&](const Round& round) {
    return round.request.call == call_of(session, request ? request : round.request.call.request);
  });
  if (ended > 0) step_.count("rounds_abandoned", ended);
}

void RoundService::on_bye(const Session& session) {
  reporter_.recent().forget(call_of(session, {}));
  withdraw(session, {});
  // The application of a resumable agent may restore the offers in another.
  if (session.role != Role::kMember || session.resumes.first) return;
  AgentHeartbeat last;
  last.oldest_offer = {UINT64_MAX};
  answers_.on_heartbeat(session, last);
}

void RoundService::check_callers() {
  const auto silent_for = [this](const Round& round, Millis time) {
    return !round.request.schedule && step_.now() - round.request.caller_heard >= time;
  };
  const std::size_t ended = rounds_.abandon([&](const Round& round) {
    return silent_for(round, kRoundCallerGoneAfter) &&
           step_.sessions().by_id(round.request.caller_session) == nullptr;
  });
  if (ended > 0) step_.count("rounds_abandoned", ended);
  // The transport notices a closed connection only when it sends. A peer ignores a
  // message that does not name its session.
  for (const Round* round : rounds_.unfinished())
    if (silent_for(*round, kCallerProbedAfter))
      step_.send(round->request.caller, make_message(HeartbeatAck{}));
}

Status RoundService::check_access(const Session& session, const SyncRequest& request) {
  for (const Key& key : request.all ? std::vector{Key("*")} : request.keys) {
    Violation denied = is_plain_key(key.value())
                           ? access_.check(session, Act::kSync, key.value())
                           : access_.check_pattern(session, Act::kSync, key.value());
    if (denied) return failed(Code::kDenied, *std::move(denied));
  }
  return {};
}

void RoundService::enqueue(Round&& round, const Status& admitted) {
  if (!admitted)
    return reporter_.report(round, RoundOutcome::kUnchanged, admitted.error().code,
                            admitted.error().text);
  if (swarms_.find(round.request.swarm) == nullptr && round.request.min_offers == 0)
    return reporter_.report(round, RoundOutcome::kNoAgents, Code::kCommitted,
                            fmt::format("swarm '{}' has no members", round.request.swarm.value()));
  if (const Status added = rounds_.add(round, step_.options().limits.rounds); !added) {
    step_.count("over_limit_rounds");
    reporter_.report(round, RoundOutcome::kUnchanged, added.error().code, added.error().text);
  }
}

void RoundService::sweep() {
  check_callers();
  on_ancestor_loaded();  // the loader may have had no room
  reporter_.recent().sweep();
  rounds_.forget_decided(step_.now());
  settler_.sweep();
  intake_.sweep(step_.sessions(),
                [this](RoundId id) { return rounds_.find_recent(id) != nullptr; });
}

void RoundService::on_job_done(const JobPtr& job) {
  for (Round* round : rounds_.unfinished())
    if (round->settling.jobs.wanted == job)
      round->settling.jobs.finished.push_back(std::exchange(round->settling.jobs.wanted, nullptr));
}

void RoundService::on_ancestor_loaded() {
  for (Round* round : rounds_.unfinished()) round->settling.pending_ancestors = 0;
}

bool RoundService::lost_offering_member(const Round& round) const {
  return std::ranges::any_of(round.asking.offering, [&](const AgentId& member) {
    return step_.sessions().holder(round.request.swarm, member) == nullptr;
  });
}

void RoundService::conclude_finished() {
  for (DecidedRound* decided : rounds_.due_amendments(step_.now())) settler_.amend_round(*decided);
  for (Round& round : rounds_.starved(step_.now())) {
    if (round.request.poll_at)
      reporter_.report_too_few_offers(round);
    else
      reporter_.report(round, RoundOutcome::kTimeout, Code::kCommitted,
                       "the round timed out waiting for other rounds on the same keys");
  }
  for (const RoundId id : rounds_.done_waiting()) asker_.ask_after_wait(id);
  for (const SwarmId& id : rounds_.swarms_with_rounds()) {
    const Swarm& swarm = *swarms_.find(id);
    for (const RoundId round : rounds_.over(step_.now(), swarm.ledger.state(), swarm.last_offers))
      conclude(round);
  }
  settler_.finish_group();
}

void RoundService::conclude(RoundId id) {
  if (rounds_.find(id)->lacks_offers()) {
    Round abandoned = rounds_.take(id);
    return reporter_.report_too_few_offers(abandoned);
  }
  if (const Round& round = *rounds_.find(id); round.settling.through.empty() &&
                                              round.settling.jobs.finished.empty() &&
                                              lost_offering_member(round))
    return asker_.ask_after_wait(id);
  if (settler_.gives_way(*rounds_.find(id)) || !settler_.settle_slice(*rounds_.find(id))) return;
  Round round = rounds_.take(id);
  settler_.keep_joined_offers(round);
  Swarm& swarm = *swarms_.find(round.request.swarm);
  std::map<AgentId, MemberAnswer> belated = std::exchange(round.settling.belated, {});
  settler_.keep_for_late_answers(round);
  report_or_ask_again(std::move(round));
  for (auto& [agent, answer] : belated)
    answers_.on_belated_answer(id, swarm, agent, std::move(answer));
}

void RoundService::report_or_ask_again(Round&& round) {
  const Swarm& swarm = *swarms_.find(round.request.swarm);
  // In a round over all keys, more may have changed than one request can name.
  const bool time_left = step_.now() < round.request.deadline && !round.settling.stopped;
  const std::size_t asked_again =
      time_left ? std::min(round.settling.moved.size(), limits::kRoundKeys) : 0;
  for (std::size_t i = asked_again; i < round.settling.moved.size(); ++i) {
    const Key& key = round.settling.moved[i];
    KeyReport moved;
    moved.key = key;
    moved.outcome = RoundOutcome::kMoved;
    moved.strategy = to_text(step_.policy(key.value()).strategy);
    if (const RecordPtr record = swarm.ledger.find(key); record && record->live())
      moved.version = record->version;
    round.result.reports.push_back(std::move(moved));
  }
  if (asked_again > 0) {
    round.settling.moved.resize(asked_again);
    // The offers for these keys counted towards the minimum, so they must still be there.
    if (round.request.min_offers > 0)
      round.request.min_offers =
          std::min(round.request.min_offers, members_offering(round, round.settling.moved));
    round.attempt = Round::Attempt::kMovedKeys;
    round.request.all = false;
    round.request.wanted = std::move(round.settling.moved);
    step_.count("rounds_asked_again");
    return asker_.ask_again(std::move(round));
  }
  reporter_.redact_reports(round);
  const Error stopped = round.settling.stopped.value_or(Error{Code::kCommitted, {}});
  reporter_.report(round, worst_outcome(round), stopped.code, stopped.text);
}

void RoundService::ask_pending() {
  for (auto& [round, valid] : schedules_.take_due_rounds()) enqueue(std::move(round), valid);
  asker_.ask_due();
  const bool purged = std::exchange(purges_seen_, step_.purges()) != step_.purges();
  if (purged) {
    intake_.forget_retained();
    settler_.forget_joined_offers();
    reporter_.recent().on_purge();
  }
  schedules_.store_configured_schedules(purged);
}

}  // namespace waggle::coord
