#include "resolver/round.h"

#include <algorithm>
#include <iterator>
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

// The type of the key, else of its policy, else the one that most offers name. Empty: there is a
// tie.
std::optional<ValueType> round_type(const RoundQuestion& q) {
  if (q.present != nullptr && q.present->live()) return type_of(*q.present->value);
  if (q.policy->type) return q.policy->type;
  // Otherwise one agent could bypass the vote or the person by naming a type.
  if (q.policy->strategy == Strategy::kQuorum || q.policy->strategy == Strategy::kManual)
    return ValueType::kRegister;
  std::map<ValueType, std::size_t> named;
  for (const RoundInput& input : q.answers)
    if (input.kind == AnswerKind::kOffer && input.offer.hints.crdt)
      ++named[*input.offer.hints.crdt];
  if (named.empty()) return ValueType::kRegister;
  const auto offers = &decltype(named)::value_type::second;
  const auto [type, most] = *std::ranges::max_element(named, {}, offers);
  return std::ranges::count(named, most, offers) == 1 ? std::optional(type) : std::nullopt;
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
  for (const auto& [kind, others] : q.others) tally.answered += others.votes;
  if (stands != nullptr) tally.votes[tally.best = committed] = tally.most = tally.answered;
  for (std::size_t i = 0; i < q.answers.size(); ++i) {
    const RoundInput& input = q.answers[i];
    tally.answered += votes_of(q, input.agent);
    std::size_t holds = committed;
    if (input.kind == AnswerKind::kOffer) {
      const Register& value = input.offer.value;
      if (stands == nullptr || !same_value(value, *stands))
        holds = first_with.try_emplace({value.content, value.bytes}, i).first->second;
    } else if (stands == nullptr) {
      continue;  // there is no value to vote for
    }
    const std::uint64_t votes = tally.votes[holds] += votes_of(q, input.agent);
    if (votes > tally.most) {
      tally.most = votes;
      tally.best = holds;
    }
  }
  return tally;
}

bool has_quorum(const RoundQuestion& q, const Tally& votes) {
  return q.too_few_voters.empty() &&
         votes.answered * 1000 >= electorate_of(q) * q.policy->coverage_permille &&
         reaches(votes.most, electorate_of(q), q.policy->quorum);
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

  // True if the policy's first strategy could not decide.
  [[nodiscard]] bool fell_back() const { return !passed_.empty(); }

  // The offers that `merge` or `custom` cannot combine with the current value or with another
  // offer. Offers that fit together form a group, so an offer is compared with groups, not pairs.
  [[nodiscard]] std::vector<std::size_t> unmergeable() const {
    constexpr std::size_t kGroupsMax = 32;  // bounds the work; beyond it, no offer is merged
    const auto fits = [this](std::size_t i, std::optional<Register> value) {
      return add_offer(q_.policy->strategy, q_.answers[i], value);
    };
    std::vector<std::optional<Register>> groups;
    std::map<std::size_t, std::size_t> group_of;
    for (std::size_t i = 0; i < q_.answers.size() && groups.size() <= kGroupsMax; ++i) {
      if (q_.answers[i].kind != AnswerKind::kOffer || !fits(i, register_of(q_.present))) continue;
      for (std::size_t& group = group_of[i];; ++group) {
        const bool is_new = group == groups.size();
        if (is_new) groups.push_back(register_of(q_.present));
        if (add_offer(q_.policy->strategy, q_.answers[i], groups[group]) || is_new) break;
      }
    }
    std::vector<std::size_t> found;
    for (std::size_t i = 0; i < q_.answers.size(); ++i) {
      if (q_.answers[i].kind != AnswerKind::kOffer) continue;
      bool merges = group_of.contains(i) && group_of[i] == 0 && groups.size() <= kGroupsMax;
      for (std::size_t group = 1; merges && group < groups.size(); ++group)
        merges = fits(i, groups[group]);
      if (!merges) found.push_back(i);
    }
    return found;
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
        if (std::optional<Register> value = add_offers(strategy))
          return makes(*std::move(value), to_text(q_.policy->merging));
        return merge_overlaps(to_text(q_.policy->merging));
      case Strategy::kCustom: {
        const std::string rule = fmt::format("custom({})", q_.policy->merger);
        std::optional<Register> value = merger() != nullptr ? add_offers(strategy) : std::nullopt;
        return value ? makes(*std::move(value), rule) : pass(rule);
      }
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
    if (has_quorum(q_, votes)) {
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
    pass(rule);
    if (q_.too_few_voters.empty()) return std::nullopt;
    RoundDecision decision = keep();
    if (decision.outcome == RoundOutcome::kNoQuorum) decision.text = q_.too_few_voters;
    return decision;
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

  // Changes the current value by one offer after the other. Empty if one of them does not fit.
  [[nodiscard]] std::optional<Register> add_offers(Strategy strategy) const {
    std::optional<Register> value = register_of(q_.present);
    for (const RoundInput& input : q_.answers)
      if (input.kind == AnswerKind::kOffer && !add_offer(strategy, input, value))
        return std::nullopt;
    return value;
  }

  // One step of `merge` or `custom`. If it returns false, `value` is unchanged.
  bool add_offer(Strategy strategy, const RoundInput& input, std::optional<Register>& value) const {
    const Register& offered = input.offer.value;
    if (strategy == Strategy::kMerge && misses_deletion(q_, input)) return false;
    if (!value) {
      value = offered;
      return true;
    }
    if (strategy == Strategy::kCustom) {
      if (merger() == nullptr) return false;
      Result<std::string> joined = join_by(*merger(), value->bytes, offered.bytes);
      if (joined) value->bytes = *std::move(joined);
      return joined.has_value();
    }
    const RecordPtr base = base_of(input);
    const Register* const began = register_in(base.get());
    if (began == nullptr) return same_value(*value, offered);
    const MergeRule& rule = q_.policy->merging;
    std::optional<ThreeWay> merged = merge_three_way(*began, *value, offered, rule);
    if (!merged || (!merged->conflicts.empty() && rule.favor == MergeFavor::kNone)) return false;
    value = std::move(merged->value);
    return true;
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

  [[nodiscard]] const Merger* merger() const {
    return q_.policies != nullptr ? q_.policies->merger(q_.policy->merger) : nullptr;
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

// The question as if the members at these indexes had answered without an offer.
RoundQuestion without_offers(RoundQuestion q, const std::vector<std::size_t>& offers) {
  for (const std::size_t i : offers) q.answers[i].kind = AnswerKind::kBehind;
  return q;
}

void leave_out_of_receipt(const std::vector<std::size_t>& offers, RoundDecision& decision) {
  decision.repeated.insert(decision.repeated.end(), offers.begin(), offers.end());
  std::ranges::sort(decision.repeated);
}

// Where `merge` or `custom` has fallen back, it still combines the offers that it can. The decision
// of the fallback then holds only for the others, unless it takes one of them.
std::optional<RoundDecision> merge_other_offers(const RoundQuestion& q,
                                                const RoundDecision& fallback) {
  const Strategy strategy = q.policy->strategy;
  if ((strategy != Strategy::kMerge && strategy != Strategy::kCustom) || fallback.joined ||
      fallback.made || (fallback.park && answered(q) < q.roster))
    return std::nullopt;
  const std::vector<std::size_t> unmergeable = Decider(q).unmergeable();
  if (fallback.winner && std::ranges::binary_search(unmergeable, *fallback.winner))
    return std::nullopt;
  const RoundQuestion others = without_offers(q, unmergeable);
  Decider decider(others);
  RoundDecision decision = decider.decide();
  if (!has_offer(others) || decider.fell_back() || (fallback.park && !decision.commit))
    return std::nullopt;
  remember_hints(others, decision);
  leave_out_of_receipt(unmergeable, decision);
  decision.park = fallback.park;
  decision.disputed = unmergeable;
  if (fallback.park) decision.outcome = RoundOutcome::kParked;
  if (!fallback.unused.empty())
    for (const std::size_t i : unmergeable)
      decision.unused.push_back({q.answers[i].agent, Reason::kNone, fallback.unused.front().text});
  return decision;
}

RoundDecision decide_register(const RoundQuestion& q) {
  std::vector<std::size_t> unusable;
  for (std::size_t i = 0; i < q.answers.size(); ++i)
    if (is_typed_offer(q.answers[i]) || is_outdated_by_deletion(q, q.answers[i]))
      unusable.push_back(i);
  if (unusable.empty()) {
    Decider decider(q);
    RoundDecision decision = decider.decide();
    if (decider.fell_back())
      if (std::optional<RoundDecision> merged = merge_other_offers(q, decision))
        return *std::move(merged);
    remember_hints(q, decision);
    return decision;
  }
  RoundDecision decision = decide_register(without_offers(q, unusable));
  leave_out_of_receipt(unusable, decision);
  for (const std::size_t i : unusable) {
    const RoundInput& input = q.answers[i];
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
  decision.text = join.falls.text();
  return decision;
}

// Fails if the value that the offers make cannot be committed.
std::expected<RoundDecision, ValueRefusal> decide_offers(const RoundQuestion& q, ValueType type) {
  RoundDecision decision =
      type == ValueType::kRegister ? decide_register(q) : decide_typed(q, type);
  const auto too_large = [](std::string text) {
    return std::unexpected(ValueRefusal{Reason::kTooLarge, std::move(text)});
  };
  if (decision.merge_state.bytes() > limits::kMergeStateBytes)
    return too_large(
        "the key has too many counter shares, fields or vector clock entries; split it into "
        "several keys");
  if (const std::optional<std::uint64_t> limit = q.policy->elements_max;
      limit && decision.made && type != ValueType::kRegister) {
    const bool live = q.present != nullptr && q.present->live();
    if (count_of(*decision.made) > std::max(*limit, live ? count_of(*q.present->value) : 0))
      return too_large(fmt::format("the merged value would have {} elements; the policy allows {}",
                                   count_of(*decision.made), *limit));
  }
  if (decision.made && size_of(*decision.made) > limits::kValueBytes)
    return too_large(fmt::format("the merged value would exceed {} bytes", limits::kValueBytes));
  if (decision.commit && q.check)
    if (auto refusal = q.check(decision.made ? *decision.made
                                             : Value(q.answers[*decision.winner].offer.value)))
      return std::unexpected(*std::move(refusal));
  return decision;
}

// Leaves out the offers that are also refused by themselves. If the others are still refused
// together, none of them is to blame more than another, so none is used.
RoundDecision decide_after_refusal(const RoundQuestion& q, ValueType type,
                                   const ValueRefusal& refusal) {
  std::vector<std::size_t> refused;
  std::vector<UnusedOffer> unused;
  RoundQuestion alone = q;
  for (std::size_t i = 0; i < q.answers.size(); ++i) {
    if (q.answers[i].kind != AnswerKind::kOffer) continue;
    alone.answers = {q.answers[i]};
    auto decision = decide_offers(alone, type);
    if (decision) continue;
    refused.push_back(i);
    unused.push_back(
        {q.answers[i].agent, decision.error().reason, std::move(decision.error().text)});
  }
  if (refused.empty()) return reject_offers(q, refusal.reason, refusal.text);
  const RoundQuestion others = without_offers(q, refused);
  auto decision = decide_offers(others, type);
  if (!decision) decision = reject_offers(others, decision.error().reason, decision.error().text);
  leave_out_of_receipt(refused, *decision);
  std::ranges::move(unused, std::back_inserter(decision->unused));
  return *std::move(decision);
}

}  // namespace

std::size_t answers_needed(const RoundQuestion& q) {
  const std::size_t members = answered(q);
  WAGGLE_CHECK(q.policy != nullptr && members <= q.roster);
  if (members == q.roster || must_ask_again(q)) return 0;
  if (members == 0) return 1;  // the first one makes something else of `timeout`
  if (round_type(q) != ValueType::kRegister) return 1;  // every offer counts in a join
  const Register* const current = register_in(q.present);
  if (q.policy->strategy == Strategy::kKeep || q.policy->strategy == Strategy::kFww)
    return current != nullptr ? 0 : 1;
  // A missing offer could be the greatest, or change what is made of all.
  if (q.policy->strategy != Strategy::kQuorum) return 1;
  const Tally votes = tally(q);
  if (has_quorum(q, votes)) return 0;
  const std::uint64_t quorum = needed(electorate_of(q), q.policy->quorum);
  const std::uint64_t attainable = votes.most + electorate_of(q) - votes.answered;
  const bool falls_back = q.policy->otherwise != Strategy::kKeep && q.too_few_voters.empty();
  // Without a differing offer nothing is in question yet, but a missing answer may bring one.
  const auto differs = [current](const RoundInput& input) {
    return input.kind == AnswerKind::kOffer &&
           (current == nullptr || *current != input.offer.value);
  };
  if (attainable < quorum) return !falls_back && std::ranges::any_of(q.answers, differs) ? 0 : 1;
  // Each further vote brings the leading value one closer to the quorum, or to missing it.
  const std::uint64_t margin =
      std::min(quorum - std::min(quorum, votes.most), attainable - quorum + 1);
  std::uint64_t heaviest = 1;
  for (const auto& [agent, weight] : q.policy->weights)
    heaviest = std::max<std::uint64_t>(heaviest, weight);
  return std::max<std::uint64_t>(margin / heaviest, 1);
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
  auto decision = decide_offers(q, type);
  if (!decision) decision = reject_offers(q, decision.error().reason, decision.error().text);
  return decision->unused.empty() ? std::nullopt
                                  : std::optional(std::move(decision->unused.front()));
}

RoundDecision decide(const RoundQuestion& q) {
  WAGGLE_CHECK(q.policy != nullptr);
  RoundDecision decision;
  if (must_ask_again(q)) {
    decision.outcome = RoundOutcome::kMoved;
    return decision;
  }
  if (const std::optional<ValueType> type = round_type(q); !type)
    decision = reject_offers(q, Reason::kTypeMismatch, "the offers name different CRDT types");
  else if (auto decided = decide_offers(q, *type))
    decision = *std::move(decided);
  else
    decision = decide_after_refusal(q, *type, decided.error());
  if (!decision.unused.empty() && exit_code(decision.outcome) == 0)
    decision.outcome = RoundOutcome::kRejected;
  // Only a missing answer that could have changed the decision makes it less than one.
  if (!settled(q)) {
    decision.outcome = answered(q) == 0 ? RoundOutcome::kTimeout : RoundOutcome::kPartial;
  }
  return decision;
}

}  // namespace waggle
