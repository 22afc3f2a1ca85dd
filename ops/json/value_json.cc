#include "ops/json/value_json.h"

#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/element.h"
#include "base/overload.h"
#include "base/size_text.h"
#include "base/text.h"
#include "crdt/amount_json.h"
#include "crdt/stub.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/sealed.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kFieldPreviewBytes = 200;

void add_bytes(auto& out, const std::string& bytes) {
  if (is_utf8(bytes)) {
    out.set("value", bytes);
  } else {
    out.set("base64", to_base64(bytes));
  }
}

void add_register(auto& out, const Register& value) {
  switch (value.content) {
    case ContentType::kText:
      return add_bytes(out, value.bytes);
    case ContentType::kBytes:
      out.set("base64", to_base64(value.bytes));
      return;
    case ContentType::kJson:
      // Waggle stores what it was given, so another writer's may be no JSON at all.
      if (auto parsed = parse_json(value.bytes)) {
        out.set("value", *std::move(parsed));
      } else {
        out.set("base64", to_base64(value.bytes));
      }
      return;
    case ContentType::kSealed: {
      const SealedNote note = note_of(value);
      out.set("group_key", to_hex(note.fingerprint)).set("why", to_text(note.why));
      return;
    }
    case ContentType::kDetached: {
      const Stub stub = stub_of(&value).value_or(Stub{});
      out.set("size", stub.size).set("hash", to_hex(stub.hash)).set("stub", to_base64(value.bytes));
      return;
    }
  }
}

void add_scalar(auto& out, const Scalar& scalar) {
  out.set("kind", kind_of(scalar));
  std::visit(Overload{[&](const std::string& bytes) { add_bytes(out, bytes); },
                      [&](const auto number) { out.set("value", number); }},
             scalar);
}

// Many JSON parsers round a fraction, so it is repeated as text.
void add_total(auto& out, Amount total) {
  out.set("value", amount_json(total));
  if (!total.is_whole()) out.set("decimal", to_text(total));
}

std::string comparable_text(const Scalar& scalar) {
  return std::visit(Overload{[](const std::string& bytes) { return bytes; },
                             [](const auto number) { return fmt::to_string(number); }},
                    scalar);
}

template <typename Elements>
Json elements_json(const Elements& elements) {
  Json list{Json::Array{}};
  for (const auto& [element, held] : elements) list.push(element_json(element));
  return list;
}

std::vector<std::string> present(const RemoveWinsSet& set) {
  std::vector<std::string> elements;
  for (const auto& [element, dots] : set.elements)
    if (dots.present()) elements.push_back(element);
  return elements;
}

Json list_json(const std::vector<std::string>& elements) {
  Json list{Json::Array{}};
  for (const std::string& element : elements) list.push(element_json(element));
  return list;
}

template <typename Out>
struct AddValue {
  Out& out;

  void operator()(const Register& value) const { add_register(out, value); }
  void operator()(const Counter& value) const { add_total(out, value.total); }
  void operator()(const OrSet& value) const { out.set("value", elements_json(value.elements)); }
  void operator()(const GrowSet& value) const { out.set("value", elements_json(value.elements)); }
  void operator()(const RemoveWinsSet& value) const { out.set("value", list_json(present(value))); }
  void operator()(const MaxValue& value) const { add_scalar(out, value.value); }
  void operator()(const MinValue& value) const { add_scalar(out, value.value); }
  void operator()(const OnceFlag&) const { out.set("value", true); }
  void operator()(const GrowCounter& value) const { add_total(out, value.total); }
  void operator()(const ResettableCounter& value) const { add_total(out, value.total()); }
  void operator()(const BoundedCounter& value) const {
    add_total(out, value.total());
    out.set("free", amount_json(value.free));
    Json reserved{Json::Object{}};
    for (const auto& [agent, amount] : value.reserved)
      reserved.set(agent.value(), amount_json(amount));
    out.set("reserved", std::move(reserved));
  }
  void operator()(const EnableFlag& value) const { out.set("value", value.on()); }
  void operator()(const DisableFlag& value) const { out.set("value", value.on()); }
  void operator()(const MultiRegister& value) const {
    Json values{Json::Array{}};
    for (const Sibling& sibling : value.siblings)
      values.push(value_json(sibling.value).set("writer", shown_name(sibling.dot.writer.agent)));
    out.set("values", std::move(values));
  }
  void operator()(const Map& value) const {
    // Of fields that share a name, the last written comes last, so that it wins in a dictionary.
    std::vector<std::pair<const FieldId*, const Field*>> sorted;
    for (const auto& [id, field] : value.fields) sorted.emplace_back(&id, &field);
    std::ranges::stable_sort(sorted, {}, [](const auto& one) {
      return std::pair(std::string_view(one.first->name), last_update(*one.second));
    });
    Json fields{Json::Array{}};
    for (const auto& [id, field] : sorted) fields.push(field_json(*id, *field));
    out.set("fields", std::move(fields));
  }
  void operator()(const List& value) const {
    out.set("value", list_json(value.sequence.elements()));
  }
  void operator()(const Text& value) const { out.set("value", value.sequence.text()); }
};

std::string element_text(const std::string& element) {
  return string_in(std::string(object_in(element).value_or(element)));
}

std::string joined(const std::vector<std::string>& elements, std::size_t bytes_max) {
  std::string text;
  for (const std::string& element : elements) {
    if (text.size() > bytes_max) break;
    text += (text.empty() ? "" : ", ") + element_text(element);
  }
  return text;
}

template <typename Elements>
std::vector<std::string> names_of(const Elements& elements) {
  std::vector<std::string> names;
  for (const auto& [element, held] : elements) names.push_back(element);
  return names;
}

std::string register_preview(const Register& value) {
  if (const std::optional<Stub> stub = stub_of(&value))
    return fmt::format("({}, hash {})", size_text(stub->size), to_hex(stub->hash));
  if (value.content == ContentType::kSealed) return fmt::format("({})", to_text(note_of(value)));
  if (value.content == ContentType::kBytes || !is_utf8(value.bytes))
    return fmt::format("({} of bytes)", size_text(value.bytes.size()));
  return value.bytes;
}

// The elements of a value that is a collection of them.
std::optional<std::vector<std::string>> listed_elements(const Value& value) {
  if (const auto* set = std::get_if<OrSet>(&value)) return names_of(set->elements);
  if (const auto* set = std::get_if<GrowSet>(&value)) return names_of(set->elements);
  if (const auto* set = std::get_if<RemoveWinsSet>(&value)) return present(*set);
  if (const auto* list = std::get_if<List>(&value)) return list->sequence.elements();
  return std::nullopt;
}

// Of the types that are one line.
std::string one_line(const Value& value) {
  return std::visit(
      Overload{[](const Register& reg) { return register_preview(reg); },
               [](const Counter& counter) { return to_text(counter.total); },
               [](const MaxValue& max) { return comparable_text(max.value); },
               [](const MinValue& min) { return comparable_text(min.value); },
               [](const OnceFlag&) { return std::string("true"); },
               [](const GrowCounter& counter) { return to_text(counter.total); },
               [](const ResettableCounter& counter) { return to_text(counter.total()); },
               [](const BoundedCounter& counter) { return to_text(counter.total()); },
               [](const EnableFlag& flag) { return std::string(flag.on() ? "true" : "false"); },
               [](const DisableFlag& flag) { return std::string(flag.on() ? "true" : "false"); },
               [](const Text& text) { return text.sequence.text(); },
               [](const auto&) { return std::string(); }},
      value);
}

}  // namespace

std::string_view type_word(const Value& value) {
  const auto* reg = std::get_if<Register>(&value);
  return reg != nullptr ? to_text(content_of(*reg)) : to_text(type_of(value));
}

Json field_json(const FieldId& id, const Field& field) {
  Json out = Json::object({{"name", id.name}});
  add_value(out, field.value->value);
  return out.set("writer", shown_name(field.updates.back().writer.agent));
}

void add_value(Json& out, const Value& value) {
  out.set("type", type_word(value));
  std::visit(AddValue{out}, value);
}

void add_value(LineWriter& out, const Value& value) {
  out.set("type", type_word(value));
  std::visit(AddValue{out}, value);
}

std::string preview(const Value& value, std::size_t bytes_max) {
  std::string text;
  if (const auto elements = listed_elements(value)) {
    const bool list = std::holds_alternative<List>(value);
    text = (list ? "[" : "{") + joined(*elements, bytes_max) + (list ? "]" : "}");
  } else if (const auto* multi = std::get_if<MultiRegister>(&value)) {
    for (const Sibling& sibling : multi->siblings)
      text += (text.empty() ? "" : " | ") + register_preview(sibling.value);
  } else if (const auto* map = std::get_if<Map>(&value)) {
    for (const auto& [id, field] : map->fields) {
      if (text.size() > bytes_max) break;
      text += fmt::format("{}{}: {}", text.empty() ? "" : ", ", id.name,
                          preview(field.value->value, bytes_max));
    }
    text = "{" + text + "}";
  } else {
    text = one_line(value);
  }
  return printable(text, bytes_max);
}

std::string plain_text(const Value& value, bool for_terminal) {
  const auto* reg = std::get_if<Register>(&value);
  // As it is; a line end only where a person looks at it.
  if (reg != nullptr && reg->content < ContentType::kSealed)
    return reg->bytes + (for_terminal && reg->content != ContentType::kBytes ? "\n" : "");
  if (const auto* text = std::get_if<Text>(&value))
    return text->sequence.text() + (for_terminal ? "\n" : "");
  const auto line = [&](const std::string& text) {
    return (for_terminal ? printable(text) : text) + '\n';
  };
  std::string lines;
  if (const auto elements = listed_elements(value)) {
    for (const std::string& element : *elements) lines += line(element_text(element));
  } else if (const auto* multi = std::get_if<MultiRegister>(&value)) {
    for (const Sibling& sibling : multi->siblings) lines += line(sibling.value.bytes);
  } else if (const auto* map = std::get_if<Map>(&value)) {
    for (const auto& [id, field] : map->fields)
      lines += printable(id.name) + '\t' + preview(field.value->value, kFieldPreviewBytes) + '\n';
  } else {
    lines = line(one_line(value));
  }
  return lines;
}

Json value_json(const Value& value) {
  Json out;
  add_value(out, value);
  return out;
}

}  // namespace waggle::cli
