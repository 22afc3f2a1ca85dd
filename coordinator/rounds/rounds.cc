// Queues rounds, collects their answers and keeps their timers.

#include "coordinator/rounds/rounds.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"

namespace waggle {

namespace {

// Each swarm has places of its own, so that none keeps another from asking; but swarms are made by
// whoever comes.
constexpr std::size_t kAllRounds = 16 * limits::kOpenRounds;
// Of all rounds that are kept for late answers.
constexpr std::size_t kDecidedMembers = 320'000;

// Compares only the literal prefixes of globs, which is cheap and errs towards true.
bool may_share_keys(const Round::Request& a, const Round::Request& b) {
  const std::vector<Key>& ours = a.all ? a.patterns : a.wanted;
  const std::vector<Key>& theirs = b.all ? b.patterns : b.wanted;
  if (ours.empty() || theirs.empty() || ours.size() * theirs.size() > limits::kRoundKeys)
    return true;
  for (const Key& one : ours) {
    for (const Key& other : theirs) {
      const std::string_view first = glob_prefix(one.value());
      const std::string_view second = glob_prefix(other.value());
      if (first.starts_with(second) || second.starts_with(first)) return true;
    }
  }
  return false;
}

bool overlap(const Round::Request& a, const Round::Request& b) {
  if (a.swarm != b.swarm) return false;
  if (a.all || b.all) return may_share_keys(a, b);
  return std::ranges::any_of(
      a.wanted, [&](const Key& key) { return std::ranges::binary_search(b.wanted, key); });
}

}  // namespace

Status Rounds::add(Round& round, std::size_t each_max) {
  if (each_max > 0 && !round.request.asker.empty()) {
    std::size_t own = 0;
    Instant first_over = Instant::never();
    const auto look = [&](const Round& other) {
      if (other.request.asker != round.request.asker) return;
      ++own;
      first_over = std::min(first_over, other.request.deadline);
    };
    std::ranges::for_each(waiting_, look);
    for (const auto& [id, open] : open_) look(open);
    if (own >= each_max)
      return failed(
          Code::kOverloaded,
          fmt::format("this caller already has {} open rounds (limits.rounds); retry in {} ms", own,
                      std::max<std::int64_t>((first_over - round.request.started).count, 1)));
  }
  const auto of_swarm = static_cast<std::size_t>(std::ranges::count(
      waiting_, round.request.swarm, [](const Round& one) { return one.request.swarm; }));
  if (of_swarm >= limits::kOpenRounds || waiting_.size() >= kAllRounds)
    return failed(Code::kOverloaded,
                  fmt::format("{} rounds are already queued; retry later", of_swarm));
  defer(std::move(round));
  return {};
}

void Rounds::defer(Round&& round) {
  const auto place = std::find_if(waiting_.begin(), waiting_.end(), [&](const Round& other) {
    return other.request.priority < round.request.priority ||
           (other.request.priority == round.request.priority &&
            other.request.started > round.request.started);
  });
  waiting_.insert(place, std::move(round));
}

std::vector<Round*> Rounds::unfinished() {
  std::vector<Round*> rounds;
  for (auto& [id, round] : open_) rounds.push_back(&round);
  for (Round& round : waiting_) rounds.push_back(&round);
  return rounds;
}

std::size_t Rounds::abandon(const std::function<bool(const Round&)>& selected) {
  const auto ends = [&](const Round& round) {
    return !round.is_settling() && round.attempt == Round::Attempt::kFirst && selected(round);
  };
  return std::erase_if(waiting_, ends) +
         std::erase_if(open_, [&](const auto& entry) { return ends(entry.second); });
}

std::optional<Round> Rounds::next_to_ask(Instant now) {
  std::optional<Round> next;
  if (waiting_.empty() || open_.size() >= kAllRounds) return next;
  std::vector<const Round*> ahead;
  ahead.reserve(open_.size());
  for (const auto& [id, round] : open_) ahead.push_back(&round);
  for (auto waiting = waiting_.begin(); waiting != waiting_.end(); ++waiting) {
    const auto blocks = [&](const Round* other) {
      return overlap(other->request, waiting->request);
    };
    const bool due = !waiting->request.poll_at || now >= *waiting->request.poll_at;
    if (due && open(waiting->request.swarm) < limits::kOpenRounds &&
        std::ranges::none_of(ahead, blocks)) {
      next.emplace(std::move(*waiting));
      waiting_.erase(waiting);
      break;
    }
    // A wait for offers can be long, so it does not spread to other keys through this round.
    if (std::ranges::none_of(ahead, [&](const Round* one) { return one->idles() && blocks(one); }))
      ahead.push_back(&*waiting);
  }
  return next;
}

void Rounds::start(Round&& round) {
  WAGGLE_CHECK(round.id && !open_.contains(round.id) && !round.asking.roster.empty());
  const RoundId id = round.id;
  open_.emplace(id, std::move(round));
}

bool Rounds::answer(RoundId id, const SwarmId& swarm, const AgentId& agent, MemberAnswer answer) {
  Round* round = find(id);
  // An agent of another swarm may have the same id.
  if (round == nullptr || round->request.swarm != swarm) return false;
  if (round->is_settling())
    return round->misses(agent) &&
           round->settling.belated.try_emplace(agent, std::move(answer)).second;
  if (round->phase == Round::Phase::kReminded && round->misses(agent))
    round->asking.late.insert(agent);
  return take_answer(*round, agent, std::move(answer));
}

bool Rounds::take_answer(Round& round, const AgentId& agent, MemberAnswer answer) {
  const auto place = round.asking.places.find(agent);
  if (place == round.asking.places.end()) return false;
  MemberAnswer& slot = round.asking.answers[place->second];
  if (!slot.list) {
    ++round.asking.answered;
    round.asking.failed.erase(agent);
  } else if (round.awaits(agent)) {
    if (round.asking.unsettled) round.asking.unsettled->answers = 0;
    if (answer.usable && round.lacks_offers() && !round.asking.offering.contains(agent))
      round.phase = Round::Phase::kOffersChanged;
  } else {
    return false;
  }
  auto& voters = round.asking.offering_voters;
  if (answer.usable) {
    if (round.asking.offering.insert(agent).second) ++voters[round.voter(agent)];
  } else if (round.asking.offering.erase(agent) > 0 && --voters[round.voter(agent)] == 0) {
    voters.erase(round.voter(agent));
  }
  slot = std::move(answer);
  return true;
}

std::vector<Round> Rounds::starved(Instant now) {
  std::vector<Round> starved;
  for (auto round = waiting_.begin(); round != waiting_.end();) {
    if (now < round->request.deadline) {
      ++round;
      continue;
    }
    starved.push_back(std::move(*round));
    round = waiting_.erase(round);
  }
  return starved;
}

std::vector<std::pair<RoundId, AgentId>> Rounds::reminders(Instant now) {
  std::vector<std::pair<RoundId, AgentId>> reminders;
  for (auto& [id, round] : open_) {
    if (round.phase != Round::Phase::kAsked || round.lacks_offers() || now < round.asking.remind_at)
      continue;
    round.phase = Round::Phase::kReminded;
    for (const AgentId& member : round.asking.roster)
      if (round.misses(member)) reminders.emplace_back(id, member);
  }
  return reminders;
}

std::vector<RoundId> Rounds::due_polls(Instant now) const {
  std::vector<RoundId> due;
  for (const auto& [id, round] : open_)
    if (round.lacks_offers() && round.request.poll_at <= now) due.push_back(id);
  return due;
}

std::vector<RoundId> Rounds::due_probes(Instant now) const {
  std::vector<RoundId> due;
  for (const auto& [id, round] : open_)
    if (!round.is_settling() && round.asking.probe_at <= now) due.push_back(id);
  return due;
}

std::vector<RoundId> Rounds::done_waiting() const {
  std::vector<RoundId> done;
  for (const auto& [id, round] : open_)
    if (round.phase == Round::Phase::kOffersChanged && !round.lacks_offers()) done.push_back(id);
  return done;
}

Round* Rounds::find(RoundId id) {
  const auto found = open_.find(id);
  return found == open_.end() ? nullptr : &found->second;
}

Round* Rounds::find_recent(RoundId id) {
  if (const auto open = open_.find(id); open != open_.end()) return &open->second;
  for (DecidedRound& decided : decided_)
    if (decided.round.id == id) return &decided.round;
  return nullptr;
}

bool Rounds::may_weigh(const SwarmId& swarm, const Key& key) const {
  const auto covers = [&](const Round& round) {
    return round.request.swarm == swarm && round.covers(key);
  };
  return std::ranges::any_of(open_ | std::views::values, covers) ||
         std::ranges::any_of(decided_, covers, &DecidedRound::round);
}

Round Rounds::take(RoundId id) {
  auto node = open_.extract(id);
  WAGGLE_CHECK(!node.empty(), "no such round");
  return std::move(node.mapped());
}

void Rounds::keep(DecidedRound decided) {
  std::size_t members = decided.round.asking.roster.size();
  for (const DecidedRound& kept : decided_) members += kept.round.asking.roster.size();
  while (decided_.size() == limits::kOpenRounds ||
         (members > kDecidedMembers && !decided_.empty())) {
    members -= decided_.front().round.asking.roster.size();
    decided_.pop_front();
  }
  decided_.push_back(std::move(decided));
}

void Rounds::forget_decided(Instant now) {
  std::erase_if(decided_, [now](const DecidedRound& decided) {
    if (!decided.late.empty()) return false;
    return decided.round.asking.answered == decided.round.asking.roster.size() ||
           std::ranges::all_of(decided.keys, [now](const auto& left) { return now >= left.until; });
  });
}

Instant Rounds::next_wake(Instant now) const {
  Instant next = Instant::never();
  for (const Round& round : waiting_) {
    next = std::min(next, round.request.deadline);
    // Once that time has passed, the round waits for another one to end.
    if (round.request.poll_at > now) next = std::min(next, *round.request.poll_at);
  }
  for (const auto& [id, round] : open_) {
    if (round.is_blocked()) continue;
    if (round.asking.answered < round.asking.roster.size())
      next = std::min(next, round.asking.probe_at);
    next = std::min(next, round.is_settling() ? now : round.request.deadline);
    if (const auto& last = round.asking.unsettled; last && last->recount_at > now)
      next = std::min(next, last->recount_at);
    if (round.lacks_offers())
      next = std::min(next, round.request.poll_at.value_or(now));
    else if (round.phase == Round::Phase::kAsked)
      next = std::min(next, round.asking.remind_at);
  }
  for (const DecidedRound& decided : decided_)
    if (!decided.late.empty()) next = std::min(next, std::max(now, decided.amend_at));
  return next;
}

std::size_t Rounds::open(const SwarmId& swarm) const {
  return static_cast<std::size_t>(std::count_if(open_.begin(), open_.end(), [&](const auto& entry) {
    return entry.second.request.swarm == swarm;
  }));
}

std::vector<const Round*> Rounds::unfinished(const SwarmId& swarm) const {
  std::vector<const Round*> rounds;
  for (const auto& [id, round] : open_)
    if (round.request.swarm == swarm) rounds.push_back(&round);
  for (const Round& round : waiting_)
    if (round.request.swarm == swarm) rounds.push_back(&round);
  return rounds;
}

std::set<SwarmId> Rounds::swarms_with_rounds() const {
  std::set<SwarmId> swarms;
  for (const auto& [id, round] : open_) swarms.insert(round.request.swarm);
  return swarms;
}

}  // namespace waggle
