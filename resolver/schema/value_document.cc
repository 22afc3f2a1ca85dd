#include "resolver/schema/value_document.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/element.h"
#include "base/json/json_pointer.h"
#include "base/overload.h"
#include "base/text.h"

namespace waggle {
namespace {

using Document = Result<Json>;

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
  Document operator()(const OnceFlag& /*raised*/) const { return Json{true}; }
  Document operator()(const EnableFlag& value) const { return Json{value.on()}; }
  Document operator()(const DisableFlag& value) const { return Json{value.on()}; }
  Document operator()(const OrSet& value) const { return members(value.elements); }
  Document operator()(const GrowSet& value) const { return members(value.elements); }
  Document operator()(const RemoveWinsSet& value) const {
    std::vector<std::string> present;
    for (const auto& [element, dots] : value.elements)
      if (dots.present()) present.push_back(element);
    return elements(present);
  }
  Document operator()(const List& value) const { return elements(value.sequence.elements()); }
  Document operator()(const Text& value) const { return Json{value.sequence.text()}; }

  Document operator()(const MultiRegister& value) const {
    Json::Array items;
    for (const Sibling& sibling : value.siblings) {
      Document item = below(std::to_string(items.size()))(sibling.value);
      if (!item) return item;
      items.push_back(*std::move(item));
    }
    return Json{std::move(items)};
  }

  Document operator()(const Map& value) const {
    Json::Object fields;
    for (const auto& [id, field] : value.fields) {
      const DocumentWriter writer = below(id.name);
      Document member = std::visit(writer, field.value->value);
      if (!member) return member;
      if (!fields.emplace(id.name, *std::move(member)).second)
        return writer.unfit("has two fields of different types");
    }
    return Json{std::move(fields)};
  }

  [[nodiscard]] Document elements(const std::vector<std::string>& list) const {
    Json::Array items;
    items.reserve(list.size());
    for (const std::string& element : list) {
      const std::optional<std::string_view> object = object_in(element);
      Document item = object ? parse_json_document(*object) : text(string_in(element));
      if (!item) return below(std::to_string(items.size())).unfit("is binary");
      items.push_back(*std::move(item));
    }
    return Json{std::move(items)};
  }

 private:
  static Document amount(Amount value) { return Json{Json::Number{to_text(value)}}; }

  [[nodiscard]] Document scalar(const Scalar& value) const {
    return std::visit(Overload{[&](const std::string& bytes) { return text(bytes); },
                               [&](const auto number) {
                                 Document parsed = parse_json_document(fmt::to_string(number));
                                 return parsed ? parsed : Document(unfit("is infinite"));
                               }},
                      value);
  }

  [[nodiscard]] DocumentWriter below(std::string_view name) const {
    return DocumentWriter(json_pointer_below(path_, name));
  }

  [[nodiscard]] std::unexpected<Error> unfit(std::string_view cause) const {
    return failed(Code::kRejected,
                  fmt::format("{} {}", path_.empty() ? "the value" : printable(path_, 256), cause));
  }

  [[nodiscard]] Document text(const std::string& bytes) const {
    if (!is_utf8(bytes)) return unfit("is binary");
    return Json{bytes};
  }

  template <typename Set>
  [[nodiscard]] Document members(const Set& set) const {
    std::vector<std::string> list;
    for (const auto& [element, dots] : set) list.push_back(element);
    return elements(list);
  }

  std::string path_;
};

}  // namespace

Result<Json> to_document(const Register& value) {
  return DocumentWriter()(value);
}

Result<Json> to_document(const Value& value) {
  return std::visit(DocumentWriter(), value);
}

Result<Json> to_document(const std::vector<std::string>& elements) {
  return DocumentWriter().elements(elements);
}

}  // namespace waggle
