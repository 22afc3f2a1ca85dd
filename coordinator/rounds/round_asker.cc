#include "coordinator/rounds/round_asker.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include <fmt/format.h>

#include "base/glob.h"

namespace waggle::coord {
namespace {

// Polls become rarer as the wait or the roster grows, and more frequent again near the deadline.
Instant next_poll(const Round& round, Instant now) {
  constexpr std::int64_t kShortestMillis = 25;
  constexpr std::int64_t kLongestMillis = 1'000;
  const std::int64_t relaxed = std::min({(now - round.request.started).count / 8,
                                         (round.request.deadline - now).count / 2, kLongestMillis});
  const std::int64_t shortest =
      std::min<std::int64_t>(kShortestMillis + std::ssize(round.asking.roster), kLongestMillis);
  return now + Millis{std::max(relaxed, shortest)};
}

// A large round takes longer anyway, and probing it costs more.
Instant next_probe(const Round& round, Instant now) {
  return now + Millis{250 + std::ssize(round.asking.roster) / 4};
}

}  // namespace

AskedKey RoundAsker::asked_key(const Swarm& swarm, const Key& key) {
  const RecordPtr record = swarm.ledger.find(key);
  const bool live = record && record->live();
  return {key, live ? record->version : Revision{}, live ? record->content : Hash128{}};
}

StateRequest RoundAsker::state_request(const Round& round, const AgentId& member) {
  StateRequest request;
  request.swarm = round.request.swarm;
  request.start = step_.start_id();
  request.round = round.id;
  request.epoch = step_.epoch(round.request.swarm);
  // A reminder repeats the original head, to which the key versions refer.
  request.head = round.asking.head;
  request.hlc = round.asking.hlc;
  request.digest = round.asking.digest;
  request.all = round.request.all;
  request.full = round.asking.asked_full.contains(member);
  request.waits = round.request.min_offers > 0;
  request.dry_run = round.request.dry_run;
  // A pattern can reveal the name of a private key. Without patterns, agents send all offers.
  if (round.request.all &&
      swarms_.find(round.request.swarm)->filter.public_rights()->everything(Act::kRead))
    request.patterns = round.request.patterns;
  for (const AskedKey& asked : round.asking.keys)
    if (round.asks(member, asked.key)) request.keys.push_back(asked);
  request.remaining_millis =
      std::max<std::int64_t>((round.request.deadline - step_.now()).count, 0);
  return request;
}

bool RoundAsker::has_private_keys(const Swarm& swarm, const Round& round) {
  return std::ranges::any_of(round.request.wanted,
                             [&](const Key& key) { return !swarm.filter.is_public(key); });
}

void RoundAsker::extend_roster(const Swarm& swarm, Round& round) {
  // Agents may enter the area while the round waits.
  if (round.request.min_offers > 0 && !round.request.area.empty()) {
    if (!round.request.in_area) round.request.in_area.emplace();
    if (const Session* caller = step_.sessions().by_peer(round.request.caller))
      if (auto agents = swarm.presence.agents_in(*caller, round.request.area))
        round.request.in_area = *std::move(agents);
  }
  const bool hidden = has_private_keys(swarm, round);
  round.asking.outside.clear();
  const std::vector<AgentId> members = swarm.members.roster();
  round.asking.reserve(members.size());
  for (const AgentId& member : members) {
    if (round.asking.places.contains(member)) continue;
    const Session* const session = step_.sessions().holder(round.request.swarm, member);
    const RightsPtr rights = session != nullptr
                                 ? session->rights
                                 : access_.rights_of(nullptr, member, round.request.swarm);
    if (hidden && std::ranges::none_of(round.request.wanted, [&](const Key& key) {
          return rights->allows(Act::kRead, key.value());
        }))
      continue;
    const AgentId voter = swarm.members.voter_of(member);
    if (voter != member) round.asking.instances.emplace(member, voter);
    if (round.request.in_area && !round.request.in_area->contains(voter)) {
      round.asking.outside.emplace(member, rights);
      continue;
    }
    round.enroll(member);
    if ((round.request.all || hidden) && !rights->everything(Act::kRead))
      round.asking.restricted.emplace(member, rights);
  }
  round.asking.absent.clear();
  add_absent_voters(swarm, round);
}

void RoundAsker::add_absent_voters(const Swarm& swarm, Round& round) {
  if (!step_.options().policies.count_votes()) return;
  std::vector<AgentId> counted;
  for (const auto& [member, rights] : round.asking.outside) counted.push_back(member);
  if (!counted.empty())
    counted.insert(counted.end(), round.asking.roster.begin(), round.asking.roster.end());
  for (const AgentId& voter :
       swarm.members.absent_voters(counted.empty() ? round.asking.roster : counted))
    round.asking.absent.emplace(voter, access_.rights_of(nullptr, voter, round.request.swarm));
}

void RoundAsker::ask_member(const Round& round, const AgentId& member) {
  if (const Session* session = step_.sessions().holder(round.request.swarm, member))
    step_.send(session->peer, make_message(state_request(round, member)));
}

void RoundAsker::ask_returned(const Session& member) {
  for (Round* round : rounds_.unfinished()) {
    if (round->request.swarm != member.swarm || round->is_settling() ||
        !round->misses(member.agent))
      continue;
    // Its rights may have changed while it was away.
    if (!member.rights->everything(Act::kRead))
      round->asking.restricted[member.agent] = member.rights;
    ask_member(*round, member.agent);
  }
}

void RoundAsker::poll_for_offers(Round& round) {
  const std::size_t members = round.asking.roster.size();
  extend_roster(*swarms_.find(round.request.swarm), round);
  if (round.asking.roster.size() > members) round.phase = Round::Phase::kOffersChanged;
  for (const AgentId& member : round.asking.roster)
    if (!round.asking.offering.contains(member)) ask_member(round, member);
  round.request.poll_at = next_poll(round, step_.now());
  round.asking.remind_at = step_.now() + Millis{(round.request.deadline - step_.now()).count / 4};
}

// The transport, also that of a relay, notices a closed connection only when it sends.
void RoundAsker::probe_missing(Round& round) {
  const Swarm& swarm = *swarms_.find(round.request.swarm);
  const MessagePtr probe = make_message(HeartbeatAck{});
  const std::size_t dropped = round.drop_missing([&](const AgentId& member) {
    if (const Session* session = swarm.members.session_of(member)) step_.send(session->peer, probe);
    return !swarm.members.is_connected(member) && !swarm.lost_agents.may_reconnect(member);
  });
  round.asking.probe_at = next_probe(round, step_.now());
  if (dropped == 0) return;
  add_absent_voters(swarm, round);
  step_.count("round_members_dropped", dropped);
  wakes_at_once_ = true;
}

void RoundAsker::ask_after_wait(RoundId id) {
  // An offer that arrives just in time must leave the members time to answer. A silent one would
  // use all of it.
  Round round = rounds_.take(id);
  const Millis last_asking{round.asking.answered == round.asking.roster.size() ? 10'000 : 2'000};
  const Instant needed =
      step_.now() + std::min(last_asking, round.request.deadline - round.request.started);
  if (needed > round.request.deadline && !std::exchange(round.request.extended, true))
    round.request.deadline = needed;
  step_.count("rounds_asked_after_wait");
  to_ask_again_.push_back(std::move(round));
}

void RoundAsker::ask(Round&& round) {
  Swarm* const found = swarms_.find(round.request.swarm);
  round.phase = Round::Phase::kAsked;
  round.asking = {};
  round.settling = {};
  if (found != nullptr) extend_roster(*found, round);
  if (round.request.min_offers > 0) round.request.poll_at = next_poll(round, step_.now());
  // Not even the swarm need exist before its first member joins.
  if (round.request.min_offers > 0 && round.asking.roster.empty() &&
      round.attempt == Round::Attempt::kFirst)
    return rounds_.defer(std::move(round));
  if (found == nullptr)
    return reporter_.report(round, RoundOutcome::kNoAgents, Code::kCommitted,
                            "the swarm was deleted");
  Swarm& swarm = *found;
  round.id = step_.random().id<RoundId>();
  round.asking.scope = scope_of(round.request.all,
                                round.request.all ? round.request.patterns : round.request.wanted);
  round.asking.purges = step_.purges();
  round.asking.head = swarm.ledger.head();
  // Leaves a tick for the report of each member; see offer_bases.h.
  step_.advance_clock({step_.clock().last().bits + round.asking.roster.size()});
  round.asking.hlc = step_.clock().tick(step_.wall_millis());
  round.asking.digest = swarm.filter.public_digest();
  // A key that is named beside a glob is reported even if nobody offers it.
  if (round.request.all)
    for (const Key& pattern : round.request.patterns)
      if (is_plain_key(pattern.value())) round.asking.mentioned.insert(pattern);
  for (const auto& [key, offers] : round.result.refused) round.asking.mentioned.insert(key);
  // Private keys cannot be broadcast: each member that may read them is asked directly.
  const bool hidden = has_private_keys(swarm, round);
  if (round.asking.roster.empty()) {
    reporter_.report(
        round, RoundOutcome::kNoAgents, Code::kCommitted,
        fmt::format("swarm '{}' has no live member to ask{}{}", round.request.swarm.value(),
                    round.request.in_area ? " in this area" : "",
                    hidden ? " that may read these keys" : ""));
    return;
  }
  for (const Key& key : round.request.wanted) round.asking.keys.push_back(asked_key(swarm, key));
  const std::int64_t time = (round.request.deadline - step_.now()).count;
  round.asking.remind_at = step_.now() + Millis{std::max<std::int64_t>(time / 4, 1)};
  round.asking.probe_at = next_probe(round, step_.now());
  if (hidden || round.request.in_area) {
    for (const AgentId& member : round.asking.roster) ask_member(round, member);
  } else {
    swarm.publisher.broadcast(state_request(round, {}));
  }
  step_.count("rounds_asked");
  rounds_.start(std::move(round));
}

void RoundAsker::ask_due() {
  for (Round& round : std::exchange(to_ask_again_, {})) ask(std::move(round));
  while (std::optional<Round> next = rounds_.next_to_ask(step_.now())) ask(*std::move(next));
  for (const RoundId id : rounds_.due_polls(step_.now())) poll_for_offers(*rounds_.find(id));
  for (const auto& [id, member] : rounds_.reminders(step_.now()))
    ask_member(*rounds_.find(id), member);
  wakes_at_once_ = false;
  for (const RoundId id : rounds_.due_probes(step_.now())) probe_missing(*rounds_.find(id));
}

}  // namespace waggle::coord
