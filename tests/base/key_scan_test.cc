#include "base/key_scan.h"

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "base/glob.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(key_scan)

namespace {

bool matches_by_definition(std::string_view glob, std::string_view text, bool escaped) {
  if (glob.empty()) return text.empty();
  if (glob[0] == '*')
    return matches_by_definition(glob.substr(1), text, escaped) ||
           (!text.empty() && matches_by_definition(glob, text.substr(1), escaped));
  const bool is_escape = escaped && glob[0] == '\\' && glob.size() > 1;
  if (is_escape) glob.remove_prefix(1);
  return !text.empty() && (glob[0] == text[0] || (glob[0] == '?' && !is_escape)) &&
         matches_by_definition(glob.substr(1), text.substr(1), escaped);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_backslash_escapes_only_on_request) {
  const KeyScan plain{R"(dir\*)"};
  BOOST_TEST(plain.contains(Key(R"(dir\file)")));
  BOOST_TEST(!plain.contains(Key("dir*")));
  const KeyScan escaped{.glob = R"(dir\*)", .escaped = true};
  BOOST_TEST(!escaped.contains(Key(R"(dir\file)")));
  BOOST_TEST(escaped.contains(Key("dir*")));
  BOOST_TEST(escaped.prefix() == "dir*");
}

BOOST_AUTO_TEST_CASE(a_lone_backslash_at_the_end_is_incomplete) {
  for (const char* glob : {"", "a", R"(\\)", R"(a\*)", R"(a\\)"})
    BOOST_TEST(has_complete_escapes(glob), glob);
  for (const char* glob : {R"(\)", R"(a\)", R"(a\\\)"})
    BOOST_TEST(!has_complete_escapes(glob), glob);
}

BOOST_AUTO_TEST_CASE(random_scans_list_what_the_definition_says) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): the test must be repeatable
  const auto text = [&] {
    std::string made;
    for (auto left = random() % 5; left > 0; --left) made += R"(ab*?\)"[random() % 5];
    return made;
  };
  std::map<Key, int> keys;
  for (int i = 0; i < 300; ++i) keys.emplace(Key(text()), i);
  keys.erase(Key());
  for (int i = 0; i < 5'000; ++i) {
    const KeyScan scan{text(), Key(text()), random() % 2 == 0, random() % 2 == 0};
    std::vector<Key> expected;
    for (const auto& [key, unused] : keys)
      if ((scan.after.empty() || (scan.reverse ? key < scan.after : key > scan.after)) &&
          (scan.glob.empty() || matches_by_definition(scan.glob, key.value(), scan.escaped)))
        expected.push_back(key);
    if (scan.reverse) std::ranges::reverse(expected);
    std::vector<Key> listed;
    scan.for_each_candidate(keys, [&](const auto& entry) {
      if (scan.contains(entry.first)) listed.push_back(entry.first);
      return true;
    });
    BOOST_REQUIRE_MESSAGE(listed == expected, scan.glob << " after " << scan.after.value());
    BOOST_REQUIRE(scan.glob.empty() || std::ranges::all_of(listed, [&](const Key& key) {
                    return glob_match(scan.bounding_glob(), key.value());
                  }));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
