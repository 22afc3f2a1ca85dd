#include "tree/rules.h"

#include <map>

#include <fmt/format.h>

#include "base/text.h"
#include "crdt/value_bytes.h"
#include "tree/calls.h"

namespace waggle::tree {
namespace {

bool closes_cycle(const Index& index, std::string_view node, std::string_view parent,
                  std::span<const Entry> earlier) {
  std::map<std::string_view, std::string> moved;
  for (const Entry& entry : earlier) {
    const std::optional<KeyParts> key = parse_key(entry.key);
    if (!key || key->tree != index.name() || key->field != Field::kPlace) continue;
    const Register written = register_written(entry.op).value_or(Register());
    moved[key->node] = decode_place(written.bytes).value_or(Place()).parent;
  }
  if (moved.empty()) return index.would_cycle(node, parent);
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
                         std::span<const Entry> earlier) {
  const std::optional<Place> place = decode_place(text);
  if (!place) return failed(Code::kRejected, "expected PARENT@POSITION; use `waggle tree move`");
  if (closes_cycle(index, node, place->parent, earlier))
    return failed(Code::kConflict, cycle_text(node, place->parent));
  return {};
}

Status check_vector_field(const Index& index, std::string_view vector,
                          std::span<const Entry> earlier) {
  std::optional<Model> model = index.model();
  const Key model_key = index.key(Field::kModel);
  for (const Entry& entry : earlier)
    if (entry.key == model_key)
      model = decode_model(register_written(entry.op).value_or(Register()).bytes);
  if (!model) return failed(Code::kRejected, "the tree has no model; use `waggle tree embed`");
  return check_quantized(vector, *model);
}

Status check_model_field(const Index& index, std::string_view text) {
  const std::optional<Model> model = decode_model(text);
  if (!model) return failed(Code::kRejected, "expected MODEL:DIMENSION");
  if (!index.model() || index.count(Field::kVector) == 0) return {};
  return check_same_model(*index.model(), *model);
}

}  // namespace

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
                   std::span<const Entry> earlier) {
  if (value.content != content_type_of(key.field) ||
      (value.content == ContentType::kText && !is_utf8(value.bytes)))
    return failed(Code::kRejected,
                  "a node's metadata must be JSON, its vector bytes, and the rest UTF-8 text");
  switch (key.field) {
    case Field::kPlace:
      return check_place_field(index, key.node, value.bytes, earlier);
    case Field::kMeta:
      return check_json_object(value.bytes);
    case Field::kVector:
      return check_vector_field(index, value.bytes, earlier);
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
