#include "coordinator/state/record_table.h"

#include <map>
#include <string>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(record_table)

RecordPtr any_record(Prng& random, Revision version) {
  auto made = std::make_shared<Record>();
  made->version = version;
  made->commit_wall_millis = random.between(-5, 1'000'000);
  made->hlc = {random.next()};
  made->content = {random.next(), random.next()};
  made->writer = {AgentId(std::string(random.below(3), 'a')), Incarnation(random.below(3)),
                  Seq(random.next() >> (random.below(8) == 0 ? 2 : 32))};
  const std::uint64_t kind = random.below(10);
  if (kind == 1) made->value = Counter{4};
  if (kind > 1)
    made->value = Register{static_cast<ContentType>(1 + random.below(4)),
                           std::string(200 * random.below(4), static_cast<char>(random.next()))};
  if (kind == 2) made->metadata["name"] = "text";
  if (kind == 3) made->receipts = 1;
  return made;
}

void check_version_order(const RecordTable& table, const std::map<Key, RecordPtr>& oracle,
                         Revision since) {
  std::map<Key, RecordPtr> missing = oracle;
  std::erase_if(missing, [&](const auto& entry) { return entry.second->version <= since; });
  Revision last = since;
  table.for_each_since(since, [&](const RecordTable::Item& item) {
    BOOST_REQUIRE(std::exchange(last, item.second.version()) <= item.second.version());
    BOOST_REQUIRE(*table.record(item.second) == *missing.at(item.first));
    missing.erase(item.first);
    return true;
  });
  BOOST_TEST(missing.empty());
}

BOOST_AUTO_TEST_CASE(every_record_reads_back_unchanged_by_key_and_by_version) {
  Prng random(1);
  RecordTable table;
  std::map<Key, RecordPtr> oracle;
  for (std::uint64_t step = 1; step <= 4'000; ++step) {
    const Key key(std::to_string(random.below(40)));
    const RecordPtr before = oracle.contains(key) ? oracle.at(key) : nullptr;
    BOOST_REQUIRE_EQUAL(table.find(key) != nullptr, before != nullptr);
    if (before && random.below(6) == 0) {
      table.erase(*table.find(key));
      oracle.erase(key);
      continue;
    }
    // The first versions come in any order, as in recovery.
    Revision version(step <= 100 ? 1 + random.below(100) : step);
    if (before && random.below(6) == 0) version = before->version;
    const RecordPtr next = oracle[key] = any_record(random, version);
    BOOST_REQUIRE((Change{key, table.put(key, next).record} == Change{key, before}));
    BOOST_REQUIRE(*table.record(table.find(key)->second) == *next);
    if (step % 20 != 0) continue;
    table.check_invariants();
    check_version_order(table, oracle, Revision(step - random.below(step)));
  }
}

BOOST_AUTO_TEST_CASE(a_small_register_is_kept_without_its_record) {
  auto small = std::make_shared<Record>();
  small->value = Register{ContentType::kBytes, std::string(256, 'x')};
  RecordTable table;
  table.put(Key("k"), small);
  BOOST_TEST(small.use_count() == 1);
  BOOST_TEST(sizeof(RecordTable::Slot) <= 64U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
