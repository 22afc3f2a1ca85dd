#include "coordinator/rounds/rounds.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"
#include "coordinator/rounds/instance_votes.h"
#include "coordinator/rounds/offer_bases.h"
#include "protocol/time_to_live.h"

namespace waggle {

namespace {

// Each swarm has places of its own, so that none keeps another from asking; but swarms are made by
// whoever comes.
constexpr std::size_t kAllRounds = 16 * limits::kOpenRounds;
constexpr Millis kCrossing{5'000};  // who asks again later lost the report
// Of a record beside key and value: who offered it, who wrote it, its receipt.
constexpr std::size_t kRecordOverhead = 384;

// Compares only the literal prefixes of globs, which is cheap and errs towards true.
bool may_share_keys(const Round& a, const Round& b) {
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

bool overlap(const Round& a, const Round& b) {
  if (a.swarm != b.swarm) return false;
  if (a.all || b.all) return may_share_keys(a, b);
  return std::ranges::any_of(
      a.wanted, [&](const Key& key) { return std::ranges::binary_search(b.wanted, key); });
}

bool is_skipped(const Settlement::Named& named, const Word& word) {
  return named.unchanged && word.entry->joined_in == word.entry->named->generation;
}

// A member that was not allowed to read the key when the round began has no part in it.
Settlement::Named take_entries(const Round& round, AnswerMerge& merge, const Key& key) {
  Settlement::Named named{key, merge.take(key)};
  if (!round.restricted.empty())
    std::erase_if(named.words,
                  [&](const Word& word) { return !round.asks(round.roster[word.member], key); });
  return named;
}

// Also finds the offers that the key's value already includes.
Settlement::Named name_key(const Round& round, AnswerMerge& merge, const Key& key,
                           const Record* present) {
  Settlement::Named named = take_entries(round, merge, key);
  if (named.words.empty() || present == nullptr) return named;
  const NamedKey& last = *named.words.front().entry->named;
  named.unchanged = last.joined_version == present->version && last.joined_scope == round.scope;
  for (const Word& word : named.words) named.skipped += is_skipped(named, word) ? 1 : 0;
  return named;
}

InstanceVotes instance_votes_of(const Round& round, InstanceVotes::Silent silent) {
  InstanceVotes votes(silent);
  for (const auto& [instance, voter] : round.instances) {
    for (const AgentId* id : {&instance, &voter}) {
      InstanceVotes::Member member;
      member.asked = round.places.contains(*id);
      if (!member.asked && !round.outside.contains(*id)) continue;
      if (const MemberAnswer* const answer = round.answer_of(*id)) member.rest = answer->rest;
      votes.add(voter, *id, member);
    }
  }
  return votes;
}

}  // namespace

std::size_t Settlement::Put::size() const {
  return kRecordOverhead + size_of(value) + key.value().size();
}

void Round::enroll(const AgentId& member) {
  places.emplace(member, roster.size());
  roster.push_back(member);
  answers.emplace_back();
}

const MemberAnswer* Round::answer_of(const AgentId& member) const {
  const auto place = places.find(member);
  return place != places.end() && answers[place->second].list ? &answers[place->second] : nullptr;
}

AnswerMerge Round::merge_answers(const Key& after) const {
  AnswerMerge merge;
  for (std::size_t member = 0; member < answers.size(); ++member)
    if (answers[member].list) merge.add(member, *answers[member].list, after);
  return merge;
}

Offer Round::offer_of(const ListedAnswer& entry) const {
  Offer offer = entry.answer->offer;
  if (entry.stamped_by_round) offer.hlc = hlc;
  return offer;
}

bool Round::misses(const AgentId& member) const {
  return places.contains(member) && answer_of(member) == nullptr;
}

bool Round::awaits(const AgentId& member) const {
  if (over) return false;
  return min_offers > 0 ? places.contains(member) : misses(member);
}

const AgentId& Round::voter(const AgentId& member) const {
  const auto instance = instances.find(member);
  return instance == instances.end() ? member : instance->second;
}

std::size_t Round::voters_offering() const {
  if (instances.empty()) return offering.size();
  std::set<AgentId> voters;
  for (const AgentId& member : offering) voters.insert(voter(member));
  return voters.size();
}

bool Round::covers(const Key& key) const {
  return all ? matches_any(patterns, key)
             : std::ranges::binary_search(keys, key, {}, &AskedKey::key);
}

bool Round::asks(const AgentId& member, const Key& key) const {
  const auto rights = restricted.find(member);
  return rights == restricted.end() || rights->second->allows(Act::kRead, key.value());
}

Status Rounds::add(Round round, std::size_t each_max) {
  const auto same = [&](const Round& other) {
    return other.caller_session == round.caller_session && other.request == round.request;
  };
  if (std::any_of(waiting_.begin(), waiting_.end(), same)) return {};
  for (const auto& [id, open] : open_)
    if (same(open)) return {};
  // Another round would decide what nobody waits for.
  const auto reported = reported_.find({round.caller_session, round.request});
  if (reported != reported_.end() && round.started < reported->second + kCrossing) return {};
  if (each_max > 0 && !round.asker.empty()) {
    std::size_t own = 0;
    Instant first_over = Instant::never();
    const auto look = [&](const Round& other) {
      if (other.asker != round.asker) return;
      ++own;
      first_over = std::min(first_over, other.deadline);
    };
    std::ranges::for_each(waiting_, look);
    for (const auto& [id, open] : open_) look(open);
    if (own >= each_max)
      return failed(
          Code::kOverloaded,
          fmt::format("this caller already has {} open rounds (limits.rounds); retry in {} ms", own,
                      std::max<std::int64_t>((first_over - round.started).count, 1)));
  }
  const auto of_swarm =
      static_cast<std::size_t>(std::ranges::count(waiting_, round.swarm, &Round::swarm));
  if (of_swarm >= limits::kOpenRounds || waiting_.size() >= kAllRounds)
    return failed(Code::kOverloaded,
                  fmt::format("{} rounds are already queued; retry later", of_swarm));
  defer(std::move(round));
  return {};
}

void Rounds::defer(Round round) {
  const auto place = std::find_if(waiting_.begin(), waiting_.end(), [&](const Round& other) {
    return other.priority < round.priority ||
           (other.priority == round.priority && other.started > round.started);
  });
  waiting_.insert(place, std::move(round));
}

void Rounds::reported(const Round& round, Instant now) {
  reported_[{round.caller_session, round.request}] = now;
}

std::optional<Round> Rounds::next_to_ask(Instant now) {
  if (waiting_.empty() || open_.size() >= kAllRounds) return std::nullopt;
  std::vector<const Round*> ahead;
  ahead.reserve(open_.size());
  for (const auto& [id, round] : open_) ahead.push_back(&round);
  for (auto waiting = waiting_.begin(); waiting != waiting_.end(); ++waiting) {
    const auto blocks = [&](const Round* other) { return overlap(*other, *waiting); };
    const bool due = !waiting->poll_at || now >= *waiting->poll_at;
    if (due && open(waiting->swarm) < limits::kOpenRounds && std::ranges::none_of(ahead, blocks)) {
      Round round = std::move(*waiting);
      waiting_.erase(waiting);
      return round;
    }
    // A wait for offers can be long, so it does not spread to other keys through this round.
    if (std::ranges::none_of(ahead, [&](const Round* one) { return one->idles() && blocks(one); }))
      ahead.push_back(&*waiting);
  }
  return std::nullopt;
}

void Rounds::start(Round round) {
  WAGGLE_CHECK(round.id && !open_.contains(round.id) && !round.roster.empty());
  round.asked = true;
  const RoundId id = round.id;
  open_.emplace(id, std::move(round));
}

bool Rounds::answer(RoundId id, const SwarmId& swarm, const AgentId& agent, MemberAnswer answer) {
  Round* round = find(id);
  // An agent of another swarm may have the same id.
  if (round == nullptr || round->swarm != swarm) return false;
  if (round->over)
    return round->misses(agent) && round->belated.try_emplace(agent, std::move(answer)).second;
  if (!round->awaits(agent)) return false;
  const bool first = round->misses(agent);
  if (take_answer(*round, agent, std::move(answer)) && first && round->reminded)
    round->late.insert(agent);
  return true;
}

bool Rounds::take_answer(Round& round, const AgentId& agent, MemberAnswer answer) {
  if (round.misses(agent)) {
    ++round.answered;
  } else if (round.awaits(agent)) {
    round.looked = {};
    if (answer.usable && round.lacks_offers() && !round.offering.contains(agent))
      round.waited = true;
  } else {
    return false;
  }
  if (answer.usable)
    round.offering.insert(agent);
  else
    round.offering.erase(agent);
  round.answers[round.places.at(agent)] = std::move(answer);
  return true;
}

// What the members of a round say of its keys. Who did not name a key is only counted, and that
// once for all keys: a round over all costs what was answered, not members times keys.
class Rounds::Survey {
 public:
  Survey(const Round& round, const Policies& policies,
         InstanceVotes::Silent silent = InstanceVotes::Silent::kIgnored)
      : round_(round), policies_(policies), instance_votes_(instance_votes_of(round, silent)) {}

  [[nodiscard]] const Round& round() const { return round_; }
  RoundQuestion question(const Settlement::Named& named, Revision asked, const Record* present,
                         bool with_offers = true);

 private:
  // Members that may read the same keys.
  struct Readers {
    const Rights* rights = nullptr;  // null: every key
    std::uint32_t members = 0;
    std::uint64_t votes = 0;
    std::map<AnswerKind, RoundQuestion::Others> rest;  // what they said of keys without a name
  };
  using ByView = std::map<std::uint64_t, Readers>;
  const ByView& readers(const Policy& policy);
  // The members outside the round's area, and the policy without its fallback strategies.
  struct Outside {
    ByView readers;
    Policy quorum_only;
  };
  void count_outside(const Key& key, RoundQuestion& question);

  const Round& round_;
  const Policies& policies_;
  std::map<const Policy*, ByView> readers_;  // null: of policies without weights
  std::map<const Policy*, Outside> outside_;
  InstanceVotes instance_votes_;
};

const Rounds::Survey::ByView& Rounds::Survey::readers(const Policy& policy) {
  const auto [found, added] =
      readers_.try_emplace(policy.weights.empty() ? nullptr : &policy, ByView{});
  if (!added) return found->second;
  for (std::size_t place = 0; place < round_.roster.size(); ++place) {
    const AgentId& member = round_.roster[place];
    const auto restricted = round_.restricted.find(member);
    const Rights* const rights =
        restricted == round_.restricted.end() ? nullptr : restricted->second.get();
    Readers& group = found->second[rights == nullptr ? 0 : rights->view()];
    const std::uint32_t votes = policy.weight_of(member);
    group.rights = rights;
    ++group.members;
    group.votes += votes;
    if (!round_.answers[place].list) continue;
    RoundQuestion::Others& rest = group.rest[round_.answers[place].rest];
    ++rest.members;
    rest.votes += votes;
  }
  return found->second;
}

// The caller chooses the area, so it must neither shrink the electorate nor force a fallback.
void Rounds::Survey::count_outside(const Key& key, RoundQuestion& question) {
  const auto [found, added] = outside_.try_emplace(question.policy);
  Outside& outside = found->second;
  if (added) {
    outside.quorum_only = *question.policy;
    outside.quorum_only.otherwise = outside.quorum_only.at_last = Strategy::kKeep;
    for (const auto& [member, rights] : round_.outside) {
      Readers& group = outside.readers[rights->view()];
      group.rights = rights.get();
      group.votes += question.policy->weight_of(member);
    }
  }
  for (const auto& [view, group] : outside.readers) {
    if (group.votes == 0 || !group.rights->allows(Act::kRead, key.value())) continue;
    question.electorate += group.votes;
    question.policy = &outside.quorum_only;
  }
}

RoundQuestion Rounds::Survey::question(const Settlement::Named& named, Revision asked,
                                       const Record* present, bool with_offers) {
  const Key& key = named.key;
  RoundQuestion question;
  question.asked = asked;
  question.present = present;
  question.policy = instance_votes_.weigh(&policies_.of(key.value()));
  question.policies = &policies_;
  for (const auto& [view, group] : readers(*question.policy)) {
    if (group.rights != nullptr && !group.rights->allows(Act::kRead, key.value())) continue;
    question.roster += group.members;
    question.electorate += group.votes;
    for (const auto& [kind, rest] : group.rest) {
      question.others[kind].members += rest.members;
      question.others[kind].votes += rest.votes;
    }
  }
  if (!round_.outside.empty() && question.policy->uses(Strategy::kQuorum))
    count_outside(key, question);
  question.answers.reserve(named.words.size() - named.skipped);
  // Votes matter only for registers, whose offers are never skipped.
  std::array<std::uint32_t, std::to_underlying(AnswerKind::kOffer)> skipped_by_rest{};
  for (const Word& word : named.words) {
    const ListedAnswer& entry = *word.entry;
    const AnswerKind rest = round_.answers[word.member].rest;
    if (is_skipped(named, word)) {
      ++skipped_by_rest[std::to_underlying(rest)];
      continue;
    }
    const AgentId& member = round_.roster[word.member];
    RoundQuestion::Others& others = question.others[rest];
    --others.members;
    others.votes -= question.policy->weight_of(member);
    question.answers.push_back(
        {member, entry.answer->kind, with_offers ? round_.offer_of(entry) : Offer{}});
  }
  for (std::size_t rest = 0; rest < skipped_by_rest.size(); ++rest) {
    if (skipped_by_rest[rest] == 0) continue;
    question.others[static_cast<AnswerKind>(rest)].members -= skipped_by_rest[rest];
    question.others[AnswerKind::kOffer].members += skipped_by_rest[rest];
  }
  instance_votes_.reassign(question);
  return question;
}

namespace {

// The version that a key had when the round was asked. One that was written or deleted since, even
// several times, can't be named by it and counts as moved; so does one that may have been forgotten
// since, by a clear or a compaction.
Revision asked_version(const Round& round, const Record* present, Revision floor) {
  const Revision moved(limits::kNumberMax);
  if (present == nullptr) return floor > round.head ? moved : Revision{};
  if (present->version > round.head) return moved;
  return present->live() ? present->version : Revision{};
}

// Of the key that was settled last.
std::map<AgentId, RecordPtr> earlier_offers(const Settlement& settlement, const Key& key) {
  std::map<AgentId, RecordPtr> earlier;
  if (settlement.weighed.empty()) return earlier;
  if (const Settlement::Weighed& last = settlement.weighed.back(); last.key == key && last.merges)
    for (const RoundInput& input : last.inputs) earlier.emplace(input.agent, input.earlier_offer);
  return earlier;
}

}  // namespace

std::vector<RoundId> Rounds::over(Instant now, const SwarmState& state) {
  std::vector<RoundId> over;
  for (auto& [id, round] : open_) {
    if (round.swarm != state.id()) continue;
    if (round.lacks_offers() && now < round.deadline) continue;
    if (now >= round.deadline || round.answered == round.roster.size()) round.over = true;
    if (round.over) {
      over.push_back(id);
      continue;
    }
    if (round.all || round.answered == 0) continue;  // a missing member may still name a key
    const std::tuple looked{round.answered, state.head(), state.floor()};
    if (std::exchange(round.looked, looked) == looked) continue;  // nothing came or was written
    Survey survey(round, policies_, InstanceVotes::Silent::kAwaited);
    std::optional<AnswerMerge> merge;
    const auto is_settled = [&](const AskedKey& asked) {
      const RecordPtr present = state.find(asked.key);
      // Any missing offer may be the latest, or add to a join, whatever the others say.
      if (present && present->live() &&
          (type_of(*present->value) != ValueType::kRegister ||
           policies_.of(asked.key.value()).strategy == Strategy::kLww))
        return false;
      if (!merge) merge = round.merge_answers();
      // Only votes are counted by their values.
      const bool weighs = policies_.of(asked.key.value()).strategy == Strategy::kQuorum;
      return settled(survey.question(take_entries(round, *merge, asked.key),
                                     asked_version(round, present.get(), state.floor()),
                                     present.get(), weighs));
    };
    round.over = std::all_of(round.keys.begin(), round.keys.end(), is_settled);
    if (round.over) over.push_back(id);
  }
  return over;
}

std::vector<Round> Rounds::starved(Instant now) {
  std::vector<Round> starved;
  for (auto round = waiting_.begin(); round != waiting_.end();) {
    if (now < round->deadline) {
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
    if (round.over || round.reminded || round.lacks_offers() || now < round.remind_at) continue;
    round.reminded = true;
    for (const AgentId& member : round.roster)
      if (round.misses(member)) reminders.emplace_back(id, member);
  }
  return reminders;
}

std::vector<RoundId> Rounds::due_polls(Instant now) const {
  std::vector<RoundId> due;
  for (const auto& [id, round] : open_)
    if (round.lacks_offers() && round.poll_at <= now) due.push_back(id);
  return due;
}

std::vector<RoundId> Rounds::done_waiting() const {
  std::vector<RoundId> done;
  for (const auto& [id, round] : open_)
    if (round.waited && !round.lacks_offers()) done.push_back(id);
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

Round Rounds::take(RoundId id) {
  auto node = open_.extract(id);
  WAGGLE_CHECK(!node.empty(), "no such round");
  return std::move(node.mapped());
}

Settlement Rounds::settle(const Round& round, const SwarmState& state, const History& history,
                          Slice slice) const {
  Settlement settlement;
  Survey survey(round, policies_);
  std::size_t bytes = 0;
  std::size_t offers = 0;
  settlement.through = round.through;
  AnswerMerge merge = round.merge_answers(round.through);
  const auto settle_one = [&](const Key& key) {
    const RecordPtr present = state.find(key);
    const Settlement::Named& named =
        settlement.named.emplace_back(name_key(round, merge, key, present.get()));
    offers += named.words.size() - named.skipped;
    const Asked asked{key, asked_version(round, present.get(), state.floor()), present,
                      state.head().next(), named};
    const std::size_t puts = settlement.puts.size();
    settle_key(survey, asked, history, settlement);
    if (settlement.puts.size() > puts) bytes += settlement.puts.back().size();
    settlement.through = key;
    const bool moved = !settlement.moved.empty() && settlement.moved.back() == key;
    if (!moved && policies_.of(key.value()).amend_millis > 0)
      settlement.amendable.push_back(
          {key, asked.version, present, {}, {}, {}, earlier_offers(settlement, key)});
  };
  auto asked = std::ranges::upper_bound(round.keys, round.through, {}, &AskedKey::key);
  auto mentioned = round.mentioned.upper_bound(round.through);
  // In a round over all keys, only those are in question that somebody names.
  const auto next_key = [&]() -> const Key* {
    if (!round.all) return asked != round.keys.end() ? &asked++->key : nullptr;
    const Key* const named = merge.next_key();
    if (mentioned == round.mentioned.end() || (named != nullptr && *named < *mentioned))
      return named;
    return &*mentioned++;
  };
  const Key* key = next_key();
  for (; key != nullptr && settlement.named.size() < slice.keys && offers < slice.offers &&
         bytes < limits::kCommitBytes;
       key = next_key())
    settle_one(*key);
  settlement.complete = key == nullptr;
  return settlement;
}

void Rounds::keep(DecidedRound decided) {
  if (decided_.size() == limits::kOpenRounds) decided_.pop_front();
  decided_.push_back(std::move(decided));
}

void Rounds::forget_decided(Instant now) {
  std::erase_if(reported_, [now](const auto& one) { return now >= one.second + kCrossing; });
  std::erase_if(decided_, [now](const DecidedRound& decided) {
    return decided.round.answered == decided.round.roster.size() ||
           std::ranges::all_of(decided.keys, [now](const auto& left) { return now >= left.until; });
  });
}

DecidedRound* Rounds::late_answer(RoundId id, const SwarmId& swarm, const AgentId& agent,
                                  MemberAnswer answer, Instant now) {
  forget_decided(now);
  const auto found = std::ranges::find_if(decided_, [&](const DecidedRound& decided) {
    return decided.round.id == id && decided.round.swarm == swarm;
  });
  if (found == decided_.end()) return nullptr;
  // An offer made by who knew already what the round had left is one for the next.
  AnswerList usable;
  for (const ListedAnswer& entry : answer.list->entries) {
    const auto left = std::ranges::lower_bound(found->keys, entry.key(), {}, &Round::Left::key);
    if (left != found->keys.end() && left->key == entry.key() && entry.is_offer() &&
        entry.answer->offer.based_on > (left->stood ? left->stood->version : Revision{}))
      usable.add(
          {entry.named, std::make_shared<Answer>(entry.key(), AnswerKind::kBehind, Offer{})});
    else
      usable.add(entry);
  }
  answer.list = std::make_shared<const AnswerList>(std::move(usable));
  if (!take_answer(found->round, agent, std::move(answer))) return nullptr;
  return &*found;
}

namespace {

// What a key should hold by the decision. It may be what stood before the round, where a rule chose
// that; for want of a choice nothing is taken back.
std::optional<Settlement::Put> chosen(const Settlement& decision, const RecordPtr& stood) {
  if (!decision.puts.empty()) return decision.puts.front();
  const std::optional<Register> value = register_of(stood.get());
  if (!value || decision.weighed.empty()) return std::nullopt;
  const Settlement::Weighed& weighed = decision.weighed.front();
  if (weighed.park || weighed.rule.ends_with(to_text(Strategy::kKeep))) return std::nullopt;
  Hlc hlc = stood->hlc;
  for (const RoundInput& input : weighed.inputs)
    if (input.kind == AnswerKind::kOffer && input.offer.value == *value)
      hlc = std::max(hlc, input.offer.stamp());
  return Settlement::Put{weighed.key, *value, hlc, decision.reports.front().winner, {}};
}

}  // namespace

Settlement Rounds::amend(const DecidedRound& decided, const SwarmState& state,
                         const History& history, Instant now) const {
  Settlement settlement;
  Survey survey(decided.round, policies_);
  AnswerMerge merge = decided.round.merge_answers();
  for (const Round::Left& left : decided.keys) {
    const RecordPtr present = state.find(left.key);
    if (now >= left.until || (present ? present->version : Revision{}) != left.version) continue;
    // An absent key may have been written, deleted and forgotten since.
    if (!present && state.floor() > left.head) continue;
    Settlement again;
    // A mergeable value already includes the earlier offers, so the late one joins it.
    const bool typed =
        present && present->live() && type_of(*present->value) != ValueType::kRegister;
    const RecordPtr& base = typed ? present : left.stood;
    Settlement::Named named = take_entries(decided.round, merge, left.key);
    settle_key(survey, {left.key, left.asked, base, state.head().next(), named, &left}, history,
               again);
    std::optional<Settlement::Put> put = chosen(again, base);
    if (!put || (present && present->live() && content_hash(put->value) == present->content))
      continue;
    put->amends = left.version;
    again.weighed.front().stood = base;
    settlement.unused.merge(again.unused);
    settlement.joined.merge(again.joined);
    settlement.named.push_back(std::move(named));
    settlement.puts.push_back(*std::move(put));
    settlement.weighed.push_back(std::move(again.weighed.front()));
  }
  return settlement;
}

void Rounds::settle_key(Survey& survey, const Asked& asked, const History& history,
                        Settlement& settlement) {
  const Key& key = asked.key;
  const RecordPtr& present = asked.present;
  RoundQuestion q = survey.question(asked.named, asked.version, present.get());
  q.history = [&](Revision version) { return history.at(key, version); };
  q.next = asked.next;
  q.deletions_known = true;
  resolve_offer_bases(key, asked.named.words, survey.round().hlc, history, q);
  if (asked.amended != nullptr) {
    const std::map<AgentId, RecordPtr>& earlier = asked.amended->earlier_offers;
    for (RoundInput& input : q.answers)
      if (const auto found = earlier.find(input.agent); found != earlier.end())
        input.earlier_offer = found->second;
  }
  RoundDecision decision = decide(q);
  if (asked.named.skipped > 0) decision.joined = true;
  if (q.roster == 0) decision.outcome = RoundOutcome::kNoAgents;
  if (decision.outcome == RoundOutcome::kMoved && !survey.round().again) {
    settlement.moved.push_back(key);
    return;
  }
  KeyReport report;
  report.key = key;
  report.outcome = decision.outcome;
  report.strategy = to_text(decision.joined ? Strategy::kCrdt : q.policy->strategy);
  if (decision.joined) settlement.joined.insert(key);
  if (!decision.unused.empty()) settlement.unused[key] = std::move(decision.unused);
  report.version = present && present->live() ? present->version : Revision{};
  const auto add = [&report](AnswerKind kind, std::uint32_t members) {
    report.offers += kind == AnswerKind::kOffer ? members : 0;
    report.same += kind == AnswerKind::kSame ? members : 0;
    report.behind += kind == AnswerKind::kBehind ? members : 0;
    report.absent += kind == AnswerKind::kAbsent ? members : 0;
    report.differs += kind == AnswerKind::kDiffers ? members : 0;
  };
  for (const RoundInput& input : q.answers) add(input.kind, 1);
  for (const auto& [kind, others] : q.others) add(kind, others.members);
  if (decision.winner) report.winner = q.answers[*decision.winner].agent;
  const std::size_t unused = settlement.unused.contains(key) ? settlement.unused[key].size() : 0;
  const bool confirmed =
      present && present->live() && report.offers > unused &&
      (decision.joined || std::ranges::any_of(q.answers,
                                              [&](const RoundInput& input) {
                                                return input.kind == AnswerKind::kOffer &&
                                                       register_of(present.get()) ==
                                                           input.offer.value;
                                              })) &&
      !decision.park;
  if (decision.commit && decision.winner) {
    const Offer& offer = q.answers[*decision.winner].offer;
    // A merge that comes to what was offered holds what stood as well.
    const bool merged = present && (decision.joined || q.policy->uses(Strategy::kMerge));
    settlement.puts.push_back({key,
                               offer.value,
                               merged ? std::max(offer.stamp(), present->hlc) : offer.stamp(),
                               report.winner,
                               {}});
  } else if (decision.commit) {
    Hlc greatest = present ? present->hlc : Hlc{};
    if (asked.named.skipped > 0) greatest = std::max(greatest, survey.round().hlc);
    for (const RoundInput& input : q.answers) greatest = std::max(greatest, input.offer.stamp());
    settlement.puts.push_back({key, *std::move(decision.made), greatest, {}, {}});
  } else if (confirmed && (q.policy->live_millis || ttl_millis_of(present->metadata))) {
    // Like a repeated write, a repeated offer renews the time to live.
    settlement.puts.push_back({key, *present->value, present->hlc, report.winner, {}});
  }
  const bool waits = q.policy->strategy == Strategy::kQuorum || decision.park;
  if (!decision.commit && (decision.outcome == RoundOutcome::kNoQuorum ||
                           (decision.outcome == RoundOutcome::kPartial && waits)))
    settlement.undecided.push_back(key);
  if (!decision.rule.empty()) {
    Settlement::Weighed weighed;
    weighed.key = key;
    weighed.rule = std::move(decision.rule);
    weighed.inputs = std::move(q.answers);
    weighed.repeated = std::move(decision.repeated);
    weighed.park = decision.park && decision.outcome == RoundOutcome::kParked;
    weighed.merges = q.policy->uses(Strategy::kMerge);
    weighed.merge_state = share_state(std::move(decision.merge_state));
    if (decision.joined) weighed.merged_at = asked.next;
    if (q.policy->uses(Strategy::kQuorum)) {
      weighed.electorate = q.electorate;
      weighed.same = q.others[AnswerKind::kSame].votes;
      for (const RoundInput& input : weighed.inputs)
        weighed.weights.push_back(q.policy->weight_of(input.agent));
    }
    settlement.weighed.push_back(std::move(weighed));
  }
  settlement.reports.push_back(std::move(report));
}

Instant Rounds::next_wake(Instant now) const {
  Instant next = Instant::never();
  for (const Round& round : waiting_) {
    next = std::min(next, round.deadline);
    // Once that time has passed, the round waits for another one to end.
    if (round.poll_at > now) next = std::min(next, *round.poll_at);
  }
  for (const auto& [id, round] : open_) {
    next = std::min(next, round.over ? now : round.deadline);
    if (round.lacks_offers())
      next = std::min(next, round.poll_at.value_or(now));
    else if (!round.reminded)
      next = std::min(next, round.remind_at);
  }
  return next;
}

std::size_t Rounds::open(const SwarmId& swarm) const {
  return static_cast<std::size_t>(std::count_if(
      open_.begin(), open_.end(), [&](const auto& entry) { return entry.second.swarm == swarm; }));
}

std::set<SwarmId> Rounds::swarms_with_rounds() const {
  std::set<SwarmId> swarms;
  for (const auto& [id, round] : open_) swarms.insert(round.swarm);
  return swarms;
}

}  // namespace waggle
