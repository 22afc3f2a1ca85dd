// The blob files that keep large log entries out of compactions.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "memory/database/rocksdb_doctor.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test::log_files_test {
namespace {

struct LogFiles : Scratch {
  static constexpr std::size_t kValueBytes = 10'000;

  LogFiles() {
    options.history.bytes = std::uint64_t{1} << 20;
    opened = open_store(options);
  }

  void put(const std::string& swarm, const std::string& key, const std::string& text,
           bool purge = false) {
    const std::uint64_t revision = ++heads[swarm];
    RecordRow row = record_row(swarm, key, text_record(text, revision));
    row.purge = purge;
    BOOST_REQUIRE(opened->commit(synced({StoreRow{Epoch(7), {}}, row,
                                         swarm_row(swarm, revision)})) == CommitResult::kDone);
  }
  void fill(std::uint64_t commits) {
    for (std::uint64_t i = 0; i < commits; ++i)
      put("busy", "key", testing::noise(kValueBytes, heads["busy"]));
  }
  [[nodiscard]] std::uintmax_t bytes_in(const std::string& ending) const {
    std::uintmax_t total = 0;
    for (const std::string& file : files(ending)) total += read_file(file).size();
    return total;
  }
  [[nodiscard]] std::uint64_t log_bytes() const {
    const std::vector<NamedCount> counters = opened->statistics();
    return std::ranges::find(counters, "store_log_bytes", &NamedCount::name)->count;
  }
  [[nodiscard]] bool holds(const std::string& text) const {
    return std::ranges::any_of(files(".blob"),
                               [&](const auto& file) { return read_file(file).contains(text); });
  }
  // RocksDB deletes files in the background.
  template <typename Condition>
  [[nodiscard]] bool comes_true(const Condition& condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!condition() && std::chrono::steady_clock::now() < deadline) {
      BOOST_REQUIRE(opened->maintain(0).has_value());
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return condition();
  }

  RocksdbOptions options = options_for(store());
  std::unique_ptr<RocksdbStore> opened;
  std::map<std::string, std::uint64_t> heads;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(log_files, LogFiles)

BOOST_AUTO_TEST_CASE(a_quiet_swarm_does_not_keep_the_files_of_a_busy_one) {
  for (int i = 0; i < 80; ++i) {
    fill(25);
    put("quiet", std::to_string(i), testing::noise(4'200, i));
  }
  // 20 MB were logged, and each file received one entry that is still live.
  BOOST_TEST(comes_true([&] { return bytes_in(".blob") < 5 * options.history.bytes; }));
  BOOST_TEST(bytes_in(".sst") < options.history.bytes / 2);
  opened.reset();
  BOOST_TEST(open_store(options)->load_coordinator().value().records.size() == 81U);
}

BOOST_AUTO_TEST_CASE(checkpoints_keep_up_with_many_small_and_a_few_large_records) {
  std::uint64_t revision = 0;
  for (int commit = 0; commit < 120; ++commit) {
    std::vector<Row> rows{StoreRow{Epoch(7), {}}};
    for (int i = 0; i < 21; ++i) {
      const std::string key = (i == 0 ? "z" : "a") + std::to_string(++revision);
      const std::string text = testing::noise(i == 0 ? 200'000 : 1, revision);
      rows.emplace_back(record_row("busy", key, text_record(text, revision)));
    }
    rows.emplace_back(swarm_row("busy", revision));
    BOOST_REQUIRE(opened->commit(synced(rows)) == CommitResult::kDone);
    for (const auto& [name, count] : opened->statistics())
      if (name == "store_log_bytes") BOOST_REQUIRE_LT(count, 3 * options.history.bytes);
  }
}

BOOST_AUTO_TEST_CASE(a_purge_erases_the_value_from_the_newest_file_too) {
  const std::string secret = testing::noise(kValueBytes, 1'000'000);
  fill(60);
  put("busy", "secret", secret);
  BOOST_REQUIRE(opened->compact().has_value());
  BOOST_REQUIRE(holds(secret));
  put("busy", "secret", "", true);
  BOOST_TEST(comes_true([&] { return !holds(secret); }));
}

BOOST_AUTO_TEST_CASE(a_quiet_store_shrinks_once_the_history_of_a_deletion_has_expired) {
  std::vector<Row> deletions{StoreRow{Epoch(7), {}}};
  for (std::uint64_t i = 0; i < 100; ++i) {
    const std::string value = testing::noise(100'000, i);
    put("busy", std::to_string(i), value);
    RecordRow row = record_row("busy", std::to_string(i), tombstone(101));
    row.previous = text_record(value, i + 1);
    deletions.emplace_back(std::move(row));
  }
  deletions.emplace_back(swarm_row("busy", 101));
  BOOST_REQUIRE(opened->commit(synced(deletions)) == CommitResult::kDone);
  const auto size = [&] { return bytes_in(".sst") + bytes_in(".blob") + bytes_in(".log"); };
  BOOST_TEST(size() > 5'000'000U);
  const std::int64_t much_later = 1'700'000'001'000 + 2 * options.history.age_millis;
  BOOST_TEST(comes_true([&] { return opened->maintain(much_later) && size() < 500'000; }));
}

BOOST_AUTO_TEST_CASE(a_large_history_is_discarded_in_parts_that_a_restart_may_interrupt) {
  opened.reset();
  options.history = {};
  options.write_buffer_bytes = RocksdbOptions().write_buffer_bytes;
  opened = open_store(options);
  for (std::uint64_t i = 0; i < 400; ++i)
    put("busy", std::to_string(i % 300), std::string(100'000, static_cast<char>('a' + i % 26)));
  const std::vector<std::string> before = lines_of(opened->load_coordinator().value());
  BOOST_REQUIRE(opened->commit(synced({CompactRow{SwarmId("busy"), true}})) == CommitResult::kDone);
  // Each commit does a small step.
  for (int step = 0; step < 600; ++step) put("quiet", "key", "text");
  BOOST_TEST(log_bytes() > 40'000'000U);
  opened.reset();
  opened = open_store(options);
  opened->set_disk_low(true);
  BOOST_REQUIRE(opened->load_coordinator().has_value());
  BOOST_TEST(comes_true([&] { return log_bytes() < 1'000'000; }));
  const std::vector<std::string> after = lines_of(opened->load_coordinator().value());
  for (const std::string& line : before) BOOST_TEST(std::ranges::count(after, line) == 1, line);
}

BOOST_AUTO_TEST_CASE(a_low_disk_postpones_the_checkpoints_of_a_log_over_its_limit) {
  opened->set_disk_low(true);
  fill(300);
  BOOST_REQUIRE(opened->maintain(0).has_value());
  BOOST_TEST(log_bytes() > 3'000'000U);
  opened->set_disk_low(false);
  BOOST_TEST(comes_true([&] { return log_bytes() <= options.history.bytes; }));
}

BOOST_AUTO_TEST_CASE(a_purge_removes_a_write_ahead_log_that_a_rollback_could_not_read) {
  opened.reset();
  opened = open_store(options);
  put("busy", "secret", "text");
  fill(8);  // whole records in later blocks prove that the first one is not merely torn
  opened.reset();
  const std::string damaged = largest(".log");
  flip_bit(damaged, 1);
  BOOST_REQUIRE(!open_rocksdb(options).has_value());
  BOOST_REQUIRE(read_file(damaged).contains("secret"));
  options.accept_rollback = true;
  opened = open_store(options);  // RocksDB 7 keeps the file, whereas 9 deletes it here
  put("busy", "secret", "", true);
  BOOST_TEST(comes_true([&] { return !fs::exists(damaged); }));
}

BOOST_AUTO_TEST_CASE(a_log_that_is_replayed_in_parts_gives_a_snapshot_of_every_key) {
  opened.reset();
  options.history = {};
  options.write_buffer_bytes = RocksdbOptions().write_buffer_bytes;
  opened = open_store(options);
  Hash128 digest;
  std::vector<Row> rows{StoreRow{Epoch(7), {}}};
  // Each key counts as about 300 bytes, and a part takes 16 MiB.
  constexpr std::uint64_t kKeys = 80'000;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    const RecordRow row = record_row("busy", std::to_string(i * 7919 % kKeys),
                                     text_record(std::string(100, 'x'), i + 1));
    digest += digest_part(row.key, *row.record);
    rows.emplace_back(row);
  }
  SwarmRow swarm = swarm_row("busy", kKeys);
  swarm.digest = digest;
  rows.emplace_back(swarm);
  BOOST_REQUIRE(opened->commit(synced(rows)) == CommitResult::kDone);
  // The writer refuses keys that do not rise.
  BOOST_TEST(opened->snapshot({}, [](std::string_view) { return Status(); }).has_value());
  opened.reset();
  const StoreReport report = examine_store(store(), nullptr, 0).value();
  BOOST_TEST(report.findings.empty());
  BOOST_TEST(report.audit.swarms().at(SwarmId("busy")).keys == kKeys);
}

BOOST_AUTO_TEST_CASE(a_missing_short_or_altered_file_is_damage) {
  fill(20);
  BOOST_REQUIRE(opened->compact().has_value());
  opened.reset();
  const std::string name = largest(".blob");
  const std::string whole = read_file(name);
  write_file(name, whole.substr(0, whole.size() / 2));
  BOOST_TEST(open_error(options).code == Code::kCorrupt);
  fs::remove(name);
  const Error missing = open_error(options);
  BOOST_TEST(missing.code == Code::kCorrupt);
  BOOST_TEST(mentions(missing, name));
  write_file(name, whole);
  flip_bit(name, whole.size() / 2);
  BOOST_TEST(open_store(options)->load_coordinator().error().code == Code::kCorrupt);
  write_file(name, whole);
  BOOST_TEST(open_store(options)->load_coordinator().has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::log_files_test
