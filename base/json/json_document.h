#pragma once

// A JSON text as a tree that can be built, merged and patched. It is written in two forms. A line
// keeps the members in the order in which they were added, so that it reads well. The canonical
// text is what Waggle stores (equal content, equal bytes): members sorted by their bytes, no white
// space, whole numbers below 1e21 as integers and others in their shortest form. Older versions
// stored 100000.0 as 1e+05 and -0.0 as -0; to_json() keeps those spellings, which hashes cover.
//
// Safe against what comes from a wire: size and nesting are bounded, so every walk of the tree may
// recurse; a name that comes twice in one object is refused, since only one of the two could be
// kept; text that is not UTF-8 is refused. Grammar: RFC 8259. Cost: linear in the text, times the
// logarithm of an object's members.

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iosfwd>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/status.h"

namespace waggle {

// A value with deeper nesting is refused.
inline constexpr std::size_t kJsonNestingMax = 64;

// Constructors and special members are out of line, because the front ends use them everywhere.
class Json {
 public:
  // In canonical text: the shortest form of a 64-bit integer or a double, or as it was written
  // where neither holds it exactly (1234567890123456.7, 1e-400). No digit is rounded away.
  struct Number {
    std::string text;
    bool is_real = false;  // 1.0 has the text "1", but integer() refuses it
    friend bool operator==(const Number& a, const Number& b) { return a.text == b.text; }
  };
  using Array = std::vector<Json>;
  // Sorted by name. A member that is inserted here directly has no defined place in a line.
  using Object = std::map<std::string, Json, std::less<>>;
  using Member = std::pair<std::string, Json>;
  using MemberView = std::pair<const std::string&, const Json&>;

  Json();  // null
  Json(std::nullptr_t);
  Json(bool value);
  Json(int value);
  Json(unsigned value);
  Json(std::int64_t value);
  Json(std::uint64_t value);
  Json(double value);  // null unless it is finite
  Json(Number value);
  Json(std::string value);
  Json(std::string_view value);
  Json(const char* value);
  Json(Array value);
  Json(Object value);
  static Json object(std::initializer_list<Member> members);

  Json(const Json& other);
  Json(Json&& other) noexcept;
  Json& operator=(Json other) noexcept;
  ~Json();

  [[nodiscard]] bool is_null() const { return content.index() == 0; }
  [[nodiscard]] bool is_number() const { return number() != nullptr; }
  // Null if it is something else.
  [[nodiscard]] const bool* boolean() const { return std::get_if<bool>(&content); }
  [[nodiscard]] const Number* number() const { return std::get_if<Number>(&content); }
  [[nodiscard]] const std::string* text() const { return std::get_if<std::string>(&content); }
  [[nodiscard]] const Array* array() const { return std::get_if<Array>(&content); }
  [[nodiscard]] const Object* object() const { return std::get_if<Object>(&content); }
  [[nodiscard]] Array* array() { return std::get_if<Array>(&content); }
  [[nodiscard]] Object* object() { return std::get_if<Object>(&content); }
  // An integer that fits; false for any other number or type.
  [[nodiscard]] bool integer(std::int64_t& out) const;
  [[nodiscard]] bool natural(std::uint64_t& out) const;
  // A member of an object; null when this is none or has none of that name.
  [[nodiscard]] const Json* find(std::string_view name) const;
  // The members in the order in which they were added or parsed. REQUIRES: an object.
  [[nodiscard]] std::vector<MemberView> members() const;

  // Adds a member at the end, or replaces one in its place. REQUIRES: null or an object.
  Json& set(std::string name, Json value);
  // Sets the members of another object.
  Json& add_all(Json other);
  // Removes a member if it exists.
  void erase(std::string_view name);
  // Adds an item. REQUIRES: null or an array.
  void push(Json value);

  // What it is, for people: "a string", "an object", ...
  [[nodiscard]] std::string_view kind() const;
  // One line without a line break, and the canonical text. Both replace bytes that are not UTF-8,
  // so that the result is always valid JSON.
  [[nodiscard]] std::string dump() const;
  [[nodiscard]] std::string canonical() const;

  // By canonical text: 100000 and 1e5 differ, 1 and 1.0 do not.
  friend bool operator==(const Json& a, const Json& b) { return a.equals(b); }

  std::variant<std::monostate, bool, Number, std::string, Array, Object> content;  // first: null

 private:
  [[nodiscard]] bool equals(const Json& other) const;

  std::size_t position_ = 0;  // among the members of the enclosing object; assignment keeps it
};

// Null unless `parent` is an object with such a member.
[[nodiscard]] inline const Json* member_of(const Json* parent, std::string_view name) {
  return parent != nullptr ? parent->find(name) : nullptr;
}

// One JSON text, whose size the caller bounds. It may have 8 more levels than a value, for the call
// or reply around one. Errors: kRejected with what came and at which byte.
[[nodiscard]] Result<Json> parse_json(std::string_view text);
// The same for a value, of at most limits::kValueBytes and kJsonNestingMax levels.
[[nodiscard]] Result<Json> parse_json_document(std::string_view text);
// Takes the next of a sequence of JSON values from the stream, whose size the caller bounds.
[[nodiscard]] Result<Json> read_json(std::istream& in);

// Reads text that a person typed or a command printed, and that may or may not be JSON. Returns a
// string unless it is JSON. A number must also be written back unchanged, apart from a final line
// break, so that a version (1.10) or a commit id (4071e23) stays text.
[[nodiscard]] Json json_or_text(std::string_view text);

// For a counter's amount. A double holds 15 decimal digits, so a fraction that is the shortest form
// of one is rounded to 15 digits and 18 places: 0.1 + 0.2 becomes 0.3. Anything else is returned
// unchanged, and so is a number that would become 0 or keep fewer than two places.
[[nodiscard]] Json without_rounding_error(Json number);

// The number of levels: 0 for a scalar, 1 for [].
[[nodiscard]] std::size_t nesting_of(const Json& json);
// What it counts against the byte limit of a queue: its strings, and a fixed cost for each value.
[[nodiscard]] std::size_t json_bytes(const Json& json);

// The canonical text of a value that was stored. Bytes that are not UTF-8 stay, so that the parser
// refuses them later.
[[nodiscard]] std::string to_json(const Json& value);
// The canonical form of a text. Errors: kRejected, "the value of 'KEY' is not JSON: ...".
[[nodiscard]] Result<std::string> canonical_json(std::string_view key, std::string_view text);

}  // namespace waggle
