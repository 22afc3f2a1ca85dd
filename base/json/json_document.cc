// The only file that knows nlohmann's JSON: its SAX parser builds our tree.

#include "base/json/json_document.h"

#include <charconv>
#include <cmath>
#include <istream>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/json/json_number.h"
#include "base/limits.h"
#include "base/text.h"

namespace waggle {
namespace {

// The parser refuses a number that overflows its floating-point type, even an integer.
using WideJson = nlohmann::basic_json<std::map, std::vector, std::string, bool, std::int64_t,
                                      std::uint64_t, long double>;
constexpr std::size_t kIntegerBytesMax = 4'096;
constexpr std::size_t kCallNestingMax = kJsonNestingMax + 8;

class TreeBuilder final : public nlohmann::json_sax<WideJson> {
 public:
  explicit TreeBuilder(std::size_t levels) : levels_(levels) {}

  bool null() override { return add({}); }
  bool boolean(bool value) override { return add({value}); }
  bool number_integer(number_integer_t value) override { return add(value); }
  bool number_unsigned(number_unsigned_t value) override { return add(value); }
  bool number_float(number_float_t wide, const string_t& text) override {
    // The parser reports integers beyond 64 bits here too.
    if (text.find_first_of(".eE") == string_t::npos)
      return text.size() <= kIntegerBytesMax ? add({Json::Number{text}}) : fail_range(text);
    double value = 0;  // narrowing `wide` would round twice
    if (std::from_chars(text.data(), text.data() + text.size(), value).ec != std::errc() &&
        std::abs(wide) > 1)
      return fail_range(text);
    Json number(value);
    const bool exact = equal_json_numbers(number.number()->text, text);
    return add(exact ? std::move(number) : Json{Json::Number{text}});
  }
  bool string(string_t& value) override { return add({std::move(value)}); }
  bool binary(binary_t&) override { return fail("binary values are not JSON"); }
  bool start_object(std::size_t) override { return open({Json::Object{}}); }
  bool start_array(std::size_t) override { return open({Json::Array{}}); }
  bool key(string_t& name) override {
    if (open_.back().value.object()->contains(name))
      return fail(fmt::format("duplicate member \"{}\" in an object", printable(name, 64)));
    open_.back().name = std::move(name);
    return true;
  }
  bool end_object() override { return close(); }
  bool end_array() override { return close(); }
  bool parse_error(std::size_t position, const std::string& token,
                   const WideJson::exception& why) override {
    if (dynamic_cast<const WideJson::out_of_range*>(&why) != nullptr) return fail_range(token);
    return fail(fmt::format("{} (byte {})", printable(reason_of(why.what()), 256), position));
  }

  Json root;
  std::string error;

 private:
  struct Open {
    Json value;
    std::string name;  // of the member that comes next
  };

  // The parser begins with "[json.exception.parse_error.101] parse error at line 1, column 9: ".
  static std::string_view reason_of(std::string_view what) {
    if (const std::size_t at = what.find("syntax error "); at != std::string_view::npos)
      return what.substr(at);
    const std::size_t end = what.find("] ");
    return end == std::string_view::npos ? what : what.substr(end + 2);
  }
  bool fail(std::string text) {
    error = std::move(text);
    return false;
  }
  bool fail_range(std::string_view number) {
    return fail(
        fmt::format("{} is out of range: an integer can have {} characters, and another number "
                    "must fit a double",
                    printable(number, 32), kIntegerBytesMax));
  }
  bool add(Json value) {
    if (open_.empty()) {
      root = std::move(value);
    } else if (open_.back().value.object() != nullptr) {
      open_.back().value.set(std::move(open_.back().name), std::move(value));
    } else {
      open_.back().value.array()->push_back(std::move(value));
    }
    return true;
  }
  bool open(Json value) {
    if (open_.size() >= levels_)
      return fail(fmt::format("nested deeper than {} levels", kJsonNestingMax));
    open_.push_back({std::move(value), {}});
    return true;
  }
  bool close() {
    Json value = std::move(open_.back().value);
    open_.pop_back();
    return add(std::move(value));
  }

  std::size_t levels_;
  std::vector<Open> open_;
};

Result<Json> parse_levels(std::string_view text, std::size_t levels) {
  // To the parser below it would be the end of the text.
  if (const std::size_t at = text.find('\0'); at != std::string_view::npos)
    return failed(Code::kRejected,
                  fmt::format("expected UTF-8 text, found a NUL byte (byte {})", at + 1));
  TreeBuilder builder(levels);
  if (!WideJson::sax_parse(text, &builder)) return failed(Code::kRejected, builder.error);
  return std::move(builder.root);
}

}  // namespace

Result<Json> parse_json(std::string_view text) {
  return parse_levels(text, kCallNestingMax);
}

Result<Json> read_json(std::istream& in) {
  TreeBuilder builder(kCallNestingMax);
  if (!WideJson::sax_parse(in, &builder, WideJson::input_format_t::json, false))
    return failed(Code::kRejected, builder.error);
  return std::move(builder.root);
}

Result<Json> parse_json_document(std::string_view text) {
  if (text.size() > limits::kValueBytes)
    return failed(Code::kRejected, fmt::format("{} bytes of JSON, expected at most {}", text.size(),
                                               limits::kValueBytes));
  return parse_levels(text, kJsonNestingMax);
}

Json json_or_text(std::string_view text) {
  Result<Json> parsed = parse_json(text);
  if (!parsed) return text;
  const Json::Number* number = parsed->number();
  if (number == nullptr) return *std::move(parsed);
  // The parser keeps the digits of a fraction that no double holds, but most readers round them.
  const bool exact = number->is_real || number->text.find_first_of(".eE") == std::string::npos;
  const bool unchanged = text.substr(0, text.find_last_not_of("\r\n") + 1) == number->text;
  return exact && unchanged ? *std::move(parsed) : Json(text);
}

Json without_rounding_error(Json number) {
  if (!number.is_number() || !number.number()->is_real) return number;
  const auto read = [](std::string_view text) {
    double value = 0;
    std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
  };
  const double given = read(number.number()->text);
  const double rounded = read(fmt::format("{:.18f}", read(fmt::format("{:.15g}", given))));
  return rounded == 0 || std::abs(given) >= 1e13 ? std::move(number) : Json(rounded);
}

Result<std::string> canonical_json(std::string_view key, std::string_view text) {
  const Result<Json> document = parse_json_document(text);
  if (!document)
    return failed(Code::kRejected,
                  fmt::format("the value of '{}' is not JSON: {}", key, document.error().text));
  return document->canonical();
}

}  // namespace waggle
