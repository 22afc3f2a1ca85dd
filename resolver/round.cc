#include "resolver/round.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/check.h"
#include "base/limits.h"
#include "resolver/concurrent.h"
#include "resolver/join/vector_clock.h"
#include "resolver/merge_by_timestamp.h"
#include "resolver/three_way.h"

namespace waggle {
namespace {

// The type of the key, else of its policy, else the one that offers name. Empty: they disagree.
std::optional<ValueType> round_type(const RoundQuestion& q) {
  if (q.present != nullptr && q.present->live()) return type_of(*q.present->value);
  if (q.policy->type) return q.policy->type;
  // Otherwise one agent could bypass the vote or the person by naming a type.
  if (q.policy->strategy == Strategy::kQuorum || q.policy->strategy == Strategy::kManual)
    return ValueType::kRegister;
  std::optional<ValueType> named;
  for (const RoundInput& input : q.answers) {
    const std::optional<ValueType> crdt = input.offer.hints.crdt;
    if (input.kind != AnswerKind::kOffer || !crdt) continue;
    if (named && named != crdt) return std::nullopt;
    named = crdt;
  }
  return named.value_or(ValueType::kRegister);
}

const MergeState& merge_state_of(const Record* record) {
  static const MergeState kEmpty;
  return record != nullptr && record->merge_state ? *record->merge_state : kEmpty;
}

RoundDecision reject_offers(const RoundQuestion& q, Reason reason, const std::string& text) {
  RoundDecision decision;
  for (const RoundInput& input : q.answers)
    if (input.kind == AnswerKind::kOffer) decision.unused.push_back({input.agent, reason, text});
  return decision;
}

bool moved(const RoundQuestion& q) {
  const bool live = q.present != nullptr && q.present->live();
  return (live ? q.present->version : Revision{}) != q.asked;
}

bool same_value(const Register& a, const Register& b) {
  return a.content == b.content && a.bytes == b.bytes;
}

std::size_t answered(const RoundQuestion& q) {
  std::size_t members = q.answers.size();
  for (const auto& [kind, others] : q.others) members += others.members;
  return members;
}

bool has_offer(const RoundQuestion& q) {
  for (const RoundInput& input : q.answers)
    if (input.kind == AnswerKind::kOffer) return true;
  return false;
}

std::uint64_t votes_of(const RoundQuestion& q, const AgentId& agent) {
  return q.policy->weight_of(agent);
}

std::uint64_t electorate_of(const RoundQuestion& q) {
  return q.electorate != 0 ? q.electorate : q.roster;
}

// Votes for each value: the committed one has the index answers.size().
struct Tally {
  std::map<std::size_t, std::uint64_t> votes;  // by the first answer that holds the value
  std::size_t best = 0;
  std::uint64_t most = 0;
  std::uint64_t answered = 0;  // votes of all who answered, whatever they said
};

Tally tally(const RoundQuestion& q) {
  const std::size_t committed = q.answers.size();
  const Register* stands = register_in(q.present);
  std::map<std::pair<ContentType, std::string_view>, std::size_t> first_with;  // of the answers
  Tally tally;
  for (const auto& [kind, others] : q.others) {
    tally.answered += others.votes;
    if (kind == AnswerKind::kSame && stands != nullptr)
      tally.votes[committed] = tally.most = others.votes;
  }
  if (tally.most > 0) tally.best = committed;
  for (std::size_t i = 0; i < q.answers.size(); ++i) {
    const RoundInput& input = q.answers[i];
    tally.answered += votes_of(q, input.agent);
    std::size_t holds = committed;
    if (input.kind == AnswerKind::kOffer) {
      const Register& value = input.offer.value;
      if (stands == nullptr || !same_value(value, *stands))
        holds = first_with.try_emplace({value.content, value.bytes}, i).first->second;
    } else if (input.kind != AnswerKind::kSame || stands == nullptr) {
      continue;  // absent, behind and differs vote for nothing; `same` needs a value to vote for
    }
    const std::uint64_t votes = tally.votes[holds] += votes_of(q, input.agent);
    if (votes > tally.most) {
      tally.most = votes;
      tally.best = holds;
    }
  }
  return tally;
}

bool covered(const RoundQuestion& q, std::uint64_t answered) {
  return answered * 1000 >= electorate_of(q) * q.policy->coverage_permille;
}

Stamp stamp_of(const RoundInput& input) {
  return {input.offer.stamp(), input.agent};
}

// True if the offer is based on a value that has been deleted since.
bool misses_deletion(const RoundQuestion& q, const RoundInput& input) {
  return q.deletions_known && register_in(q.present) == nullptr &&
         input.kind == AnswerKind::kOffer && input.offer.based_on;
}

// Walks the chain of the policy.
class Decider {
 public:
  explicit Decider(const RoundQuestion& question) : q_(question) {}

  RoundDecision decide() {
    for (const Strategy strategy : q_.policy->chain()) {
      if (std::optional<RoundDecision> decision = ask(strategy)) {
        if (decision->rule.empty() || !has_offer(q_)) {
          decision->rule.clear();
        } else {
          decision->rule = passed_ + decision->rule;
        }
        return *std::move(decision);
      }
    }
    return keep();
  }

 private:
  std::optional<RoundDecision> ask(Strategy strategy) {
    if (strategy == Strategy::kKeep) return keep();
    if (strategy == Strategy::kQuorum) return quorum();
    if (!has_offer(q_)) return RoundDecision{};  // nothing is in question
    switch (strategy) {
      case Strategy::kLww:
      case Strategy::kFww:
        return by_stamp(strategy == Strategy::kLww);
      case Strategy::kVector:
        return by_version();
      case Strategy::kMerge:
        return merge();
      case Strategy::kCustom:
        return join();
      case Strategy::kCrdt:
        return crdt();
      default:
        return parked();
    }
  }

  std::optional<RoundDecision> pass(std::string_view rule) {
    passed_ += fmt::format("{} otherwise ", rule);
    return std::nullopt;
  }

  [[nodiscard]] bool missed_deletion() const {
    return std::ranges::any_of(
        q_.answers, [this](const RoundInput& input) { return misses_deletion(q_, input); });
  }

  // Applies when there are several values, counting the current one, and all are equal.
  std::optional<RoundDecision> all_equal() const {
    const Register* const current = register_in(q_.present);
    // Creating the key must not bypass a quorum, or an answer that may still differ.
    if (current == nullptr && (no_quorum_ || answered(q_) < q_.roster)) return std::nullopt;
    const Register* value = current;
    std::vector<std::size_t> offers;
    for (std::size_t i = 0; i < q_.answers.size(); ++i) {
      if (q_.answers[i].kind != AnswerKind::kOffer) continue;
      const Offer& offer = q_.answers[i].offer;
      if (value == nullptr) value = &offer.value;
      const bool deleted_since = current == nullptr && offer.based_on;
      if (deleted_since || !same_value(*value, offer.value)) return std::nullopt;
      offers.push_back(i);
    }
    if (current == nullptr && offers.size() < 2) return std::nullopt;
    return takes(offers.front(), "equal");
  }

  RoundDecision keep() const {
    RoundDecision decision;
    if (!has_offer(q_)) return decision;
    if (std::optional<RoundDecision> equal = all_equal()) return *std::move(equal);
    if (no_quorum_) {
      decision.outcome = RoundOutcome::kNoQuorum;
    } else if (!passed_.empty() || register_in(q_.present) == nullptr) {
      const Strategy strategy = q_.policy->strategy;
      const bool uses_bases = strategy == Strategy::kMerge || strategy == Strategy::kVector;
      decision = reject_offers(
          q_, Reason::kNone,
          fmt::format("strategy '{}' could not choose a value; {}set `otherwise` or another "
                      "`strategy` in the key's policy",
                      to_text(strategy), uses_bases ? "read the key and offer again, or " : ""));
    }
    decision.rule = "keep";
    return decision;
  }

  RoundDecision crdt() const {
    Join join = join_registers(q_.present, q_.answers);
    RoundDecision decision = makes(std::get<Register>(*std::move(join.value)), "crdt");
    decision.joined = true;
    decision.merge_state = std::move(join.state);
    return decision;
  }

  RoundDecision parked() const {
    if (std::optional<RoundDecision> equal = all_equal()) return *std::move(equal);
    RoundDecision decision;
    decision.outcome = RoundOutcome::kParked;
    decision.park = true;
    decision.rule = "manual";
    return decision;
  }

  RoundDecision takes(std::size_t winner, std::string rule) const {
    RoundDecision decision;
    decision.winner = winner;
    decision.rule = std::move(rule);
    const Register* stands = register_in(q_.present);
    decision.commit = stands == nullptr || !same_value(q_.answers[winner].offer.value, *stands);
    if (decision.commit) decision.outcome = RoundOutcome::kResolved;
    return decision;
  }

  RoundDecision makes(Register value, std::string rule) const {
    RoundDecision decision;
    decision.rule = std::move(rule);
    const Register* stands = register_in(q_.present);
    if (stands != nullptr && same_value(value, *stands)) return decision;
    for (std::size_t i = 0; i < q_.answers.size(); ++i)
      if (q_.answers[i].kind == AnswerKind::kOffer && same_value(q_.answers[i].offer.value, value))
        decision.winner = i;
    if (!decision.winner) decision.made = std::move(value);
    decision.commit = true;
    decision.outcome = RoundOutcome::kResolved;
    return decision;
  }

  std::optional<RoundDecision> quorum() {
    const Tally votes = tally(q_);
    const std::string rule = fmt::format("quorum({})", q_.policy->quorum.permille);
    if (covered(q_, votes.answered) && reaches(votes.most, electorate_of(q_), q_.policy->quorum)) {
      RoundDecision decision;
      decision.rule = rule;
      // The committed value won; whoever offered that same value took it too.
      if (votes.best == q_.answers.size()) return decision;
      decision.winner = votes.best;
      decision.commit = true;
      decision.outcome = RoundOutcome::kResolved;
      return decision;
    }
    if (!has_offer(q_)) return RoundDecision{};
    no_quorum_ = true;
    return pass(rule);
  }

  // The committed record is an input too: of fww the only one, where it is live.
  std::optional<RoundDecision> by_stamp(bool greatest) {
    const std::string rule(to_text(greatest ? Strategy::kLww : Strategy::kFww));
    const auto better = [greatest](const Stamp& a, const Stamp& b) {
      return greatest ? a > b : a < b;
    };
    RoundDecision kept;
    kept.rule = rule;
    if (!greatest && register_in(q_.present) != nullptr) return kept;
    struct Side {
      Stamp stamp;
      const Register* value;  // null: a deletion
      std::optional<std::size_t> answer;
    };
    std::vector<Side> sides;
    if (q_.present != nullptr && greatest)
      sides.push_back(
          {{q_.present->stamp(), q_.present->writer.agent}, register_in(q_.present), {}});
    for (std::size_t i = 0; i < q_.answers.size(); ++i)
      if (q_.answers[i].kind == AnswerKind::kOffer)
        sides.push_back({stamp_of(q_.answers[i]), &q_.answers[i].offer.value, i});
    const Side& best = *std::ranges::min_element(sides, better, &Side::stamp);
    const auto rivals = [&](const Side& side) {
      // An offer is not concurrent with the value that it is based on.
      if (!side.answer && side.value != nullptr && best.answer &&
          q_.answers[*best.answer].offer.based_on >= q_.present->version)
        return false;
      if (&side == &best || !too_close(best.stamp, side.stamp, q_.policy->conflict_window_millis))
        return false;
      return best.value == nullptr || side.value == nullptr || *best.value != *side.value;
    };
    if (std::ranges::any_of(sides, rivals)) return pass(rule);
    return best.answer ? takes(*best.answer, rule) : kept;
  }

  std::optional<RoundDecision> by_clock() {
    const bool live = register_in(q_.present) != nullptr;
    const VectorClock& current = merge_state_of(q_.present).clock;
    std::vector<ClockedValue> values;
    std::vector<std::size_t> offers;
    for (std::size_t i = 0; i < q_.answers.size(); ++i) {
      if (q_.answers[i].kind != AnswerKind::kOffer) continue;
      values.push_back({&q_.answers[i].offer.hints.clock, content_hash(q_.answers[i].offer.value)});
      offers.push_back(i);
    }
    if (live && !current.empty()) values.push_back({&current, q_.present->content});
    const std::optional<std::size_t> latest = causally_latest(values);
    if (!latest) return pass(kVectorClockRule);
    if (*latest == offers.size()) return makes(*register_in(q_.present), kVectorClockRule);
    // A value written without a clock is replaced only by an agent that had seen it.
    if (live && current.empty() && q_.answers[offers[*latest]].offer.based_on < q_.present->version)
      return pass(kVectorClockRule);
    return takes(offers[*latest], kVectorClockRule);
  }

  std::optional<RoundDecision> by_version() {
    const auto has_clock = [](const RoundInput& input) {
      return input.kind == AnswerKind::kOffer && !input.offer.hints.clock.empty();
    };
    if (std::ranges::any_of(q_.answers, has_clock)) return by_clock();
    if (missed_deletion()) return pass("vector");
    std::optional<std::size_t> winner;
    bool twice = false;
    for (std::size_t i = 0; i < q_.answers.size(); ++i) {
      if (q_.answers[i].kind != AnswerKind::kOffer) continue;
      const Revision based_on = q_.answers[i].offer.based_on;
      if (!winner || based_on > q_.answers[*winner].offer.based_on) {
        winner = i;
        twice = false;
      } else if (based_on == q_.answers[*winner].offer.based_on &&
                 !same_value(q_.answers[i].offer.value, q_.answers[*winner].offer.value)) {
        twice = true;
      }
    }
    const bool stands = q_.present != nullptr && q_.present->live();
    const Revision version = stands ? q_.present->version : Revision{};
    if (twice || q_.answers[*winner].offer.based_on < version) return pass("vector");
    return takes(*winner, "vector");
  }

  // What stands is changed by one offer after the other.
  std::optional<RoundDecision> merge() {
    const MergeRule& rule = q_.policy->merging;
    const std::string name = to_text(rule);
    if (missed_deletion()) return pass(name);
    const Register* stands = register_in(q_.present);
    std::optional<Register> value;
    if (stands != nullptr) value = *stands;
    for (const RoundInput& input : q_.answers) {
      if (input.kind != AnswerKind::kOffer) continue;
      if (!value) {  // nothing stands: the first offer begins
        value = input.offer.value;
        continue;
      }
      const RecordPtr base = base_of(input);
      const Register* began = register_in(base.get());
      if (began == nullptr && same_value(*value, input.offer.value)) continue;
      if (began == nullptr) return pass(name);
      std::optional<ThreeWay> merged = merge_three_way(*began, *value, input.offer.value, rule);
      const bool decided = merged && (merged->conflicts.empty() || rule.favor != MergeFavor::kNone);
      if (!decided) return merge_overlaps(name);
      value = std::move(merged->value);
    }
    return makes(*std::move(value), name);
  }

  std::optional<RoundDecision> merge_overlaps(const std::string& name) {
    if (q_.present == nullptr) return pass(name);
    std::vector<RecordPtr> bases;
    std::vector<StampedValue> offers;
    for (const RoundInput& input : q_.answers)
      if (input.kind == AnswerKind::kOffer)
        offers.push_back({&input.offer.value, stamp_of(input),
                          register_in(bases.emplace_back(base_of(input)).get())});
    std::optional<TimestampMerge> merged = merge_by_timestamp(
        *q_.policy, {register_in(q_.present), {q_.present->stamp(), q_.present->writer.agent}},
        std::move(offers));
    return merged ? makes(std::move(merged->value), to_text(merged->rule)) : pass(name);
  }

  [[nodiscard]] RecordPtr base_of(const RoundInput& input) const {
    if (input.earlier_offer) return input.earlier_offer;
    const Revision version = input.offer.based_on;
    if (q_.present != nullptr && q_.present->version == version)
      return std::make_shared<const Record>(*q_.present);
    return q_.history ? q_.history(version) : nullptr;
  }

  std::optional<RoundDecision> join() {
    const std::string rule = fmt::format("custom({})", q_.policy->merger);
    const Merger* merger =
        q_.policies != nullptr ? q_.policies->merger(q_.policy->merger) : nullptr;
    if (merger == nullptr) return pass(rule);
    const Register* stands = register_in(q_.present);
    std::optional<Register> value;
    if (stands != nullptr) value = *stands;
    for (const RoundInput& input : q_.answers) {
      if (input.kind != AnswerKind::kOffer) continue;
      if (!value) {
        value = input.offer.value;
        continue;
      }
      Result<std::string> joined = join_by(*merger, value->bytes, input.offer.value.bytes);
      if (!joined) return pass(rule);
      value->bytes = *std::move(joined);
    }
    return makes(*std::move(value), rule);
  }

  const RoundQuestion& q_;
  bool no_quorum_ = false;
  std::string passed_;
};

// True if the key changed since the request and the strategy cannot take the new value as an input.
bool must_ask_again(const RoundQuestion& q) {
  const Strategy first = q.policy->strategy;
  return first != Strategy::kLww && first != Strategy::kFww && first != Strategy::kCrdt &&
         first != Strategy::kKeep && round_type(q) == ValueType::kRegister && moved(q);
}

// An offer that equals the current value renews its timestamp. Under fww, the first one counts.
void renew_timestamp(const RoundQuestion& q, MergeState& state) {
  const Register* const current = register_in(q.present);
  if (current == nullptr || q.policy->uses(Strategy::kFww)) return;
  Hlc newest = q.present->stamp();
  for (const RoundInput& input : q.answers)
    if (input.kind == AnswerKind::kOffer && same_value(input.offer.value, *current))
      newest = std::max(newest, input.offer.stamp());
  if (newest > q.present->stamp()) state.stamps[kRootPath] = newest;
}

// Keeps the timestamp and vector clock that later rounds compare against.
void remember_hints(const RoundQuestion& q, RoundDecision& decision) {
  const MergeState& before = merge_state_of(q.present);
  MergeState& state = decision.merge_state;
  if (!decision.joined && !decision.commit) {
    state = before;
    renew_timestamp(q, state);
  }
  state.clock = before.clock;
  if (!decision.commit && !decision.winner && !decision.joined) return;
  for (const RoundInput& input : q.answers)
    if (input.kind == AnswerKind::kOffer) advance_clock(state.clock, input.offer.hints.clock);
}

bool is_typed_offer(const RoundInput& input) {
  return input.kind == AnswerKind::kOffer &&
         input.offer.hints.crdt.value_or(ValueType::kRegister) != ValueType::kRegister;
}

UnusedOffer typed_offer_for_register(const RoundInput& input) {
  return {input.agent, Reason::kTypeMismatch,
          fmt::format("the key is a register, but the offer is a {}",
                      to_text(*input.offer.hints.crdt))};
}

// With a fallback, the next strategy decides between the deletion and the offer instead.
bool is_outdated_by_deletion(const RoundQuestion& q, const RoundInput& input) {
  const Strategy strategy = q.policy->strategy;
  const bool uses_base = strategy == Strategy::kMerge ||
                         (strategy == Strategy::kVector && input.offer.hints.clock.empty());
  return uses_base && q.policy->otherwise == Strategy::kKeep && misses_deletion(q, input);
}

RoundDecision decide_register(const RoundQuestion& q) {
  const auto unusable = [&q](const RoundInput& input) {
    return is_typed_offer(input) || is_outdated_by_deletion(q, input);
  };
  if (std::ranges::none_of(q.answers, unusable)) {
    RoundDecision decision = Decider(q).decide();
    remember_hints(q, decision);
    return decision;
  }
  RoundQuestion usable = q;
  for (RoundInput& input : usable.answers)
    if (unusable(input)) input.kind = AnswerKind::kBehind;
  RoundDecision decision = decide_register(usable);
  for (std::size_t i = 0; i < q.answers.size(); ++i) {
    const RoundInput& input = q.answers[i];
    if (!unusable(input)) continue;
    decision.repeated.push_back(i);
    decision.unused.push_back(
        is_typed_offer(input)
            ? typed_offer_for_register(input)
            : UnusedOffer{input.agent, Reason::kBaseLost,
                          "the key was deleted after the version that this offer is based on; "
                          "read the key and offer a new value"});
  }
  return decision;
}

RoundDecision decide_typed(const RoundQuestion& q, ValueType type) {
  RoundDecision decision;
  if (!has_offer(q)) return decision;
  std::optional<Join> totals = join_counter_totals(type, q.present, q.answers);
  Join join = totals ? *std::move(totals) : join_typed(type, q.present, q.answers, q.next);
  const Value* before = q.present != nullptr && q.present->live() ? &*q.present->value : nullptr;
  decision.commit = join.value && (before == nullptr || *before != *join.value);
  const std::optional<std::uint64_t> limit = q.policy->elements_max;
  if (decision.commit && limit &&
      count_of(*join.value) > std::max(*limit, before != nullptr ? count_of(*before) : 0))
    return reject_offers(
        q, Reason::kTooLarge,
        fmt::format("the merged value would have {} elements; the policy allows {}",
                    count_of(*join.value), *limit));
  // Without a rule there is no receipt, so a round that learns nothing writes nothing.
  if (decision.commit || join.state != merge_state_of(q.present))
    decision.rule = fmt::format("crdt({})", to_text(type));
  if (decision.commit) {
    decision.outcome = RoundOutcome::kResolved;
    decision.made = std::move(join.value);
  }
  decision.joined = true;
  decision.merge_state = std::move(join.state);
  decision.unused = std::move(join.unused);
  decision.repeated = std::move(join.repeated);
  return decision;
}

}  // namespace

bool settled(const RoundQuestion& q) {
  const std::size_t members = answered(q);
  WAGGLE_CHECK(q.policy != nullptr && members <= q.roster);
  if (members == q.roster || must_ask_again(q)) return true;
  if (members == 0) return false;  // the first one makes something else of `timeout`
  if (round_type(q) != ValueType::kRegister) return false;  // every offer counts in a join
  if (q.policy->strategy == Strategy::kKeep) return register_in(q.present) != nullptr;
  if (q.policy->strategy == Strategy::kFww)  // what stands was first
    return q.present != nullptr && q.present->live();
  // A missing offer could be the greatest, or change what is made of all.
  if (q.policy->strategy != Strategy::kQuorum) return false;
  const Tally votes = tally(q);
  if (covered(q, votes.answered) && reaches(votes.most, electorate_of(q), q.policy->quorum))
    return true;
  // Without a differing offer nothing is in question yet, but a missing answer may bring one.
  const auto differs = [current = register_in(q.present)](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer &&
           (current == nullptr || *current != input.offer.value);
  };
  return std::ranges::any_of(q.answers, differs) && q.policy->otherwise == Strategy::kKeep &&
         !can_still_reach(votes.most, electorate_of(q) - votes.answered, electorate_of(q),
                          q.policy->quorum);
}

std::optional<UnusedOffer> check_usable(const Policy& policy, const Record* present,
                                        RoundInput input) {
  RoundQuestion q{
      .asked = {}, .present = present, .policy = &policy, .answers = {std::move(input)}};
  if (present != nullptr) q.next = present->version.next();
  const ValueType type = round_type(q).value_or(ValueType::kRegister);
  if (type == ValueType::kRegister)
    return is_typed_offer(q.answers.front())
               ? std::optional(typed_offer_for_register(q.answers.front()))
               : std::nullopt;
  RoundDecision decision = decide_typed(q, type);
  return decision.unused.empty() ? std::nullopt : std::optional(std::move(decision.unused.front()));
}

RoundDecision decide(const RoundQuestion& q) {
  WAGGLE_CHECK(q.policy != nullptr);
  RoundDecision decision;
  if (must_ask_again(q)) {
    decision.outcome = RoundOutcome::kMoved;
    return decision;
  }
  if (const std::optional<ValueType> type = round_type(q); !type) {
    decision = reject_offers(q, Reason::kTypeMismatch, "the offers name different CRDT types");
  } else {
    decision = *type == ValueType::kRegister ? decide_register(q) : decide_typed(q, *type);
  }
  if (decision.made && size_of(*decision.made) > limits::kValueBytes)
    decision =
        reject_offers(q, Reason::kTooLarge,
                      fmt::format("the merged value would exceed {} bytes", limits::kValueBytes));
  if (decision.merge_state.bytes() > limits::kMergeStateBytes)
    decision = reject_offers(q, Reason::kTooLarge,
                             "the key has too many counter shares, fields or vector clock entries; "
                             "split it into several keys");
  if (!decision.unused.empty() && exit_code(decision.outcome) == 0)
    decision.outcome = RoundOutcome::kRejected;
  // Only a missing answer that could have changed the decision makes it less than one.
  if (!settled(q)) {
    decision.outcome = answered(q) == 0 ? RoundOutcome::kTimeout : RoundOutcome::kPartial;
  }
  return decision;
}

}  // namespace waggle
