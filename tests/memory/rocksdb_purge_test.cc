#include "memory/database/rocksdb_purge.h"

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include <boost/test/unit_test.hpp>

#include "tests/memory/scratch.h"

namespace waggle::test::rocksdb_purge_test {

BOOST_FIXTURE_TEST_SUITE(rocksdb_purge, Scratch)

BOOST_AUTO_TEST_CASE(a_purge_ends_in_an_idle_store_whose_flushes_overlapped) {
  const DatabaseOptions options{std::size_t{1} << 20, 64, nullptr};
  const std::string path = store();
  BOOST_REQUIRE(RocksdbDatabase::make(path, coordinator_database(), options).has_value());
  const std::unique_ptr<RocksdbDatabase> database =
      RocksdbDatabase::open(path, coordinator_database(), options,
                            RocksdbDatabase::Recovery::kStrict)
          .value();
  rocksdb::DB& db = database->db();
  rocksdb::FlushOptions in_background;
  in_background.wait = false;
  BOOST_REQUIRE(db.PauseBackgroundWork().ok());
  for (const char* family : {"state", "meta"}) {
    BOOST_REQUIRE(db.Put({}, database->family(family), "key", "value").ok());
    BOOST_REQUIRE(db.Flush(in_background, database->family(family)).ok());
  }
  BOOST_REQUIRE(db.ContinueBackgroundWork().ok());

  PurgeCompactor purges(*database, path);
  purges.on_written(1, 0);
  rocksdb::WriteBatch batch;
  purges.step(batch);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (purges.progress().pending && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  BOOST_TEST(purges.progress().erased == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::rocksdb_purge_test
