#include "resolver/turns.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle {

Turns::Turns(const Record* current, const Policy& policy, const Policies* mergers)
    : policy_(policy),
      mergers_(mergers),
      record_(current != nullptr ? *current : Record()),
      is_clean_(policy.strategy != Strategy::kVector) {
  // A receipt does not have the time of the commit.
  record_.commit_wall_millis = static_cast<std::int64_t>(record_.stamp().millis());
}

Turns::Result Turns::take(const Register& value, const Stamp& stamp, Revision base,
                          const Record* ancestor) {
  Verdict verdict = judge(value, stamp, base, ancestor);
  if (verdict.kind == Verdict::Kind::kPark) {
    has_parked_ = true;
    return Result::kParked;
  }
  if (verdict.kind == Verdict::Kind::kReject ||
      (verdict.kind == Verdict::Kind::kConflict && verdict.rule.ends_with("keep"))) {
    has_refused_ = true;
    return Result::kRefused;
  }
  const bool is_joined = verdict.merge_state || verdict.rule.ends_with(name_of(Strategy::kCustom));
  if (verdict.kind == Verdict::Kind::kApply && verdict.value != record_.value) {
    has_changed_ = true;
    record_.value = std::move(verdict.value);
    record_.merge_state = std::move(verdict.merge_state);
    record_.hlc = verdict.merged ? std::max(stamp.hlc, record_.hlc) : stamp.hlc;
    record_.writer.agent = verdict.merged ? AgentId(kCoordinatorName) : stamp.agent;
  }
  return is_joined ? Result::kIncluded : Result::kWeighed;
}

Verdict Turns::judge(const Register& value, const Stamp& stamp, Revision base,
                     const Record* ancestor) {
  const Strategy strategy = policy_.strategy;
  const Register* const current = register_in(&record_);
  const Register* const known = register_in(ancestor);
  // In a round, these fallbacks do not weigh a deletion.
  if (current == nullptr &&
      (!base || strategy == Strategy::kCustom || policy_.otherwise == Strategy::kFww ||
       policy_.otherwise == Strategy::kCrdt))
    return Verdict::applies(value);
  const bool is_equal = current != nullptr && *current == value;
  if (is_equal && strategy != Strategy::kCustom && !(policy_.merging.additive_numbers && known))
    return Verdict::nothing();
  if (current != nullptr && strategy == Strategy::kVector && !has_changed_ &&
      base >= record_.version)
    return Verdict::applies(value);

  static const Policies kNoMergers;
  Verdict verdict = settle_concurrent({Key(),
                                       record_,
                                       value,
                                       {stamp.agent, {}, {}, stamp.hlc, base, {}},
                                       policy_,
                                       mergers_ != nullptr ? *mergers_ : kNoMergers,
                                       ancestor});
  // The text says who won an overlap.
  if (verdict.rule == name_of(strategy) && (strategy == Strategy::kCustom || verdict.text.empty() ||
                                            policy_.merging.favor != MergeFavor::kNone))
    return verdict;
  is_clean_ = false;
  if (is_equal && !verdict.merged) return Verdict::nothing();
  // Values that cannot be merged, such as bytes, conflict only if both sides have changed them.
  if (strategy != Strategy::kMerge || current == nullptr || known == nullptr) return verdict;
  if (*known == *current) return Verdict::applies(value);
  return *known == value ? Verdict::nothing() : verdict;
}

std::string Turns::name_of(Strategy strategy) const {
  if (strategy == Strategy::kMerge) return to_text(policy_.merging);
  if (strategy == Strategy::kCustom) return fmt::format("custom({})", policy_.merger);
  return std::string(to_text(strategy));
}

std::string Turns::rule() const {
  if (is_clean_) return name_of(policy_.strategy);
  if (!has_changed_ && (has_parked_ || has_refused_))
    return name_of(policy_.strategy) + (has_parked_ ? " otherwise manual" : " otherwise keep");
  std::string rule(kInTurn);
  if (policy_.conflict_window_millis > 0)
    rule += fmt::format(" ({} ms)", policy_.conflict_window_millis);
  rule += ": " + name_of(policy_.strategy);
  // A rule ends with `manual` only if an offer was parked.
  for (const Strategy next : {policy_.otherwise, policy_.at_last}) {
    if (next == Strategy::kKeep || (next == Strategy::kManual && !has_parked_)) break;
    rule += " otherwise " + name_of(next);
    if (next == Strategy::kManual) break;
  }
  return rule;
}

}  // namespace waggle
