#include "memory/replicated/shard_copy.h"

#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <thread>

#include <boost/test/unit_test.hpp>

#include "memory/rows/store_keys.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::cluster {
namespace {

using Bodies = std::vector<std::string>;

RecordSink collect_into(Bodies& bodies) {
  return [&bodies](std::int64_t, std::string_view body) {
    bodies.emplace_back(body);
    return Status();
  };
}

Batch write_of(const std::string& value, std::uint64_t revision) {
  return {{StoreRow{Epoch(7), {}}, test::swarm_row("s", revision),
           test::record_row("s", std::to_string(revision), test::text_record(value, revision))},
          true};
}

// Commits the values in term 1 and returns the log.
Bodies commit_all(ShardCopy& copy, const std::vector<std::string>& values) {
  Bodies log;
  const auto store = copy.open_store(1, 0, {}, collect_into(log)).value();
  for (const std::string& value : values)
    BOOST_REQUIRE(store->commit(write_of(value, log.size() + 1)) == CommitResult::kDone);
  return log;
}

Bodies checkpoint_of(ShardCopy& copy) {
  Bodies parts;
  BOOST_REQUIRE(copy.dump(1, collect_into(parts)).has_value());
  return parts;
}

PartSource parts_from(const Bodies& parts) {
  return [&parts](std::int64_t part) -> Result<std::string> {
    if (part >= std::ssize(parts)) return failed(Code::kNotFound, "missing");
    return parts.at(part);
  };
}

Code code_of(const Status& status) {
  return status ? Code::kCommitted : status.error().code;
}

bool any_file_holds(const std::string& directory, std::string_view bytes) {
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    if (std::error_code gone; !entry.is_regular_file(gone)) continue;
    std::ifstream file(entry.path(), std::ios::binary);
    if (std::string(std::istreambuf_iterator<char>(file), {}).contains(bytes)) return true;
  }
  return false;
}

struct Copies {
  std::unique_ptr<ShardCopy> open(const std::string& name) const {
    return ShardCopy::open(scratch.root() + "/" + name, {"c", 0, nullptr}, nullptr).value();
  }

  test::Scratch scratch;
  std::unique_ptr<ShardCopy> owner = open("owner");
  std::unique_ptr<ShardCopy> standby = open("standby");
};

BOOST_FIXTURE_TEST_SUITE(shard_copy_test, Copies)

BOOST_AUTO_TEST_CASE(the_log_reproduces_every_row_and_the_position) {
  for (const std::string& body : commit_all(*owner, {"a", "b", "c"}))
    BOOST_REQUIRE(standby->apply(1, body).has_value());
  standby.reset();
  standby = open("standby");
  BOOST_TEST(standby->position().seq == 3);
  BOOST_TEST((checkpoint_of(*standby) == checkpoint_of(*owner)));
}

BOOST_AUTO_TEST_CASE(a_standby_finishes_erasing_a_purged_value_after_a_restart) {
  const std::string secret = "k7Qx2mZp9Lw4";
  const auto apply_and_restart = [&](const std::vector<RowChange>& changes) {
    Bodies log;
    BOOST_REQUIRE(owner->append(1, changes, collect_into(log)).has_value());
    BOOST_REQUIRE(standby->apply(1, log.at(0)).has_value());
    standby.reset();
    standby = open("standby");
  };
  const auto is_stored = [&] { return any_file_holds(scratch.root() + "/standby", secret); };
  apply_and_restart({{ChangeKind::kPut, "state", "key", secret}});
  BOOST_REQUIRE(is_stored());
  apply_and_restart({{ChangeKind::kDelete, "state", "key", {}},
                     {ChangeKind::kDelete, "meta", store_keys::kPurged, {}}});
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (is_stored() && std::chrono::steady_clock::now() < deadline) {
    standby->retry_failed_work();
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  BOOST_TEST(!is_stored());
}

BOOST_AUTO_TEST_CASE(an_entry_of_another_place_or_history_is_refused) {
  const Bodies log = commit_all(*owner, {"a", "b"});
  BOOST_TEST((code_of(standby->apply(1, log[1])) == Code::kCorrupt));
  BOOST_TEST((code_of(standby->apply(2, log[0])) == Code::kCorrupt));
  commit_all(*standby, {"other"});
  BOOST_TEST((code_of(standby->apply(1, log[1])) == Code::kStale));
  BOOST_TEST(standby->position().seq == 1);
}

BOOST_AUTO_TEST_CASE(a_batch_that_the_log_refuses_is_not_applied) {
  const auto deposed = [](std::int64_t, std::string_view) { return failed(Code::kDenied, "no"); };
  const auto store = owner->open_store(1, 0, {}, deposed).value();
  BOOST_TEST((store->commit(write_of("a", 1)) == CommitResult::kUnknown));
  BOOST_TEST((checkpoint_of(*owner) == checkpoint_of(*standby)));
}

BOOST_AUTO_TEST_CASE(a_checkpoint_is_restored_whole_or_not_at_all) {
  const Bodies empty = checkpoint_of(*standby);
  commit_all(*owner, std::vector<std::string>(4, std::string(700'000, 'x')));
  Bodies parts = checkpoint_of(*owner);
  BOOST_TEST(parts.size() > 2U);
  BOOST_REQUIRE(standby->restore(1, parts_from(parts)).has_value());
  BOOST_TEST((checkpoint_of(*standby) == parts));

  parts.pop_back();
  BOOST_TEST(!standby->restore(1, parts_from(parts)).has_value());
  BOOST_TEST(!standby->usable());
  standby.reset();
  BOOST_TEST((checkpoint_of(*open("standby")) == empty));
}

BOOST_AUTO_TEST_CASE(a_shard_keeps_its_format_until_an_owner_migrates_it_through_the_log) {
  const std::string mark = store_keys::aux({SwarmId("s"), static_cast<AuxTable>('x'), {}, {}});
  const std::string swarm_key = store_keys::swarm(SwarmId("s"));
  const std::string swarm = encode_stored(test::swarm_row("s", 0));
  const std::string record = encode_log_record(
      {{.seq = 1, .format = 6},
       {{ChangeKind::kPut, "meta", swarm_key, swarm}, {ChangeKind::kPut, "meta", mark, "1"}}});
  BOOST_REQUIRE(owner->apply(1, RecordSealer("c", 0, nullptr).seal(entry_place(1, 1), record)));
  const Bodies parts = checkpoint_of(*owner);
  BOOST_REQUIRE(standby->restore(1, parts_from(parts)));
  const auto saved_format = [](ShardCopy& copy) {
    return copy.snapshot({}, [](auto) { return Status(); }).value().head.store_format;
  };
  BOOST_TEST(saved_format(*standby) == 6U);

  Bodies log;
  for (int takeover = 0; takeover < 2; ++takeover)
    BOOST_REQUIRE(owner->migrate(1, collect_into(log)));
  BOOST_REQUIRE_EQUAL(log.size(), 2U);  // to format 8, which changes rows, and to the newest
  for (const std::string& body : log) BOOST_REQUIRE(standby->apply(1, body));
  BOOST_TEST(standby->position().format == kStoreFormat);
  BOOST_TEST(saved_format(*standby) == kStoreFormat);
  BOOST_TEST(standby->read_rows("meta", {mark, mark + '\0'}).value().rows.empty());
}

BOOST_AUTO_TEST_CASE(a_standby_measures_the_state_in_its_copy) {
  for (const std::string& body : commit_all(*owner, Bodies(3, std::string(10'000, 'x'))))
    BOOST_REQUIRE(standby->apply(1, body).has_value());
  BOOST_TEST(standby->measure_state().value() / 10'000 == 3U);
}

BOOST_AUTO_TEST_CASE(a_newer_format_is_not_mistaken_for_damage) {
  for (const std::size_t format_byte : {0U, 1U}) {
    std::string record = encode_log_record({});
    ++record[format_byte];
    const std::string body = RecordSealer("c", 0, nullptr).seal(entry_place(1, 1), record);
    BOOST_TEST((code_of(standby->apply(1, body)) == Code::kUnsupported));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::cluster
