#include "ops/queries/conflicts.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "features/tree/conflicts.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"
#include "protocol/sessions/actor.h"
#include "resolver/receipt.h"

namespace waggle::cli {
namespace {

Json side_json(const ParkedConflict& conflict, std::size_t place) {
  const ConflictSide& side = conflict.sides[place];
  Json out;
  out.set("side", side_name(place)).set("committed", place == 0);
  out.set("agent", shown_name(side.agent)).set("version", side.version.value());
  if (side.hlc.bits != 0)
    out.set("written_at", wall_text(static_cast<std::int64_t>(side.hlc.millis())));
  out.set("exists", side.value.has_value());
  if (side.value) add_value(out, Value(*side.value));
  return out;
}

Json input_json(const ReceiptInput& input) {
  Json out;
  out.set("agent", shown_name(input.agent)).set("version", input.version.value());
  out.set("stamp", wall_text(static_cast<std::int64_t>(input.hlc.millis())));
  out.set("hash", to_hex(input.content)).set("committed", input.committed);
  if (input.ancestor) out.set("ancestor", true);
  if (input.weight != 0) out.set("votes", input.weight);
  if (input.value) add_value(out, Value(*input.value));
  return out;
}

}  // namespace

Result<ConflictId> parse_conflict_id(std::string_view text) {
  const std::string_view digits = text.starts_with('C') ? text.substr(1) : text;
  const std::uint64_t number = parse_number<std::uint64_t>(digits).value_or(0);
  if (number == 0 || number > limits::kNumberMax)
    return failed(Code::kRejected,
                  fmt::format("expected a conflict such as C12, got '{}'; see waggle conflict ls",
                              printable(text, 64)));
  return ConflictId(number);
}

Result<ParkedConflict> find_conflict(RequestClient& client, std::string_view name,
                                     std::int64_t timeout_millis) {
  const auto id = parse_conflict_id(name);
  if (!id) return std::unexpected(id.error());
  const auto found = client.query(ConflictsQuery{{}, *id, {}}, timeout_millis);
  if (!found) return std::unexpected(found.error());
  if (found->conflicts.empty())
    return failed(Code::kInternal, "the coordinator's reply contains no conflict");
  return found->conflicts.front();
}

Revision parked_version(const ParkedConflict& conflict) {
  const ConflictSide& committed = conflict.sides.front();
  return committed.value ? committed.version : Revision();
}

Json conflict_json(const ParkedConflict& conflict) {
  Json out;
  out.set("conflict", text_of(conflict.id)).set("key", conflict.key.value());
  out.set("kind", tree::conflict_name(conflict.key, conflict.kind));
  out.set("parked_at", wall_text(conflict.parked_wall_millis)).set("state", state_of(conflict));
  if (conflict.round) out.set("round", to_hex(conflict.round.value()));
  Json sides{Json::Array{}};
  for (std::size_t i = 0; i < conflict.sides.size(); ++i) sides.push(side_json(conflict, i));
  if (conflict.ancestor) out.set("ancestor", value_json(*conflict.ancestor));
  return out.set("sides", std::move(sides));
}

Status visit_receipts(RequestClient& client, const std::string& key, std::int64_t timeout_millis,
                      const std::function<bool(const ReceiptRow&)>& take) {
  bool any = false;
  Status read = each_receipt(client, {Key(key), {}, 0}, timeout_millis, [&](const ReceiptRow& row) {
    any = true;
    return take(row);
  });
  if (!read || any || key.empty()) return read;
  return failed(
      Code::kNotFound,
      fmt::format("'{}' has no receipts: it never had a conflict to resolve", printable(key, 128)));
}

Result<std::vector<ReceiptRow>> list_receipts(RequestClient& client, const std::string& key,
                                              std::int64_t timeout_millis) {
  std::vector<ReceiptRow> all;
  const Status read = visit_receipts(client, key, timeout_millis, [&](const ReceiptRow& row) {
    all.push_back(row);
    return true;
  });
  if (!read) return std::unexpected(read.error());
  return all;
}

ReceiptRow unsealed(ReceiptRow row, const Sealing& sealing) {
  for (ReceiptInput& input : row.receipt.inputs)
    if (input.value) input.value = sealing.open(row.receipt.key, *std::move(input.value));
  return row;
}

Json receipt_json(const ReceiptRow& row) {
  const Receipt& receipt = row.receipt;
  Json out;
  out.set("key", receipt.key.value()).set("number", row.index).set("at", row.at.value());
  out.set("version", receipt.version.value()).set("rule", receipt.rule);
  if (receipt.rule_version != 0) out.set("rule_version", std::uint64_t{receipt.rule_version});
  if (receipt.round) out.set("round", to_hex(receipt.round.value()));
  out.set("decided_at", wall_text(receipt.wall_millis));
  if (receipt.electorate != 0) out.set("electorate", receipt.electorate);
  Json inputs{Json::Array{}};
  for (const ReceiptInput& input : receipt.inputs) inputs.push(input_json(input));
  out.set("inputs", std::move(inputs)).set("output", to_hex(receipt.output));
  return out.set("hash", to_hex(hash_of(receipt))).set("previous", to_hex(receipt.previous));
}

}  // namespace waggle::cli
