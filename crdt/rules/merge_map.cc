#include "crdt/rules/merge_map.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "crdt/rules/merge_document.h"
#include "crdt/rules/merge_small.h"

namespace waggle {
namespace {

std::string text_of_path(const std::vector<std::string>& path, std::size_t names) {
  std::string text;
  for (std::size_t i = 0; i < names; ++i) text += '/' + path[i];
  return text;
}

const Value* value_of(const Field* field) {
  return field != nullptr ? &field->value->value : nullptr;
}

// A stored multi-register can have an update without a sibling.
bool is_gone(const Value& left) {
  const auto* multi = std::get_if<MultiRegister>(&left);
  return multi != nullptr && multi->siblings.empty();
}

// The field as this write leaves it: its own dot stands for all that it had seen.
Field updated(const Field* field, Value value, Hlc hlc, const MergeSetting& s) {
  Field next;
  next.value = std::make_shared<const Nested>(Nested{std::move(value)});
  next.hlc = hlc;
  if (field != nullptr) next.updates = field->updates;
  drop_seen(next.updates, s.author);
  add_dot(next.updates, s.dot, s.around);
  return next;
}

// A write of a register that somebody else wrote meanwhile.
std::optional<Verdict> lost_field(const FieldOp& op, const Field& field, const MergeSetting& s) {
  if (s.author.seen_all(field.updates)) return std::nullopt;
  const AgentId& holder = field.updates.back().writer.agent;
  if (std::tie(s.author.hlc, s.author.agent) > std::tie(field.hlc, holder)) return std::nullopt;
  const auto& put = std::get<PutOp>(op.op->op);
  if (std::get<Register>(field.value->value) == Register{put.content, put.bytes})
    return Verdict::nothing();
  return Verdict::conflicts(ConflictKind::kFieldConflict,
                            fmt::format("field {} has a later concurrent write by {}",
                                        text_of_path(op.path, op.path.size()), holder.value()),
                            "field(lww)");
}

Verdict remove_fields(const FieldOp& op, Map map, const MergeSetting& s) {
  const std::string& name = op.path.back();
  std::vector<FieldId> wanted;
  for (const ValueType type : kValueTypes)
    if ((!op.removed_type || *op.removed_type == type) && map.fields.contains(FieldId{name, type}))
      wanted.push_back({name, type});
  bool changed = false;
  for (const FieldId& id : wanted) {
    const Field& field = *map.fields.find(id);
    if (s.author.seen_all(field.updates)) {
      map.fields.erase(id);
      changed = true;
      continue;
    }
    std::optional<Value> left = without_seen(field.value->value, s);
    if (!left)
      return Verdict::conflicts(
          ConflictKind::kFieldConflict,
          fmt::format("field {} changed too often since revision {} to be removed safely; catch up "
                      "and remove it again",
                      text_of_path(op.path, op.path.size()), s.author.seen.value()));
    if (is_gone(*left)) {
      map.fields.erase(id);
      changed = true;
      continue;
    }
    Field next{nullptr, field.hlc, field.updates};
    if (drop_seen(next.updates, s.author) && only_joined(next.updates))
      return too_many_concurrent_changes();
    if (*left == field.value->value && next.updates == field.updates) continue;
    next.value = std::make_shared<const Nested>(Nested{*std::move(left)});
    map.fields.set(id, std::move(next));
    changed = true;
  }
  if (!changed) return Verdict::nothing();
  return Verdict::applies(std::move(map));
}

// The concurrent write that this one replaces in a register.
std::optional<Dot> overruled_by(const Value& next, const Field& field, const MergeSetting& s) {
  const auto unseen = [&](const Dot& dot) { return !s.author.seen_dot(dot); };
  const auto last = std::find_if(field.updates.rbegin(), field.updates.rend(), unseen);
  if (last == field.updates.rend() || next == field.value->value) return std::nullopt;
  return *last;
}

// If the register of that name was written after `other`, the field of the operation's own type,
// the operation applies to its JSON.
std::optional<Verdict> edit_register(const FieldOp& op, std::size_t depth, const Field* other,
                                     Map& map, const MergeSetting& s) {
  const FieldId id{op.path[depth], ValueType::kRegister};
  const Field* const field = map.fields.find(id);
  if (field == nullptr || (other != nullptr && last_update(*other) >= last_update(*field)))
    return std::nullopt;
  const std::vector<std::string> below(op.path.begin() + static_cast<std::ptrdiff_t>(depth) + 1,
                                       op.path.end());
  std::optional<Verdict> edited =
      merge_into_document(below.empty() ? op.op->op : field_op(below, op.op->op),
                          std::get<Register>(field->value->value), s.author.appends);
  if (!edited || edited->kind != Verdict::Kind::kApply) return edited;
  map.fields.set(id,
                 updated(field, *std::move(edited->value), std::max(field->hlc, s.author.hlc), s));
  return Verdict::applies(std::move(map));
}

// Merges into `map`, which is reached through the first `depth` names.
Verdict merge_at(const FieldOp& op, std::size_t depth, Map map, const MergeSetting& s) {
  const bool last = depth + 1 == op.path.size();
  if (last && std::holds_alternative<DeleteOp>(op.op->op))
    return remove_fields(op, std::move(map), s);
  const FieldId id{op.path[depth], last ? *type_needed(op.op->op) : ValueType::kMap};
  const Field* field = map.fields.find(id);
  if (id.type != ValueType::kRegister)
    if (auto edited = edit_register(op, depth, field, map, s)) return *std::move(edited);
  if (field == nullptr && !grows(op.op->op) && !last) return Verdict::nothing();
  if (last && field != nullptr && id.type == ValueType::kRegister)
    if (std::optional<Verdict> lost = lost_field(op, *field, s)) return *std::move(lost);

  Verdict inner;
  if (last) {
    inner = merge_op(op.op->op, value_of(field), s);
    if (!inner.text.empty())
      inner.text = fmt::format("field {}: {}", text_of_path(op.path, depth + 1), inner.text);
  } else {
    inner =
        merge_at(op, depth + 1, field != nullptr ? std::get<Map>(field->value->value) : Map{}, s);
  }
  if (inner.kind != Verdict::Kind::kApply) return inner;
  const Hlc hlc = field != nullptr ? std::max(field->hlc, s.author.hlc) : s.author.hlc;
  if (field != nullptr && id.type == ValueType::kRegister)
    inner.overruled = overruled_by(*inner.value, *field, s);
  // The writes that this one overrules are gone, so they must not keep its value from being
  // removed.
  map.fields.set(
      id, updated(last && inner.overruled ? nullptr : field, *std::move(inner.value), hlc, s));
  Verdict verdict = Verdict::applies(std::move(map), std::move(inner.rule));
  verdict.overruled = std::move(inner.overruled);
  return verdict;
}

}  // namespace

Verdict merge_field(const FieldOp& op, Map map, const MergeSetting& setting) {
  MergeSetting within = setting;
  within.around = map.fields.weight().bytes;
  return merge_at(op, 0, std::move(map), within);
}

std::optional<Value> fields_without_seen(const Map& map, const MergeSetting& s) {
  Map left = map;
  for (const auto& [id, field] : map.fields) {
    if (s.author.seen_all(field.updates)) {
      left.fields.erase(id);
      continue;
    }
    std::optional<Value> value = without_seen(field.value->value, s);
    if (!value) return std::nullopt;
    if (is_gone(*value)) {
      left.fields.erase(id);
      continue;
    }
    Field next{std::make_shared<const Nested>(Nested{*std::move(value)}), field.hlc, field.updates};
    if (drop_seen(next.updates, s.author) && only_joined(next.updates)) return std::nullopt;
    left.fields.set(id, std::move(next));
  }
  return left;
}

}  // namespace waggle
