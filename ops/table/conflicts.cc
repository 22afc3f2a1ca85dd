// Operations on parked conflicts and receipts.

#include "ops/queries/conflicts.h"

#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "crdt/stub.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/json/value_json.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "protocol/messages/session.h"
#include "protocol/writes/request_metadata.h"
#include "resolver/three_way.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kCurrentPreviewBytes = 120;

Status check_conflict_argument(Request& request) {
  const Result<ConflictId> id = parse_conflict_id(request.arguments.text("conflict"));
  return id ? Status() : std::unexpected(id.error());
}

Status check_resolution(Request& request) {
  if (request.arguments.has("take") == request.arguments.has("value"))
    return wrong(R"(expected either "take" (a side, merged or dismiss) or "value")");
  return check_conflict_argument(request);
}

Result<Reply> call_conflict_list(ClientExecutor& executor, const Request& request) {
  Json::Array conflicts;
  const Status read = each_conflict(
      executor.client(), request.arguments.text("glob"), executor.options().timeout_millis,
      [&](const ParkedConflict& one) { conflicts.push_back(conflict_json(one)); });
  if (!read) return std::unexpected(read.error());
  return Reply{Json::object({{"conflicts", std::move(conflicts)}})};
}

Result<Reply> call_conflict_show(ClientExecutor& executor, const Request& request) {
  const auto conflict = find_conflict(executor.client(), request.arguments.text("conflict"),
                                      executor.options().timeout_millis);
  if (!conflict) return std::unexpected(conflict.error());
  const auto read = executor.query(GetQuery{{conflict->key}, {}});
  if (!read) return std::unexpected(read.error());
  const RecordPtr record = read->changes.empty() ? nullptr : read->changes.front().record;
  const Revision version = record && record->live() ? record->version : Revision();
  Json shown = conflict_json(*conflict);
  if (version != parked_version(*conflict)) {
    shown.set("current_version", version.value());
    if (version) shown.set("current_preview", preview(*record->value, kCurrentPreviewBytes));
  }
  return Reply{std::move(shown)};
}

Result<SettleOp> settlement_of(const Arguments& arguments, const ParkedConflict& conflict) {
  SettleOp op;
  op.conflict = conflict.id;
  const std::string take = arguments.text("take");
  if (arguments.has("value")) {
    const std::string given = arguments.text("value");
    op.how = Settle::kValue;
    // The value gets the type of the first side that is not a deletion.
    const auto typed = std::ranges::find_if(
        conflict.sides, [](const auto& side) { return side.value.has_value(); });
    const std::optional<Register> committed =
        typed != conflict.sides.end() ? typed->value : std::nullopt;
    const ContentType content = committed && content_of(*committed) != ContentType::kSealed
                                    ? content_of(*committed)
                                    : (is_utf8(given) ? ContentType::kText : ContentType::kBytes);
    op.value = {content, given};
    if (content == ContentType::kJson) {
      const auto parsed = parse_json(given);
      if (!parsed) return failed(Code::kRejected, "the value is not JSON: " + parsed.error().text);
      op.value.bytes = parsed->canonical();
    }
    return op;
  }
  if (take == "dismiss") return op;
  if (take == "merged") {
    for (const ConflictSide& side : conflict.sides)
      if (side.value && stub_of(&*side.value))
        return failed(Code::kConflict, "cannot merge: one side has more than 1 MiB; choose a side");
    Result<Register> value = merge_sides(conflict);
    if (!value) return std::unexpected(value.error());
    op.how = Settle::kValue;
    op.value = *std::move(value);
    return op;
  }
  for (std::size_t i = 0; i < conflict.sides.size(); ++i)
    if (take == side_name(i)) {
      op.how = Settle::kSide;
      op.side = static_cast<std::uint32_t>(i);
      return op;
    }
  return failed(Code::kRejected,
                fmt::format("expected a side from A to {}, merged or dismiss, got '{}'",
                            side_name(conflict.sides.size() - 1), printable(take, 64)));
}

// Without a state, the caller is only known to have seen the sides that were parked at first.
Status check_sides_seen(const Arguments& arguments, const ParkedConflict& conflict) {
  if (arguments.has("if_state")) return check_state(conflict, arguments.text("if_state"));
  for (std::size_t i = 1; i < conflict.sides.size(); ++i)
    if (conflict.sides[i].wall_millis != conflict.parked_wall_millis)
      return failed(
          Code::kConflict,
          fmt::format("side {0} of conflict {1} was added or replaced after it was parked; read it "
                      "(waggle conflict show {1}), and pass its state as --if-state",
                      side_name(i), text_of(conflict.id)));
  return {};
}

Result<Reply> call_conflict_resolve(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const auto conflict = find_conflict(executor.client(), arguments.text("conflict"),
                                      executor.options().timeout_millis);
  if (!conflict) return std::unexpected(conflict.error());
  if (const Status seen = check_sides_seen(arguments, *conflict); !seen)
    return std::unexpected(seen.error());
  const auto op = settlement_of(arguments, *conflict);
  if (!op) return std::unexpected(op.error());
  Entry entry{conflict->key, {}, *op, {}};
  entry.metadata[kConflictStateMetadata] = state_of(*conflict);
  // Do not overwrite a newer value that the conflict does not show.
  if (op->how != Settle::kDismiss) entry.expect = ExpectVersion{parked_version(*conflict)};
  if (arguments.has("if_version"))
    entry.expect = ExpectVersion{Revision(arguments.natural("if_version"))};
  return executor.commit({std::move(entry)}, Json::object({{"conflict", text_of(conflict->id)},
                                                           {"key", conflict->key.value()}}));
}

Result<Reply> call_receipt_list(ClientExecutor& executor, const Request& request) {
  const auto rows = list_receipts(executor.client(), request.arguments.text("key"),
                                  executor.options().timeout_millis);
  if (!rows) return std::unexpected(rows.error());
  Json::Array receipts;
  for (const ReceiptRow& row : *rows)
    receipts.push_back(receipt_json(unsealed(row, executor.client().sealing())));
  return Reply{Json::object({{"receipts", std::move(receipts)}})};
}

}  // namespace

std::vector<Operation> conflict_rows() {
  using enum ParameterType;
  const Parameter id =
      Parameter{"conflict", kString, "CONFLICT", "Conflict id, such as C12"}.required();
  return {
      {.name = "conflict_list",
       .command = "conflict ls",
       .summary = "List parked conflicts",
       .parameters = {{"glob", kString, "GLOB", "Only conflicts whose keys match"}},
       .call = call_conflict_list,
       .touches = touches::named_keys,
       .paged_by_offset = true},
      {.name = "conflict_show",
       .command = "conflict show",
       .summary = "Show all sides of a conflict",
       .parameters = {id},
       .example = R"({"conflict":"C1"})",
       .cli_example = "C1",
       .build = check_conflict_argument,
       .call = call_conflict_show,
       .touches = touches::everything},
      {.name = "conflict_resolve",
       .command = "conflict resolve",
       .summary = "Resolve a parked conflict",
       .effect = Effect::kWrite,
       .parameters =
           {id,
            {"take", kString, "--take SIDE",
             "A side (A, B, ...), merged to combine the sides, or dismiss to keep the current "
             "value"},
            Parameter{"value", kValue, "--value VALUE", "Write this value instead"}.may_be_empty(),
            {"if_version", kNatural, "--if-version VERSION",
             "Resolve only if the key has this version"},
            {"if_state", kString, "--if-state STATE",
             "The conflict's state as you read it; required once a side was added or replaced"},
            token_parameter()},
       .example = R"({"conflict":"C1","take":"B"})",
       .cli_example = "C1 --take B",
       .build = check_resolution,
       .call = call_conflict_resolve,
       .touches = touches::everything,
       .only_commits = true},
      {.name = "receipt_list",
       .command = "receipt ls",
       .summary = "List the receipts of resolved conflicts",
       .parameters = {{"key", kKey, "KEY", "Only receipts of this key"}},
       .call = call_receipt_list,
       .touches = touches::named_keys,
       .paged_by_offset = true},
  };
}

}  // namespace waggle::cli
