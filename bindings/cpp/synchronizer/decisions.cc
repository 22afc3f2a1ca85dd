#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <waggle/decisions.h>

#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/key_rule.h"
#include "bindings/cpp/synchronizer/synchronizer_parts.h"
#include "capnp/records.h"
#include "ops/queries/records.h"
#include "protocol/sessions/actor.h"
#include "protocol/writes/conflict.h"
#include "protocol/writes/request_metadata.h"
#include "protocol/writes/shape.h"
#include "resolver/receipt.h"
#include "resolver/replay.h"
#include "resolver/three_way.h"

namespace waggle {
namespace {

std::optional<RegisterValue> to_value(const std::optional<Register>& value) {
  if (!value) return std::nullopt;
  if (value->content == ContentType::kDetached)
    return RegisterValue{ContentKind::kDetached, {}, to_stub(*value)};
  return RegisterValue{static_cast<ContentKind>(value->content), value->bytes};
}
std::optional<Register> to_register(const std::optional<RegisterValue>& value) {
  if (!value) return std::nullopt;
  const bool is_stub = value->content == ContentKind::kDetached && value->stub;
  return Register{static_cast<ContentType>(value->content),
                  is_stub ? value->stub->encoded : value->bytes};
}

WaitingConflict to_waiting(const ParkedConflict& parked) {
  WaitingConflict waiting{.number = parked.id.value(),
                          .key = parked.key.value(),
                          .kind = std::string(to_text(parked.kind)),
                          .parked_millis = parked.parked_wall_millis,
                          .round = parked.round.value(),
                          .sides = {},
                          .ancestor = to_value(parked.ancestor),
                          .state = state_of(parked)};
  for (const ConflictSide& side : parked.sides)
    waiting.sides.push_back({.agent = shown_name(side.agent),
                             .version = side.version.value(),
                             .stamp_millis = static_cast<std::int64_t>(side.hlc.millis()),
                             .value = to_value(side.value)});
  return waiting;
}

ChoiceReceipt to_choice(const Receipt& receipt) {
  ChoiceReceipt choice{.key = receipt.key.value(),
                       .version = receipt.version.value(),
                       .round = receipt.round.value(),
                       .rule = receipt.rule,
                       .sources = {},
                       .output = to_hex(receipt.output),
                       .hash = to_hex(hash_of(receipt)),
                       .previous = to_hex(receipt.previous),
                       .decided_millis = receipt.wall_millis,
                       .encoded = encode_stored(receipt)};
  for (const ReceiptInput& input : receipt.inputs)
    choice.sources.push_back({.agent = shown_name(input.agent),
                              .version = input.version.value(),
                              .stamp_millis = static_cast<std::int64_t>(input.hlc.millis()),
                              .hash = to_hex(input.content),
                              .committed = input.committed,
                              .ancestor = input.ancestor,
                              .votes = input.weight,
                              .value = to_value(input.value)});
  return choice;
}

Result<std::optional<ChainHash>> head_of(const std::string& text) {
  if (text.empty()) return std::optional<ChainHash>();
  ChainHash hash{};
  if (!from_hex(text, hash))
    return failed(Code::kRejected, "receipt chain head: expected 64 hexadecimal digits");
  return std::optional(hash);
}

}  // namespace

Expected<RegisterValue> merged(const WaitingConflict& conflict) {
  ParkedConflict parked;
  parked.ancestor = to_register(conflict.ancestor);
  for (const CompetingSide& side : conflict.sides) {
    parked.sides.emplace_back();
    parked.sides.back().value = to_register(side.value);
  }
  if (parked.sides.empty()) return failure(StatusCode::kRejected, "the conflict has no sides");
  Result<Register> value = merge_sides(parked);
  if (!value) return failure_of(value);
  return *to_value(*value);
}

static_assert(static_cast<int>(ReceiptVerdict::kBrokenLink) ==
              static_cast<int>(Verified::kBrokenLink));

std::string_view name_of(ReceiptVerdict verdict) {
  return to_text(static_cast<Verified>(verdict));
}

Expected<CheckedReceipts> verify_receipts(const std::vector<std::string>& encoded,
                                          const std::string& head,
                                          const std::vector<CustomMerger>& mergers) {
  Policies policies;
  if (Status added = add_mergers(mergers, policies); !added) return failure_of(added);
  const Result<std::optional<ChainHash>> end = head_of(head);
  if (!end) return failure_of(end);
  std::vector<Receipt> chain;
  for (const std::string& bytes : encoded) {
    Result<Receipt> receipt = decode_stored<Receipt>(bytes);
    if (!receipt)
      return failure(StatusCode::kRejected,
                     fmt::format("receipt {}: {}", chain.size(), receipt.error().text));
    chain.push_back(*std::move(receipt));
  }
  const CheckedChain checked = verify(chain, *end, policies);
  CheckedReceipts result;
  result.ends_at_head = checked.ends_at_head;
  result.sound = checked.sound();
  for (const CheckedReceipt& one : checked.receipts)
    result.receipts.push_back({static_cast<ReceiptVerdict>(one.verified), one.text});
  return result;
}

// ---- what a synchronizer knows -----------------------------------------------------------------

Expected<std::vector<WaitingConflict>> StateSynchronizer::conflicts(const std::string& swarm,
                                                                    const std::string& pattern) {
  return parts_->with_client<std::vector<WaitingConflict>>(
      swarm, "conflicts()", [&](RequestClient& client) -> Result<std::vector<WaitingConflict>> {
        std::vector<WaitingConflict> all;
        const Status read =
            cli::each_conflict(client, pattern == "*" ? std::string() : pattern, kAnswerMillis,
                               [&](const ParkedConflict& one) { all.push_back(to_waiting(one)); });
        if (!read) return std::unexpected(read.error());
        return all;
      });
}

Expected<WriteResult> StateSynchronizer::settle(const std::string& swarm,
                                                const WaitingConflict& conflict,
                                                const ConflictChoice& choice) {
  if (choice.side && choice.value)
    return failure(StatusCode::kRejected, "resolve a conflict with a side or a value, not both");
  SettleOp op;
  op.conflict = ConflictId(conflict.number);
  if (choice.side) {
    op.how = Settle::kSide;
    op.side = static_cast<std::uint32_t>(std::min<std::size_t>(*choice.side, UINT32_MAX));
  } else if (choice.value) {
    op.how = Settle::kValue;
    op.value = *to_register(choice.value);
  }
  Entry entry{Key(conflict.key), {}, std::move(op), {}};
  entry.metadata[kConflictStateMetadata] = conflict.state;
  if (choice.side || choice.value) {
    if (conflict.sides.empty()) return failure(StatusCode::kRejected, "the conflict has no sides");
    const CompetingSide& stood = conflict.sides.front();
    entry.expect =
        ExpectVersion{Revision(choice.at_version.value_or(stood.value ? stood.version : 0))};
  }
  if (const Status shape = check_entry(entry); !shape) return failure_of(shape);
  return parts_->write(swarm, "settle()",
                       [&](RequestClient& client) { return client.write({entry}, kAnswerMillis); });
}

Expected<std::vector<ChoiceReceipt>> StateSynchronizer::receipts(const std::string& swarm,
                                                                 const std::string& key) {
  return parts_->with_client<std::vector<ChoiceReceipt>>(
      swarm, "receipts()", [&](RequestClient& client) -> Result<std::vector<ChoiceReceipt>> {
        std::vector<ChoiceReceipt> all;
        const Status read =
            cli::each_receipt(client, {Key(key), {}, 0}, kAnswerMillis, [&](const ReceiptRow& row) {
              all.push_back(to_choice(row.receipt));
              return true;
            });
        if (!read) return std::unexpected(read.error());
        return all;
      });
}

}  // namespace waggle
