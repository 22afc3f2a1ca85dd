#include "resolver/returned_value.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/limits.h"
#include "protocol/keys/tree_keys.h"
#include "resolver/schema/value_document.h"

namespace waggle {
namespace {

// Null for an operation that brings no new data, such as a deletion.
Result<Json> operand_of(const Op& op) {
  if (const std::optional<Register> value = register_in(op)) return to_document(*value);
  if (const auto* field = std::get_if<FieldOp>(&op)) return operand_of(field->op->op);
  if (const auto* patch = std::get_if<PatchOp>(&op)) return parse_json_document(patch->text);
  if (const auto* incr = std::get_if<IncrOp>(&op)) return to_document(Counter{incr->amount});
  if (const auto* add = std::get_if<SetAddOp>(&op)) return to_document(add->elements);
  if (const auto* raise = std::get_if<RaiseOp>(&op)) return to_document(MaxValue{raise->value});
  if (const auto* flag = std::get_if<FlagOp>(&op)) return Json{flag->on};
  const auto* edit = std::get_if<EditOp>(&op);
  if (edit == nullptr) return Json{};
  std::vector<std::string> inserted;
  for (const SequenceEdit& one : edit->edits)
    inserted.insert(inserted.end(), one.inserted.begin(), one.inserted.end());
  return to_document(inserted);
}

std::optional<Register> as_json_register(const Result<Json>& document) {
  if (!document || document->is_null()) return std::nullopt;
  std::string text = to_json(*document);
  if (text.size() > limits::kValueBytes) return std::nullopt;
  return Register{ContentType::kJson, std::move(text)};
}

Result<Json> operands_of(std::span<const Entry> group) {
  Json::Object operands;
  const bool edits_node = std::ranges::any_of(group, [](const Entry& one) {
    return tree::is_field(one.key, tree::Field::kText) ||
           tree::is_field(one.key, tree::Field::kMeta);
  });
  for (const Entry& entry : group) {
    Result<Json> operand = operand_of(entry.op);
    // An embedding can be computed again, so it must not displace the node's content.
    if (!operand && edits_node && tree::is_field(entry.key, tree::Field::kVector)) continue;
    if (!operand) return operand;
    operands.emplace(entry.key.value(), *std::move(operand));
  }
  return Json{std::move(operands)};
}

}  // namespace

std::optional<Register> register_in(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return register_in(field->op->op);
  if (const auto* put = std::get_if<PutOp>(&op)) return Register{put->content, put->bytes};
  const auto* settle = std::get_if<SettleOp>(&op);
  if (settle != nullptr && settle->how == Settle::kValue) return settle->value;
  return std::nullopt;
}

std::optional<Register> returned_value(std::span<const Entry> entries, const Key& refused) {
  if (entries.size() > 1)
    if (std::optional<Register> all = as_json_register(operands_of(entries))) return all;
  const auto entry = std::ranges::find(entries, refused, &Entry::key);
  if (entry == entries.end()) return std::nullopt;
  if (std::optional<Register> value = register_in(entry->op)) return value;
  return as_json_register(operand_of(entry->op));
}

ReturnedWrite returned_by_key(std::span<const Entry> entries) {
  if (std::optional<Register> all = as_json_register(operands_of(entries))) return {std::move(all)};
  auto entry = std::ranges::find_if(entries, [](const Entry& one) { return !operand_of(one.op); });
  if (entry == entries.end()) entry = entries.begin();
  return {returned_value({&*entry, 1}, entry->key), entry->key};
}

}  // namespace waggle
