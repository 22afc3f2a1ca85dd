#include "crdt/rules/merge_document.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "base/element.h"
#include "base/json/json_document.h"

namespace waggle {
namespace {

// Each of these changes `value`, which is null for a new member. False if the operation does not
// fit.
struct EditJson {
  Json& value;
  bool appends;

  bool operator()(const PutOp& op) const {
    if (op.type != ValueType::kRegister) return false;
    if (op.content == ContentType::kText) value = op.bytes;
    if (op.content == ContentType::kJson) value = parse_json_document(op.bytes).value_or(Json());
    return op.content == ContentType::kText || op.content == ContentType::kJson;
  }
  bool operator()(const IncrOp& op) const {
    if (op.type != ValueType::kCounter || !(value.is_null() || value.is_number())) return false;
    const Result<Amount> held = parse_amount(value.is_null() ? "0" : value.number()->text);
    if (!held || !(*held + op.amount).fits_signed()) return false;
    value = *parse_json(to_text(*held + op.amount));
    return true;
  }
  bool operator()(const SetAddOp& op) const {
    if (op.type != ValueType::kOrSet || !is_array()) return false;
    const auto held = elements();
    for (const std::string& element : op.elements)
      if (Json item = element_json(element); !std::ranges::binary_search(held, item.canonical()))
        value.push(std::move(item));
    return true;
  }
  bool operator()(const SetRemoveOp& op) const {
    if (op.type != ValueType::kOrSet || value.array() == nullptr) return false;
    std::vector<std::string> removed;
    for (const std::string& element : op.elements)
      removed.push_back(element_json(element).canonical());
    std::ranges::sort(removed);
    std::erase_if(*value.array(), [&](const Json& item) {
      return std::ranges::binary_search(removed, item.canonical());
    });
    return true;
  }
  bool operator()(const EditOp& op) const {
    if (!appends) return false;
    const bool joins = op.type == ValueType::kText && (value.is_null() || value.text() != nullptr);
    if (!joins && !is_array()) return false;
    for (const SequenceEdit& edit : op.edits)
      for (const std::string& piece : edit.inserted) {
        if (joins)
          value = value.is_null() ? piece : *value.text() + piece;
        else
          value.push(op.type == ValueType::kText ? Json(piece) : element_json(piece));
      }
    return true;
  }
  bool operator()(const auto& /*other*/) const { return false; }

 private:
  [[nodiscard]] bool is_array() const {
    if (value.is_null()) value = Json::Array{};
    return value.array() != nullptr;
  }
  [[nodiscard]] std::vector<std::string> elements() const {
    std::vector<std::string> texts;
    for (const Json& item : *value.array()) texts.push_back(item.canonical());
    std::ranges::sort(texts);
    return texts;
  }
};

bool edit_member(Json& value, std::span<const std::string> path, const Op& op, bool appends) {
  if (path.empty()) return std::visit(EditJson{value, appends}, op);
  if (value.is_null() && !grows(op)) return true;
  if (value.is_null()) value = Json::Object{};
  Json::Object* const members = value.object();
  if (members == nullptr) return false;
  if (!grows(op) && !members->contains(path.front())) return true;
  if (path.size() > 1 || !std::holds_alternative<DeleteOp>(op))
    return edit_member((*members)[path.front()], path.subspan(1), op, appends);
  members->erase(path.front());
  return true;
}

}  // namespace

std::optional<Verdict> merge_into_document(const Op& op, const Register& held, bool appends) {
  // The command line stores `0` or `[]` as text unless --type is given.
  if (held.content != ContentType::kJson && held.content != ContentType::kText) return std::nullopt;
  Result<Json> document = parse_json_document(held.bytes);
  if (!document || document->is_null() ||
      (held.content == ContentType::kText &&
       (document->text() || to_json(*document) != held.bytes)))
    return std::nullopt;
  if (!edit_member(*document, field_path(op), op_at_path(op), appends)) return std::nullopt;
  std::string bytes = to_json(*document);
  if (bytes == held.bytes) return Verdict::nothing();
  // Parsing enforces the limits of size and nesting.
  if (const Result<Json> valid = parse_json_document(bytes); !valid)
    return Verdict::rejects(Reason::kTooLarge, valid.error().text);
  return Verdict::applies(Register{held.content, std::move(bytes)});
}

}  // namespace waggle
