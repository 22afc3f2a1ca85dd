// Seeded properties of positions, the index, edits and embeddings, against simple models.

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"
#include "features/tree/planner.h"
#include "features/tree/queries.h"
#include "features/tree/rules.h"

namespace waggle::tree::properties_test {
namespace {

RecordPtr record_of(const std::optional<Register>& value) {
  auto record = std::make_shared<Record>();
  if (value) record->value = *value;
  return record;
}

// Returns the number of keys written, or 0 if the edit is refused.
std::size_t apply_edit(Index& index, decltype(Call::action) action) {
  std::size_t keys = 0;
  const Plan plan = plan_edit(index, {"t", std::move(action)}).value_or(Plan());
  for (const std::vector<Entry>& write : plan.writes) {
    for (const Entry& entry : write) index.apply(entry.key, record_of(register_written(entry.op)));
    keys += write.size();
  }
  return keys;
}

std::vector<Node> all_nodes(const Index& index) {
  return run_query(index, {"t", Listing{}})->nodes;
}

BOOST_AUTO_TEST_CASE(runs_that_authors_put_into_one_gap_concurrently_do_not_interleave) {
  Prng random(2);
  std::vector<Position> row = {{}, {}};
  for (std::size_t round = 0; round < 300; ++round) {
    const std::size_t gap = random.below(row.size() - 1);
    std::map<Position, std::string> merged;
    for (const std::string author : {"ada", "bob", "cy"}) {
      std::vector<Position> own = {row[gap], row[gap + 1]};
      for (std::size_t n = 0; n < 4; ++n) {
        const Position next = position_between(own[n], own[n + 1], author);
        BOOST_REQUIRE(own[n] < next && (own.back().empty() || next < own.back()));
        own.insert(own.end() - 1, next);
        BOOST_REQUIRE(merged.emplace(next, author).second);
      }
    }
    std::vector<std::string> authors;
    auto at = row.begin() + static_cast<std::ptrdiff_t>(gap);
    for (const auto& [position, author] : merged) {
      if (authors.empty() || authors.back() != author) authors.push_back(author);
      at = row.insert(at + 1, position);
    }
    BOOST_REQUIRE_EQUAL(authors.size(), 3U);
    // Removals leave gaps inside runs.
    row.erase(row.begin() + static_cast<std::ptrdiff_t>(1 + random.below(row.size() - 2)));
  }
}

BOOST_AUTO_TEST_CASE(positions_stay_ordered_and_short_wherever_nodes_are_inserted) {
  Prng random(1);
  for (std::size_t pattern = 0; pattern < 6; ++pattern) {
    std::vector<Position> row = {{}, position_between({}, {}, "first"), {}};
    for (std::size_t n = 1; n <= 1'000; ++n) {
      const std::size_t gap =
          std::array<std::size_t, 6>{0, 1, n - 1, n, random.below(n), n / 2}[pattern];
      const Place place{"a@b", position_between(row[gap], row[gap + 1], std::to_string(n))};
      BOOST_REQUIRE(row[gap] < place.position && (gap == n || place.position < row[gap + 1]));
      BOOST_REQUIRE(decode_place(encode_place(place)) == place);
      // Only halving the same gap again and again makes positions grow.
      BOOST_REQUIRE_LE(place.position.size(), pattern == 5 ? 5 + n / 15 : 6);
      row.insert(row.begin() + static_cast<std::ptrdiff_t>(gap + 1), place.position);
    }
  }
}

BOOST_AUTO_TEST_CASE(moves_match_a_model_with_explicit_child_lists) {
  Prng random(2);
  Index index("t");
  std::map<std::string, std::vector<std::string>> children;
  std::map<std::string, std::string> parents;
  for (int i = 0; i < 12; ++i)
    apply_edit(index, NewNode{children[""].emplace_back(std::to_string(i))});
  for (int step = 0; step < 3'000; ++step) {
    const std::string node = std::to_string(random.below(12));
    const std::string target = std::to_string(random.below(12));
    const Placement place = std::array<Placement, 3>{
        {{.parent = target}, {.before = target}, {.after = target}}}[random.below(3)];
    bool cycle = false;
    for (std::string above = target; !above.empty(); above = parents[above]) cycle |= above == node;
    BOOST_REQUIRE_EQUAL(apply_edit(index, MoveNode{node, place}), cycle ? 0U : 1U);
    if (cycle) continue;
    std::erase(children[parents[node]], node);
    parents[node] = place.parent.empty() ? parents[target] : target;
    std::vector<std::string>& row = children[parents[node]];
    row.insert(std::ranges::find(row, target) + (place.after.empty() ? 0 : 1), node);
    std::erase_if(children, [](const auto& entry) { return entry.second.empty(); });
    std::map<std::string, std::vector<std::string>> listed;
    for (const Node& one : all_nodes(index)) listed[one.parent].push_back(one.id);
    BOOST_REQUIRE(listed == children);
  }
}

BOOST_AUTO_TEST_CASE(any_records_in_any_order_list_every_node_once) {
  Prng random(3);
  Index index("t");
  std::map<Key, RecordPtr> live;
  for (int step = 0; step < 3'000; ++step) {
    const Key key = index.key(Field::kPlace, std::to_string(random.below(8)));
    const Place place{std::to_string(random.below(9)), {random.between(0, 2)}};
    const RecordPtr record = random.chance(1, 4)
                                 ? nullptr
                                 : record_of(Register{ContentType::kText, encode_place(place)});
    index.apply(key, record);
    live[key] = record;
    if (!record) live.erase(key);
    Index rebuilt("t");
    for (const auto& [name, stored] : live) rebuilt.apply(name, stored);
    BOOST_REQUIRE(all_nodes(index) == all_nodes(rebuilt) && index.slots() == rebuilt.slots());
    std::set<std::string> listed = {""};
    for (const Node& node : all_nodes(index)) {
      // Even in a cycle, a subtree must not include what is shown above it.
      const Answer subtree = *run_query(index, {"t", Listing{node.id}});
      for (const Node& below : subtree.nodes) BOOST_REQUIRE(!listed.contains(below.id));
      BOOST_REQUIRE(listed.contains(node.parent) && listed.insert(node.id).second);
    }
    BOOST_REQUIRE_EQUAL(listed.size(), live.size() + 1);
  }
}

BOOST_AUTO_TEST_CASE(a_chain_of_100000_nodes_is_listed_moved_and_deleted) {
  Index index("t");
  apply_edit(index, NewNode{"0"});
  for (int i = 1; i < 100'000; ++i)
    apply_edit(index, NewNode{std::to_string(i), {std::to_string(i - 1)}});
  BOOST_TEST(all_nodes(index).back().depth == 99'999U);
  BOOST_TEST(apply_edit(index, MoveNode{"1", {"99999"}}) == 0U);
  BOOST_TEST(apply_edit(index, MoveNode{"2", {"0"}}) == 1U);
  BOOST_TEST(apply_edit(index, SoftDelete{"0"}) == 1U);
  BOOST_TEST(apply_edit(index, HardDelete{"0"}) == 200'001U);
  BOOST_TEST(index.slots() == 0U);
}

BOOST_AUTO_TEST_CASE(quantization_keeps_the_direction_at_any_scale_and_detects_damage) {
  Prng random(4);
  for (int round = 0; round < 300; ++round) {
    const auto exponent = static_cast<int>(random.between(-90, 90));
    std::vector<float> values(8 + random.below(1'500));
    for (float& value : values)
      value = std::ldexp(static_cast<float>(random.between(-999, 999)), exponent);
    BOOST_REQUIRE(check_embedding(values));
    std::string vector = quantize(values, "m");
    BOOST_REQUIRE_GT(cosine_similarity(values, vector), 0.999);
    BOOST_REQUIRE_LT(std::abs(dequantize(vector)[0] - values[0]), std::ldexp(4.0F, exponent));
    BOOST_REQUIRE(check_quantized(vector, {"m", values.size()}));
    BOOST_REQUIRE(!check_quantized(vector, {"other", values.size()}));
    vector[random.below(vector.size())] ^= 4;
    BOOST_REQUIRE(!check_quantized(vector, {"m", values.size()}));
    values[random.below(values.size())] = round % 2 == 0 ? NAN : INFINITY;
    BOOST_REQUIRE(!check_embedding(values));
  }
}

}  // namespace
}  // namespace waggle::tree::properties_test
