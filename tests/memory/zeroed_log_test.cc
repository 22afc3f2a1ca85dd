// A torn record of the last sync group is the log's end, and other damage is reported.

#include <memory>
#include <string>

#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <rocksdb/file_system.h>

#include "memory/database/rocksdb_zeroed_log.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(zeroed_log)

namespace {

constexpr std::uint64_t kHead = 100;
constexpr std::size_t kValueBytes = 1'200;
constexpr std::size_t kSector = 512;
const auto kEncrypted = boost::unit_test::data::make({false, true});

// A store that is still open, so that a copy of it is what a crash leaves.
struct RunningStore : Scratch {
  explicit RunningStore(bool encrypted) {
    options.write_buffer_bytes = std::size_t{16} << 20;
    if (encrypted) options.key = std::make_shared<const StoreKey>(StoreKey::Bytes{7});
    running = open_store(options);
    commit(1);
    early_marker = read_file(marker());
    for (std::uint64_t revision = 2; revision < kHead; ++revision) commit(revision);
    before = read_file(largest(".log"));
    commit(kHead);
    after = read_file(largest(".log"));
    last = std::ranges::mismatch(before, after).in1 - before.begin();
    end = after.find_last_not_of('\0') + 1;
  }
  void commit(std::uint64_t revision, std::size_t bytes = kValueBytes) const {
    BOOST_REQUIRE(running->commit(known_commit(revision, bytes)) == CommitResult::kDone);
  }
  // The recovered head, or 0 if the store is corrupt. By default the marker is of no help.
  [[nodiscard]] std::uint64_t recover(const std::string& log, bool current_marker = false) const {
    RocksdbOptions copy = options;
    copy.path = root() + "/copy";
    fs::remove_all(copy.path);
    fs::copy(store(), copy.path, fs::copy_options::recursive);
    write_file(copy.path + "/db/" + fs::path(largest(".log")).filename().string(), log);
    if (!current_marker) write_file(copy.path + "/HEAD", early_marker);
    const auto opened = open_rocksdb(copy);
    BOOST_REQUIRE(opened || opened.error().code == Code::kCorrupt);
    if (!opened) return 0;
    const CoordinatorState state = (*opened)->load_coordinator().value();
    BOOST_TEST(wrong_in(state, kValueBytes) == "");
    return state.swarms.at(0).head.value();
  }

  RocksdbOptions options = options_for(store());
  std::unique_ptr<RocksdbStore> running;
  std::string early_marker;
  std::string before;  // the log without the last commit
  std::string after;
  std::size_t last = 0;  // where that commit starts
  std::size_t end = 0;
};

struct LogCosts {
  std::size_t data = 0;
  std::size_t zeros = 0;
  std::size_t resizes = 0;  // writes that changed the file's size
};

// Syncs `count` writes of 900 bytes, except that one in `period` has `large` bytes.
LogCosts costs_of(std::size_t count, std::size_t period, std::size_t large) {
  const Scratch scratch;
  const std::string path = scratch.root() + "/1.log";
  const auto files = with_zeroed_logs(rocksdb::FileSystem::Default(), 0);
  std::unique_ptr<rocksdb::FSWritableFile> log;
  BOOST_REQUIRE(files->NewWritableFile(path, {}, &log, nullptr).ok());
  LogCosts costs;
  for (std::size_t i = 1; i <= count; ++i) {
    const std::string record(i % period == 0 ? large : 900, 'x');
    const std::size_t before = fs::file_size(path);
    BOOST_REQUIRE(log->Append(record, {}, nullptr).ok());
    costs.data += record.size();
    const std::size_t appended = fs::file_size(path);
    BOOST_REQUIRE(log->Sync({}, nullptr).ok());
    costs.zeros += fs::file_size(path) - appended;
    if (fs::file_size(path) != before) ++costs.resizes;
  }
  return costs;
}

}  // namespace

BOOST_AUTO_TEST_CASE(large_writes_among_small_ones_waste_few_zeros) {
  BOOST_TEST(costs_of(40, 5, 70'000).zeros == 0U);
  for (const std::size_t period : {20U, 50U}) {
    const LogCosts costs = costs_of(200, period, 70'000);
    BOOST_TEST(costs.zeros < 2U * 200 * 900);
    BOOST_TEST(costs.resizes < 50U);
  }
  const LogCosts medium = costs_of(200, 20, 30'000);
  BOOST_TEST(medium.zeros < medium.data * 3 / 2);
  BOOST_TEST(medium.resizes < 50U);
}

BOOST_DATA_TEST_CASE(a_small_commit_changes_no_file_size, kEncrypted, encrypted) {
  RunningStore store(encrypted);
  BOOST_TEST(store.after.size() == store.before.size());
  BOOST_TEST(store.recover(store.after, true) == kHead);
  store.running.reset();
  BOOST_TEST(fs::file_size(store.largest(".log")) < store.end + 8);
}

BOOST_DATA_TEST_CASE(a_large_commit_is_appended, kEncrypted, encrypted) {
  const RunningStore store(encrypted);
  store.commit(kHead + 1, kTornLogBytes);
  const std::string log = read_file(store.largest(".log"));
  BOOST_TEST(log.size() < log.find_last_not_of('\0') + 8);
}

BOOST_DATA_TEST_CASE(any_sectors_of_the_last_commit_may_be_missing, kEncrypted, encrypted) {
  const RunningStore store(encrypted);
  const std::size_t first = store.last / kSector;
  const std::size_t sectors = (store.end - 1) / kSector - first + 1;
  for (std::size_t missing = 1; missing < std::size_t{1} << sectors; ++missing) {
    std::string log = store.after;
    for (std::size_t i = 0; i < sectors; ++i)
      if (const std::size_t at = (first + i) * kSector; (missing >> i & 1) != 0)
        log.replace(at, kSector, store.before, at, kSector);
    BOOST_TEST(store.recover(log) == kHead - 1, "sectors " << missing);
    // The marker shows that the commit had been acknowledged.
    if (missing == 1) BOOST_TEST(store.recover(log, true) == 0U);
  }
}

BOOST_DATA_TEST_CASE(a_flipped_bit_or_an_earlier_hole_is_damage, kEncrypted, encrypted) {
  const RunningStore store(encrypted);
  for (const std::size_t at : {store.last / 4, store.last - 100, store.end - 100}) {
    std::string log = store.after;
    log[at] ^= 1;
    BOOST_TEST(store.recover(log) == 0U, "a flipped bit at " << at);
  }
  std::string log = store.after;
  log.replace(store.last - kTornLogBytes - kSector, kSector, kSector, '\0');
  BOOST_TEST(store.recover(log) == 0U);
}

BOOST_DATA_TEST_CASE(a_hole_before_a_later_synced_commit_is_damage, kEncrypted, encrypted) {
  const RunningStore store(encrypted);
  store.commit(kHead + 1);
  // The first hole starts with a record's header.
  for (const std::size_t at : {store.last, store.last - 8 * kSector})
    BOOST_TEST(
        store.recover(read_file(store.largest(".log")).replace(at, kSector, kSector, '\0')) == 0U);
}

BOOST_DATA_TEST_CASE(whole_records_of_the_same_sync_group_may_follow_a_hole, kEncrypted,
                     encrypted) {
  const RunningStore store(encrypted);
  for (std::uint64_t later = 1; later <= 3; ++later) {
    Batch batch = known_commit(kHead + later, kValueBytes);
    batch.sync = later == 3;
    BOOST_REQUIRE(store.running->commit(batch) == CommitResult::kDone);
  }
  const auto with_hole = [&] {
    return read_file(store.largest(".log")).replace(store.end + kSector, kSector, kSector, '\0');
  };
  BOOST_TEST(store.recover(with_hole()) == kHead);
  store.commit(kHead + 4);
  BOOST_TEST(store.recover(with_hole()) == 0U);
}

BOOST_DATA_TEST_CASE(any_sector_of_a_large_last_commit_may_be_missing, kEncrypted, encrypted) {
  const RunningStore store(encrypted);
  store.commit(kHead + 1, 400'000);
  const std::string log = read_file(store.largest(".log"));
  const std::size_t block = (std::size_t{256} << 10) + (encrypted ? 64 : 0);
  for (const std::size_t at : {store.end + kSector, block, log.size() - kSector})
    BOOST_TEST(store.recover(std::string(log).replace(at, kSector, kSector, '\0')) == kHead);

  const std::string old_data =
      std::string(log).replace(block, 8 * kSector, log, kSector, 8 * kSector);
  BOOST_TEST(store.recover(old_data) == 0U);
  write_file(store.store() + "/ORIGIN", "0000000000000001 an-earlier-boot files");
  BOOST_TEST(store.recover(old_data) == kHead);
  BOOST_TEST(store.recover(old_data, true) == 0U);
}

BOOST_AUTO_TEST_CASE(the_zeros_of_a_value_do_not_hide_damage) {
  for (const std::size_t zeros : {200U, 2'000U}) {
    const RunningStore store(false);
    const Batch batch = commit_batch("bees", kHead + 1, "marked" + std::string(zeros, '\0'));
    BOOST_REQUIRE(store.running->commit(batch) == CommitResult::kDone);
    for (std::uint64_t later = 2; later < 30; ++later) store.commit(kHead + later, 10);
    std::string log = read_file(store.largest(".log"));
    log.at(log.find("marked")) ^= 1;
    BOOST_TEST(store.recover(log) == 0U);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
