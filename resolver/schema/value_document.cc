#include "resolver/schema/value_document.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/element.h"
#include "base/json/json_pointer.h"
#include "base/limits.h"
#include "base/overload.h"
#include "base/text.h"

namespace waggle {
namespace {

using Document = Result<JsonValue>;

// Converts one value. A failure names the part that JSON cannot hold.
class DocumentWriter {
 public:
  explicit DocumentWriter(std::string path = {}) : path_(std::move(path)) {}

  Document operator()(const Register& value) const {
    if (value.content == ContentType::kText) return text(value.bytes);
    if (value.content == ContentType::kSealed) return unfit("is sealed");
    if (value.content != ContentType::kJson) return unfit("is binary");
    Document parsed = parse_json_document(value.bytes);
    if (!parsed) return unfit("is not JSON: " + parsed.error().text);
    return parsed;
  }
  Document operator()(const Counter& value) const { return amount(value.total); }
  Document operator()(const GrowCounter& value) const { return amount(value.total); }
  Document operator()(const ResettableCounter& value) const { return amount(value.total()); }
  Document operator()(const BoundedCounter& value) const { return amount(value.total()); }
  Document operator()(const MaxValue& value) const { return scalar(value.value); }
  Document operator()(const MinValue& value) const { return scalar(value.value); }
  Document operator()(const OnceFlag& /*raised*/) const { return JsonValue{true}; }
  Document operator()(const EnableFlag& value) const { return JsonValue{value.on()}; }
  Document operator()(const DisableFlag& value) const { return JsonValue{value.on()}; }
  Document operator()(const OrSet& value) const { return members(value.elements); }
  Document operator()(const GrowSet& value) const { return members(value.elements); }
  Document operator()(const RemoveWinsSet& value) const {
    std::vector<std::string> present;
    for (const auto& [element, dots] : value.elements)
      if (dots.present()) present.push_back(element);
    return elements(present);
  }
  Document operator()(const List& value) const { return elements(value.sequence.elements()); }
  Document operator()(const Text& value) const { return JsonValue{value.sequence.text()}; }

  Document operator()(const MultiRegister& value) const {
    JsonValue::Array items;
    for (const Sibling& sibling : value.siblings) {
      Document item = below(std::to_string(items.size()))(sibling.value);
      if (!item) return item;
      items.push_back(*std::move(item));
    }
    return JsonValue{std::move(items)};
  }

  Document operator()(const Map& value) const {
    JsonValue::Object fields;
    for (const auto& [id, field] : value.fields) {
      const DocumentWriter writer = below(id.name);
      Document member = std::visit(writer, field.value->value);
      if (!member) return member;
      if (!fields.emplace(id.name, *std::move(member)).second)
        return writer.unfit("has two fields of different types");
    }
    return JsonValue{std::move(fields)};
  }

  static Document amount(Amount value) { return JsonValue{JsonValue::Number{to_text(value)}}; }

  [[nodiscard]] Document scalar(const Scalar& value) const {
    return std::visit(Overload{[&](const std::string& bytes) { return text(bytes); },
                               [&](const auto number) {
                                 Document parsed = parse_json_document(fmt::to_string(number));
                                 return parsed ? parsed : Document(unfit("is infinite"));
                               }},
                      value);
  }

  [[nodiscard]] Document elements(const std::vector<std::string>& list) const {
    JsonValue::Array items;
    items.reserve(list.size());
    for (const std::string& element : list) {
      const std::optional<std::string_view> object = object_in(element);
      Document item = object ? parse_json_document(*object) : text(element);
      if (!item) return below(std::to_string(items.size())).unfit("is binary");
      items.push_back(*std::move(item));
    }
    return JsonValue{std::move(items)};
  }

 private:
  [[nodiscard]] DocumentWriter below(std::string_view name) const {
    return DocumentWriter(json_pointer_below(path_, name));
  }

  [[nodiscard]] std::unexpected<Error> unfit(std::string_view cause) const {
    return failed(Code::kRejected,
                  fmt::format("{} {}", path_.empty() ? "the value" : printable(path_, 256), cause));
  }

  [[nodiscard]] Document text(const std::string& bytes) const {
    if (!is_utf8(bytes)) return unfit("is binary");
    return JsonValue{bytes};
  }

  template <typename Set>
  [[nodiscard]] Document members(const Set& set) const {
    std::vector<std::string> list;
    for (const auto& [element, dots] : set) list.push_back(element);
    return elements(list);
  }

  std::string path_;
};

std::optional<Register> register_in(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return register_in(field->op->op);
  if (const auto* put = std::get_if<PutOp>(&op)) return Register{put->content, put->bytes};
  const auto* settle = std::get_if<SettleOp>(&op);
  if (settle != nullptr && settle->how == Settle::kValue) return settle->value;
  return std::nullopt;
}

// Null for an operation that brings no new data, such as a deletion.
Document operand_of(const Op& op) {
  const DocumentWriter writer;
  if (const std::optional<Register> value = register_in(op)) return writer(*value);
  if (const auto* field = std::get_if<FieldOp>(&op)) return operand_of(field->op->op);
  if (const auto* incr = std::get_if<IncrOp>(&op)) return DocumentWriter::amount(incr->amount);
  if (const auto* add = std::get_if<SetAddOp>(&op)) return writer.elements(add->elements);
  if (const auto* raise = std::get_if<RaiseOp>(&op)) return writer.scalar(raise->value);
  if (const auto* flag = std::get_if<FlagOp>(&op)) return JsonValue{flag->on};
  const auto* edit = std::get_if<EditOp>(&op);
  if (edit == nullptr) return JsonValue{};
  std::vector<std::string> inserted;
  for (const SequenceEdit& one : edit->edits)
    inserted.insert(inserted.end(), one.inserted.begin(), one.inserted.end());
  return writer.elements(inserted);
}

std::optional<Register> as_register(const Document& document) {
  if (!document || document->is_null()) return std::nullopt;
  std::string text = to_json(*document);
  if (text.size() > limits::kValueBytes) return std::nullopt;
  return Register{ContentType::kJson, std::move(text)};
}

Document operands_of(std::span<const Entry> group) {
  JsonValue::Object operands;
  for (const Entry& entry : group) {
    Document operand = operand_of(entry.op);
    if (!operand) return operand;
    operands.emplace(entry.key.value(), *std::move(operand));
  }
  return JsonValue{std::move(operands)};
}

}  // namespace

Result<JsonValue> to_document(const Register& value) {
  return DocumentWriter()(value);
}

Result<JsonValue> to_document(const Value& value) {
  return std::visit(DocumentWriter(), value);
}

std::optional<Register> returned_value(std::span<const Entry> entries, const Key& refused) {
  if (entries.size() > 1)
    if (std::optional<Register> all = as_register(operands_of(entries))) return all;
  const auto entry = std::ranges::find(entries, refused, &Entry::key);
  if (entry == entries.end()) return std::nullopt;
  if (std::optional<Register> value = register_in(entry->op)) return value;
  return as_register(operand_of(entry->op));
}

}  // namespace waggle
