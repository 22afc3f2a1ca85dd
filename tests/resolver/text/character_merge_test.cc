// The merge by character: examples, and its laws on seeded random edits.

#include "resolver/text/character_merge.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/prng.h"
#include "base/text.h"
#include "resolver/moved_parts.h"
#include "resolver/text/moves.h"
#include "resolver/text/text_edits.h"
#include "resolver/three_way.h"
#include "tests/tier.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(character_merge_test)

constexpr std::uint64_t kCharacterSeeds = 3000;

// Few distinct characters of every length, so that many alignments are possible.
std::vector<std::string_view> random_characters(Prng& prng, std::size_t count) {
  constexpr std::array<std::string_view, 10> kAlphabet = {"a", "b", " ",  " ",  "\n",
                                                          "é", "è", "蜂", "蜜", "🐝"};
  std::vector<std::string_view> text(count);
  for (std::string_view& character : text) character = kAlphabet.at(prng.below(kAlphabet.size()));
  return text;
}

std::string spelled(const std::vector<std::string_view>& text) {
  return fmt::to_string(fmt::join(text, ""));
}

std::string randomly_edited(const std::vector<std::string_view>& base, Prng& prng,
                            std::uint64_t one_in) {
  std::string text;
  for (const std::string_view character : base) {
    if (prng.chance(1, one_in)) text += spelled(random_characters(prng, 1 + prng.below(3)));
    if (!prng.chance(1, one_in)) text += character;
  }
  return text;
}

std::optional<ThreeWay> merged_by(TextUnit unit, const std::string& base, const std::string& ours,
                                  const std::string& theirs) {
  return merge_three_way({ContentType::kText, base}, {ContentType::kText, ours},
                         {ContentType::kText, theirs}, {.unit = unit});
}

BOOST_AUTO_TEST_CASE(edits_within_one_line_are_combined) {
  const std::vector<std::array<std::string_view, 4>> examples = {
      {"Buy milk", "Buy oat milk", "Buy milk today", "Buy oat milk today"},
      {"Buy milk", "Buy oat milk", "Buy tea", "Buy oat tea"},
      {"Buy milk", "Buy milk today", "Buy milk today please", "Buy milk today please"},
      {"Buy egg", "Buy eggs", "Buy egg today", "Buy eggs today"},
      {"milk\n", "tea\nmilk\n", "oat milk\n", "tea\noat milk\n"},
      {"milk", "milk\ntea", "milk today", "milk today\ntea"},
      {"recieve", "receive", "recieved", "received"},
      {"helo wrld", "oh hello world", "hello wrld", "oh hello world"},
      {"red car", "scary dog", "red dog", "scary dog"},
      {"a red car", "a green car", "a blue car", "a bluegreen car"},
      {"one two three", "one three", "one two, three", "one ,three"},
      {"ab", "Xb", "aX", "XX"},
      {"a cat", "a dog", "a dogs", "a dogs"},
      {"café", "cafè", "cafés", "cafès"},
      {"蜜蜂在花园里飞", "小蜜蜂在花园里飞舞", "蜜蜂在果园里飞", "小蜜蜂在果园里飞舞"},
      {"", "left", "right", "leftright"},
      {"gone", "", "gone!", "!"},
  };
  for (const auto& [base, ours, theirs, expected] : examples)
    BOOST_TEST(merge_characters(base, ours, theirs).value() == expected);
}

BOOST_AUTO_TEST_CASE(the_laws_hold_for_random_edits) {
  for (std::uint64_t seed = 0; seed < tier::pick(kCharacterSeeds / 10, kCharacterSeeds); ++seed) {
    BOOST_TEST_INFO_SCOPE("seed " << seed);
    Prng prng(seed);
    const auto characters = random_characters(prng, prng.below(60));
    const std::string base = spelled(characters);
    const std::string ours = randomly_edited(characters, prng, 2 + seed % 30);
    const std::string theirs = randomly_edited(characters, prng, 2 + seed % 30);
    const std::string merged = merge_characters(base, ours, theirs).value();
    BOOST_REQUIRE(is_utf8(merged));
    BOOST_REQUIRE_EQUAL(merge_characters(base, theirs, ours).value(), merged);
    BOOST_REQUIRE_EQUAL(merge_characters(base, ours, base).value(), ours);
    BOOST_REQUIRE_EQUAL(merge_characters(base, ours, ours).value(), ours);
    for (const std::string* side : {&ours, &theirs})
      for (const auto edits = find_edits(base, *side); const TextEdit& edit : edits.value())
        BOOST_REQUIRE(merged.contains(edit.inserted));

    // An agent merges by line where it can, and must then agree with the coordinator.
    const ThreeWay by_line = merged_by(TextUnit::kLine, base, ours, theirs).value();
    const ThreeWay result = merged_by(TextUnit::kCharacter, base, ours, theirs).value();
    if (!result.conflicts.empty()) {
      BOOST_REQUIRE(reorders_lines(base, ours) || reorders_lines(base, theirs) ||
                    check_moved_words({base, ours, theirs, merged}) != MoveDispute::kNone);
      continue;
    }
    BOOST_REQUIRE_EQUAL(result.value.bytes,
                        by_line.conflicts.empty() ? by_line.value.bytes : merged);
  }
}

// Every character is distinct, so there is one correct result, which is built alongside the sides.
BOOST_AUTO_TEST_CASE(each_edit_by_either_side_or_both_takes_effect_once) {
  for (std::uint64_t seed = 0; seed < tier::pick(kCharacterSeeds / 10, kCharacterSeeds); ++seed) {
    Prng prng(seed);
    std::uint32_t next = 0;
    const auto fresh = [&](int count) {
      std::string text;
      for (; count > 0; --count, ++next)
        text += {'\xe5', static_cast<char>(0x80 + next / 64), static_cast<char>(0x80 + next % 64)};
      return text;
    };
    std::string base;
    std::string ours;
    std::string theirs;
    std::string expected;
    for (int part = 0; part < 12; ++part) {
      const std::string before = fresh(static_cast<int>(prng.below(3)));
      const std::string after = fresh(static_cast<int>(prng.below(3)));
      const std::string context = fresh(2) + (prng.chance(1, 3) ? " " + fresh(2) : "");
      const bool by_ours = prng.chance(1, 2);
      const bool by_theirs = prng.chance(1, 2);
      base += before + context;
      ours += (by_ours ? after : before) + context;
      theirs += (by_theirs ? after : before) + context;
      expected += (by_ours || by_theirs ? after : before) + context;
    }
    BOOST_REQUIRE_MESSAGE(merge_characters(base, ours, theirs).value() == expected,
                          "seed " << seed);
  }
}

BOOST_AUTO_TEST_CASE(a_line_of_a_megabyte_keeps_scattered_edits) {
  std::string base;
  std::string ours;
  std::string theirs;
  std::string expected;
  for (int i = 0; base.size() < 1'000'000; ++i) {
    const std::string word = fmt::format("w{} ", i);
    const std::string_view left = i % 100 == 0 ? "é " : "";
    const std::string_view right = i % 100 == 1 ? "ß " : "";
    base += word;
    ours.append(left).append(word);
    theirs.append(right).append(word);
    expected.append(left).append(right).append(word);
  }
  BOOST_TEST((merged_by(TextUnit::kCharacter, base, ours, theirs)->value.bytes == expected));
}

BOOST_AUTO_TEST_CASE(too_many_separate_edits_remain_a_conflict) {
  const auto merged = [](std::size_t edits) {
    const auto repeated = [&](std::string_view word) { return spelled(std::vector(edits, word)); };
    return merged_by(TextUnit::kCharacter, repeated("a,"), repeated("b,"), repeated("c,")).value();
  };
  BOOST_TEST((merged(kTextEditsMax).value.bytes ==
              spelled(std::vector(kTextEditsMax, std::string_view("bc,")))));
  BOOST_TEST(merged(kTextEditsMax + 1).conflicts.size() == 1U);
}

BOOST_AUTO_TEST_CASE(text_that_is_not_utf8_is_merged_by_line) {
  BOOST_TEST(merged_by(TextUnit::kCharacter, "a\xff", "ba\xff", "a\xff!")->conflicts.size() == 1U);
}

BOOST_AUTO_TEST_CASE(a_receipt_names_the_rule) {
  const MergeRule rule{.unit = TextUnit::kCharacter};
  BOOST_TEST(to_text(rule) == "merge(character)");
  BOOST_TEST((merge_rule_of("merge(character)") == rule));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
