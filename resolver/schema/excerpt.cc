#include "resolver/schema/excerpt.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <variant>

#include "base/element.h"
#include "resolver/schema/value_document.h"

namespace waggle::schema {
namespace {

// Returns null unless exactly one field has this name.
const Value* only_field(const Value& value, const std::string& name) {
  const auto* map = std::get_if<Map>(&value);
  if (map == nullptr) return nullptr;
  const Value* found = nullptr;
  for (const ValueType type : kValueTypes) {
    const Field* const field = map->fields.find(FieldId{name, type});
    if (field == nullptr) continue;
    if (found != nullptr) return nullptr;
    found = &field->value->value;
  }
  return found;
}

std::optional<Excerpt> excerpt_of_items(const Op& op, const Value& after) {
  std::vector<std::string> added;
  bool distinct = true;
  if (const auto* edits = std::get_if<EditOp>(&op)) {
    if (edits->type == ValueType::kText) return Excerpt{Json(""), {count_of(after)}};
    for (const SequenceEdit& edit : edits->edits)
      added.insert(added.end(), edit.inserted.begin(), edit.inserted.end());
    distinct = added.empty();
  } else if (const auto* addition = std::get_if<SetAddOp>(&op)) {
    added = addition->elements;
    // A set tells {"a":1e5} from {"a":100000}, and JSON Schema does not.
    distinct = std::ranges::none_of(
        added, [](const std::string& element) { return element.starts_with(kObjectElementTag); });
  } else if (!std::holds_alternative<SetRemoveOp>(op)) {
    return std::nullopt;
  }
  Result<Json> items = to_document(added);
  if (!items) return std::nullopt;
  return Excerpt{*std::move(items), {count_of(after)}, distinct};
}

std::optional<Excerpt> excerpt_at(std::span<const std::string> path, const Value* before,
                                  const Op& op, const Value& after) {
  if (before == nullptr || type_of(*before) != type_of(after)) return std::nullopt;
  if (path.empty()) return excerpt_of_items(op, after);
  const std::string& name = path.front();
  const Value* const field = only_field(after, name);
  if (field == nullptr) return std::nullopt;
  std::optional<Excerpt> excerpt =
      excerpt_at(path.subspan(1), only_field(*before, name), op, *field);
  if (!excerpt) {
    Result<Json> whole = to_document(*field);
    if (!whole) return std::nullopt;
    excerpt = Excerpt{*std::move(whole)};
  }
  Json parent;
  parent.set(name, std::move(excerpt->document));
  excerpt->document = std::move(parent);
  excerpt->sizes.insert(excerpt->sizes.begin(), count_of(after));
  return excerpt;
}

}  // namespace

std::optional<Excerpt> excerpt_of(const Value& before, const Op& op, const Value& after) {
  return excerpt_at(field_path(op), &before, op_at_path(op), after);
}

}  // namespace waggle::schema
