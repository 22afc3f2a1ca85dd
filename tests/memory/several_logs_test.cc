// Damage to a store that has tables, blob files and more than one write-ahead log.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "memory/database/head_marker.h"
#include "memory/database/rocksdb_doctor.h"
#include "memory/database/rocksdb_external.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test::several_logs_test {
namespace {

constexpr std::size_t kValueBytes = 5'000;
constexpr std::uint64_t kHead = 120;

class OwnDatabase final : public ExternalDatabase {
 public:
  explicit OwnDatabase(const std::string& path)
      : database_(RocksdbDatabase::open(path, coordinator_database(), {16U << 20, 256, nullptr},
                                        RocksdbDatabase::Recovery::kStrict)
                      .value()) {}
  std::shared_ptr<RocksdbDatabase> database() override { return database_; }
  Status write(rocksdb::WriteBatch& batch) override {
    rocksdb::WriteOptions options;
    options.sync = true;
    BOOST_REQUIRE(database_->write(options, batch).ok());
    return {};
  }
  [[nodiscard]] bool in_place() const override { return true; }
  void retry_failed_work() override {}

 private:
  std::shared_ptr<RocksdbDatabase> database_;
};

struct DamagedStore : Scratch {
  // As earlier versions leave it, and this one if it stops during a flush.
  void flush_families_separately() const {
    (void)open_store(options_for(store()));
    OwnDatabase own(database());
    RocksdbOptions options = options_for(store());
    options.external = &own;
    const auto opened = open_store(options);
    for (std::uint64_t revision = 1; revision <= kHead; ++revision) {
      BOOST_REQUIRE(opened->commit(known_commit(revision, kValueBytes)) == CommitResult::kDone);
      if (revision % 50 == 0)
        BOOST_REQUIRE(own.database()->db().Flush({}, own.database()->family("changes")).ok());
    }
    BOOST_REQUIRE(
        HeadMarker::make(marker(), {Epoch(7), false, {{SwarmId("bees"), Revision(kHead)}}}));
  }

  // Returns whether --accept-rollback was offered. If so, it must keep a whole earlier state.
  [[nodiscard]] bool check(const std::string& file,
                           const std::function<void(const std::string&)>& damage) const {
    BOOST_TEST_INFO_SCOPE(file);
    const std::string copy = root() + "/copy";
    fs::remove_all(copy);
    fs::copy(store(), copy, fs::copy_options::recursive);
    damage(copy + "/db/" + fs::path(file).filename().string());
    const std::vector<Finding> findings = examine_store(copy, nullptr, 0).value().findings;
    BOOST_REQUIRE(!findings.empty());
    const bool offered = findings.front().remedy.contains("start with --accept-rollback");
    RocksdbOptions options = options_for(copy);
    const auto load = [&]() -> Result<CoordinatorState> {
      const auto opened = open_rocksdb(options);
      return opened ? (*opened)->load_coordinator() : std::unexpected(opened.error());
    };
    const Result<CoordinatorState> refused = load();
    BOOST_TEST((!refused && refused.error().code == Code::kCorrupt));
    options.accept_rollback = true;
    const Result<CoordinatorState> state = load();
    BOOST_TEST(state.has_value() == offered);
    if (state) BOOST_TEST(wrong_in(*state, kValueBytes) == "");
    return offered;
  }

  const std::vector<std::function<void(const std::string&)>> damages = {
      [](const std::string& file) { flip_bit(file, fs::file_size(file) / 4); },
      [](const std::string& file) { fs::resize_file(file, fs::file_size(file) / 2); },
      [](const std::string& file) { fs::remove(file); }};
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(several_logs, DamagedStore)

BOOST_AUTO_TEST_CASE(every_file_gets_a_diagnosis_whose_remedy_works) {
  flush_families_separately();
  const std::vector<std::string> logs = files(".log");
  BOOST_REQUIRE_GE(logs.size(), 3U);
  for (const std::string& file :
       {logs.end()[-3], logs.end()[-2], logs.back(), largest(".blob"), largest(".sst")})
    for (const auto& damage : damages) BOOST_TEST(check(file, damage) == (file == logs.back()));
}

BOOST_AUTO_TEST_CASE(a_store_that_has_flushed_often_can_be_rolled_back_within_its_only_log) {
  {
    const auto opened = open_store(options_for(store()));
    for (std::uint64_t revision = 1; revision <= kHead; ++revision)
      BOOST_REQUIRE(opened->commit(known_commit(revision, kValueBytes)) == CommitResult::kDone);
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (files(".log").size() > 1 && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    BOOST_REQUIRE_EQUAL(files(".log").size(), 1U);
  }
  BOOST_REQUIRE(!files(".blob").empty());
  for (const auto& damage : damages) BOOST_TEST(check(largest(".log"), damage));
}

BOOST_AUTO_TEST_CASE(an_agents_damaged_log_is_refused_among_tables_and_logs) {
  const RocksdbOptions options = options_for(store(), StoreKind::kAgent);
  (void)open_store(options);
  {
    const auto opened =
        RocksdbDatabase::open(database(), agent_database(), {16U << 20, 256, nullptr},
                              RocksdbDatabase::Recovery::kStrict)
            .value();
    for (const char* family : {"outbox", "replica", "replica"}) {
      BOOST_REQUIRE(
          opened->db().Put({}, opened->family(family), "key", std::string(100, 'x')).ok());
      BOOST_REQUIRE(opened->db().Flush({}, opened->family("replica")).ok());
    }
  }
  flip_bit(largest(".log"), 50);
  BOOST_TEST(mentions(open_error(options), "move the directory away"));
  BOOST_TEST(!examine_store(store(), nullptr, 0).value().findings.empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::several_logs_test
