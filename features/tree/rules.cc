#include "features/tree/rules.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.h"
#include "crdt/value_bytes.h"
#include "features/tree/calls.h"

namespace waggle::tree {
namespace {

bool closes_cycle(const Index& index, std::string_view node, std::string_view parent,
                  const GroupChanges& group) {
  const auto& moved = group.parents;
  const auto moves_below = [&](const auto& move) { return move.second == node; };
  const auto moves_other = [&](const auto& move) { return move.first != node; };
  if (std::ranges::none_of(moved, moves_other)) return index.would_cycle(node, parent);
  const Slot* const slot = index.slot(node);
  if ((slot == nullptr || slot->children.empty()) && std::ranges::none_of(moved, moves_below))
    return node == parent;
  for (std::size_t left = index.slots() + moved.size(); left > 0 && parent != node; --left) {
    if (const auto found = moved.find(parent); found != moved.end()) {
      parent = found->second;
    } else if (const Slot* above = index.find(parent)) {
      parent = above->parent->id;
    } else {
      return false;
    }
  }
  return parent == node;
}

Status check_place_field(const Index& index, std::string_view node, std::string_view text,
                         const GroupChanges& group) {
  const std::optional<Place> place = decode_place(text);
  if (!place) return failed(Code::kRejected, "expected PARENT@POSITION; use `waggle tree move`");
  if (closes_cycle(index, node, place->parent, group))
    return failed(Code::kConflict, cycle_text(node, place->parent));
  return {};
}

Status check_vector_field(const Index& index, std::string_view vector, const GroupChanges& group) {
  const std::optional<Model>& model = group.sets_model ? group.model : index.model();
  if (!model) return failed(Code::kRejected, "the tree has no model; use `waggle tree embed`");
  return check_quantized(vector, *model);
}

Status check_model_field(const Index& index, std::string_view text) {
  const std::optional<Model> model = decode_model(text);
  if (!model) return failed(Code::kRejected, "expected MODEL:DIMENSION");
  return check_model_change(index, *model);
}

}  // namespace

void GroupChanges::add(const Index& index, const Key& key, const Register* value) {
  const std::optional<KeyParts> parts = parse_key(key);
  if (!parts || parts->tree != index.name()) return;
  if (value == nullptr) {
    deleted.insert(key);
    const Slot* const node = index.slot(parts->node);
    if (parts->field == Field::kVector && node != nullptr && node->has(Field::kVector))
      ++deleted_vectors;
  }
  const std::string_view bytes =
      value != nullptr ? std::string_view(value->bytes) : std::string_view();
  if (parts->field == Field::kPlace) parents[std::string(parts->node)] = parent_in_place(bytes);
  if (parts->field != Field::kModel) return;
  sets_model = true;
  model = decode_model(bytes);
}

Status check_deletion(const Index& index, const KeyParts& key, const GroupChanges& group) {
  if (key.field == Field::kModel && index.model() &&
      index.count(Field::kVector) > group.deleted_vectors)
    return failed(Code::kRejected, "the model cannot be deleted while the tree has embeddings");
  const Slot* const node = key.field == Field::kPlace ? index.find(key.node) : nullptr;
  if (node == nullptr || !node->has(Field::kPlace)) return {};
  const auto keeps_field = [&](Field field) {
    return field != Field::kPlace && node->has(field) &&
           !group.deleted.contains(index.key(field, node->id));
  };
  const auto keeps_child = [&](const Slot* child) {
    const auto moved = group.parents.find(child->id);
    return moved == group.parents.end() || moved->second == node->id;
  };
  if (std::ranges::none_of(kNodeFields, keeps_field) &&
      std::ranges::none_of(node->children, keeps_child))
    return {};
  return failed(Code::kRejected,
                fmt::format("deleting the place of '{}' would leave its other keys or its children "
                            "behind; use `waggle tree rm --hard`",
                            printable(node->id, 64)));
}

Status check_model_change(const Index& index, const Model& model) {
  const std::optional<Model>& current = index.model();
  if (!current || index.count(Field::kVector) == 0) return {};
  Status same = check_same_model(*current, model);
  if (same) return same;
  const Slot* const node = index.any_with(Field::kVector);
  // A command does not fetch the places.
  const std::string_view state = !node->exists()                     ? "possibly deleted "
                                 : index.deleted_at(node) != nullptr ? "deleted "
                                                                     : "";
  same.error().text += fmt::format(
      "; to change the model, first remove all {} embeddings, such as that of the {}node '{}'",
      index.count(Field::kVector), state, printable(node->id, 64));
  return same;
}

ContentType content_type_of(Field field) {
  if (field == Field::kVector) return ContentType::kBytes;
  return field == Field::kMeta ? ContentType::kJson : ContentType::kText;
}

std::optional<Register> register_written(const Op& op) {
  if (const auto* put = std::get_if<PutOp>(&op); put && put->type == ValueType::kRegister)
    return Register{put->content, put->bytes};
  const auto* replace = std::get_if<ReplaceOp>(&op);
  if (replace == nullptr || replace->type != ValueType::kRegister) return std::nullopt;
  const Result<Value> value = decode_value(replace->type, replace->bytes);
  if (!value) return std::nullopt;
  return std::get<Register>(*value);
}

Status check_field(const Index& index, const KeyParts& key, const Register& value,
                   const GroupChanges& group) {
  if (value.content != content_type_of(key.field) ||
      (value.content == ContentType::kText && !is_utf8(value.bytes)))
    return failed(Code::kRejected,
                  "a node's metadata must be JSON, its vector bytes, and the rest UTF-8 text");
  switch (key.field) {
    case Field::kPlace:
      return check_place_field(index, key.node, value.bytes, group);
    case Field::kMeta:
      return check_json_object(value.bytes);
    case Field::kVector:
      return check_vector_field(index, value.bytes, group);
    case Field::kModel:
      return check_model_field(index, value.bytes);
    default:
      return {};
  }
}

std::string cycle_text(std::string_view node, std::string_view parent) {
  return fmt::format("putting '{}' under '{}' would create a cycle", printable(node, 64),
                     printable(parent, 64));
}

}  // namespace waggle::tree
