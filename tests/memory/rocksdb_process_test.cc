// What only another process can show: a lock that is held, a kill, a limit of the system.

#include <chrono>
#include <cstdint>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include <boost/test/unit_test.hpp>
#include <rocksdb/env.h>
#include <sys/mount.h>

#include "memory/database/rocksdb_database.h"
#include "memory/rocksdb_store.h"
#include "tests/error_text.h"
#include "tests/memory/child.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(rocksdb_process)

namespace {

constexpr std::size_t kOfTheChild = 200;  // bytes of the texts that store_process.cc commits

// Whole batches only, each as it was committed.
std::uint64_t head_of(RocksdbStore& store, std::size_t bytes) {
  const auto state = store.load_coordinator();
  BOOST_REQUIRE_MESSAGE(state.has_value(), error_text(state));
  BOOST_TEST(wrong_in(*state, bytes) == "");
  return state->swarms.empty() ? 0 : state->swarms[0].head.value();
}

// A file system of a few megabytes, when the tests may mount one.
class SmallDisk {
 public:
  explicit SmallDisk(const std::string& path, const char* options) : path_(path) {
    fs::create_directory(path);
    mounted_ = mount("tmpfs", path.c_str(), "tmpfs", 0, options) == 0;
  }
  ~SmallDisk() {
    if (mounted_) umount2(path_.c_str(), MNT_DETACH);
  }
  SmallDisk(const SmallDisk&) = delete;
  SmallDisk& operator=(const SmallDisk&) = delete;
  [[nodiscard]] bool mounted() const {
    if (!mounted_) std::cerr << "skipped: this user may not mount a file system\n";
    return mounted_;
  }
  [[nodiscard]] bool grow() const {
    return mount("tmpfs", path_.c_str(), "tmpfs", MS_REMOUNT, "size=64m") == 0;
  }
  [[nodiscard]] bool make_read_only() const {
    return mount("tmpfs", path_.c_str(), "tmpfs", MS_REMOUNT | MS_RDONLY, nullptr) == 0;
  }

 private:
  std::string path_;
  bool mounted_ = false;
};

struct DatabaseOnSmallDisk {
  // False if no disk can be mounted.
  bool open() {
    if (!mounted.mounted()) return false;
    const DatabaseOptions options{std::size_t{256} << 10, 64, nullptr};
    if (std::exchange(database, nullptr) == nullptr)
      BOOST_REQUIRE(RocksdbDatabase::make(disk + "/db", coordinator_database(), options));
    database = RocksdbDatabase::open(disk + "/db", coordinator_database(), options,
                                     RocksdbDatabase::Recovery::kStrict)
                   .value();
    return true;
  }
  rocksdb::Status put(std::string_view family, std::size_t bytes) {
    rocksdb::WriteBatch batch;
    ++keys;
    BOOST_REQUIRE(
        batch.Put(database->family(family), std::to_string(keys), testing::noise(bytes, keys))
            .ok());
    return database->write({}, batch);
  }
  [[nodiscard]] std::size_t rows(std::string_view family) const {
    std::size_t count = 0;
    BOOST_REQUIRE(database->scan(family, {}, {}, [&](std::string_view, std::string_view) {
      ++count;
      return Status();
    }));
    return count;
  }
  void fill_disk() const { write_file(disk + "/ballast", std::string(std::size_t{32} << 20, 'x')); }
  void empty_disk() const { fs::remove(disk + "/ballast"); }

  const Scratch scratch;
  const std::string disk = scratch.root() + "/disk";
  const SmallDisk mounted{disk, "size=32m"};
  std::unique_ptr<RocksdbDatabase> database;
  std::uint64_t keys = 0;
};

// Commits until the disk is full. Returns the last acknowledged revision.
std::uint64_t fill(const RocksdbOptions& options, std::size_t bytes) {
  const auto store = open_store(options);
  std::uint64_t acknowledged = 0;
  while (store->commit(known_commit(acknowledged + 1, bytes)) == CommitResult::kDone) {
    ++acknowledged;
    BOOST_REQUIRE_LT(acknowledged, 100'000U);
  }
  BOOST_TEST(!store->failure().empty());
  BOOST_TEST(acknowledged > 10U);
  return acknowledged;
}

void fill_and_recover(std::size_t bytes) {
  const Scratch scratch;
  const std::string disk = scratch.root() + "/disk";
  const SmallDisk mounted(disk, "size=4m");
  if (!mounted.mounted()) return;
  const RocksdbOptions options = options_for(disk + "/store");
  const std::uint64_t acknowledged = fill(options, bytes);
  write_file(disk + "/ballast", std::string(std::size_t{4} << 20, 'x'));  // as much as fits
  BOOST_TEST(*free_bytes(disk) == 0U);
  {
    const auto store = open_store(options);
    BOOST_TEST(store->read_only());
    BOOST_TEST(head_of(*store, bytes) >= acknowledged);
    BOOST_TEST(store->commit(commit_batch("bees", acknowledged + 2)) == CommitResult::kUnknown);
    BOOST_TEST(store->failure().find("disk was full") != std::string::npos);
  }
  // The store itself took most of the disk, so it gets more, as from an operator.
  fs::remove(disk + "/ballast");
  BOOST_REQUIRE(mounted.grow());
  const auto store = open_store(options);
  BOOST_TEST(!store->read_only());
  const std::uint64_t head = head_of(*store, bytes);
  BOOST_TEST(head >= acknowledged);
  BOOST_TEST(store->commit(commit_batch("bees", head + 1)) == CommitResult::kDone);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_store_held_by_another_process_is_refused_with_its_pid) {
  const Scratch scratch;
  {
    Child child("hold", scratch.store());
    BOOST_REQUIRE_EQUAL(child.line(), "open");
    const Error error = open_error(options_for(scratch.store()));
    BOOST_TEST(error.code == Code::kUnavailable);
    BOOST_TEST(mentions(error, "the process with pid " + std::to_string(child.pid())));
  }
  // Killed: the lock went with it.
  (void)open_store(options_for(scratch.store()));
}

BOOST_AUTO_TEST_CASE(what_was_acknowledged_before_a_kill_is_there_afterwards) {
  for (const std::uint64_t kill_after : {1, 7, 60, 700}) {
    const Scratch scratch;
    Child child("commit", scratch.store());
    std::uint64_t acknowledged = 0;
    while (acknowledged < kill_after) acknowledged = std::stoull("0" + child.line());
    child.kill();
    for (std::string line = child.line(); !line.empty(); line = child.line())
      acknowledged = std::stoull(line);
    const auto store = open_store(options_for(scratch.store()));
    const std::uint64_t head = head_of(*store, kOfTheChild);
    BOOST_TEST(head >= acknowledged);
    BOOST_TEST(head <= acknowledged + 1);
  }
}

BOOST_AUTO_TEST_CASE(a_failed_commit_is_unknown_and_so_is_every_later_one) {
  const Scratch scratch;
  Child child("limit", scratch.store());
  const std::string acknowledged = child.line();
  BOOST_REQUIRE_MESSAGE(acknowledged.starts_with("acknowledged "), acknowledged);
  BOOST_TEST(child.line() == "failed unknown");
  BOOST_TEST(child.line() == "next unknown");
  BOOST_TEST(child.line().find("a commit failed") != std::string::npos);
  child.kill();
  const std::uint64_t count = std::stoull(acknowledged.substr(13));
  BOOST_TEST(count > 0U);
  const auto store = open_store(options_for(scratch.store()));
  const std::uint64_t head = head_of(*store, kOfTheChild);
  BOOST_TEST(head >= count);
  BOOST_TEST(head <= count + 1);
}

BOOST_AUTO_TEST_CASE(a_full_disk_loses_nothing_and_can_still_be_read) {
  // Values of several sizes: it is a commit, a flush or a compaction that meets the end of the
  // disk.
  for (const std::size_t bytes : {100, 3'000, 20'000}) fill_and_recover(bytes);
}

BOOST_AUTO_TEST_CASE(a_commit_works_once_there_is_space_for_a_flush_that_failed) {
  const Scratch scratch;
  const std::string disk = scratch.root() + "/disk";
  const SmallDisk mounted(disk, "size=32m");
  if (!mounted.mounted()) return;
  const RocksdbOptions options = options_for(disk + "/store");
  const std::size_t bytes = 900'000;  // more than the space that closing the log gives back
  {
    const auto store = open_store(options);
    BOOST_REQUIRE(store->commit(known_commit(1, bytes)) == CommitResult::kDone);
    write_file(disk + "/ballast", std::string(std::size_t{32} << 20, 'x'));  // as much as fits
    BOOST_REQUIRE(!store->compact());
    fs::remove(disk + "/ballast");
    BOOST_TEST(store->commit(known_commit(2, bytes)) == CommitResult::kDone, store->failure());
    BOOST_TEST(store->compact().has_value());
  }
  BOOST_TEST(head_of(*open_store(options), bytes) == 2U);
}

BOOST_FIXTURE_TEST_CASE(writes_after_a_recovery_do_not_flush, DatabaseOnSmallDisk) {
  if (!open()) return;
  BOOST_REQUIRE(put("state", 200'000).ok());
  fill_disk();
  BOOST_REQUIRE(!database->flush());
  empty_disk();
  BOOST_REQUIRE(put("state", 10).ok());
  const std::uint64_t flushed = database->file_bytes();
  for (int n = 0; n < 3; ++n) BOOST_REQUIRE(put("default", 10).ok());
  BOOST_TEST(database->file_bytes() == flushed);
  BOOST_REQUIRE(database->flush().has_value());
  BOOST_TEST(database->file_bytes() > flushed);
}

// RocksDB 7.8 and 9.10 lose that flush, and their recovery would wait for it for ever.
BOOST_FIXTURE_TEST_CASE(a_write_ends_if_the_disk_was_full_while_a_flush_waited,
                        DatabaseOnSmallDisk) {
  if (!open()) return;
  std::promise<void> release;
  std::future<void> released = release.get_future();
  const auto occupy = [](void* until) { static_cast<std::future<void>*>(until)->wait(); };
  rocksdb::Env::Default()->Schedule(occupy, &released, rocksdb::Env::HIGH);
  // The second write queues the flush of the buffer that the first has filled.
  BOOST_CHECK(put("state", 300'000).ok() && put("state", 10).ok());
  fill_disk();
  BOOST_CHECK(!put("receipts", 2'000'000).ok());
  release.set_value();
  while (database->property(rocksdb::DB::Properties::kBackgroundErrors) == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  empty_disk();
  const bool written = put("claims", 10).ok();
  BOOST_REQUIRE(open());
  BOOST_TEST(rows("state") == 2U);
  BOOST_TEST(rows("claims") == (written ? 1U : 0U));
}

BOOST_AUTO_TEST_CASE(a_read_only_file_system_is_refused) {
  const Scratch scratch;
  const std::string disk = scratch.root() + "/disk";
  const SmallDisk mounted(disk, "size=32m");
  if (!mounted.mounted()) return;
  const RocksdbOptions options = options_for(disk + "/store");
  (void)open_store(options);
  BOOST_REQUIRE(mounted.make_read_only());
  const Error error = open_error(options);
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, "Read-only file system"));
  BOOST_TEST(open_error(options_for(disk + "/new")).code == Code::kRejected);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
