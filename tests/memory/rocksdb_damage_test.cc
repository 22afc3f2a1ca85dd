// Damage to the files of a store is reported, or everything that was acknowledged is there. What
// the write-ahead log can't notice of itself, the marker does.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "memory/database/head_marker.h"
#include "memory/database/rocksdb_database.h"
#include "memory/rocksdb_store.h"
#include "tests/error_text.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(rocksdb_damage)

namespace {

constexpr std::uint64_t kCommits = 100;

// A store of kCommits commits. The last ones are in the write-ahead log only.
struct Damaged : Scratch {
  explicit Damaged(std::size_t bytes = 5) : text_bytes(bytes) {
    const auto opened = open_store(options());
    for (std::uint64_t revision = 1; revision <= kCommits; ++revision)
      BOOST_REQUIRE(opened->commit(known_commit(revision, text_bytes)) == CommitResult::kDone);
  }
  [[nodiscard]] RocksdbOptions options(bool accept_rollback = false) const {
    RocksdbOptions all = options_for(store());
    all.accept_rollback = accept_rollback;
    return all;
  }
  // The log that holds the commits; the others are empty.
  [[nodiscard]] std::string log() const { return largest(".log"); }
  [[nodiscard]] std::string manifest() const {
    const std::string current = read_file(database() + "/CURRENT");
    return database() + "/" + current.substr(0, current.size() - 1);
  }
  // Opens with accept_rollback and begins a new epoch, as a coordinator does.
  void accept(std::uint64_t head) const {
    const auto opened = open_store(options(true));
    BOOST_TEST(!opened->rolled_back().empty());
    const auto state = opened->load_coordinator();
    BOOST_REQUIRE_MESSAGE(state.has_value(), error_text(state));
    const std::uint64_t recovered = state->swarms.empty() ? 0 : state->swarms[0].head.value();
    BOOST_TEST(recovered == head);
    SwarmRow swarm = swarm_row("bees", recovered);
    swarm.lineage = {{Epoch(7), Revision(recovered)}};
    BOOST_REQUIRE(opened->commit(synced({StoreRow{Epoch(8), {}}, swarm})) == CommitResult::kDone);
  }
  // Either way nothing is lost in silence: the damage is reported, or all is there as it was
  // written.
  void refused_or_whole(const std::string& damage) const {
    const auto opened = open_rocksdb(options());
    const auto state = opened ? (*opened)->load_coordinator()
                              : Result<CoordinatorState>(std::unexpected(opened.error()));
    if (state) {
      BOOST_REQUIRE_MESSAGE(state->swarms.size() == 1U, damage);
      BOOST_TEST(state->swarms[0].head.value() == kCommits, damage);
      const std::string wrong = wrong_in(*state, text_bytes);
      BOOST_TEST(wrong.empty(), damage + ": " + wrong);
    } else {
      BOOST_TEST_MESSAGE(damage + ": " + state.error().text);
      BOOST_TEST(state.error().code == Code::kCorrupt, damage);
    }
  }
  void opens_without_a_word() const {
    const auto opened = open_store(options());
    BOOST_TEST(opened->rolled_back().empty());
    BOOST_TEST(opened->load_coordinator().has_value());
  }

  const std::size_t text_bytes;
};

// Here the greater part is in tables, each as it was flushed.
struct DamagedTables : Damaged {
  DamagedTables() : Damaged(10'000) {}
};

// An agent's store with kCommits writes that wait, all in the write-ahead log.
struct DamagedOutbox : Scratch {
  DamagedOutbox() { queue(1, kCommits); }
  void queue(std::uint64_t first, std::uint64_t last) const {
    const auto opened = open_store(options);
    for (std::uint64_t seq = first; seq <= last; ++seq)
      BOOST_REQUIRE(opened->commit(synced({outbox_row(9, seq, 1)})) == CommitResult::kDone);
  }
  void cut_log() const { fs::resize_file(largest(".log"), fs::file_size(largest(".log")) - 37); }
  [[nodiscard]] std::size_t waiting() const {
    return open_store(options)->load_agent().value().outbox.size();
  }
  void refused(const std::string& text) const {
    const Error error = open_error(options);
    BOOST_TEST(error.code == Code::kCorrupt);
    BOOST_TEST(mentions(error, database()));
    BOOST_TEST(mentions(error, text));
  }

  RocksdbOptions options = options_for(store(), StoreKind::kAgent);
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(an_undamaged_store_opens_without_a_word, Damaged) {
  opens_without_a_word();
  // The permission alone does nothing.
  BOOST_TEST(open_store(options(true))->rolled_back().empty());
}

BOOST_FIXTURE_TEST_CASE(a_log_cut_short_is_noticed_by_the_marker_and_can_be_accepted, Damaged) {
  fs::resize_file(log(), fs::file_size(log()) - 37);
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error,
                      "the store lost acknowledged commits: recovered head swarm 'bees' "
                      "0000000000000007@99, marker says swarm 'bees' 0000000000000007@100"));
  BOOST_TEST(mentions(error, "--accept-rollback"));
  // Asking again does not make it better.
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
  accept(kCommits - 1);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(an_accepted_rollback_holds_only_once_a_new_epoch_was_begun, Damaged) {
  fs::resize_file(log(), fs::file_size(log()) - 37);
  {
    const auto opened = open_store(options(true));
    BOOST_TEST(!opened->rolled_back().empty());
    // Going on in the old epoch is not what was accepted: the marker doesn't follow.
    BOOST_REQUIRE(opened->commit(commit_batch("bees", kCommits)) == CommitResult::kDone);
  }
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "no new epoch was started"));
  accept(kCommits);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(a_log_cut_to_nothing_is_noticed, Damaged) {
  fs::resize_file(log(), 0);
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
}

BOOST_FIXTURE_TEST_CASE(a_deleted_log_is_noticed_and_can_be_accepted, Damaged) {
  fs::remove(log());
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "restore a backup: nothing is recoverable"));
  accept(0);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(a_flipped_bit_anywhere_in_the_log_is_refused, Damaged) {
  const std::string file = log();
  const std::string whole = read_file(file);
  const std::string marked = read_file(marker());
  for (std::size_t at = 0; at < whole.size(); at += 1 + whole.size() / 40) {
    flip_bit(file, at);
    const auto opened = open_rocksdb(options());
    BOOST_TEST(!opened.has_value(), "a flipped bit at " << at << " of " << whole.size());
    if (!opened) BOOST_TEST(opened.error().code == Code::kCorrupt);
    write_file(file, whole);
  }
  BOOST_TEST((read_file(marker()) == marked));
}

BOOST_FIXTURE_TEST_CASE(a_flipped_bit_names_the_place_and_the_way_out, Damaged) {
  flip_bit(log(), fs::file_size(log()) / 2);
  const Error error = open_error(options());
  BOOST_TEST(mentions(error, database()));
  BOOST_TEST(mentions(error, "restore a backup, or start with --accept-rollback, which keeps"));
}

BOOST_FIXTURE_TEST_CASE(what_stands_before_damage_can_be_kept, Damaged) {
  flip_bit(log(), fs::file_size(log()) / 2);
  std::uint64_t kept = 0;
  {
    const auto opened = open_store(options(true));
    BOOST_TEST(mentions(Error{Code::kCorrupt, opened->rolled_back()}, "damaged"));
    const auto state = opened->load_coordinator();
    BOOST_REQUIRE(state.has_value());
    BOOST_TEST(wrong_in(*state, text_bytes) == "");
    kept = state->swarms.at(0).head.value();
    BOOST_TEST(kept > kCommits / 4);
    BOOST_TEST(kept < kCommits);
  }
  // The damage is gone, what it took is not forgotten.
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
  accept(kept);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(a_flipped_bit_in_a_table_is_reported_and_never_a_shorter_state, Damaged) {
  {
    const auto opened = open_store(options());
    BOOST_REQUIRE(opened->compact().has_value());
  }
  const std::string name = largest(".sst");
  const std::string whole = read_file(name);
  for (std::size_t at = 0; at < whole.size(); at += 1 + whole.size() / 25) {
    flip_bit(name, at);
    refused_or_whole("a flipped bit at " + std::to_string(at));
    write_file(name, whole);
  }
}

BOOST_FIXTURE_TEST_CASE(a_missing_or_short_table_is_refused, Damaged) {
  {
    const auto opened = open_store(options());
    BOOST_REQUIRE(opened->compact().has_value());
  }
  const std::string name = files(".sst").front();
  const std::string whole = read_file(name);
  write_file(name, whole.substr(0, whole.size() / 2));
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
  fs::remove(name);
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, fs::path(name).stem()));
}

// What can't be opened even so stays as it is: its file may be found again.
BOOST_FIXTURE_TEST_CASE(a_rollback_that_fails_condemns_nothing, Damaged) {
  BOOST_REQUIRE(open_store(options())->compact());
  const std::string table = files(".sst").front();
  fs::rename(table, store() + ".kept");
  const Error error = open_error(options(true));
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "--accept-rollback does not help"));
  BOOST_TEST(error.text.find("start with --accept-rollback") == std::string::npos);
  fs::rename(store() + ".kept", table);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(a_missing_current_or_manifest_is_never_an_empty_store, Damaged) {
  const std::string current = read_file(database() + "/CURRENT");
  fs::remove(database() + "/CURRENT");
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
  BOOST_TEST(open_error(options(true)).code == Code::kCorrupt);
  write_file(database() + "/CURRENT", current);
  fs::rename(database() + "/" + current.substr(0, current.size() - 1), root() + "/manifest");
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
}

// It says which tables and logs are the state. An opening writes a record for each family and
// deletes the logs: without the last records some families would be as they were before.
BOOST_FIXTURE_TEST_CASE(a_damaged_manifest_is_refused_wherever_it_is_damaged, DamagedTables) {
  opens_without_a_word();
  const std::string name = manifest();
  const std::string whole = read_file(name);
  const auto refused = [&](const std::string& bytes, const std::string& damage) {
    write_file(name, bytes);
    const auto opened = open_rocksdb(options());
    BOOST_REQUIRE_MESSAGE(!opened, damage + " of " + std::to_string(whole.size()));
    BOOST_TEST(opened.error().code == Code::kCorrupt);
    BOOST_TEST(mentions(opened.error(), name + ": is damaged"));
  };
  for (std::size_t at = 0; at < whole.size(); at += 1 + whole.size() / 40) {
    std::string bytes = whole;
    bytes[at] = static_cast<char>(bytes[at] ^ 1);
    refused(bytes, "a flipped bit at " + std::to_string(at));
  }
  // Its records have a header of 7 bytes, with their length at 4. One with a greater length, or cut
  // inside, looks torn; cut behind a record it looks whole.
  for (std::size_t at = 0; at < whole.size();) {
    std::string longer = whole;
    longer[at + 5] = static_cast<char>(longer[at + 5] ^ 64);
    refused(longer, "a longer record at " + std::to_string(at));
    refused(whole.substr(0, at), "cut behind a record at " + std::to_string(at));
    refused(whole.substr(0, at + 5), "cut inside of a record at " + std::to_string(at + 5));
    at += 7 + static_cast<unsigned char>(whole.at(at + 4)) +
          256 * std::size_t{static_cast<unsigned char>(whole.at(at + 5))};
  }
  const Error error = open_error(options(true));
  BOOST_TEST(mentions(error, "--accept-rollback does not help"));
  // Nothing was changed by all that.
  write_file(name, whole);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(what_a_crash_can_leave_of_the_manifest_is_no_damage, Damaged) {
  opens_without_a_word();
  const std::string check = database() + "/CHECK";
  const std::string older = read_file(check);
  // A record that was being written.
  write_file(manifest(), read_file(manifest()) + "torn");
  opens_without_a_word();
  // Another manifest, whose opening did not come to note it.
  BOOST_REQUIRE(read_file(check) != older);
  write_file(check, older);
  opens_without_a_word();
  // A note that is damaged itself, or was never made.
  for (std::size_t at = 0; at < older.size(); at += 7) {
    flip_bit(check, at);
    opens_without_a_word();
  }
  fs::remove(check);
  opens_without_a_word();
}

// A process that is killed has not closed its database.
BOOST_FIXTURE_TEST_CASE(a_flush_is_noted_while_the_database_is_open, Damaged) {
  const auto opened =
      RocksdbDatabase::open(database(), coordinator_database(),
                            {options().write_buffer_bytes, options().open_files_max, nullptr},
                            RocksdbDatabase::Recovery::kStrict);
  BOOST_REQUIRE(opened.has_value());
  RocksdbDatabase& open = **opened;
  const std::string before = read_file(database() + "/CHECK");
  BOOST_REQUIRE(open.db().Put(rocksdb::WriteOptions(), open.family("claims"), "k", "v").ok());
  BOOST_REQUIRE(open.flush());
  // RocksDB tells of a flush a moment after it.
  for (int i = 0; i < 2000 && read_file(database() + "/CHECK") == before; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  BOOST_TEST(read_file(database() + "/CHECK") != before);
}

namespace {

// One family in two levels of several tables each. The upper level overwrites and deletes rows.
struct Levels : Scratch {
  explicit Levels(bool deletes_ranges) {
    BOOST_REQUIRE(RocksdbDatabase::make(path, provider_database(), settings));
    const auto opened = open(RocksdbDatabase::Access::kWrite);
    rocksdb::DB& db = opened->db();
    rocksdb::ColumnFamilyHandle* const family = opened->family("values");
    for (const int level : {6, 5}) {
      for (int first = 100; first < 340; first += 60) {
        for (int number = first; number < first + 60; ++number) {
          const std::string key = std::to_string(number);
          if (level == 5 && number % 3 == 0) continue;
          expected[key] = fmt::format("{:>1000}", level);
          BOOST_REQUIRE(db.Put({}, family, key, expected[key]).ok());
          if (level == 6 || number % 7 != 0) continue;
          expected.erase(key);
          BOOST_REQUIRE(db.Delete({}, family, key).ok());
        }
        // The snapshot keeps the deleted rows in the table that has their range deletion.
        const rocksdb::Snapshot* const snapshot = db.GetSnapshot();
        if (deletes_ranges && level == 5) {
          const std::string from = std::to_string(first + 10);
          const std::string to = std::to_string(first + 45);
          expected.erase(expected.lower_bound(from), expected.lower_bound(to));
          BOOST_REQUIRE(db.DeleteRange({}, family, from, to).ok());
        }
        BOOST_REQUIRE(opened->flush());
        rocksdb::CompactionOptions uncompressed;
        uncompressed.compression = rocksdb::kNoCompression;
        const std::string flushed = opened->files_of("values").levels.at(0).files.at(0).name;
        BOOST_REQUIRE(db.CompactFiles(uncompressed, family, {flushed}, level).ok());
        db.ReleaseSnapshot(snapshot);
      }
    }
  }
  [[nodiscard]] std::unique_ptr<RocksdbDatabase> open(RocksdbDatabase::Access access) const {
    return RocksdbDatabase::open(path, provider_database(), settings,
                                 RocksdbDatabase::Recovery::kStrict, access)
        .value();
  }
  // Returns false if the damage was reported. The rows before that must be right too.
  [[nodiscard]] bool reads_whole(RocksdbDatabase& opened, RocksdbDatabase::Walk mode) const {
    std::vector<std::pair<std::string, std::string>> rest(expected.begin(), expected.end());
    if (mode != RocksdbDatabase::Walk::kBackward) std::ranges::reverse(rest);
    const auto visit = [&](std::string_view key, std::string_view value) {
      BOOST_REQUIRE(!rest.empty() && rest.back().first == key && rest.back().second == value);
      rest.pop_back();
      return true;
    };
    const Status read = opened.walk("values", {}, {}, mode, visit, nullptr);
    BOOST_REQUIRE(read ? rest.empty() : read.error().code == Code::kCorrupt);
    return read.has_value();
  }

  const std::string path = root() + "/db";
  const DatabaseOptions settings{1 << 20, 64, nullptr};
  std::map<std::string, std::string> expected;
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_scan_reports_a_damaged_block_before_it_omits_a_row_or_returns_an_old_one) {
  using enum RocksdbDatabase::Walk;
  for (const bool deletes_ranges : {false, true}) {
    const Levels levels(deletes_ranges);
    const auto intact = levels.open(RocksdbDatabase::Access::kRead);
    for (const auto mode : {kBulk, kForward, kBackward})
      BOOST_TEST(levels.reads_whole(*intact, mode));
    std::size_t tables = 0;
    for (const rocksdb::LevelMetaData& level : intact->files_of("values").levels) {
      for (const rocksdb::SstFileMetaData& table : level.files) {
        ++tables;
        for (std::size_t at = 100; at + 3'000 < table.size; at += 8'000) {
          flip_bit(levels.path + table.name, at);
          const auto damaged = levels.open(RocksdbDatabase::Access::kRead);
          for (const auto mode : {kBulk, kForward, kBackward})
            BOOST_TEST(!levels.reads_whole(*damaged, mode), table.name << " at " << at);
          flip_bit(levels.path + table.name, at);
        }
      }
    }
    BOOST_TEST(tables >= 4U);
  }
}

BOOST_FIXTURE_TEST_CASE(a_missing_database_is_never_an_empty_store, Damaged) {
  fs::rename(database(), root() + "/away");
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, database() + ": is missing"));
}

BOOST_FIXTURE_TEST_CASE(an_older_copy_of_the_database_is_noticed, Damaged) {
  fs::copy(database(), root() + "/older", fs::copy_options::recursive);
  BOOST_REQUIRE(open_store(options())->commit(commit_batch("bees", kCommits + 1)) ==
                CommitResult::kDone);
  fs::remove_all(database());
  fs::rename(root() + "/older", database());
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "@100, marker says"));
  accept(kCommits);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(a_copy_from_before_a_new_epoch_is_noticed, Damaged) {
  fs::copy(database(), root() + "/older", fs::copy_options::recursive);
  SwarmRow swarm = swarm_row("bees", 50);
  swarm.lineage = {{Epoch(7), Revision(50)}};
  BOOST_REQUIRE(open_store(options())->commit(synced({StoreRow{Epoch(9), {}}, swarm})) ==
                CommitResult::kDone);
  fs::remove_all(database());
  fs::rename(root() + "/older", database());
  // Its head is greater than the marker's, but it is not the epoch that agents were told of.
  BOOST_TEST(open_error(options()).code == Code::kCorrupt);
}

BOOST_FIXTURE_TEST_CASE(a_missing_marker_is_refused_and_can_be_accepted, Damaged) {
  fs::remove(marker());
  const Error error = open_error(options());
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "its marker HEAD is missing"));
  accept(kCommits);
  opens_without_a_word();
}

BOOST_FIXTURE_TEST_CASE(one_damaged_slot_of_the_marker_is_no_loss, Damaged) {
  const std::string whole = read_file(marker());
  for (const std::size_t slot : {std::size_t{0}, whole.size() / 2}) {
    std::string bytes = whole;
    bytes.replace(slot, 100, 100, 'x');
    write_file(marker(), bytes);
    opens_without_a_word();
  }
}

BOOST_FIXTURE_TEST_CASE(an_unsynced_batch_is_not_in_the_marker_before_a_synced_one, Damaged) {
  {
    const auto opened = open_store(options());
    Batch batch = commit_batch("bees", kCommits + 1);
    batch.sync = false;
    BOOST_REQUIRE(opened->commit(batch) == CommitResult::kDone);
    BOOST_TEST((*HeadMarker::read(marker()))->heads.at(SwarmId("bees")).value() == kCommits);
    BOOST_REQUIRE(opened->commit(commit_batch("bees", kCommits + 2)) == CommitResult::kDone);
    BOOST_TEST((*HeadMarker::read(marker()))->heads.at(SwarmId("bees")).value() <= kCommits + 2);
  }
  BOOST_TEST((*HeadMarker::read(marker()))->heads.at(SwarmId("bees")).value() == kCommits + 2);
}

BOOST_FIXTURE_TEST_CASE(an_agents_damaged_log_is_refused_and_what_stands_before_can_be_kept,
                        DamagedOutbox) {
  flip_bit(largest(".log"), fs::file_size(largest(".log")) / 2);
  refused("unacknowledged writes are lost");
  options.accept_rollback = true;
  BOOST_TEST(!open_store(options)->rolled_back().empty());
  options.accept_rollback = false;
  const std::size_t kept = waiting();
  BOOST_TEST(kept > kCommits / 4);
  BOOST_TEST(kept < kCommits);
}

BOOST_FIXTURE_TEST_CASE(an_agents_log_cut_short_is_refused_at_each_opening, DamagedOutbox) {
  cut_log();
  refused("it contains 99 of the 100 batches");
  refused("move the directory away");
}

BOOST_FIXTURE_TEST_CASE(an_agents_deleted_log_is_refused, DamagedOutbox) {
  queue(kCommits + 1, kCommits + 2);
  fs::remove(largest(".log"));
  refused("it contains 100 of the 102 batches");
}

BOOST_FIXTURE_TEST_CASE(an_agents_missing_database_is_never_an_empty_store, DamagedOutbox) {
  fs::remove_all(database());
  refused("is missing");
}

BOOST_FIXTURE_TEST_CASE(what_an_agent_did_not_sync_may_be_torn, DamagedOutbox) {
  BOOST_REQUIRE(open_store(options)->commit(Batch{{outbox_row(9, kCommits + 1, 1)}, false}) ==
                CommitResult::kDone);
  cut_log();
  BOOST_TEST(waiting() == kCommits);
}

BOOST_FIXTURE_TEST_CASE(an_agents_store_without_a_marker_gets_one, DamagedOutbox) {
  fs::remove(marker());
  BOOST_TEST(waiting() == kCommits);
  queue(kCommits + 1, kCommits + 1);
  cut_log();
  refused("it contains 100 of the 101 batches");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
