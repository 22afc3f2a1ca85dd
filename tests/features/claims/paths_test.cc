#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/prng.h"
#include "features/claims/claims.h"
#include "features/claims/path_list.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(paths_test)

Claim on_paths(const std::vector<std::string>& paths, std::uint64_t token = 1) {
  ClaimRequest request;
  BOOST_TEST_REQUIRE((set_claimed_paths(request, paths) && check_claimed_paths(request) &&
                      check_claim_pattern(request.pattern)));
  Claim claim = claim_on(request.pattern);
  claim.paths = request.paths;
  claim.token = FenceToken(token);
  return claim;
}

bool overlap(const std::string& one, const std::string& other) {
  const bool overlaps = claims_overlap(on_paths({one}), on_paths({other}));
  BOOST_TEST(claims_overlap(on_paths({other}), on_paths({one})) == overlaps);
  return overlaps;
}

BOOST_AUTO_TEST_CASE(a_marked_file_has_nothing_below_it) {
  for (const char* other : {"**/*.md", "*/a.c", "**/test"}) {
    BOOST_TEST(overlap("Makefile", other), other);
    BOOST_TEST(!overlap(":(file)Makefile", other), other);
  }
  for (const char* other : {"Makefile", ":(file)Makefile", "**", "**/Make*", "Makefile/a"})
    BOOST_TEST(overlap(":(file)Makefile", other), other);
  BOOST_TEST(overlap(":(file)src/*", "**/*.md"));
}

BOOST_AUTO_TEST_CASE(route_parameters_differ_but_sets_of_letters_overlap) {
  for (const char* other : {"[userId]", "[...ids]", "[post-id]", "[id=int]", "[[...ids]]"})
    BOOST_TEST(!overlap("app/[id]/page.tsx", fmt::format("app/{}/page.tsx", other)), other);
  for (const char* other : {"app/[id]", "app/*/page.tsx", "app/?", "app/d", "app/\\[id\\]"})
    BOOST_TEST(overlap("app/[id]/page.tsx", other), other);
  BOOST_TEST(overlap("[ab].c", "[bc].c"));
  BOOST_TEST(overlap("a.[hc]", "a.[ch]"));
  BOOST_TEST(overlap("[a-zA-Z].c", "[[:lower:]].c"));
}

BOOST_AUTO_TEST_CASE(alternatives_are_refused_unless_they_are_quoted) {
  ClaimRequest request;
  for (const char* path : {"{a,b}.c", "{{a},b}", "{[id],(b)}", "[{id,slug}]", "[{a,b}", "(a|b)"})
    BOOST_TEST(!set_claimed_paths(request, {path}), path);
  for (const char* path : {"r/[{]a,b}.c", "[{(]a|b)", "{a[,]b}", "{a\\,b}", "{a,b\\}", "(a,b)"})
    BOOST_TEST(set_claimed_paths(request, {path}).has_value(), path);
}

BOOST_AUTO_TEST_CASE(a_list_in_one_path_is_refused_but_a_name_can_have_commas) {
  ClaimRequest request;
  for (const char* path :
       {"a.c, b.c", "*.c,*.h,", "src/, doc/**", "src/a,src/b", "a\nb", R"(["a"])"})
    BOOST_TEST(!set_claimed_paths(request, {path}), path);
  for (const char* path : {"dt/qcom,gcc.yaml", "cv/Smith, John.md", "lr=0.1,n=2/a.txt", "a.c,v",
                           ",", "a.c\\,b.c", "src/a\\,src/b", ":(file)a.c, b.c"})
    BOOST_TEST(set_claimed_paths(request, {path}).has_value(), path);
  request.verb = ClaimVerb::kRelease;
  BOOST_TEST(set_claimed_paths(request, {"a.c, b.c"}).has_value());
}

BOOST_AUTO_TEST_CASE(a_list_has_one_name_however_it_is_written) {
  const std::string name = on_paths({"b.d", "a"}).pattern;
  BOOST_TEST(on_paths({":(file)./a", "b.d/", "a"}).pattern == name);
  BOOST_TEST(on_paths({"a", "c"}).pattern != name);
  BOOST_TEST(on_paths({"a", "./a"}).pattern == "~path/a");
  BOOST_TEST(is_path_list(on_paths({std::string(506, 'a'), "b"}).pattern));
  BOOST_TEST(!is_path_list("~path/routes//+page.svelte"));
}

BOOST_AUTO_TEST_CASE(a_request_cannot_take_other_paths_than_it_names) {
  ClaimRequest request;
  for (const std::string& name :
       {on_paths({"a", "b"}).pattern, std::string("~path/a"), std::string("key")})
    for (const auto& paths : {on_paths({"a", "c"}).paths, on_paths({":(file)c"}).paths, {"x"}}) {
      request.pattern = name;
      request.paths = paths;
      BOOST_TEST(!check_claimed_paths(request));
    }
}

BOOST_AUTO_TEST_CASE(each_path_counts_and_only_wildcards_count_as_patterns) {
  Claims claims;
  std::uint64_t next = 0;
  const auto fill = [&](std::size_t until, const char* suffix) {
    while (next < until) {
      std::vector<std::string> paths(limits::kClaimPaths);
      for (std::string& path : paths) path = fmt::format("src/{}{}", next++, suffix);
      const Claim list = on_paths(paths, next);
      BOOST_TEST_REQUIRE(claims.room_for(list).has_value());
      claims.hold(list, Instant{1});
    }
  };
  fill(limits::kClaimPatterns, "/*.c");
  BOOST_TEST(!claims.room_for(on_paths({"a", "lib/*.c"})));
  fill(limits::kClaims, ".c");
  BOOST_TEST(!claims.room_for(on_paths({"a"})));
  claims.end(std::string(claims.of_token(FenceToken(limits::kClaimPaths))->pattern));
  BOOST_TEST(claims.room_for(on_paths({"a", "lib/*.c"})).has_value());
}

BOOST_AUTO_TEST_CASE(the_index_finds_what_comparing_with_every_claim_finds) {
  constexpr std::array kNames = {"a", "b", "c", "ab", "a.c", "a-", "*", "**", "*.c", "[ab]", "\\a"};
  Prng random(1);
  Claims claims;
  std::size_t granted = 0;
  for (std::uint64_t token = 1; token <= 3'000; ++token) {
    std::vector<std::string> paths(1 + random.below(3));
    for (std::string& path : paths) {
      path = random.below(3) == 0 ? ":(file)." : ".";
      for (auto depth = 1 + random.below(4); depth > 0; --depth)
        path.append("/").append(kNames.at(random.below(kNames.size())));
    }
    const Claim wanted = on_paths(paths, token);
    std::vector<const Claim*> expected = claims.all();
    std::erase_if(expected, [&](const Claim* held) { return !claims_overlap(*held, wanted); });
    BOOST_TEST_REQUIRE(std::ranges::is_permutation(claims.all_overlapping(wanted), expected),
                       token);
    if (expected.size() == 1) claims.end(std::string(expected.front()->pattern));
    if (!expected.empty()) continue;
    claims.hold(wanted, Instant{1});
    ++granted;
  }
  claims.check_invariants();
  BOOST_TEST(granted > 100U);
}

BOOST_AUTO_TEST_CASE(two_held_claims_never_cover_the_same_file) {
  constexpr std::size_t kFileNames = 6;
  constexpr std::array kNames = {"a",   "d",    "a.c", "b.md", "[id]",  "d.c",    "*",      "**",
                                 "*.c", "*.md", "?",   "[ad]", "[uid]", "[id].c", "a.[hc]", "\\a"};
  std::vector<std::string> files(kNames.begin(), kNames.begin() + kFileNames);
  for (std::size_t parent = 0; parent < kFileNames * (1 + kFileNames); ++parent)
    for (std::size_t i = 0; i < kFileNames; ++i)
      files.push_back(files[parent] + '/' + kNames.at(i));
  Prng random(2);
  for (int round = 0; round < 200; ++round) {
    Claims claims;
    std::map<std::string, std::string> owners;
    for (std::uint64_t token = 1; token <= 30; ++token) {
      std::string path = random.chance(1, 4) ? ":(file)." : ".";
      for (auto depth = 1 + random.below(3); depth > 0; --depth)
        path.append("/").append(kNames.at(random.below(kNames.size())));
      if (random.chance(1, 5)) path += '/';
      const Claim wanted = on_paths({path}, token);
      if (claims.overlapping(wanted) != nullptr) continue;
      claims.hold(wanted, Instant{1});
      const PathPattern pattern(wanted.extent().front());
      for (const std::string& file : files) {
        if (!pattern.covers(file)) continue;
        const auto [owner, is_first] = owners.emplace(file, path);
        BOOST_TEST_REQUIRE(is_first, path << " and " << owner->second << " cover " << file);
        BOOST_TEST_REQUIRE(pattern.matches(file));
      }
    }
    BOOST_TEST(!owners.empty());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
