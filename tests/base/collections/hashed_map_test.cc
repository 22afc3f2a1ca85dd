#include "base/collections/hashed_map.h"

#include <map>
#include <string>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(hashed_map)

struct CollidingHash {
  std::size_t operator()(const std::string& key) const { return key.size(); }
};

template <typename Hash>
void compare_with_ordered_map() {
  Prng random(1);
  HashedMap<std::string, int, Hash> map;
  std::map<std::string, int> oracle;
  for (int step = 0; step < 10'000; ++step) {
    const std::string key = std::to_string(random.below(300));
    map.prefetch(key);
    const auto* found = map.find(key);
    BOOST_REQUIRE_EQUAL(found != nullptr, oracle.contains(key));
    if (found != nullptr) BOOST_REQUIRE_EQUAL(found->second, oracle.at(key));
    if (found != nullptr && random.below(3) == 0) {
      map.erase(*found);
      oracle.erase(key);
    } else {
      const auto [entry, added] = map.try_emplace(key);
      BOOST_REQUIRE_EQUAL(added, found == nullptr);
      entry->second = oracle[key] = step;
    }
  }
  BOOST_TEST((map.ordered() == oracle));
}

BOOST_AUTO_TEST_CASE(it_behaves_like_an_ordered_map_whatever_the_hash) {
  compare_with_ordered_map<std::hash<std::string>>();
  compare_with_ordered_map<CollidingHash>();
}

BOOST_AUTO_TEST_CASE(a_copy_shares_nothing_with_its_original) {
  HashedMap<int, int> original;
  original.try_emplace(1).first->second = 10;
  HashedMap<int, int> copy = original;
  copy.try_emplace(1).first->second = 20;
  BOOST_TEST(original.find(1)->second == 10);
  original.clear();
  BOOST_TEST((original.find(1) == nullptr));
  BOOST_TEST(copy.find(1)->second == 20);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
