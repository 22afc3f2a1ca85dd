#include "resolver/replay.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "crdt/value.h"
#include "protocol/sessions/actor.h"
#include "resolver/concurrent.h"
#include "resolver/join/join.h"
#include "resolver/join/vector_clock.h"
#include "resolver/merge_by_timestamp.h"
#include "resolver/receipt.h"
#include "resolver/three_way.h"
#include "resolver/turns.h"

namespace waggle {
namespace {

constexpr std::string_view kOtherwise = " otherwise ";
constexpr std::string_view kNotRetained = "an input was too large and is not retained";
constexpr std::string_view kNoAncestor = "the common ancestor is not in the receipt";

// Of "merge otherwise lww": merge, lww. At least one, which may be empty.
std::vector<std::string_view> words_of(std::string_view rule) {
  std::vector<std::string_view> words;
  for (std::size_t end = rule.find(kOtherwise); end != std::string_view::npos;
       end = rule.find(kOtherwise)) {
    words.push_back(rule.substr(0, end));
    rule.remove_prefix(end + kOtherwise.size());
  }
  words.push_back(rule);
  return words;
}

Stamp stamp_of(const ReceiptInput& input) {
  return {input.hlc, input.agent};
}

// Runs one chain on the inputs of one receipt.
class Run {
 public:
  // Without `in_turn`, offers are combined as up to version 0.4.0. Clean merges are the same.
  Run(const Receipt& receipt, const Policy& policy, const Policies& policies, bool in_turn)
      : receipt_(receipt), policy_(policy), policies_(policies), in_turn_(in_turn) {
    for (const ReceiptInput& input : receipt.inputs) {
      if (input.ancestor) {
        ancestors_.push_back(&input);
      } else if (input.committed) {
        committed_ = &input;
      } else {
        others_.push_back(&input);
      }
    }
  }

  Replay run() {
    if (is_abridged(receipt_))
      return unknown(std::string(to_text(policy_.strategy)),
                     "the round had too many inputs to retain");
    // A mergeable type joins the same way under every policy.
    if (const std::optional<ValueType> type = joined_type()) return crdt(*type);
    if (all_equal()) return gives(others_.front()->content, "equal");
    if (takes_turns()) return in_turn();
    for (const Strategy strategy : policy_.chain()) {
      if (std::optional<Replay> replay = ask(strategy)) {
        if (replay->rule.empty()) replay->rule = to_text(strategy);
        return *std::move(replay);
      }
    }
    return gives(committed(), "keep");
  }

 private:
  [[nodiscard]] bool in_round() const { return static_cast<bool>(receipt_.round); }
  // False: nothing was there, or a tombstone.
  [[nodiscard]] bool stands() const { return committed() != Hash128(); }
  [[nodiscard]] Hash128 committed() const {
    return committed_ != nullptr ? committed_->content : Hash128();
  }
  static Replay gives(const Hash128& output, std::string rule) {
    return {output, std::move(rule), false, {}};
  }
  static Replay unknown(std::string rule, std::string text) {
    return {std::nullopt, std::move(rule), false, std::move(text)};
  }

  std::optional<Replay> ask(Strategy strategy) {
    switch (strategy) {
      case Strategy::kKeep:
        return gives(committed(), "keep");
      case Strategy::kManual:
        // It could not wait then either: it was in a group.
        if (passed_over([](std::string_view word) { return word == "manual"; }))
          return std::nullopt;
        return Replay{committed(), "manual", true, {}};
      case Strategy::kLww:
      case Strategy::kFww:
        return by_stamp(strategy == Strategy::kLww);
      case Strategy::kVector:
        return in_round() && !missed_deletion() ? by_version() : std::nullopt;
      case Strategy::kQuorum:
        return in_round() ? quorum() : std::nullopt;
      case Strategy::kMerge:
        return merge();
      case Strategy::kCustom:
        return join();
      case Strategy::kCrdt:
        return write_is_unstructured() ? by_stamp(true) : crdt(ValueType::kRegister);
    }
    return std::nullopt;
  }

  [[nodiscard]] bool takes_turns() {
    if (!in_turn_ || !in_round()) return false;
    if (policy_.strategy != Strategy::kVector)
      return policy_.strategy == Strategy::kMerge || policy_.strategy == Strategy::kCustom;
    // A sole offer with the newest base wins, and that needs no values.
    return std::ranges::none_of(others_, has_clock) &&
           (policy_.otherwise != Strategy::kKeep || !by_version() || missed_deletion());
  }

  static Record record_of(const ReceiptInput& input) {
    Record record;
    if (input.value) record.value = *input.value;
    record.version = input.version;
    record.hlc = input.hlc;
    record.writer.agent = input.agent;
    if (input.merge_state) record.merge_state = share_state(*input.merge_state);
    return record;
  }

  Replay in_turn() {
    const std::string name(to_text(policy_.strategy));
    if (policy_.uses(Strategy::kCustom) && policies_.merger(policy_.merger) == nullptr)
      return *join();
    if (std::ranges::any_of(receipt_.inputs, [](const ReceiptInput& input) {
          return input.content != Hash128() && !input.value;
        }))
      return unknown(name, std::string(kNotRetained));
    // A missing ancestor was lost only if the receipt shows that a merge fell back.
    const std::string& rule = receipt_.rule;
    const bool fell_back =
        rule.contains("merge") && (rule.contains(kInTurn) || rule.contains(kOtherwise));
    if (policy_.strategy == Strategy::kMerge && stands() && !fell_back &&
        std::ranges::any_of(others_, [this](const ReceiptInput* input) {
          return ancestor_of(*input) == nullptr && input->content != committed();
        }))
      return unknown(name, std::string(kNoAncestor));
    // Otherwise the receipt lists them in their order.
    if (!rule.contains(kInTurn)) std::ranges::stable_sort(others_, {}, &ReceiptInput::hlc);
    const Record current = committed_ != nullptr ? record_of(*committed_) : Record();
    Turns turns(&current, policy_, &policies_);
    for (const ReceiptInput* input : others_) {
      const ReceiptInput* const known = ancestor_of(*input);
      const Record ancestor = known != nullptr ? record_of(*known) : Record();
      turns.take(*input->value, stamp_of(*input), input->version, &ancestor);
    }
    const std::optional<Value>& value = turns.record().value;
    return {value ? content_hash(*value) : Hash128(), turns.rule(), turns.has_parked(), {}};
  }

  // The type in a rule such as "crdt(counter)".
  [[nodiscard]] std::optional<ValueType> joined_type() const {
    const std::string_view rule = receipt_.rule;
    if (!rule.starts_with("crdt(") || !rule.ends_with(')')) return std::nullopt;
    return value_type_of(rule.substr(5, rule.size() - 6));
  }

  [[nodiscard]] bool all_equal() const {
    if (others_.empty() || !receipt_.rule.ends_with("equal")) return false;
    const Hash128 first = stands() ? committed() : others_.front()->content;
    return std::ranges::all_of(others_, [&](const auto* input) { return input->content == first; });
  }

  [[nodiscard]] bool write_is_unstructured() const {
    if (in_round() || others_.empty()) return false;
    if (!stands() || others_.front()->content == Hash128()) return true;
    return committed_->value && others_.front()->value &&
           !joins_by_structure(*committed_->value, *others_.front()->value);
  }

  [[nodiscard]] Replay crdt(ValueType type) const {
    const bool plain = type == ValueType::kRegister;
    const std::string rule = plain ? "crdt" : receipt_.rule;
    if (others_.empty()) return gives(committed(), rule);
    Record current;
    if (stands()) {
      current.value = committed_->typed_value;
      if (committed_->value) current.value = *committed_->value;
      if (!current.value || type_of(*current.value) != type)
        return unknown(rule, std::string(kNotRetained));
      current.hlc = committed_->hlc;
    }
    if (committed_ != nullptr && (stands() || is_counter(type))) {
      if (!committed_->merge_state) return unknown(rule, std::string(kNotRetained));
      current.merge_state = share_state(*committed_->merge_state);
    }
    std::vector<RoundInput> offers;
    for (const ReceiptInput* input : others_) {
      if (!input->value) return unknown(rule, std::string(kNotRetained));
      offers.push_back({input->agent,
                        AnswerKind::kOffer,
                        {*input->value, input->version, input->hlc, {.crdt = input->crdt}}});
    }
    const auto output = [&](SetObjects objects) {
      const Join join = plain ? join_registers(&current, offers)
                              : join_typed(type, &current, offers, receipt_.merged_at, objects);
      return join.value ? content_hash(*join.value) : Hash128();
    };
    const Hash128 made = output(SetObjects::kAsObjects);
    const bool older = receipt_.rule_version == 0 && made != receipt_.output &&
                       output(SetObjects::kAsText) == receipt_.output;
    return gives(older ? receipt_.output : made, rule);
  }

  [[nodiscard]] std::optional<Replay> by_clock() const {
    std::vector<const ReceiptInput*> inputs = others_;
    const bool unclocked = stands() && !has_clock(committed_);
    if (stands() && !unclocked) inputs.push_back(committed_);
    std::vector<ClockedValue> values;
    for (const ReceiptInput* input : inputs) {
      if (!input->merge_state) return unknown(kVectorClockRule, std::string(kNotRetained));
      values.push_back({&input->merge_state->clock, input->content});
    }
    const std::optional<std::size_t> latest = causally_latest(values);
    if (!latest || (unclocked && inputs[*latest]->version < committed_->version))
      return std::nullopt;
    return gives(inputs[*latest]->content, kVectorClockRule);
  }

  static bool has_clock(const ReceiptInput* input) {
    return !input->merge_state || !input->merge_state->clock.empty();
  }

  std::optional<Replay> by_stamp(bool greatest) {
    std::vector<const ReceiptInput*> inputs = others_;
    if (committed_ != nullptr) {
      if (!greatest && in_round() && stands()) return gives(committed(), "fww");
      // Of a deletion the stamp counts for those who come later, not for who was first.
      if (greatest || !in_round() || stands()) inputs.push_back(committed_);
    }
    std::ranges::sort(inputs, [greatest](const ReceiptInput* a, const ReceiptInput* b) {
      return greatest ? stamp_of(*a) > stamp_of(*b) : stamp_of(*a) < stamp_of(*b);
    });
    if (inputs.empty()) return std::nullopt;
    // An offer is not concurrent with its base, except in the receipts of older coordinators.
    if (greatest && in_round() && stands() && inputs.front() != committed_ &&
        inputs.front()->version >= committed_->version &&
        !passed_over([](std::string_view word) { return word == "lww"; }))
      std::erase(inputs, committed_);
    for (const ReceiptInput* other : inputs)
      if (other->content != inputs.front()->content &&
          too_close(stamp_of(*inputs.front()), stamp_of(*other), policy_.conflict_window_millis))
        return std::nullopt;
    return gives(inputs.front()->content, greatest ? "lww" : "fww");
  }

  std::optional<Replay> by_version() {
    if (std::ranges::any_of(others_, has_clock)) return by_clock();
    const ReceiptInput* best = nullptr;
    bool twice = false;
    for (const ReceiptInput* input : others_) {
      if (best == nullptr || input->version > best->version) {
        best = input;
        twice = false;
      } else if (input->version == best->version && input->content != best->content) {
        twice = true;
      }
    }
    if (best == nullptr || twice || (stands() && best->version < committed_->version))
      return std::nullopt;
    return gives(best->content, "vector");
  }

  // By the votes that were recorded, or anew by the policy's weights.
  std::optional<Replay> quorum() {
    if (receipt_.electorate == 0)
      return unknown("quorum", "the votes were not counted when this was decided");
    std::map<Hash128, std::uint64_t> votes;
    for (const ReceiptInput* input : others_) {
      // Only the receipt shows which instance had its agent's vote.
      const bool shares_vote =
          is_instance(input->agent) && !policy_.weights.contains(input->agent.value());
      votes[input->content] +=
          policy_.weights.empty() || shares_vote ? input->weight : policy_.weight_of(input->agent);
    }
    if (committed_ != nullptr) votes[committed_->content] += committed_->weight;
    for (const auto& [content, count] : votes)
      if (reaches(count, receipt_.electorate, policy_.quorum))
        return gives(content, fmt::format("quorum({})", policy_.quorum.permille));
    return std::nullopt;
  }

  std::optional<Replay> merge() {
    if (others_.empty()) return std::nullopt;
    if (in_round()) return missed_deletion() ? std::nullopt : merge_offers();
    if (!stands() || others_.front()->content == Hash128()) return std::nullopt;  // a deletion
    if (others_.size() > 1) return unknown("merge", "the receipt has too many inputs for a write");
    const ReceiptInput* ancestor = ancestor_of(*others_.front());
    if (ancestor == nullptr) return no_ancestor();
    if (!committed_->value || !others_.front()->value || !ancestor->value)
      return unknown("merge", std::string(kNotRetained));
    MergeRule rule = policy_.merging;
    const auto merge_by = [&] {
      return merge_three_way(*ancestor->value, *committed_->value, *others_.front()->value, rule);
    };
    std::optional<ThreeWay> merged = merge_by();
    if (!merged) return std::nullopt;
    if (!merged->conflicts.empty() && rule.favor == MergeFavor::kNone) {
      if (policy_.otherwise == Strategy::kCrdt) return std::nullopt;
      const std::optional<MergeFavor> favor = favor_for_fields();
      if (!favor)
        return Replay{committed(), to_text(policy_.merging) + " otherwise manual", true, {}};
      rule.favor = *favor;
      merged = merge_by();
      if (!merged) return std::nullopt;
    }
    return gives(content_hash(merged->value), to_text(policy_.merging));
  }

  // As a round has it: what stands is changed by one offer after the other.
  std::optional<Replay> merge_offers() {
    std::optional<Register> value;
    if (stands()) {
      value = committed_->value;
      if (!value) return unknown("merge", std::string(kNotRetained));
    }
    for (const ReceiptInput* input : others_) {
      if (!value) {  // nothing stands: the first offer begins
        value = input->value;
        if (!value) return unknown("merge", std::string(kNotRetained));
        continue;
      }
      const ReceiptInput* ancestor = ancestor_of(*input);
      if (ancestor == nullptr && input->content == content_hash(*value)) continue;
      if (ancestor == nullptr) return no_ancestor();
      if (!input->value || !ancestor->value) return unknown("merge", std::string(kNotRetained));
      const MergeRule& rule = policy_.merging;
      std::optional<ThreeWay> merged =
          merge_three_way(*ancestor->value, *value, *input->value, rule);
      if (!merged || (!merged->conflicts.empty() && rule.favor == MergeFavor::kNone))
        return merge_overlaps();
      value = std::move(merged->value);
    }
    return gives(value ? content_hash(*value) : Hash128(), to_text(policy_.merging));
  }

  [[nodiscard]] std::optional<Replay> merge_overlaps() const {
    if (!stands()) return std::nullopt;
    const auto value_of = [](const ReceiptInput* input) {
      return input != nullptr && input->value ? &*input->value : nullptr;
    };
    std::vector<StampedValue> offers;
    for (const ReceiptInput* input : others_) {
      const ReceiptInput* const ancestor = ancestor_of(*input);
      if (!input->value || (ancestor != nullptr && !ancestor->value))
        return unknown("merge", std::string(kNotRetained));
      offers.push_back({value_of(input), stamp_of(*input), value_of(ancestor)});
    }
    const std::optional<TimestampMerge> merged = merge_by_timestamp(
        policy_, {value_of(committed_), stamp_of(*committed_)}, std::move(offers));
    if (!merged) return std::nullopt;
    return gives(content_hash(merged->value), to_text(merged->rule));
  }

  // True if an offer was based on a value that has been deleted since. Older coordinators let such
  // an offer create the key again, so the receipt must also show that a strategy fell back.
  [[nodiscard]] bool missed_deletion() const {
    return !stands() && words_of(receipt_.rule).size() > 1 &&
           std::ranges::any_of(others_, [](const auto* input) { return bool{input->version}; });
  }

  // True iff such a word of the rule could not decide.
  [[nodiscard]] bool passed_over(bool (*is_it)(std::string_view word)) const {
    const std::vector<std::string_view> words = words_of(receipt_.rule);
    return std::any_of(words.begin(), words.end() - 1, is_it);
  }

  // It was lost where `merge` was asked and could not say anything; else it was not written down.
  [[nodiscard]] std::optional<Replay> no_ancestor() const {
    if (passed_over([](std::string_view word) { return merge_rule_of(word).has_value(); }))
      return std::nullopt;
    return unknown("merge", std::string(kNoAncestor));
  }

  // The newest version that the author of the input had seen, as far as it was kept.
  [[nodiscard]] const ReceiptInput* ancestor_of(const ReceiptInput& input) const {
    if (!in_round()) return ancestors_.empty() ? nullptr : ancestors_.front();
    const ReceiptInput* newest = nullptr;
    for (const ReceiptInput* one : ancestors_) {
      // An ancestor without a version is its agent's own earlier offer.
      if (!one->version && one->agent == input.agent) return one;
      if (one->version && one->version <= input.version &&
          (newest == nullptr || one->version > newest->version))
        newest = one;
    }
    return newest;
  }

  // As settle_concurrent() has it: what comes behind `merge` in the chain.
  [[nodiscard]] std::optional<MergeFavor> favor_for_fields() const {
    const Stamp ours = stamp_of(*committed_);
    const Stamp theirs = stamp_of(*others_.front());
    const bool theirs_later = theirs > ours;
    const bool close = too_close(ours, theirs, policy_.conflict_window_millis);
    bool behind = false;
    for (const Strategy strategy : policy_.chain()) {
      if (behind && strategy == Strategy::kLww && !close)
        return theirs_later ? MergeFavor::kTheirs : MergeFavor::kOurs;
      if (behind && strategy == Strategy::kFww && !close)
        return theirs_later ? MergeFavor::kOurs : MergeFavor::kTheirs;
      if (behind && strategy == Strategy::kKeep) return MergeFavor::kOurs;
      if (behind && strategy == Strategy::kManual) return std::nullopt;
      behind = behind || strategy == Strategy::kMerge;
    }
    return MergeFavor::kOurs;
  }

  std::optional<Replay> join() {
    const std::string rule = fmt::format("custom({})", policy_.merger);
    const Merger* merger = policies_.merger(policy_.merger);
    if (merger == nullptr)
      return unknown(rule, fmt::format("the merger '{}' is not registered here", policy_.merger));
    std::optional<Register> value;
    if (stands()) {
      value = committed_->value;
      if (!value) return unknown(rule, std::string(kNotRetained));
    }
    for (const ReceiptInput* input : others_) {
      if (!input->value) return unknown(rule, std::string(kNotRetained));
      if (!value) {
        value = input->value;
        continue;
      }
      Result<std::string> joined = join_by(*merger, value->bytes, input->value->bytes);
      if (!joined) return std::nullopt;
      value = Register{input->value->content, *std::move(joined)};
    }
    return gives(value ? content_hash(*value) : Hash128(), rule);
  }

  const Receipt& receipt_;
  const Policy& policy_;
  const Policies& policies_;
  const bool in_turn_;
  std::vector<const ReceiptInput*> ancestors_;
  const ReceiptInput* committed_ = nullptr;
  std::vector<const ReceiptInput*> others_;
};

// Its parameters go into the policy; of "merge(lww)", by which `lww` had the word where both had
// changed the same, into what is behind `merge`.
std::optional<Strategy> strategy_of_word(std::string_view word, Policy& policy) {
  if (const std::size_t colon = word.find(": "); word.starts_with(kInTurn) && colon != word.npos) {
    if (const std::size_t open = word.find('('); open < colon)
      std::from_chars(word.data() + open + 1, word.data() + colon, policy.conflict_window_millis);
    word.remove_prefix(colon + 2);
  }
  if (const std::optional<MergeRule> merging = merge_rule_of(word)) {
    policy.merging = *merging;
    if (!merging->fields.empty()) policy.otherwise = *strategy_of(merging->fields);
    return Strategy::kMerge;
  }
  if (word == kVectorClockRule) return Strategy::kVector;
  if (word == "equal") return Strategy::kKeep;
  const std::size_t open = word.find('(');
  if (word.substr(0, open) == "merge") return std::nullopt;
  const std::string_view name = word.substr(0, open);
  if (open != std::string_view::npos && word.back() == ')') {
    const std::string_view inner = word.substr(open + 1, word.size() - open - 2);
    if (name == "quorum")
      std::from_chars(inner.data(), inner.data() + inner.size(), policy.quorum.permille);
    if (name == "custom") policy.merger = inner;
  }
  const Result<Strategy> strategy = strategy_of(name);
  return strategy ? std::optional(*strategy) : std::nullopt;
}

}  // namespace

Replay replay(const Receipt& receipt, const Policy& policy, const Policies& policies) {
  return Run(receipt, policy, policies, /*in_turn=*/true).run();
}

std::optional<Policy> policy_of_rule(const std::string& rule) {
  Policy policy;
  std::vector<Strategy> chain;
  for (const std::string_view word : words_of(rule)) {
    const auto strategy = strategy_of_word(word, policy);
    if (!strategy) return std::nullopt;
    chain.push_back(*strategy);
  }
  if (chain.size() > 3) return std::nullopt;
  // What the rule names could not decide, or did; what is behind it was never asked.
  policy.strategy = chain[0];
  if (chain.size() > 1) policy.otherwise = chain[1];
  policy.at_last = chain.size() > 2 ? chain[2] : Strategy::kKeep;
  return policy;
}

std::string_view to_text(Verified verified) {
  switch (verified) {
    case Verified::kHolds:
      return "holds";
    case Verified::kNotRun:
      return "not_run";
    case Verified::kDiffers:
      return "differs";
    case Verified::kBrokenLink:
      return "broken_link";
  }
  return "unrecognised";
}

namespace {

// A value stands beside its hash, of which alone the chain knows.
const ReceiptInput* changed_input(const Receipt& receipt) {
  const auto changed = std::ranges::find_if(receipt.inputs, [](const ReceiptInput& input) {
    if (input.typed_value) return content_hash(*input.typed_value) != input.content;
    return input.value && content_hash(*input.value) != input.content;
  });
  return changed == receipt.inputs.end() ? nullptr : &*changed;
}

}  // namespace

bool CheckedChain::sound() const {
  return ends_at_head && std::none_of(receipts.begin(), receipts.end(), [](const auto& one) {
           return one.verified == Verified::kDiffers || one.verified == Verified::kBrokenLink;
         });
}

CheckedChain verify(const std::vector<Receipt>& chain, const std::optional<ChainHash>& head,
                    const Policies& policies) {
  CheckedChain checked;
  for (std::size_t i = 0; i < chain.size(); ++i) {
    const Receipt& receipt = chain[i];
    CheckedReceipt& one = checked.receipts.emplace_back();
    // A key that was forgotten and written again begins a chain of its own.
    const bool begins = receipt.previous == ChainHash{};
    if (i > 0 && !begins && receipt.previous != hash_of(chain[i - 1])) {
      one = {Verified::kBrokenLink,
             "the link to the previous receipt is broken: one is missing or was changed"};
      continue;
    }
    if (const ReceiptInput* changed = changed_input(receipt)) {
      one = {Verified::kDiffers, fmt::format("the value of {} does not match its recorded hash",
                                             changed->agent.value())};
      continue;
    }
    const std::size_t turns = receipt.rule.find(kInTurn);
    const bool in_turn = turns != std::string::npos;
    std::optional<Policy> policy = policy_of_rule(receipt.rule.substr(in_turn ? turns : 0));
    if (!policy) {
      one = {Verified::kNotRun, fmt::format("the rule '{}' cannot be replayed", receipt.rule)};
      continue;
    }
    // Within a window of 0 what was within a wider one is decided by stamp, so what was passed over
    // is left out: the last word of the rule is what decided.
    if (!in_turn && receipt.rule.contains(kOtherwise)) {
      const std::size_t last = receipt.rule.rfind(kOtherwise) + kOtherwise.size();
      const std::optional<Policy> deciding = policy_of_rule(receipt.rule.substr(last));
      if (deciding && deciding->strategy != Strategy::kKeep) {
        policy->strategy = deciding->strategy;
        policy->otherwise = deciding->otherwise;
        policy->at_last = Strategy::kKeep;
      } else if (deciding) {
        policy = deciding;
      }
    }
    Replay made = Run(receipt, *policy, policies, in_turn).run();
    const bool may_be_older = receipt.rule_version == 0 && policy->uses(Strategy::kMerge);
    for (bool* legacy : {&policy->merging.legacy_moves, &policy->merging.legacy_json}) {
      if (made.output == receipt.output || !may_be_older) break;
      *legacy = true;
      if (Replay older = Run(receipt, *policy, policies, in_turn).run();
          older.output == receipt.output)
        made = std::move(older);
    }
    if (!made.output) {
      one = {Verified::kNotRun, made.text};
    } else if (*made.output == receipt.output) {
      continue;
    } else if (const int known = version_of_rule(receipt);
               known > 0 && receipt.rule_version > known) {
      one = {Verified::kNotRun, fmt::format("version {} of the rule '{}' needs a later release",
                                            receipt.rule_version, receipt.rule)};
    } else {
      one = {Verified::kDiffers, fmt::format("the rule gives {}, but the receipt records {}",
                                             to_hex(*made.output), to_hex(receipt.output))};
    }
  }
  // A record without one is of a key that was forgotten: the chain is that of its earlier life.
  if (head && *head != ChainHash{})
    checked.ends_at_head = !chain.empty() && hash_of(chain.back()) == *head;
  return checked;
}

}  // namespace waggle
