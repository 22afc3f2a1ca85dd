// The members of Json, and its writer. The parser is in json_document.cc.

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/ids.h"
#include "base/json/json_document.h"
#include "base/json/object_writer.h"
#include "base/parse_number.h"
#include "base/text.h"

namespace waggle {
namespace {

// The forms of dump(), canonical() and to_json().
enum class JsonForm : std::uint8_t { kLine, kCanonical, kCanonicalUnchecked };

// Whether the next eight bytes are printable ASCII other than a quote and a backslash.
bool is_plain_block(const char* bytes) {
  constexpr std::uint64_t kOnes = 0x0101010101010101;
  std::uint64_t block = 0;
  std::memcpy(&block, bytes, sizeof block);
  // Each term sets the high bit of some byte if the block has an unwanted one.
  const std::uint64_t unwanted = block | (block + kOnes) | (block - kOnes * ' ') |
                                 ((block ^ kOnes * '"') - kOnes) | ((block ^ kOnes * '\\') - kOnes);
  return (unwanted & kOnes * 0x80) == 0;
}

// A terminal obeys DEL, so a line for people escapes it; the canonical text has it as it is.
void write_json_text(std::string& out, std::string_view text, JsonForm form) {
  out += '"';
  const bool canonical = form != JsonForm::kLine;
  std::optional<bool> checked;
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t start = i;
    while (i + 8 <= text.size() && is_plain_block(text.data() + i)) i += 8;
    while (i < text.size() && is_plain(text[i])) ++i;
    out.append(text.data() + start, i - start);
    if (i == text.size()) break;
    if (!checked) checked = form == JsonForm::kCanonicalUnchecked || is_utf8(text);
    const bool whole = *checked;
    // U+0080 to U+009F are control characters to a terminal.
    const bool c1 =
        whole && !canonical && text[i] == '\xc2' && static_cast<unsigned char>(text[i + 1]) < 0xa0;
    if (c1) ++i;
    const auto byte = static_cast<unsigned char>(text[i]);
    switch (byte) {
      case '"':
        out += "\\\"";
        continue;
      case '\\':
        out += "\\\\";
        continue;
      case '\n':
        out += "\\n";
        continue;
      case '\r':
        out += "\\r";
        continue;
      case '\t':
        out += "\\t";
        continue;
      default:
        break;
    }
    if (c1 || byte < 0x20 || (byte == 0x7f && !canonical)) {
      out.append("\\u00").append(hex_of(text.substr(i, 1)));
    } else if (byte >= 0x80 && !whole) {
      out += "\\ufffd";
    } else {
      out += text[i];
    }
  }
  out += '"';
}

// Languages differ in whether 100000.0 and -0.0 are integers, so both are written as one.
// JavaScript writes an exponent only from 1e21 on.
std::string canonical_number(const Json::Number& number) {
  if (!number.is_real || (number.text != "-0" && !number.text.contains("e+"))) return number.text;
  const double value = parse_number<double>(number.text).value_or(0);
  return std::abs(value) < 1e21 ? fmt::format("{:.0f}", value + 0.0) : number.text;
}

void write_json(std::string& out, const Json& json, JsonForm form) {
  if (const bool* flag = json.boolean()) {
    out += *flag ? "true" : "false";
  } else if (const Json::Number* number = json.number()) {
    out += form == JsonForm::kCanonical ? canonical_number(*number) : number->text;
  } else if (const std::string* text = json.text()) {
    write_json_text(out, *text, form);
  } else if (const Json::Array* items = json.array()) {
    out += '[';
    for (const Json& item : *items) {
      if (&item != items->data()) out += ',';
      write_json(out, item, form);
    }
    out += ']';
  } else if (const Json::Object* sorted = json.object()) {
    char before = '{';
    const auto write_members = [&](const auto& members) {
      for (const auto& [name, value] : members) {
        out += std::exchange(before, ',');
        write_json_text(out, name, form);
        out += ':';
        write_json(out, value, form);
      }
    };
    form == JsonForm::kLine ? write_members(json.members()) : write_members(*sorted);
    out += sorted->empty() ? "{}" : "}";
  } else {
    out += "null";
  }
}

std::string json_in_form(const Json& json, JsonForm form) {
  std::string out;
  write_json(out, json, form);
  return out;
}

template <typename T>
Json::Number shortest_number(T value) {
  char digits[32]{};
  return {std::string(digits, std::to_chars(digits, digits + sizeof digits, value).ptr),
          std::is_floating_point_v<T>};
}

template <typename T>
bool read_json_integer(const Json::Number* number, T& out) {
  if (number == nullptr || number->is_real) return false;
  const std::optional<T> value = parse_number<T>(number->text);
  if (value) out = *value;
  return value.has_value();
}

}  // namespace

Json::Json() = default;
Json::Json(std::nullptr_t) {}
Json::Json(bool value) : content(value) {}
Json::Json(int value) : Json(std::int64_t{value}) {}
Json::Json(unsigned value) : Json(std::uint64_t{value}) {}
Json::Json(std::int64_t value) : content(shortest_number(value)) {}
Json::Json(std::uint64_t value) : content(shortest_number(value)) {}
Json::Json(double value) {
  if (std::isfinite(value)) content = shortest_number(value);
}
Json::Json(Number value) : content(std::move(value)) {}
Json::Json(std::string value) : content(std::move(value)) {}
Json::Json(std::string_view value) : content(std::string(value)) {}
Json::Json(const char* value) : content(std::string(value)) {}
Json::Json(Array value) : content(std::in_place_type<Array>, std::move(value)) {}
Json::Json(Object value) : content(std::in_place_type<Object>, std::move(value)) {}
Json::Json(const Json& other) = default;
Json::Json(Json&& other) noexcept = default;
Json::~Json() = default;

Json& Json::operator=(Json other) noexcept {
  content = std::move(other.content);
  return *this;
}

bool Json::equals(const Json& other) const {
  return content == other.content;
}

Json Json::object(std::initializer_list<Member> members) {
  Json json = Object();
  for (const auto& [name, value] : members) json.set(name, value);
  return json;
}

bool Json::integer(std::int64_t& out) const {
  return read_json_integer(number(), out);
}

bool Json::natural(std::uint64_t& out) const {
  return read_json_integer(number(), out);
}

const Json* Json::find(std::string_view name) const {
  if (object() == nullptr) return nullptr;
  const auto at = object()->find(name);
  return at == object()->end() ? nullptr : &at->second;
}

std::vector<Json::MemberView> Json::members() const {
  const Object& sorted = std::get<Object>(content);
  std::vector<const Object::value_type*> order;
  order.reserve(sorted.size());
  for (const auto& member : sorted) order.push_back(&member);
  std::sort(order.begin(), order.end(), [](const auto* a, const auto* b) {
    return std::tie(a->second.position_, a->first) < std::tie(b->second.position_, b->first);
  });
  std::vector<MemberView> views;
  views.reserve(order.size());
  for (const auto* member : order) views.emplace_back(member->first, member->second);
  return views;
}

Json& Json::set(std::string name, Json value) {
  Object& sorted = is_null() ? content.emplace<Object>() : std::get<Object>(content);
  value.position_ = sorted.size();
  sorted.insert_or_assign(std::move(name), std::move(value));
  return *this;
}

Json& Json::add_all(Json other) {
  for (const auto& [name, value] : other.members()) set(name, std::move(other.object()->at(name)));
  return *this;
}

void Json::erase(std::string_view name) {
  if (object() == nullptr) return;
  const auto at = object()->find(name);
  if (at == object()->end()) return;
  for (auto& [other, value] : *object())
    if (value.position_ > at->second.position_) --value.position_;
  object()->erase(at);
}

void Json::push(Json value) {
  (is_null() ? content.emplace<Array>() : std::get<Array>(content)).push_back(std::move(value));
}

std::string_view Json::kind() const {
  static constexpr std::string_view kKinds[] = {"null",     "a boolean", "a number",
                                                "a string", "an array",  "an object"};
  static_assert(std::size(kKinds) == std::variant_size_v<decltype(content)>);
  return kKinds[content.index()];
}

std::string Json::dump() const {
  return json_in_form(*this, JsonForm::kLine);
}

std::string Json::canonical() const {
  return json_in_form(*this, JsonForm::kCanonical);
}

std::string to_json(const Json& value) {
  return json_in_form(value, JsonForm::kCanonicalUnchecked);
}

void ObjectWriter::add(std::string_view name, const Json& value) {
  add_json(name, {});
  write_json(text_, value, JsonForm::kCanonicalUnchecked);
}

void ObjectWriter::add_json(std::string_view name, std::string_view json) {
  if (text_.size() > 1) text_ += ',';
  text_ += '"';
  text_.append(name).append("\":").append(json);
}

LineWriter& LineWriter::set(std::string_view name, const Json& value) {
  write_name(name);
  write_json(out_, value, JsonForm::kLine);
  return *this;
}

LineWriter& LineWriter::set_text(std::string_view name, std::string_view text) {
  write_name(name);
  write_json_text(out_, text, JsonForm::kLine);
  return *this;
}

void LineWriter::write_name(std::string_view name) {
  out_ += std::exchange(separator_, ',');
  out_ += '"';
  out_.append(name).append("\":");
}

std::size_t nesting_of(const Json& json) {
  if (json.array() == nullptr && json.object() == nullptr) return 0;
  std::size_t deepest = 0;
  if (const Json::Array* items = json.array())
    for (const Json& item : *items) deepest = std::max(deepest, nesting_of(item));
  if (const Json::Object* members = json.object())
    for (const auto& [name, member] : *members) deepest = std::max(deepest, nesting_of(member));
  return deepest + 1;
}

std::size_t json_bytes(const Json& json) {
  constexpr std::size_t kMapNodeBytes = 4 * sizeof(void*);  // three links and a color
  std::size_t bytes = sizeof json;
  if (const std::string* text = json.text()) return bytes + text->size();
  if (const Json::Array* items = json.array())
    for (const Json& item : *items) bytes += json_bytes(item);
  if (const Json::Object* members = json.object())
    for (const auto& [name, value] : *members)
      bytes += kMapNodeBytes + sizeof(std::string) + name.size() + json_bytes(value);
  return bytes;
}

}  // namespace waggle
