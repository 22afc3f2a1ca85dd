// Full synchronisations: 1 roster and request, 2-3 answers, 4-5 decide, 6-7 commit and publish,
// 8 report. The rules are in resolver/round.h, the bookkeeping in coordinator/rounds.h.

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/limits.h"
#include "consensus/claim_record.h"
#include "consensus/own_keys.h"
#include "coordinator/coordinator.h"
#include "protocol/shape.h"
#include "resolver/receipt.h"

namespace waggle {
namespace {

constexpr std::int64_t kTimeoutMax = 10 * 60 * 1000;
// A report names keys up to about so many bytes; how many there were is said in its text.
constexpr std::size_t kReportBytes = std::size_t{2} << 20;

std::int64_t default_timeout(Priority priority) {
  switch (priority) {
    case Priority::kCritical:
      return 30'000;
    case Priority::kHigh:
      return 10'000;
    case Priority::kNormal:
      return 5'000;
  }
  return 5'000;
}

// How bad an outcome is, when one word has to speak for all keys.
int weight(RoundOutcome outcome) {
  switch (outcome) {
    case RoundOutcome::kUnchanged:
      return 0;
    case RoundOutcome::kResolved:
      return 1;
    case RoundOutcome::kMoved:
      return 2;
    case RoundOutcome::kNoQuorum:
    case RoundOutcome::kParked:
      return 3;
    case RoundOutcome::kPartial:
      return 4;
    case RoundOutcome::kTimeout:
      return 5;
    case RoundOutcome::kNoAgents:
      return 6;
  }
  return 0;
}

}  // namespace

void Coordinator::on_sync_request(Session& session, const SyncRequest& request) {
  Round round;
  round.swarm = session.swarm;
  round.caller = session.peer;
  round.caller_session = session.id;
  round.asker = session.role == Role::kClient ? session.sender.together : session.sender.own;
  round.request = request.request;
  round.all = request.all;
  round.named = !request.all;
  round.wanted = request.keys;
  round.priority = request.priority;
  round.started = now_.monotonic;

  std::int64_t timeout = request.timeout_millis;
  if (timeout <= 0) {
    timeout =
        request.priority_given ? default_timeout(request.priority) : options_.round_timeout_millis;
    for (const Key& key : request.keys) {
      const Policy& policy = options_.policies.of(key.value());
      if (policy.timeout_millis) timeout = std::max(timeout, *policy.timeout_millis);
    }
  }
  if (!request.priority_given)
    for (const Key& key : request.keys)
      if (const auto priority = options_.policies.of(key.value()).priority)
        round.priority = std::max(round.priority, *priority);
  round.deadline = now_.monotonic + Millis{std::min(timeout, kTimeoutMax)};

  std::string wrong;
  if (!request.all && request.keys.empty()) wrong = "no key was named; name one or ask for all";
  if (request.keys.size() > limits::kRoundKeys)
    wrong = fmt::format("{} keys were named, one round has at most {}; ask for all, or in parts",
                        request.keys.size(), limits::kRoundKeys);
  for (const Key& key : request.keys) {
    if (const Status shape = check_key(key.value()); !shape) {
      wrong = shape.error().text;
    } else if (is_own_key(key.value())) {
      wrong = fmt::format("'{}' is of the coordinator's own keys, which no round is held about",
                          key.value());
    } else if (options_.policies.of(key.value()).ephemeral) {
      wrong = fmt::format(
          "'{}' is an ephemeral key, which no round is held about: its newest value "
          "is everybody's already",
          key.value());
    }
  }
  if (!wrong.empty()) {
    report(round, RoundOutcome::kUnchanged, Code::kRejected, wrong);
    return;
  }
  std::optional<std::string> denied;
  if (request.all) denied = not_allowed_all(session, Act::kSync, "*");
  for (std::size_t i = 0; i < request.keys.size() && !denied; ++i)
    denied = not_allowed(session, Act::kSync, request.keys[i].value());
  if (denied) {
    report(round, RoundOutcome::kUnchanged, Code::kDenied, *std::move(denied));
    return;
  }
  std::sort(round.wanted.begin(), round.wanted.end());
  round.wanted.erase(std::unique(round.wanted.begin(), round.wanted.end()), round.wanted.end());
  if (find(session.swarm) == nullptr) {
    report(round, RoundOutcome::kNoAgents, Code::kCommitted,
           fmt::format("swarm '{}' has no members", session.swarm.value()));
    return;
  }
  if (const Status added = rounds_.add(round, options_.limits.rounds); !added) {
    count("over_limit_rounds");
    report(round, RoundOutcome::kUnchanged, added.error().code, added.error().text);
  }
}

void Coordinator::on_state_response(Session& session, const StateResponse& response) {
  StateResponse usable = response;
  // An offer is made for a key; one for "all others" has no value.
  if (usable.rest == AnswerKind::kOffer) {
    count("offers_refused");
    usable.rest = AnswerKind::kBehind;
  }
  // An offer that no round may take is over, and counts as none in this one.
  const Swarm* const swarm = find(session.swarm);
  if (swarm == nullptr) return;
  OfferResult refused{session.id, response.round, {}};
  for (Answer& answer : usable.answers) {
    if (answer.kind != AnswerKind::kOffer) continue;
    // One from the future may be taken later.
    const bool early = HlcClock::too_far_ahead(answer.offer.hlc, now_.wall_millis);
    std::optional<OfferOutcome> outcome;
    if (!early) outcome = offer_refused(*swarm, session, answer);
    if (!early && !outcome) continue;
    count("offers_refused");
    answer.kind = AnswerKind::kBehind;
    if (outcome) refused.outcomes.push_back(*std::move(outcome));
  }
  if (!refused.outcomes.empty()) send(session.peer, make_message(std::move(refused)));
  // Who may not read a key has no say in it.
  std::erase_if(usable.answers, [&](const Answer& answer) {
    return !session.rights->allows(Act::kRead, answer.key.value());
  });
  for (const Answer& answer : usable.answers)
    if (answer.kind == AnswerKind::kDiffers) count("data_inconsistencies");
  if (!rounds_.answer(response.round, session.swarm, session.agent, usable))
    hear_late(session.swarm, session.agent, std::move(usable));
}

void Coordinator::hear_late(const SwarmId& swarm, const AgentId& agent, StateResponse response) {
  const RoundId round = response.round;
  DecidedRound* decided =
      rounds_.late_answer(round, swarm, agent, std::move(response), now_.monotonic);
  if (decided != nullptr) {
    amend_round(*decided);
  } else {
    count("ignored_round_answers");
  }
}

// Of an offer that no round may take. Nothing: one may. Who may not, or not in this way, is noted.
std::optional<OfferOutcome> Coordinator::offer_refused(const Swarm& swarm, const Session& session,
                                                       const Answer& answer) {
  const std::string& key = answer.key.value();
  const Register& value = answer.offer.value;
  const Policy& policy = options_.policies.of(key);
  const auto refused = [&](Reason reason, std::string text) {
    // Who may not read the key would learn from what becomes of his offer: always the same.
    OfferOutcome outcome =
        may_read(swarm, *session.rights, answer.key, swarm.state.find(answer.key).get())
            ? outcome_of(swarm, answer)
            : OfferOutcome{answer.key, answer.offer.hlc, false, {}};
    outcome.reason = reason;
    outcome.text = std::move(text);
    return outcome;
  };
  if (const Status shape = check_key(key); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  if (is_own_key(key))
    return refused(
        Reason::kReserved,
        fmt::format("'{}' is of the coordinator's own keys, which no round is held about", key));
  if (!policy.of_durable_registers())
    return refused(Reason::kWrongClass,
                   fmt::format("'{}' is no durable register by its policy, and rounds are held "
                               "about those only",
                               key));
  if (std::optional<std::string> text = too_large(answer.key, &value))
    return refused(Reason::kTooLarge, *std::move(text));
  if (const Status shape = check_register(value.content, value.bytes); !shape)
    return refused(Reason::kInvalid, shape.error().text);
  for (const Act act : {Act::kRead, Act::kWrite})
    if (std::optional<std::string> text = not_allowed(session, act, key))
      return refused(Reason::kNotAllowed, *std::move(text));
  const auto noted = [&](Reason reason, std::string text) {
    note_refusal(session, Act::kWrite, key, text);
    return refused(reason, std::move(text));
  };
  if (std::optional<std::string> text = needs_proposal(key))
    return noted(Reason::kNeedsProposal, *std::move(text));
  if (std::optional<std::string> text = not_sealed(answer.key, value.content))
    return noted(Reason::kNotSealed, *std::move(text));
  if (policy.signed_writes)
    return noted(Reason::kNotSigned,
                 fmt::format("'{}' takes signed writes only, by its policy, and offers are not "
                             "signed: put it",
                             key));
  return std::nullopt;
}

// A late answer may make another outcome of what a round decided: a commit like any other, which
// names the round that it amends.
void Coordinator::amend_round(DecidedRound& decided) {
  Swarm& swarm = *find(decided.round.swarm);
  const bool room = swarm.state.bytes() <= options_.state_bytes_max;
  Settlement settlement = rounds_.amend(decided, swarm.state, swarm.history, now_.monotonic);
  leave_claimed(swarm, settlement);
  if (settlement.puts.empty() || !writable_ || !room) {
    count("late_round_answers");
    return;
  }
  count("rounds_amended");
  const std::map<Key, Revision> versions = commit_round(swarm, decided.round.id, settlement);
  for (Round::Left& left : decided.keys)
    if (const auto version = versions.find(left.key); version != versions.end())
      left.version = version->second;
  tell_offers(swarm, decided.round, {}, settlement.puts.back().key,
              [&](const AgentId&, const Answer& offer) { return versions.contains(offer.key); });
}

// It took when its value stands now.
OfferOutcome Coordinator::outcome_of(const Swarm& swarm, const Answer& answer) {
  const RecordPtr now = swarm.state.find(answer.key);
  const bool live = now && now->live();
  const Register* stands = live ? std::get_if<Register>(&*now->value) : nullptr;
  return {answer.key, answer.offer.hlc, stands != nullptr && *stands == answer.offer.value,
          live ? now->version : Revision{}};
}

// Every such offer is answered, of keys above `after` and up to `through`.
void Coordinator::tell_offers(const Swarm& swarm, const Round& round, const Key& after,
                              const Key& through,
                              const std::function<bool(const AgentId&, const Answer&)>& tells) {
  std::map<std::size_t, std::vector<OfferOutcome>> outcomes;  // by place in the roster
  const auto end = round.words.upper_bound(through);
  for (auto named = round.words.upper_bound(after); named != end; ++named) {
    for (const Round::Word& word : named->second) {
      const AgentId& member = round.roster[word.member];
      const Answer& answer = round.answers.at(member).answers[word.answer];
      if (answer.kind == AnswerKind::kOffer && tells(member, answer))
        outcomes[word.member].push_back(outcome_of(swarm, answer));
    }
  }
  for (auto& [member, of_member] : outcomes) {
    // It may have joined anew since it answered.
    const Session* session = sessions_.holder(round.swarm, round.roster[member]);
    if (session != nullptr)
      send(session->peer, make_message(OfferResult{session->id, round.id, std::move(of_member)}));
  }
}

StateRequest Coordinator::state_request(const Round& round, const AgentId& member) {
  StateRequest request;
  request.swarm = round.swarm;
  request.start = start_;
  request.round = round.id;
  request.epoch = store_.epoch;
  // Of the asking, also in a reminder: the versions of the keys are.
  request.head = round.head;
  request.digest = round.digest;
  request.all = round.all;
  for (const AskedKey& asked : round.keys)
    if (round.asks(member, asked.key)) request.keys.push_back(asked);
  request.remaining_millis = std::max<std::int64_t>((round.deadline - now_.monotonic).count, 0);
  return request;
}

bool Coordinator::hides(const Swarm& swarm, const Round& round) const {
  return std::ranges::any_of(round.wanted,
                             [&](const Key& key) { return !all_may_read(swarm, key); });
}

void Coordinator::ask(Round round) {
  Swarm& swarm = *find(round.swarm);
  round.id = random_.id<RoundId>();
  round.head = swarm.state.head();
  round.digest = public_digest(swarm);
  round.roster.clear();
  round.restricted.clear();
  round.answers.clear();
  round.words.clear();
  round.late.clear();
  // Of a key that not everybody may read, only those are asked who may, each by its own connection.
  const bool hidden = hides(swarm, round);
  for (const Session* session : sessions_.of_swarm(round.swarm)) {
    if (hidden && std::ranges::none_of(round.wanted, [&](const Key& key) {
          return session->rights->allows(Act::kRead, key.value());
        }))
      continue;
    const Health health = sessions_.health(*session, now_.monotonic);
    if (session->role == Role::kMember && session->attached &&
        (health == Health::kHealthy || health == Health::kDegraded)) {
      round.roster.push_back(session->agent);
      if ((round.all || hidden) && !session->rights->everything(Act::kRead))
        round.restricted.emplace(session->agent, session->rights);
    }
  }
  if (round.roster.empty()) {
    report(round, RoundOutcome::kNoAgents, Code::kCommitted,
           fmt::format("swarm '{}' has no live member to ask", round.swarm.value()));
    return;
  }
  if (!round.again) {
    for (const Key& key : round.wanted) {
      const RecordPtr record = swarm.state.find(key);
      const bool live = record && record->live();
      round.keys.push_back(
          {key, live ? record->version : Revision{}, live ? record->content : Hash128{}});
    }
  }
  const std::int64_t time = (round.deadline - now_.monotonic).count;
  round.remind_at = now_.monotonic + Millis{std::max<std::int64_t>(time / 4, 1)};
  round.reminded = false;
  if (hidden) {
    for (const AgentId& member : round.roster)
      send(sessions_.holder(round.swarm, member)->peer, make_message(state_request(round, member)));
  } else {
    StateRequest request = state_request(round, {});
    request.broadcast = swarm.broadcast = swarm.broadcast.next();
    actions_->send.emplace_back(Broadcast{round.swarm, make_message(std::move(request))});
  }
  count("rounds_asked");
  rounds_.start(std::move(round));
}

void Coordinator::conclude_rounds() {
  for (Round& round : rounds_.starved(now_.monotonic))
    report(round, RoundOutcome::kTimeout, Code::kCommitted,
           "the time was over before the round could be asked: others held its keys");
  for (const SwarmId& id : rounds_.swarms_with_rounds()) {
    const Swarm& swarm = *find(id);
    for (const RoundId round : rounds_.over(now_.monotonic, swarm.state)) conclude(round);
  }
}

void Coordinator::ask_rounds() {
  for (Round& round : std::exchange(to_ask_again_, {})) ask(std::move(round));
  while (std::optional<Round> next = rounds_.next_to_ask()) ask(*std::move(next));
  for (const auto& [id, member] : rounds_.reminders(now_.monotonic)) {
    const Round* round = rounds_.find(id);
    const Session* session = sessions_.holder(round->swarm, member);
    if (session != nullptr) send(session->peer, make_message(state_request(*round, member)));
  }
}

// All inputs of what a round decided about a key. The committed value is one where it is live;
// those who hold it have their votes in it.
Receipt Coordinator::receipt_of(const Swarm& swarm, RoundId round,
                                const Settlement::Weighed& weighed, const Record* standing) const {
  Receipt receipt;
  receipt.key = weighed.key;
  receipt.round = round;
  receipt.rule = weighed.rule;
  receipt.electorate = weighed.electorate;
  const bool live = standing != nullptr && standing->live();
  if (standing != nullptr) receipt.inputs.push_back(input_of(*standing));
  if (live) receipt.inputs.front().weight += static_cast<std::uint32_t>(weighed.same);
  std::set<Revision> ancestors;
  for (std::size_t i = 0; i < weighed.inputs.size(); ++i) {
    const RoundInput& input = weighed.inputs[i];
    const std::uint32_t votes = weighed.weights.empty() ? 0 : weighed.weights[i];
    if (input.kind == AnswerKind::kSame && live) receipt.inputs.front().weight += votes;
    if (input.kind != AnswerKind::kOffer) continue;
    receipt.inputs.push_back(
        input_of(input.agent, input.offer.based_on, input.offer.hlc, input.offer.value, false));
    receipt.inputs.back().weight = votes;
    if (!weighed.merges) continue;
    const RecordPtr began = version_of(swarm, weighed.key, standing, input.offer.based_on);
    if (!began || !ancestors.insert(began->version).second) continue;
    receipt.inputs.push_back(input_of(*began));
    receipt.inputs.back().committed = false;
    receipt.inputs.back().ancestor = true;
  }
  return receipt;
}

// What an offer began from: what stands, or an earlier version that is kept; else null.
RecordPtr Coordinator::version_of(const Swarm& swarm, const Key& key, const Record* standing,
                                  Revision version) const {
  if (standing != nullptr && standing->version == version)
    return std::make_shared<const Record>(*standing);
  return swarm.history.at(key, version);
}

bool Coordinator::park_offers(Swarm& swarm, RoundId round, const Settlement::Weighed& weighed,
                              const Record* standing) {
  bool room = true;
  ParkedConflict conflict;
  conflict.key = weighed.key;
  conflict.round = round;
  conflict.sides = {side_of(standing)};
  for (const RoundInput& input : weighed.inputs) {
    if (input.kind != AnswerKind::kOffer ||
        swarm.inbox.holds(weighed.key, input.agent, input.offer.hlc))
      continue;
    if (!swarm.inbox.has_room(weighed.key, input.offer.value.bytes.size())) {
      room = false;
      continue;
    }
    const std::optional<Register> began =
        register_of(version_of(swarm, weighed.key, standing, input.offer.based_on).get());
    if (conflict.sides.size() == 1) conflict.ancestor = began;
    if (conflict.ancestor != began) conflict.ancestor.reset();
    conflict.sides.push_back(
        {input.agent, input.offer.based_on, input.offer.hlc, now_.wall_millis, input.offer.value});
  }
  if (!room) count("conflicts_without_room");
  if (conflict.sides.size() == 1) return false;
  (void)park(swarm, std::move(conflict));
  return true;
}

// One commit for all that was settled; more only where one frame could not carry it. Gives the
// versions that its keys have now.
std::map<Key, Revision> Coordinator::commit_round(Swarm& swarm, RoundId id,
                                                  const Settlement& settlement) {
  std::map<Key, Revision> versions;
  std::multimap<Key, const Settlement::Weighed*> weighed_of;
  for (const Settlement::Weighed& weighed : settlement.weighed)
    weighed_of.emplace(weighed.key, &weighed);
  std::size_t next_put = 0;
  while (next_put < settlement.puts.size()) {
    const Revision revision = swarm.state.head().next();
    std::vector<Change> changes;
    std::size_t bytes = 0;
    for (; next_put < settlement.puts.size(); ++next_put) {
      const Settlement::Put& put = settlement.puts[next_put];
      if (!changes.empty() && bytes + put.size() > limits::kCommitBytes) break;
      bytes += put.size();
      const RecordPtr standing = swarm.state.find(put.key);
      auto record = std::make_shared<Record>();
      record->value = put.value;
      record->version = revision;
      record->commit_wall_millis = now_.wall_millis;
      record->hlc = put.hlc;
      record->writer = {AgentId(kCoordinatorName), Incarnation(start_.value()), Seq(id.value())};
      if (!put.winner.empty()) record->metadata["offered_by"] = put.winner.value();
      if (put.amends) {
        record->metadata["amends"] = to_hex(id.value());
        record->metadata["amends_revision"] = fmt::to_string(put.amends->value());
      }
      record->content = content_hash(*record->value);
      if (standing) {
        record->receipt = standing->receipt;
        record->receipts = standing->receipts;
      }
      for (auto at = weighed_of.lower_bound(put.key); at != weighed_of.upper_bound(put.key); ++at) {
        const Settlement::Weighed& weighed = *at->second;
        const Record* const stood = weighed.stood ? weighed.stood->get() : standing.get();
        Receipt receipt = receipt_of(swarm, id, weighed, stood);
        receipt.version = revision;
        receipt.output = record->content;
        record->choice = choice_over(standing.get(), receipt.rule);
        write_receipt(swarm, std::move(receipt), standing.get(), record->receipt, record->receipts);
      }
      (void)hlc_.observe(put.hlc, now_.wall_millis);
      versions[put.key] = revision;
      changes.push_back({put.key, std::move(record)});
    }
    commit(swarm, std::move(changes), id, {});
  }
  return versions;
}

// A round brings no token, so it writes nothing under a claim; the offers stay.
void Coordinator::leave_claimed(const Swarm& swarm, Settlement& settlement) {
  std::set<Key> claimed;
  for (const Settlement::Put& put : settlement.puts)
    if (swarm.claims.over(put.key.value()) != nullptr) claimed.insert(put.key);
  if (claimed.empty()) return;
  count("round_keys_claimed", claimed.size());
  const auto of_claim = [&](const auto& one) { return claimed.contains(one.key); };
  std::erase_if(settlement.puts, of_claim);
  std::erase_if(settlement.weighed, of_claim);
  std::erase_if(settlement.amendable, of_claim);
  for (KeyReport& report : settlement.reports)
    if (of_claim(report)) report.outcome = RoundOutcome::kMoved;
  settlement.undecided.insert(settlement.undecided.end(), claimed.begin(), claimed.end());
}

void Coordinator::conclude(RoundId id) {
  if (!settle_slice(*rounds_.find(id))) return;
  Round round = rounds_.take(id);
  const SwarmId swarm = round.swarm;
  std::map<AgentId, StateResponse> belated = std::exchange(round.belated, {});
  keep_for_late_answers(round);
  report_or_ask_again(std::move(round));
  for (auto& [agent, response] : belated) hear_late(swarm, agent, std::move(response));
}

bool Coordinator::settle_slice(Round& round) {
  Swarm& swarm = *find(round.swarm);
  Settlement settlement =
      rounds_.settle(round, swarm.state, swarm.history, options_.round_slice_keys);
  leave_claimed(swarm, settlement);
  const auto stop = [&round](Code code, std::string text) {
    if (!round.through.empty()) text += "; a part of its keys was settled before";
    round.stopped = Error{code, std::move(text)};
    return true;
  };
  // Offers that lose leave receipts, so a round that commits nothing may write too.
  if (!writable_ && (!settlement.puts.empty() || !settlement.weighed.empty()))
    return stop(Code::kUnavailable, not_writable_text_);
  if (!settlement.puts.empty() && swarm.state.bytes() > options_.state_bytes_max) {
    count("overloaded");
    return stop(Code::kOverloaded, state_full_text(swarm));
  }

  const std::map<Key, Revision> versions = commit_round(swarm, round.id, settlement);
  // Keys that nobody decided: their offers stay for the next round.
  std::set<Key> undecided(settlement.moved.begin(), settlement.moved.end());
  undecided.insert(settlement.undecided.begin(), settlement.undecided.end());
  std::set<Key> parked;
  // Offers that were weighed and not taken leave a receipt too, where a record stands to hold it.
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    if (versions.contains(weighed.key)) continue;
    const RecordPtr standing = swarm.state.find(weighed.key);
    if (weighed.park) {
      parked.insert(weighed.key);
      if (!park_offers(swarm, round.id, weighed, standing.get())) continue;
    }
    if (standing)
      close_with_receipt(swarm, receipt_of(swarm, round.id, weighed, standing.get()), standing);
  }

  for (KeyReport key_report : settlement.reports) {
    const auto version = versions.find(key_report.key);
    if (version != versions.end()) key_report.version = version->second;
    round.reports.push_back(std::move(key_report));
  }

  // Every offer that was used is answered. One that a conflict had no room for stays with its
  // agent.
  tell_offers(swarm, round, round.through, settlement.through,
              [&](const AgentId& agent, const Answer& offer) {
                return parked.contains(offer.key)
                           ? swarm.inbox.holds(offer.key, agent, offer.offer.hlc)
                           : !undecided.contains(offer.key);
              });
  if (round.answers.size() < round.roster.size())
    for (Round::Left& left : settlement.amendable) {
      if (const RecordPtr now = swarm.state.find(left.key)) left.version = now->version;
      left.head = swarm.state.head();
      round.left.push_back(std::move(left));
    }
  std::ranges::move(settlement.moved, std::back_inserter(round.moved));
  round.through = std::move(settlement.through);
  return settlement.complete;
}

void Coordinator::report_or_ask_again(Round round) {
  const Swarm& swarm = *find(round.swarm);
  // A question names so many keys at most; of a round over all more may have moved.
  const bool time_left = now_.monotonic < round.deadline && !round.stopped;
  const std::size_t asked_again = time_left ? std::min(round.moved.size(), limits::kRoundKeys) : 0;
  for (std::size_t i = asked_again; i < round.moved.size(); ++i) {
    const Key& key = round.moved[i];
    KeyReport moved;
    moved.key = key;
    moved.outcome = RoundOutcome::kMoved;
    moved.strategy = to_text(options_.policies.of(key.value()).strategy);
    if (const RecordPtr record = swarm.state.find(key); record && record->live())
      moved.version = record->version;
    round.reports.push_back(std::move(moved));
  }
  if (asked_again > 0) {
    round.moved.resize(asked_again);
    Round again = std::move(round);
    again.again = true;
    again.all = false;
    again.over = false;
    again.through = {};
    again.looked = {};
    again.keys.clear();
    again.wanted = std::exchange(again.moved, {});  // what it holds against other rounds
    for (const Key& key : again.wanted) {
      const RecordPtr record = swarm.state.find(key);
      const bool live = record && record->live();
      again.keys.push_back(
          {key, live ? record->version : Revision{}, live ? record->content : Hash128{}});
    }
    count("rounds_asked_again");
    to_ask_again_.push_back(std::move(again));
    return;
  }
  RoundOutcome worst = RoundOutcome::kUnchanged;
  keep_from_caller(round);
  for (const KeyReport& key_report : round.reports)
    if (weight(key_report.outcome) > weight(worst)) worst = key_report.outcome;
  // A round over all keys in which somebody stayed silent: that one may have had an offer.
  if (round.all && round.answers.size() < round.roster.size())
    worst = round.answers.empty() ? RoundOutcome::kTimeout : RoundOutcome::kPartial;
  const Error stopped = round.stopped.value_or(Error{Code::kCommitted, {}});
  report(round, worst, stopped.code, stopped.text);
}

// Of a round whose missing members may still answer.
void Coordinator::keep_for_late_answers(Round& round) {
  std::vector<Round::Left> keys = std::exchange(round.left, {});
  if (keys.empty()) return;
  for (Round::Left& left : keys)
    left.until = now_.monotonic + Millis{options_.policies.of(left.key.value()).amend_millis};
  rounds_.keep({round, std::move(keys)});
}

// Safety S1: of a key that the caller may not read he hears only where he named it, and then
// nothing of what stands there or who offered it.
void Coordinator::keep_from_caller(Round& round) {
  const Swarm* const swarm = find(round.swarm);
  if (swarm == nullptr) return;  // then it has no reports
  // Of the connection that the report goes to, whoever has it now.
  const Session* const session = sessions_.by_peer(round.caller);
  const RightsPtr rights =
      session != nullptr && session->swarm == round.swarm ? session->rights : swarm->open_to_all;
  const SwarmState::Shown shown = shown_to(*swarm, *rights);
  if (!shown) return;
  if (!round.named)
    std::erase_if(round.reports, [&](const KeyReport& report) { return !shown(report.key); });
  for (KeyReport& report : round.reports) {
    if (shown(report.key)) continue;
    KeyReport bare;
    bare.key = std::move(report.key);
    bare.outcome = report.outcome;
    bare.strategy = std::move(report.strategy);
    report = std::move(bare);
  }
}

void Coordinator::report(Round& round, RoundOutcome outcome, Code code, std::string text) {
  SyncReport report;
  report.session = round.caller_session;
  report.request = round.request;
  report.round = round.id;
  report.outcome = outcome;
  report.code = code;
  report.text = std::move(text);
  if (const Swarm* swarm = find(round.swarm)) report.head = swarm->state.head();
  report.expected = static_cast<std::uint32_t>(round.roster.size());
  for (const AgentId& member : round.roster) {
    if (round.answers.contains(member)) {
      report.answered.push_back(member);
    } else {
      report.missing.push_back(member);
    }
  }
  report.late.assign(round.late.begin(), round.late.end());
  report.elapsed_millis = (now_.monotonic - round.started).count;
  std::size_t bytes = 0;
  keep_from_caller(round);
  for (const KeyReport& key : round.reports) {
    bytes += 64 + key.key.value().size() + key.winner.value().size();
    if (bytes > kReportBytes) {
      report.text += fmt::format("{}{} of {} keys are named", report.text.empty() ? "" : "; ",
                                 report.keys.size(), round.reports.size());
      break;
    }
    report.keys.push_back(key);
  }
  count("rounds_reported");
  if (round.id) rounds_.reported(round, now_.monotonic);
  send(round.caller, make_message(std::move(report)));
}

}  // namespace waggle
