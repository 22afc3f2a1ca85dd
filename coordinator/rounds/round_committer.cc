#include "coordinator/rounds/round_committer.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/state/record_terms.h"
#include "protocol/writes/time_to_live.h"
#include "resolver/receipt.h"
#include "resolver/three_way.h"

namespace waggle::coord {
namespace {

// Removes the keys from what the settlement commits.
void withhold(Settlement& settlement, const std::set<Key>& keys, RoundOutcome outcome) {
  if (keys.empty()) return;
  const auto withheld = [&](const auto& one) { return keys.contains(one.key); };
  std::erase_if(settlement.puts, withheld);
  std::erase_if(settlement.weighed, withheld);
  std::erase_if(settlement.amendable, withheld);
  for (KeyReport& report : settlement.reports)
    if (withheld(report)) report.outcome = outcome;
}

// A merged value counts against the key quota of the first agent that offered. A mergeable type
// keeps its payer, because later rounds see only the offers that changed.
AgentId payer_of_merge(const Record* current, const AgentId& first) {
  const bool typed =
      current != nullptr && current->live() && type_of(*current->value) != ValueType::kRegister;
  return typed ? quota_owner(*current) : first;
}

// A replay needs only the earlier totals of the agents that offered.
MergeState state_for_replay(const MergeState& state, const std::vector<ReceiptInput>& inputs) {
  std::vector<std::string_view> offering;
  offering.reserve(inputs.size());
  for (const ReceiptInput& input : inputs)
    if (!input.committed) offering.push_back(input.agent.value());
  if (!std::ranges::is_sorted(offering)) std::ranges::sort(offering);
  auto next = offering.begin();
  const auto has_offered = [&](const auto& share) {
    const std::string_view agent = share.first.second.value();
    if (next == offering.end() || *next != agent) next = std::ranges::lower_bound(offering, agent);
    if (next == offering.end() || *next != agent) return false;
    ++next;
    return true;
  };
  std::vector<MergeState::Shares::value_type> totals;
  totals.reserve(offering.size());
  for (const auto& share : state.shares)
    if (has_offered(share)) totals.push_back({share.first, {share.second.total}});
  MergeState kept{{}, state.stamps, state.clock};
  kept.set_shares(std::move(totals));
  return kept;
}

}  // namespace

Permit RoundCommitter::admit(Settlement& settlement) const {
  Permit permit;
  std::set<Key> claimed;
  std::set<Key> rejected;
  std::map<Key, WriteRefusal> refusals;
  for (const Settlement::Put& put : settlement.puts) {
    // Each agent's key quota was checked when its offers arrived.
    const Candidate change = Candidate::of(put.key, put.value);
    std::expected<Permit, WriteRefusal> admitted = gate_.admit({Origin::kRound}, {&change, 1});
    if (admitted) {
      permit += *admitted;
    } else if (admitted.error().reason == Reason::kClaimed) {
      claimed.insert(put.key);
    } else {
      rejected.insert(put.key);
      refusals.emplace(put.key, std::move(admitted.error()));
    }
  }
  for (const Settlement::Weighed& weighed : settlement.weighed) {
    const auto refusal = refusals.find(weighed.key);
    if (refusal == refusals.end()) continue;
    std::vector<UnusedOffer>& unused = settlement.unused[weighed.key];
    unused.clear();
    for (const RoundInput& input : weighed.inputs)
      if (input.kind == AnswerKind::kOffer)
        unused.push_back({input.agent, refusal->second.reason, refusal->second.text});
  }
  settlement.refused = !rejected.empty();
  withhold(settlement, rejected, RoundOutcome::kRejected);
  withhold(settlement, claimed, RoundOutcome::kMoved);
  for (Settlement::Named& named : settlement.named)
    if (claimed.contains(named.key)) named.decided = false;
  if (!claimed.empty()) step_.count("round_keys_claimed", claimed.size());
  return permit;
}

std::optional<ValueRefusal> RoundCommitter::check_value(const Key& key, const Value& value) const {
  std::optional<WriteRefusal> refusal = gate_.check({Origin::kRound}, Candidate::of(key, value));
  if (!refusal || refusal->reason == Reason::kClaimed) return std::nullopt;
  return ValueRefusal{refusal->reason, std::move(refusal->text)};
}

std::map<Key, Revision> RoundCommitter::commit(RoundId id, Settlement& settlement, Permit permit) {
  std::map<Key, Revision> versions;
  std::multimap<Key, const Settlement::Weighed*> weighed_of;
  for (Settlement::Weighed& weighed : settlement.weighed) {
    weighed_of.emplace(weighed.key, &weighed);
    if (const RecordPtr current = weighed.merges ? ledger_.find(weighed.key) : nullptr;
        register_in(current.get()) != nullptr)
      weighed.before = ledger_.history().versions(weighed.key, current);
  }
  std::size_t next_put = 0;
  while (next_put < settlement.puts.size()) {
    const Revision revision = ledger_.head().next();
    std::vector<Change> changes;
    std::size_t bytes = 0;
    for (; next_put < settlement.puts.size(); ++next_put) {
      const Settlement::Put& put = settlement.puts[next_put];
      if (!changes.empty() && bytes + put.size() > limits::kCommitBytes) break;
      bytes += put.size();
      const RecordPtr current = ledger_.find(put.key);
      auto record =
          ledger_.new_record(put.hlc, step_.system_writer(Seq(id.value())), current.get());
      record->value = put.value;
      if (current && current->live()) {
        record->merge_state = current->merge_state;
        // An offer cannot state a time to live, so the key keeps its own.
        if (ttl_millis_of(current->metadata))
          record->metadata[kTtlMetadata] = current->metadata.at(kTtlMetadata);
      }
      if (!put.winner.empty()) record->metadata[kOfferedBy] = put.winner.value();
      if (put.amends) {
        record->metadata["amends"] = to_hex(id.value());
        record->metadata["amends_revision"] = fmt::to_string(put.amends->value());
      }
      record->content = content_hash(*record->value);
      for (auto at = weighed_of.lower_bound(put.key); at != weighed_of.upper_bound(put.key); ++at) {
        const Settlement::Weighed& weighed = *at->second;
        record->merge_state = weighed.merge_state;
        const auto first = std::ranges::find(weighed.inputs, AnswerKind::kOffer, &RoundInput::kind);
        if (put.winner.empty() && first != weighed.inputs.end())
          record->metadata["charged_to"] = payer_of_merge(current.get(), first->agent).value();
        if (!weighed.needs_receipt) continue;
        Receipt receipt = receipt_of(id, weighed, current.get());
        receipt.version = revision;
        receipt.output = record->content;
        record->choice = choice_over(current.get(), receipt.rule);
        ledger_.write_receipt(std::move(receipt), current.get(), *record);
      }
      step_.advance_clock(put.hlc);
      versions[put.key] = revision;
      changes.push_back({put.key, std::move(record)});
    }
    ledger_.commit(std::move(changes), permit, id);
  }
  return versions;
}

bool RoundCommitter::park_offers(RoundId round, Settlement& settlement,
                                 const Settlement::Weighed& weighed, const Record* current) {
  Settlement::Named& named = settlement.named[settlement.index_of(weighed.key)];
  const auto is_parked = [&](std::size_t i) {
    const RoundInput& input = weighed.inputs[i];
    return input.kind != AnswerKind::kOffer ||
           conflicts_.inbox().holds(weighed.key, input.agent, input.offer.value);
  };
  ParkedConflict conflict;
  conflict.key = weighed.key;
  conflict.round = round;
  conflict.sides = {side_of(current)};
  bool replaced = false;
  for (const std::size_t i : named.parked) {
    if (is_parked(i)) continue;
    const RoundInput& input = weighed.inputs[i];
    const std::optional<Register> ancestor =
        register_of(ancestor_of(weighed.key, current, input).get());
    ConflictSide side{input.agent, input.offer.based_on, input.offer.hlc, step_.wall_millis(),
                      input.offer.value};
    if (!weighed.order.empty() && replace_side(weighed.key, input, ancestor, side)) {
      replaced = true;
      continue;
    }
    named.without_room.push_back(i);
    if (!conflicts_.inbox().has_room(weighed.key, input.offer.value.bytes.size())) continue;
    if (conflict.sides.size() == 1) conflict.ancestor = ancestor;
    if (conflict.ancestor != ancestor) conflict.ancestor.reset();
    conflict.sides.push_back(std::move(side));
  }
  const bool adds = conflict.sides.size() > 1;
  if (adds) conflicts_.park(std::move(conflict));
  std::erase_if(named.without_room, is_parked);
  if (!named.without_room.empty()) step_.count("conflicts_without_room");
  return adds || replaced;
}

bool RoundCommitter::replace_side(const Key& key, const RoundInput& input,
                                  const std::optional<Register>& ancestor, ConflictSide side) {
  // The agent has not read the key since its earlier offer.
  const auto is_earlier = [&](const ConflictSide& one) {
    return one.agent == input.agent && !one.incarnation &&
           (one.version == side.version ||
            input.offer.basis.source == OfferBasis::Source::kReplica);
  };
  const ParkedConflict* const parked = conflicts_.inbox().of_key(key);
  if (parked == nullptr) return false;
  // A report has only its changes since the parked one.
  for (const ConflictSide& one : parked->sides | std::views::drop(1))
    if (input.is_report && ancestor && one.value && is_earlier(one))
      if (auto both = apply_change(*one.value, *ancestor, input.offer.value,
                                   step_.policy(key.value()).merging))
        side.value = std::move(both);
  ParkedConflict update;
  update.key = key;
  update.ancestor = ancestor;
  update.sides = {side};
  return conflicts_.replace_side(update, is_earlier);
}

Receipt RoundCommitter::receipt_of(RoundId round, const Settlement::Weighed& weighed,
                                   const Record* current) const {
  if (weighed.stood) current = weighed.stood->get();
  Receipt receipt;
  receipt.key = weighed.key;
  receipt.round = round;
  receipt.rule = weighed.rule;
  receipt.electorate = weighed.electorate;
  receipt.merged_at = weighed.merged_at;
  const bool live = current != nullptr && current->live();
  if (current != nullptr) receipt.inputs.push_back(input_without_merge_state(*current));
  if (live) receipt.inputs.front().weight += static_cast<std::uint32_t>(weighed.same);
  std::set<Revision> ancestors;
  std::size_t value_bytes = 0;
  receipt.inputs.reserve(1 + weighed.inputs.size());
  // The offers are listed in the order in which they were applied.
  std::vector<std::size_t> order = weighed.order;
  for (std::size_t i = 0; i < weighed.inputs.size(); ++i)
    if (weighed.order.empty() || weighed.inputs[i].kind != AnswerKind::kOffer ||
        std::ranges::binary_search(weighed.repeated, i))
      order.push_back(i);
  for (const std::size_t i : order) {
    const RoundInput& input = weighed.inputs[i];
    const std::uint32_t votes = weighed.weights.empty() ? 0 : weighed.weights[i];
    if (input.kind != AnswerKind::kOffer || std::ranges::binary_search(weighed.repeated, i)) {
      if (live) receipt.inputs.front().weight += votes;
      continue;
    }
    receipt.inputs.push_back(input_of(input.agent, input.offer));
    receipt.inputs.back().weight = votes;
    // The ledger would drop further values, so a large round does not hold a copy of each.
    std::optional<Register>& value = receipt.inputs.back().value;
    if (value_bytes > limits::kChunkBytes) value.reset();
    if (value) value_bytes += value->bytes.size();
    if (!weighed.merges) continue;
    const RecordPtr ancestor = ancestor_of(weighed.key, current, input);
    if (!ancestor || (!input.earlier_offer && !ancestors.insert(ancestor->version).second))
      continue;
    receipt.inputs.push_back(input_of(*ancestor));
    if (input.earlier_offer) {
      // It may be another agent's version with this one's patches.
      receipt.inputs.back().agent = input.agent;
      receipt.inputs.back().version = {};
    }
    receipt.inputs.back().committed = false;
    receipt.inputs.back().ancestor = true;
  }
  if (current != nullptr && current->merge_state)
    receipt.inputs.front().merge_state = state_for_replay(*current->merge_state, receipt.inputs);
  return receipt;
}

void RoundCommitter::record_unchanged(RoundId round, const Settlement::Weighed& weighed,
                                      const Record& current) {
  const bool same_state = current.merge_state && weighed.merge_state
                              ? *current.merge_state == *weighed.merge_state
                              : current.merge_state == weighed.merge_state;
  if (same_state && !weighed.needs_receipt) return;
  auto updated = std::make_shared<Record>(current);
  updated->merge_state = weighed.merge_state;
  // A later round must be stamped after a timestamp that this one has renewed.
  step_.advance_clock(updated->stamp());
  if (!weighed.needs_receipt) return ledger_.amend(weighed.key, std::move(updated));
  ledger_.append_receipt(receipt_of(round, weighed, &current), updated);
}

void RoundCommitter::remember_offers(const Settlement& settlement,
                                     const Settlement::Weighed& weighed) {
  if (!weighed.merges || ledger_.history_depth(weighed.key) == 0) return;
  const Settlement::Named& named = settlement.named[settlement.index_of(weighed.key)];
  if (!named.decided) return;
  const RecordPtr current = ledger_.find(weighed.key);
  if (!current || !current->live() || type_of(*current->value) != ValueType::kRegister) return;
  const std::map<std::string_view, Reason> unused = settlement.refusals_of(weighed.key);
  for (std::size_t i = 0; i < weighed.inputs.size(); ++i) {
    const RoundInput& input = weighed.inputs[i];
    if (input.kind != AnswerKind::kOffer || unused.contains(input.agent.value()) ||
        weighed.parks(i))
      continue;
    const Hash128 content = content_hash(input.offer.value);
    if (input.offer.basis.put_since && content != current->content) continue;
    const RecordPtr kept = ledger_.history().offered(weighed.key, input.agent);
    if (kept && kept->content == content &&
        (kept == input.earlier_offer || kept->version == current->version))
      continue;
    const auto offered = ledger_.new_record(input.offer.stamp(), {input.agent, {}, {}}, nullptr);
    offered->version = current->version;
    offered->value = input.offer.value;
    offered->content = content;
    // An offer that needs a change from before the history is lost as an ancestor.
    if (may_miss_patch(weighed, input, kept.get())) set_next_write(*offered, kWriteBeforeHistory);
    ledger_.history().add_offer(weighed.key, input.offer, offered, weighed.before, step_.rows());
  }
}

bool RoundCommitter::may_miss_patch(const Settlement::Weighed& weighed, const RoundInput& input,
                                    const Record* previous) const {
  if (weighed.before.empty()) return false;
  // Without a base, the oldest version may be the one that created the key.
  if (!input.offer.based_on && weighed.before.size() <= ledger_.history_depth(weighed.key) &&
      weighed.before.back()->version > ledger_.update_history_cut())
    return false;
  const RecordPtr& earlier = input.earlier_offer;
  const OfferBasis& basis = input.offer.basis;
  const Revision base = earlier ? earlier->version : input.offer.based_on;
  if (weighed.before.back()->version <= std::max(base, basis.absent_at)) return false;
  // The previous offer would not have served as the ancestor after such a patch.
  if (earlier && previous != nullptr && previous->version >= earlier->version) return false;
  return std::ranges::any_of(ledger_.writers().through(input.agent), [&](const OwnThrough& last) {
    return last.incarnation != basis.own.incarnation ||
           last.seq > std::max(basis.own.seq, basis.last_write);
  });
}

RecordPtr RoundCommitter::ancestor_of(const Key& key, const Record* current,
                                      const RoundInput& input) const {
  if (input.earlier_offer) return input.earlier_offer;
  if (current != nullptr && current->version == input.offer.based_on)
    return std::make_shared<const Record>(*current);
  return ledger_.history().at(key, input.offer.based_on);
}

}  // namespace waggle::coord
