// ContentCheck against the JSON parser and is_utf8(), with restarts between pieces of any size.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/json/json_document.h"
#include "base/text.h"
#include "protocol/values/content_check.h"
#include "runtime/agent/large_value_cache.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_content {
namespace {

constexpr std::size_t kInputBytesMax = 4'096;  // a longer number is refused

bool passes(ContentType content, std::string_view input, std::size_t piece_bytes) {
  ContentCheck check(content);
  for (std::size_t at = 0; at < input.size(); at += piece_bytes) {
    check = ContentCheck::load(content, at, check.save()).value();
    if (!check.add(input.substr(at, piece_bytes))) return false;
  }
  return check.finish().has_value();
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const auto input =
      std::string_view(reinterpret_cast<const char*>(data), size).substr(0, kInputBytesMax);
  const Result<Json> parsed = parse_json_document(input);
  const bool is_json = passes(ContentType::kJson, input, kInputBytesMax);
  if (parsed || !parsed.error().text.starts_with("duplicate member"))
    WAGGLE_CHECK(is_json == parsed.has_value());
  for (const std::size_t piece_bytes : {1U, 2U, 7U}) {
    WAGGLE_CHECK(passes(ContentType::kJson, input, piece_bytes) == is_json);
    WAGGLE_CHECK(passes(ContentType::kText, input, piece_bytes) == is_utf8(input));
  }
  if (auto damaged = ContentCheck::load(ContentType::kJson, 2, input)) (void)damaged->add(input);
  const std::string index = LargeValueCache(input).save();
  WAGGLE_CHECK(LargeValueCache(index).save() == index);
}

testing::Seeds seeds() {
  testing::Seeds all;
  for (const char* text :
       {R"({"a": [1, -0.5e+10, 1E-400, true, null], "é\n": {"😀": "\ud83d\ude00\u00e9"}})",
        "\xef\xbb\xbf [ ]\r\n", "12", "[1e999]", "[01]", "[1,]", R"({"a" 1})",
        R"(["\ud83d and more"])", "{}{}", "[NaN]", "\"\xf0\x9f\x98", "[\"a\tb\"]", "[1}"})
    all.emplace("seed_" + std::to_string(all.size()), text);
  for (const std::size_t depth : {kJsonNestingMax, kJsonNestingMax + 1})
    all.emplace("seed_depth_" + std::to_string(depth),
                std::string(depth, '[') + std::string(depth, ']'));
  return all;
}

const bool kAdded = testing::add_fuzz_target({"fuzz_content", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_content
