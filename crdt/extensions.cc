#include "crdt/extensions.h"

#include <algorithm>

#include "base/limits.h"
#include "base/overload.h"
#include "crdt/value_bytes.h"

namespace waggle {
namespace {

bool is_long_element(const std::string& element) {
  return element.size() > limits::kElementBytes;
}

bool has_extension(const Value& value) {
  return decimal_total(value) || excludes_older_agents(value);
}

// `test` judges the value that a replacement carries.
bool replaces_with(const Op& op, bool (*test)(const Value&)) {
  const auto* replace = std::get_if<ReplaceOp>(&op);
  if (replace == nullptr || replace->type == ValueType::kRegister) return false;
  const Result<Value> value = decode_value(replace->type, replace->bytes);
  return value && test(*value);
}

bool has_long_element(const Op& op) {
  const auto in = [](const std::vector<std::string>& elements) {
    return std::ranges::any_of(elements, is_long_element);
  };
  if (const auto* add = std::get_if<SetAddOp>(&op)) return in(add->elements);
  if (const auto* remove = std::get_if<SetRemoveOp>(&op)) return in(remove->elements);
  const auto* edit = std::get_if<EditOp>(&op);
  return edit != nullptr && edit->type == ValueType::kList &&
         std::ranges::any_of(edit->edits, in, &SequenceEdit::inserted);
}

// True if the operation has a fraction or a long element.
bool uses_extensions(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return uses_extensions(field->op->op);
  if (const auto* incr = std::get_if<IncrOp>(&op)) return !incr->amount.is_whole();
  if (const auto* escrow = std::get_if<EscrowOp>(&op)) return !escrow->amount.is_whole();
  return has_long_element(op) || replaces_with(op, has_extension);
}

}  // namespace

std::optional<Amount> decimal_total(const Value& value) {
  using Total = std::optional<Amount>;
  const auto plain = [](Amount total) { return total.is_whole() ? Total() : total; };
  return std::visit(Overload{[&](const Counter& counter) { return plain(counter.total); },
                             [&](const GrowCounter& counter) { return plain(counter.total); },
                             [](const ResettableCounter& counter) {
                               bool whole = counter.base.is_whole();
                               for (const Share& share : counter.shares)
                                 whole = whole && share.amount.is_whole();
                               return whole ? Total() : counter.total();
                             },
                             [](const BoundedCounter& counter) {
                               bool whole = counter.free.is_whole();
                               for (const auto& [agent, part] : counter.reserved)
                                 whole = whole && part.is_whole();
                               return whole ? Total() : counter.total();
                             },
                             [](const auto&) { return Total(); }},
                    value);
}

bool is_empty_edit(const EditOp& op) {
  if (op.edits.size() != 1 || op.edits.front().removed != 0) return false;
  const std::vector<std::string>& inserted = op.edits.front().inserted;
  return inserted.empty() ||
         (op.type == ValueType::kText && inserted.size() == 1 && inserted.front().empty());
}

bool excludes_older_agents(const Value& value) {
  return std::visit(
      [](const auto& held) {
        if constexpr (requires { held.elements; }) {
          for (const auto& [element, dots] : held.elements)
            if (is_long_element(element)) return true;
        } else if constexpr (requires { held.fields; }) {
          for (const auto& [id, field] : held.fields)
            if (has_extension(field.value->value)) return true;
        } else if constexpr (std::is_same_v<decltype(held), const List&>) {
          return std::ranges::any_of(held.sequence.elements(), is_long_element);
        }
        return false;
      },
      value);
}

bool excludes_older_agents(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return uses_extensions(field->op->op);
  return has_long_element(op) || replaces_with(op, excludes_older_agents);
}

}  // namespace waggle
