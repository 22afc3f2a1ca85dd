// How a store on disk is made, opened and refused.

#include "memory/rocksdb_store.h"

#include <array>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <linux/capability.h>
#include <rocksdb/db.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "memory/database/rocksdb_doctor.h"
#include "memory/database/rocksdb_opened_db.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "memory/store_format.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(rocksdb_store)

namespace {

// Suspends this thread's capabilities, so that file permissions apply to root too.
class WithoutCapabilities {
 public:
  WithoutCapabilities() {
    BOOST_REQUIRE(syscall(SYS_capget, &header_, saved_.data()) == 0);
    auto dropped = saved_;
    for (auto& word : dropped) word.effective = 0;
    BOOST_REQUIRE(syscall(SYS_capset, &header_, dropped.data()) == 0);
  }
  ~WithoutCapabilities() { BOOST_CHECK(syscall(SYS_capset, &header_, saved_.data()) == 0); }
  WithoutCapabilities(const WithoutCapabilities&) = delete;
  WithoutCapabilities& operator=(const WithoutCapabilities&) = delete;

 private:
  __user_cap_header_struct header_{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> saved_{};
};

// Opens the database as RocksDB sees it, with all families it has, for a change that the store
// would never make.
class RawDatabase {
 public:
  explicit RawDatabase(const std::string& path) {
    std::vector<std::string> names;
    BOOST_REQUIRE(rocksdb::DB::ListColumnFamilies({}, path, &names).ok());
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    for (const std::string& name : names)
      families.emplace_back(name, rocksdb::ColumnFamilyOptions());
    OpenedDb db = nullptr;
    const auto status = rocksdb::DB::Open(rocksdb::DBOptions(), path, families, &handles_, &db);
    BOOST_REQUIRE_MESSAGE(status.ok(), status.ToString());
    db_ = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
  }
  ~RawDatabase() {
    for (rocksdb::ColumnFamilyHandle* handle : handles_) db_->DestroyColumnFamilyHandle(handle);
  }
  [[nodiscard]] std::string get(const std::string& family, const std::string& key) {
    std::string value;
    for (rocksdb::ColumnFamilyHandle* handle : handles_)
      if (handle->GetName() == family)
        BOOST_REQUIRE(db_->Get(rocksdb::ReadOptions(), handle, key, &value).ok());
    return value;
  }
  void put(const std::string& family, const std::string& key, const std::string& value) {
    for (rocksdb::ColumnFamilyHandle* handle : handles_)
      if (handle->GetName() == family)
        BOOST_REQUIRE(db_->Put(rocksdb::WriteOptions(), handle, key, value).ok());
  }
  void add_family(const std::string& name) {
    rocksdb::ColumnFamilyHandle* handle = nullptr;
    BOOST_REQUIRE(db_->CreateColumnFamily({}, name, &handle).ok());
    handles_.push_back(handle);
  }
  void drop_family(const std::string& name) {
    for (rocksdb::ColumnFamilyHandle* handle : handles_)
      if (handle->GetName() == name) BOOST_REQUIRE(db_->DropColumnFamily(handle).ok());
  }

 private:
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
};

void make_store(const std::string& path) {
  const auto store = open_store(options_for(path));
  Batch batch = commit_batch("bees", 1);
  batch.rows.emplace_back(StoreRow{Epoch(7), {}});
  BOOST_REQUIRE(store->commit(batch) == CommitResult::kDone);
}

// Formats before 5 have no family of detached values.
void lower_format(const Scratch& scratch, std::uint64_t format) {
  RawDatabase raw(scratch.database());
  raw.put("meta", "format", std::to_string(format));
  raw.drop_family("detached");
}

void check_examined_format(const Scratch& scratch, std::uint64_t format) {
  const StoreReport report = examine_store(scratch.store(), nullptr, 0).value();
  BOOST_TEST(report.format == format);
  for (const Finding& finding : report.findings) BOOST_ERROR(finding.text);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_store_is_made_in_an_absent_and_in_an_empty_directory) {
  const Scratch scratch;
  BOOST_TEST(!open_store(options_for(scratch.store()))->read_only());
  fs::create_directory(scratch.root() + "/empty");
  BOOST_TEST(open_store(options_for(scratch.root() + "/empty"))->rolled_back().empty());
  BOOST_TEST(fs::exists(scratch.marker()));
  BOOST_TEST(!fs::exists(scratch.store() + "/db.new"));
}

BOOST_AUTO_TEST_CASE(a_path_may_end_with_a_slash_or_be_relative) {
  const Scratch scratch;
  (void)open_store(options_for(scratch.store() + "/"));
  const fs::path before = fs::current_path();
  fs::current_path(scratch.root());
  auto relative = open_rocksdb(options_for("store"));
  fs::current_path(before);
  BOOST_TEST(relative.has_value());
}

BOOST_AUTO_TEST_CASE(a_making_that_was_cut_short_is_made_anew) {
  const Scratch scratch;
  fs::create_directory(scratch.store());
  fs::create_directory(scratch.store() + "/db.new");
  write_file(scratch.store() + "/db.new/CURRENT", "garbage");
  write_file(scratch.marker(), "");
  make_store(scratch.store());
  BOOST_TEST(open_store(options_for(scratch.store()))->load_coordinator()->records.size() == 1U);
}

BOOST_AUTO_TEST_CASE(a_store_is_open_once_in_a_process) {
  const Scratch scratch;
  const auto store = open_store(options_for(scratch.store()));
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kUnavailable);
  BOOST_TEST(mentions(error, "this process (pid " + std::to_string(getpid()) + ")"));
}

BOOST_AUTO_TEST_CASE(a_file_is_refused) {
  const Scratch scratch;
  write_file(scratch.store(), "a file");
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, scratch.store() + ": is a file"));
  BOOST_TEST(read_file(scratch.store()) == "a file");
}

BOOST_AUTO_TEST_CASE(a_missing_parent_is_refused) {
  const Scratch scratch;
  const Error error = open_error(options_for(scratch.root() + "/absent/store"));
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, "parent directory does not exist"));
  BOOST_TEST(!fs::exists(scratch.root() + "/absent"));
  BOOST_TEST(open_error(options_for("")).code == Code::kRejected);
}

BOOST_AUTO_TEST_CASE(a_directory_without_permission_is_refused) {
  const Scratch scratch;
  const WithoutCapabilities unprivileged;
  fs::create_directory(scratch.root() + "/closed");
  fs::permissions(scratch.root() + "/closed", fs::perms::owner_read | fs::perms::owner_exec);
  BOOST_TEST(open_error(options_for(scratch.root() + "/closed")).code == Code::kRejected);
  BOOST_TEST(open_error(options_for(scratch.root() + "/closed/store")).code == Code::kRejected);
  fs::permissions(scratch.root() + "/closed", fs::perms::owner_all);
}

BOOST_AUTO_TEST_CASE(a_directory_of_somebody_else_is_refused_and_left_alone) {
  const Scratch scratch;
  fs::create_directory(scratch.store());
  for (const char* name : {"photo.jpg", "diary.txt", "zoo", "zebra"})
    write_file(scratch.store() + "/" + name, "mine");
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, "'diary.txt', 'photo.jpg', 'zebra', ..."));
  BOOST_TEST(std::distance(fs::directory_iterator(scratch.store()), {}) == 4);
}

BOOST_AUTO_TEST_CASE(a_store_of_the_other_kind_is_refused) {
  const Scratch scratch;
  (void)open_store(options_for(scratch.store(), StoreKind::kAgent));
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, "kind 'agent', expected 'coordinator'"));
  const auto agent = open_store(options_for(scratch.store(), StoreKind::kAgent));
  BOOST_TEST(agent->load_coordinator().error().code == Code::kRejected);
}

BOOST_AUTO_TEST_CASE(a_newer_format_is_refused_and_no_byte_of_its_data_changes) {
  for (const StoreKind kind : {StoreKind::kCoordinator, StoreKind::kAgent}) {
    const Scratch scratch;
    (void)open_store(options_for(scratch.store(), kind));
    RawDatabase(scratch.database()).put("meta", "format", "10");
    const auto contents = [&] {
      std::map<fs::path, std::string> files{{scratch.marker(), read_file(scratch.marker())}};
      for (const auto& file : fs::directory_iterator(scratch.database()))
        files[file.path()] = read_file(file.path());
      return files;
    };
    const auto before = contents();
    const Error error = open_error(options_for(scratch.store(), kind));
    BOOST_TEST(error.code == Code::kUnsupported);
    BOOST_TEST(mentions(error, "has store format 10, but this version supports format 9"));
    BOOST_TEST((contents() == before));
  }
}

// Its outcomes are single ones; these bytes were written by a Waggle of that format.
BOOST_AUTO_TEST_CASE(a_store_of_format_1_is_read_and_raised) {
  const Scratch scratch;
  make_store(scratch.store());
  // Older formats have no log, so move every record into the checkpoint.
  BOOST_REQUIRE(open_store(options_for(scratch.store()))->maintain(INT64_MAX / 2).has_value());
  std::ifstream file(
      std::string(WAGGLE_TEST_DIR) + "/../fuzz/corpus/fuzz_records/seed_outcome_of_format_1",
      std::ios::binary);
  const std::string outcome{std::istreambuf_iterator<char>(file), {}};
  BOOST_REQUIRE(!outcome.empty());
  {
    RawDatabase raw(scratch.database());
    const store_keys::WriterAt writer{SwarmId("bees"), AgentId("drone"), Incarnation(9)};
    raw.put("outcomes", store_keys::outcome({writer, Seq(4)}), outcome);
    raw.put("meta", "format", "1");
  }
  {
    const auto store = open_store(options_for(scratch.store()));
    const auto state = store->load_coordinator();
    BOOST_REQUIRE(state.has_value());
    BOOST_TEST(state->records.size() == 1U);
    BOOST_REQUIRE_EQUAL(state->outcomes.size(), 2U);  // one was there before
    BOOST_TEST(state->outcomes[1].seq.value() == 4U);
    BOOST_TEST(state->outcomes[1].outcomes.size() == 1U);
  }
  BOOST_TEST(RawDatabase(scratch.database()).get("meta", "format") == "9");
}

BOOST_AUTO_TEST_CASE(a_store_of_format_3_keeps_its_log_and_receipts_when_it_is_raised) {
  const Scratch scratch;
  make_store(scratch.store());
  const ReceiptRow receipt = receipt_row("bees", "key-1", 1, 0);
  {
    RawDatabase raw(scratch.database());
    raw.put("receipts", store_keys::receipt(receipt.swarm, {receipt.receipt.key, receipt.at, 0}),
            encode_stored(receipt.receipt));
    raw.put("meta", "format", "3");
  }
  {
    const auto store = open_store(options_for(scratch.store()));
    BOOST_TEST(store->load_coordinator().value().records.size() == 1U);
    const std::vector<ReceiptRow> kept = store->receipts({receipt.swarm, {}, {}, 10}).value();
    BOOST_REQUIRE_EQUAL(kept.size(), 1U);
    BOOST_TEST((kept[0].receipt == receipt.receipt));
  }
  BOOST_TEST(RawDatabase(scratch.database()).get("meta", "format") == "9");
}

BOOST_AUTO_TEST_CASE(an_older_coordinator_store_gains_detached_values_only_when_it_is_written) {
  for (const std::uint64_t format : {2, 3, 4}) {
    const Scratch scratch;
    make_store(scratch.store());
    if (format == 2) {  // it has no log
      BOOST_REQUIRE(open_store(options_for(scratch.store()))->maintain(INT64_MAX / 2));
      RawDatabase raw(scratch.database());
      raw.drop_family("changes");
      raw.add_family("changes");
    }
    lower_format(scratch, format);
    std::string holder;
    const auto saved =
        save_store(scratch.store(), {}, nullptr, [](auto) { return Status(); }, holder);
    BOOST_TEST(saved.value().head.store_format == format);
    check_examined_format(scratch, format);

    const ValuePlace place{SwarmId("bees"), Key("k"), 1};
    BOOST_TEST(
        open_store(options_for(scratch.store()))->commit(synced({ChunkRow{place, "bytes"}})) ==
        CommitResult::kDone);
    check_examined_format(scratch, kStoreFormat);
    const auto store = open_store(options_for(scratch.store()));
    BOOST_TEST(store->load_coordinator().value().records.size() == 1U);
    BOOST_TEST(store->read_chunk(place).value() == "bytes");
  }
}

BOOST_AUTO_TEST_CASE(an_older_agent_store_keeps_its_replica_and_can_queue_values) {
  const Scratch scratch;
  const RocksdbOptions options = options_for(scratch.store(), StoreKind::kAgent);
  BOOST_REQUIRE(open_store(options)->commit(synced({ReplicaRow{Key("k"), text_record("v", 1)}})) ==
                CommitResult::kDone);
  lower_format(scratch, 2);
  check_examined_format(scratch, 2);
  for (const std::uint64_t id : {1, 2, 3})
    BOOST_REQUIRE(open_store(options)->queue_chunk({{{}, {}, id}, "bytes"}));
  check_examined_format(scratch, kStoreFormat);
  const auto store = open_store(options);
  BOOST_TEST(store->load_agent().value().replica.size() == 1U);
  BOOST_REQUIRE(store->erase_queued(2, 3, false));
  for (const std::uint64_t id : {1, 2, 3})
    BOOST_TEST(store->read_chunk({{}, {}, id}).has_value() == (id != 2));
}

BOOST_AUTO_TEST_CASE(a_large_replica_loads_whole_and_in_order_or_reports_its_damaged_row) {
  const Scratch scratch;
  const RocksdbOptions options = options_for(scratch.store(), StoreKind::kAgent);
  const auto key_of = [](std::size_t i) { return "k" + std::to_string(1'000 + i); };
  const auto text_of = [](std::size_t i) {
    return std::string(i % 1'000 == 999 ? 900'000 : i, 'v');
  };
  std::vector<Row> rows;
  for (std::size_t i = 0; i < 2'000; ++i)
    rows.emplace_back(ReplicaRow{Key(key_of(i)), text_record(text_of(i), i + 1)});
  BOOST_REQUIRE(open_store(options)->commit(synced(rows)) == CommitResult::kDone);
  const std::vector<ReplicaRow> loaded = open_store(options)->load_agent().value().replica;
  BOOST_REQUIRE(loaded.size() == rows.size());
  for (std::size_t i = 0; i < loaded.size(); ++i) {
    BOOST_REQUIRE(loaded[i].key.value() == key_of(i));
    BOOST_REQUIRE(std::get<Register>(*loaded[i].record->value).bytes == text_of(i));
  }
  for (const std::size_t damaged : {1'999, 900, 0}) {
    RawDatabase(scratch.database()).put("replica", key_of(damaged), "no record");
    const Result<AgentState> state = open_store(options)->load_agent();
    BOOST_REQUIRE(!state.has_value());
    BOOST_TEST(mentions(state.error(), key_of(damaged)));
  }
}

BOOST_AUTO_TEST_CASE(a_store_that_has_lost_its_detached_values_is_refused_every_time) {
  const Scratch scratch;
  make_store(scratch.store());
  lower_format(scratch, 5);
  BOOST_TEST(!examine_store(scratch.store(), nullptr, 0).value().findings.empty());
  for (int attempt = 0; attempt < 2; ++attempt)
    BOOST_TEST(mentions(open_error(options_for(scratch.store())), "detached"));
}

BOOST_AUTO_TEST_CASE(an_unknown_family_is_refused) {
  const Scratch scratch;
  make_store(scratch.store());
  RawDatabase(scratch.database()).add_family("dreams");
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kUnsupported);
  BOOST_TEST(mentions(error, "'dreams'"));
}

BOOST_AUTO_TEST_CASE(a_missing_family_is_damage) {
  const Scratch scratch;
  make_store(scratch.store());
  RawDatabase(scratch.database()).drop_family("outcomes");
  const Error error = open_error(options_for(scratch.store()));
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "'outcomes'"));
}

BOOST_AUTO_TEST_CASE(rows_that_are_not_ours_are_damage_and_are_named) {
  const Scratch scratch;
  make_store(scratch.store());
  RawDatabase(scratch.database())
      .put("writers",
           std::string("\x04"
                       "bees",
                       5),
           "nonsense");
  const auto store = open_store(options_for(scratch.store()));
  auto state = store->load_coordinator();
  BOOST_REQUIRE(!state.has_value());
  BOOST_TEST(state.error().code == Code::kCorrupt);
  BOOST_TEST(mentions(state.error(), "family 'writers'"));
  BOOST_TEST(mentions(state.error(), "'\\x04bees'"));
}

BOOST_AUTO_TEST_CASE(a_weakened_store_says_so) {
  const Scratch scratch;
  RocksdbOptions options = options_for(scratch.store());
  options.sync = false;
  {
    const auto store = open_store(options);
    BOOST_TEST((store->level() == Level::kWritten));
    BOOST_TEST(store->commit(commit_batch("bees", 1)) == CommitResult::kDone);
  }
  BOOST_TEST((open_store(options_for(scratch.store()))->level() == Level::kDurable));
}

BOOST_AUTO_TEST_CASE(compacting_drops_what_was_overwritten_and_changes_nothing) {
  const Scratch scratch;
  const RocksdbOptions options = options_for(scratch.store());
  const auto store = open_store(options);
  CoordinatorStream stream(5);
  std::uint64_t expected = 0;
  for (int i = 0; i < 300; ++i) {
    const Batch batch = stream.next();
    BOOST_REQUIRE(store->commit(batch) == CommitResult::kDone);
    if (!batch.empty()) ++expected;
  }
  const auto before = lines_of(*store->load_coordinator());
  BOOST_TEST(store->compact().has_value());
  BOOST_TEST(lines_of(*store->load_coordinator()) == before, boost::test_tools::per_element());
  std::uint64_t commits = 0;
  for (const NamedCount& count : store->statistics())
    if (count.name == "store_commits") commits = count.count;
  BOOST_TEST(commits == expected);
}

BOOST_AUTO_TEST_CASE(a_copy_without_the_marker_must_begin_a_new_epoch) {
  const Scratch scratch;
  const std::string copy = scratch.root() + "/copy";
  Batch batch = commit_batch("bees", 1);
  batch.rows.emplace_back(StoreRow{Epoch(7), {}});
  BOOST_REQUIRE(open_store(options_for(scratch.store()))->commit(batch) == CommitResult::kDone);
  std::filesystem::create_directory(copy);
  std::filesystem::copy(scratch.store() + "/db", copy + "/db");

  RocksdbOptions options = options_for(copy);
  const Error error = open_error(options);
  BOOST_TEST(error.code == Code::kCorrupt);
  BOOST_TEST(mentions(error, "--accept-rollback"));
  options.accept_rollback = true;
  const auto opened = open_store(options);
  BOOST_TEST(!opened->rolled_back().empty());
  BOOST_TEST(opened->load_coordinator()->records.size() == 1U);
}

BOOST_AUTO_TEST_CASE(free_space_is_told_or_refused) {
  const Scratch scratch;
  BOOST_TEST(free_bytes(scratch.root()).has_value());
  BOOST_TEST(free_bytes(scratch.root() + "/absent").error().code == Code::kUnavailable);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
