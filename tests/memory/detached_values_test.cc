// A coordinator's core on a real store: uploads, and when the bytes of detached values are deleted.

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <rocksdb/db.h>

#include "memory/database/rocksdb_database.h"
#include "memory/database/rocksdb_doctor.h"
#include "memory/memory_store.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "protocol/all_messages.h"
#include "protocol/messages/admin.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/values.h"
#include "protocol/storage/store_reads.h"
#include "protocol/values/detached.h"
#include "protocol/values/value_answers.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/memory/scratch.h"
#include "tests/noise.h"

namespace waggle::test::detached_values {
namespace {

constexpr std::int64_t kHourMillis = 3'600'000;
constexpr const char* kAdmin = "~client-1";

struct LargeValue {
  explicit LargeValue(std::uint64_t seed) : bytes(testing::noise(limits::kValueBytes + 9, seed)) {}

  [[nodiscard]] std::string chunk(std::uint32_t index) const {
    return bytes.substr(index * kValueChunkBytes, kValueChunkBytes);
  }
  // Of its first chunks.
  [[nodiscard]] Stub stub(std::uint32_t chunks = kChunks) const {
    Stub read;
    for (std::uint32_t index = 0; index < chunks; ++index) read.extend(chunk(index));
    return read;
  }

  static constexpr std::uint32_t kChunks = 5;
  std::string bytes;
};

// Each peer proves the identity of its name. "d/" is detached by policy, and "m/" parks conflicts.
struct StoredSwarm {
  StoredSwarm() {
    options.has_log = true;
    add_policy("d/", Strategy::kLww, /*detach=*/true);
    add_policy("m/", Strategy::kManual, /*detach=*/false);
    restart();
  }

  void add_policy(const char* prefix, Strategy strategy, bool detach) {
    Policy policy;
    policy.prefix = prefix;
    policy.strategy = strategy;
    policy.detach = detach;
    BOOST_REQUIRE(options.policies.add(policy));
  }
  void restart(const std::string& directory = {}) {
    store.reset();
    RocksdbOptions settings = options_for(directory.empty() ? scratch.store() : directory);
    settings.write_buffer_bytes = std::size_t{16} << 20;
    store = open_store(settings);
    const std::optional<Now> now = bench ? std::optional(bench->now) : std::nullopt;
    ++options.seed;
    bench.emplace(options, store->load_coordinator().value());
    if (now) bench->now = *now;
    sessions.clear();
    commit();
  }
  void commit() { BOOST_REQUIRE(store->commit(bench->last.persist) == CommitResult::kDone); }
  void wait(std::int64_t millis) {
    bench->wait(millis);
    commit();
    sessions.clear();
  }

  // Returns what the host would send to the peer.
  std::vector<Message> exchange(const std::string& peer, Message message) {
    const auto who = std::make_shared<const Identity>(
        Identity{peer, AgentId(peer == kAdmin ? "admin" : peer), {}});
    bench->feed(Received{PeerId(peer), make_message(std::move(message)), who});
    std::vector<Message> answers;
    do {
      bench->close();
      commit();
      for (const Send& send : bench->last.send) {
        if (const auto* to = get_if<SendTo>(&send); to && to->peer.value() == peer)
          answers.push_back(*to->message);
        if (const auto* values = get_if<SendValues>(&send))
          answers.push_back(with_values(*values->message, values->swarm, read_chunk));
      }
    } while (std::ranges::any_of(
        bench->last.send, [](const Send& send) { return holds_alternative<OpenChannel>(send); }));
    return answers;
  }
  template <typename Answer>
  Result<Answer> ask(const std::string& peer, Message message) {
    for (const Message& answer : exchange(peer, std::move(message))) {
      if (const auto* wanted = get_if<Answer>(&answer)) return *wanted;
      if (const auto* error = get_if<ErrorReply>(&answer)) return failed(error->code, error->text);
    }
    return failed(Code::kTimeout, "no answer");
  }
  const Welcome& session(const std::string& peer) {
    if (!sessions.contains(peer))
      sessions[peer] =
          ask<Welcome>(peer,
                       CoreBench::hello(peer, 1, peer == kAdmin ? Role::kClient : Role::kMember))
              .value();
    return sessions.at(peer);
  }

  Result<Stub> send_chunk(const char* key, const LargeValue& value, std::uint32_t index,
                          const char* peer = "a", std::uint64_t token = 1) {
    const auto result =
        ask<UploadResult>(peer, UploadRequest{session(peer).session, RequestId(1), Key(key), token,
                                              value.stub(index), value.chunk(index)});
    return result ? Result<Stub>(result->received) : std::unexpected(result.error());
  }
  Stub upload(const char* key, const LargeValue& value, const char* peer = "a",
              std::uint64_t token = 1) {
    Stub received;
    for (std::uint32_t index = 0; index < LargeValue::kChunks; ++index)
      received = send_chunk(key, value, index, peer, token).value();
    return received;
  }
  // Its writer has seen the revision `seen`, by default all. Each write is a run of its own.
  Outcome write(const char* key, Op op, const char* peer = "a",
                std::optional<std::uint64_t> seen = {}) {
    const Welcome welcome = session(peer);
    Mutation mutation = CoreBench::put(1, key, {}, welcome, seen.value_or(state().head().value()));
    mutation.incarnation = Incarnation(++writes);
    mutation.hlc = Hlc::of(1'000'000, writes);
    mutation.entries.front().op = std::move(op);
    return ask<SubmitResult>(peer, Submit{welcome.session, welcome.epoch, {}, {mutation}})
        .value()
        .results.back()
        .outcome;
  }
  Outcome put(const char* key, const LargeValue& value, const char* peer = "a",
              std::optional<std::uint64_t> seen = {}) {
    return write(key, PutOp{ContentType::kDetached, to_register(value.stub()).bytes}, peer, seen);
  }
  Stub upload_and_put(const char* key, const LargeValue& value) {
    const Stub stored = upload(key, value);
    BOOST_REQUIRE(put(key, value).changed);
    return stored;
  }
  Stub put_text(const char* key, const std::string& text) {
    BOOST_REQUIRE(write(key, PutOp{ContentType::kText, text}).changed);
    return current(key);
  }
  Result<std::string> fetch(const char* key, const Stub& stub, const char* peer = "a") {
    ValueRequest request{session(peer).session, RequestId(2)};
    for (std::uint32_t index = 0; index < stub.chunks(); ++index)
      request.chunks.push_back({Key(key), stub, index});
    const auto result = ask<ValueResult>(peer, std::move(request));
    if (!result) return std::unexpected(result.error());
    std::string bytes;
    for (const std::string& chunk : result->chunks) bytes += chunk;
    return bytes;
  }
  bool holds(const char* key, const LargeValue& value) {
    return fetch(key, current(key)) == value.bytes;
  }

  // Lets the checkpoints and sweeps that are due at that time finish.
  void maintain(std::int64_t millis_later = 0) {
    for (int step = 0; step < 6; ++step)
      BOOST_REQUIRE(store->maintain(bench->now.wall_millis + millis_later));
  }
  // Downloads count as idle for that many minutes.
  void expire_history(int idle_minutes = 2) {
    for (int i = 0; i < idle_minutes; ++i) store->expire_fetches(Instant{++minutes * 60'000});
    maintain(++expiries * 2 * HistoryLimits().age_millis);
  }
  [[nodiscard]] std::uint32_t stored_chunks(const char* key, const Stub& stub) const {
    std::uint32_t count = 0;
    for (std::uint32_t index = 0; index < LargeValue::kChunks; ++index)
      count += read_chunk({SwarmId("s"), Key(key), stub.id, index}).has_value();
    return count;
  }
  [[nodiscard]] const SwarmState& state() const { return *bench->core.swarm(SwarmId("s")); }
  [[nodiscard]] Stub current(const char* key) const {
    return stub_of(register_in(state().find(Key(key)).get())).value();
  }
  // Empty if no blob file holds the start of these bytes.
  [[nodiscard]] std::string blob_file_with(const std::string& bytes) const {
    for (const std::string& file : scratch.files(".blob"))
      if (read_file(file).contains(bytes.substr(0, 64))) return file;
    return {};
  }
  [[nodiscard]] std::uint64_t counter(const std::string& name) const {
    const std::vector<NamedCount> counters = store->statistics();
    return std::ranges::find(counters, name, &NamedCount::name)->count;
  }
  // Files are rewritten in the background.
  template <typename Condition>
  void maintain_until(const Condition& condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    for (maintain(); !condition(); maintain()) {
      BOOST_REQUIRE(std::chrono::steady_clock::now() < deadline);
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }
  void finish_purges() {
    maintain_until([this] { return counter("store_purge_pending") == 0; });
  }
  // Closes the store.
  std::vector<Finding> findings() {
    store.reset();
    return examine_store(scratch.store(), nullptr, 0).value().findings;
  }

  const Scratch scratch;
  CoordinatorOptions options = CoreBench::defaults();
  std::unique_ptr<RocksdbStore> store;
  const ReadChunk read_chunk = [this](const ValuePlace& place) { return store->read_chunk(place); };
  std::optional<CoreBench> bench;
  std::map<std::string, Welcome> sessions;
  std::uint64_t writes = 0;
  std::int64_t expiries = 0;
  std::int64_t minutes = 0;
  const LargeValue first{1};
  const LargeValue second{2};
};

// "a" has put the first value, and the second one of "b" is parked.
struct ParkedLargeValue : StoredSwarm {
  ParkedLargeValue() { BOOST_REQUIRE(parked.code == Code::kParked); }

  // Returns the chunks that are left of the two values once the history has expired.
  std::vector<std::uint32_t> settle(Settle how) {
    BOOST_REQUIRE(write("m/k", SettleOp{parked.parked, how, 1, {ContentType::kText, "own"}}).code ==
                  Code::kCommitted);
    expire_history();
    return {stored_chunks("m/k", standing), stored_chunks("m/k", side)};
  }

  const Stub standing = upload_and_put("m/k", first);
  const Stub side = upload("m/k", second, "b");
  const Outcome parked = put("m/k", second, "b", 0);
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(detached_values_test, StoredSwarm)

BOOST_AUTO_TEST_CASE(repeated_and_reordered_chunks_are_stored_once_and_in_order) {
  const std::pair<std::uint32_t, std::uint32_t> sent_and_received[] = {
      {2, 0}, {0, 1}, {0, 1}, {2, 1}, {1, 2}, {0, 2}, {2, 3}, {4, 3}, {3, 4}, {4, 5}, {4, 5}};
  for (const auto& [index, received] : sent_and_received)
    BOOST_TEST(send_chunk("k", first, index).value().same_value(first.stub(received)));
  BOOST_TEST(!state().find(Key("k")));
  BOOST_TEST(put("k", first).changed);
  BOOST_TEST(holds("k", first));
  BOOST_TEST(state().detached_bytes() == first.bytes.size());
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(an_upload_resumes_after_a_restart_and_outlives_the_history) {
  for (std::uint32_t index = 0; index < 3; ++index) BOOST_REQUIRE(send_chunk("k", first, index));
  restart();
  expire_history();
  BOOST_TEST(send_chunk("k", first, 0).value().same_value(first.stub(3)));
  BOOST_TEST((put("k", first).reason == Reason::kBaseLost));
  for (std::uint32_t index = 3; index < 5; ++index) BOOST_REQUIRE(send_chunk("k", first, index));
  restart();
  BOOST_TEST(put("k", first).changed);
  restart();
  wait(2 * kHourMillis);
  expire_history();
  BOOST_TEST(holds("k", first));
}

BOOST_AUTO_TEST_CASE(an_upload_expires_after_an_idle_hour) {
  const Stub idle = upload("idle", first);
  BOOST_REQUIRE(send_chunk("busy", first, 0));
  wait(kHourMillis - 60'000);
  BOOST_REQUIRE(send_chunk("busy", first, 1));
  wait(120'000);
  BOOST_TEST(put("idle", first).text.contains("its upload has expired"));
  BOOST_TEST(send_chunk("busy", first, 2).value().same_value(first.stub(3)));
  expire_history();
  BOOST_TEST(stored_chunks("idle", idle) == 0U);
}

BOOST_AUTO_TEST_CASE(uploads_and_detached_values_share_one_quota) {
  options.detached_bytes_max = first.bytes.size() + kValueChunkBytes + 100;
  restart();
  upload_and_put("k", first);
  BOOST_REQUIRE(send_chunk("other", second, 0));
  restart();
  BOOST_TEST(mentions(send_chunk("other", second, 1).error(), "limits.detached_bytes_max"));
  put_text("d/fits", std::string(kValueChunkBytes + 100, 'x'));  // the upload was discarded
  BOOST_TEST((write("d/more", PutOp{ContentType::kText, "x"}).reason == Reason::kStateFull));
  BOOST_TEST(write("inline", PutOp{ContentType::kText, "x"}).changed);
  BOOST_TEST(write("k", DeleteOp{}).changed);
  BOOST_TEST(send_chunk("other", second, 0).value().same_value(second.stub(1)));
}

BOOST_AUTO_TEST_CASE(an_idle_upload_gives_way_when_the_quota_is_reached) {
  options.detached_bytes_max = first.bytes.size();
  restart();
  upload("idle", first);
  BOOST_TEST(!send_chunk("k", first, 0).has_value());
  wait(kHourMillis / 5);
  upload_and_put("k", first);
  BOOST_TEST(holds("k", first));
}

BOOST_AUTO_TEST_CASE(an_upload_serves_only_its_owner_and_its_key) {
  upload("k", first);
  BOOST_TEST(send_chunk("k", first, 1, "b").value().size == 0U);
  BOOST_TEST((put("k", first, "b").reason == Reason::kBaseLost));
  BOOST_TEST((put("other", first).reason == Reason::kBaseLost));
  BOOST_TEST(fetch("k", first.stub(), "b").error().code == Code::kStale);
  BOOST_TEST(put("k", first).changed);
}

BOOST_AUTO_TEST_CASE(a_stub_grants_no_access) {
  auto access = std::make_shared<AccessRules>();
  BOOST_REQUIRE(access->add({.agents = {"a"}, .allow = {Act::kRead, Act::kWrite}}));
  BOOST_REQUIRE(
      access->add({.agents = {"b"}, .keys = {"open"}, .allow = {Act::kRead, Act::kWrite}}));
  options.access = access;
  restart();
  const Stub secret = upload_and_put("secret", first);
  BOOST_TEST(fetch("secret", secret, "b").error().code == Code::kDenied);
  BOOST_TEST(fetch("open", secret, "b").error().code == Code::kStale);
  BOOST_TEST(!write("open", PutOp{ContentType::kDetached, to_register(secret).bytes}, "b").changed);
  BOOST_TEST(send_chunk("secret", second, 0, "b").error().code == Code::kDenied);
}

BOOST_AUTO_TEST_CASE(putting_the_current_value_again_keeps_its_bytes) {
  upload_and_put("k", first);
  BOOST_TEST(put("k", first, "b").code == Code::kCommitted);
  upload("k", first, "b");
  BOOST_TEST(put("k", first, "b").code == Code::kCommitted);
  wait(2 * kHourMillis);
  expire_history();
  BOOST_TEST(holds("k", first));
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(a_concurrent_put_of_an_equal_value_is_no_conflict) {
  upload_and_put("m/large", first);
  upload("m/large", first, "b");
  BOOST_TEST(put("m/large", first, "b", 0).code == Code::kCommitted);
  add_policy("m/d", Strategy::kManual, /*detach=*/true);
  restart();
  put_text("m/d", "same");
  BOOST_TEST(write("m/d", PutOp{ContentType::kText, "same"}, "b", 0).code == Code::kCommitted);
  BOOST_TEST(write("m/d", PutOp{ContentType::kBytes, "same"}, "c", 0).code == Code::kParked);
}

// Updates leave out the values that a writer has as it put them, but its stub lacks the id.
BOOST_AUTO_TEST_CASE(a_large_value_does_not_count_as_known_to_its_writer) {
  upload("k", first);
  const Welcome welcome = session("a");
  Mutation both = CoreBench::put(1, "inline", "value", welcome);
  both.entries.push_back(
      {Key("k"), {}, PutOp{ContentType::kDetached, to_register(first.stub()).bytes}, {}});
  for (Entry& entry : both.entries) entry.metadata["note"] = "keeps the record unpacked";
  BOOST_REQUIRE(ask<SubmitResult>("a", Submit{welcome.session, welcome.epoch, {}, {both}}));
  BOOST_TEST(state().find(Key("inline"))->as_put);
  BOOST_TEST(!state().find(Key("k"))->as_put);
}

BOOST_AUTO_TEST_CASE(a_fetch_cannot_understate_the_size_that_it_is_charged_for) {
  Stub stub = put_text("d/k", "value");
  stub.size = 1;
  BOOST_TEST(!fetch("d/k", stub).has_value());
}

BOOST_AUTO_TEST_CASE(an_update_whose_value_is_gone_makes_a_reader_without_stubs_join_again) {
  put_text("d/k", "value");
  SubscriptionUpdate update;
  update.changes = {{Key("d/k"), state().find(Key("d/k"))}};
  const auto gone = [](const ValuePlace& place) -> Result<std::string> {
    return std::unexpected(value_is_gone(place.key));
  };
  const auto sent = with_values(std::move(update), SwarmId("s"), gone);
  BOOST_TEST(holds_alternative<NoSession>(sent));
}

BOOST_AUTO_TEST_CASE(the_history_reads_a_replaced_value_until_the_log_has_passed_it) {
  const Stub large = upload_and_put("k", first);
  const Stub small = put_text("d/k", "earlier");
  const Revision version = state().head();
  upload_and_put("k", second);
  const Stub later = put_text("d/k", "later");
  restart();
  maintain();
  QueryResult result;
  result.at.revision = state().head();
  BOOST_REQUIRE(
      store->read_history({SwarmId("s"), VersionsQuery{{{Key("d/k"), version}}}}, result));
  const Message whole = with_values(std::move(result), SwarmId("s"), read_chunk);
  BOOST_TEST(register_of(get_as<QueryResult>(whole).changes.at(0).record.get()).value().bytes ==
             "earlier");
  BOOST_TEST((fetch("k", large) == first.bytes));

  expire_history();
  BOOST_TEST(stored_chunks("k", large) + stored_chunks("d/k", small) == 0U);
  BOOST_TEST(mentions(fetch("d/k", small).error(), "no longer kept"));
  BOOST_TEST(holds("k", second));
  BOOST_TEST(fetch("d/k", later).value() == "later");
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(the_sweeper_keeps_every_version_that_the_history_still_lists) {
  std::map<Revision, Stub> versions;
  std::size_t deleted = 0;
  for (int day = 0; day < 40; ++day) {
    const Stub stub = put_text("d/k", "day " + std::to_string(day));
    versions[state().head()] = stub;
    wait(24 * kHourMillis);
    maintain();
    if (day % 9 == 0) restart();
    deleted = 0;
    for (const auto& [version, one] : versions) {
      QueryResult result;
      result.at.revision = state().head();
      BOOST_REQUIRE(
          store->read_history({SwarmId("s"), VersionsQuery{{{Key("d/k"), version}}}}, result));
      if (stored_chunks("d/k", one) > 0) continue;
      ++deleted;
      BOOST_TEST(!result.changes.at(0).record, "version " << version.value() << " on day " << day);
    }
  }
  BOOST_TEST(deleted >= 20U);
}

BOOST_AUTO_TEST_CASE(a_purge_erases_earlier_values_and_uploads_at_once) {
  const Stub earlier = upload_and_put("k", first);
  const Stub last = upload_and_put("k", second);
  const Stub unfinished = upload("k", first, "b");
  upload_and_put("k2", first);
  BOOST_TEST(write("k", DeleteOp{.purge = true}).changed);
  for (const Stub& stub : {earlier, last, unfinished}) BOOST_TEST(stored_chunks("k", stub) == 0U);
  restart();
  BOOST_TEST((put("k", first, "b").reason == Reason::kBaseLost));
  BOOST_TEST(holds("k2", first));
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(a_purge_rewrites_only_the_blob_files_that_held_the_key) {
  const std::string expired = testing::noise(5'000, 3);
  const std::string last = testing::noise(5'000, 4);
  upload_and_put("older", first);
  restart();  // ends a blob file
  upload_and_put("neighbour", second);
  BOOST_REQUIRE(write("d/k", PutOp{ContentType::kBytes, expired}).changed);
  restart();
  BOOST_REQUIRE(write("d/k", PutOp{ContentType::kBytes, last}).changed);
  restart();
  expire_history();
  const std::string untouched = blob_file_with(first.bytes);
  BOOST_REQUIRE(blob_file_with(expired) == blob_file_with(second.bytes));

  BOOST_REQUIRE(write("d/k", DeleteOp{.purge = true}).changed);
  restart();
  finish_purges();
  BOOST_TEST(blob_file_with(expired) + blob_file_with(last) == "");
  BOOST_TEST(fs::exists(untouched));
  BOOST_TEST(holds("neighbour", second));
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(a_download_keeps_a_replaced_value_and_delays_no_other_erasure) {
  const Stub fetched = upload_and_put("k", first);
  BOOST_REQUIRE(holds("k", first));
  const Stub unread = upload_and_put("k", second);
  BOOST_REQUIRE(write("k", DeleteOp{}).changed);
  put_text("d/other", "secret");
  BOOST_REQUIRE(write("d/other", DeleteOp{.purge = true}).changed);
  for (int minute = 0; minute < 3; ++minute) {
    expire_history(1);
    finish_purges();
    BOOST_TEST((fetch("k", fetched) == first.bytes));
    BOOST_TEST(stored_chunks("k", unread) == 0U);
  }
  expire_history();
  BOOST_TEST(stored_chunks("k", fetched) == 0U);
}

BOOST_AUTO_TEST_CASE(a_download_does_not_outlast_a_purge_or_a_discarded_history) {
  for (const bool purge : {true, false}) {
    const Stub fetched = upload_and_put("k", first);
    BOOST_REQUIRE(holds("k", first));
    upload_and_put("k", second);
    expire_history(0);
    if (purge)
      BOOST_REQUIRE(write("k", DeleteOp{.purge = true}).changed);
    else
      BOOST_REQUIRE(ask<CompactResult>(
          kAdmin, CompactRequest{session(kAdmin).session, RequestId(3), {}, true}));
    finish_purges();
    BOOST_TEST(stored_chunks("k", fetched) == 0U);
    BOOST_TEST(blob_file_with(first.bytes) == "");
  }
}

BOOST_AUTO_TEST_CASE(a_memory_store_keeps_a_replaced_value_while_it_is_fetched_and_has_room) {
  constexpr std::uint64_t kSize = std::uint64_t{40} << 20;
  MemoryStore memory;
  const auto release = [&](std::uint64_t id, bool fetched) {
    ValuePlace place{SwarmId("s"), Key("k"), kUploadedId | id, 1};
    BOOST_REQUIRE(memory.commit({{ChunkRow{place, "bytes"}}}) == CommitResult::kDone);
    if (fetched) BOOST_REQUIRE(memory.read_chunk(place));
    const ReleaseRow row{place.swarm, Revision(id), {{place.key, place.id, kSize}}};
    BOOST_REQUIRE(memory.commit({{row}}) == CommitResult::kDone);
    return place;
  };
  const auto has = [&](const ValuePlace& place) {
    return memory.table().read_chunk(place).has_value();
  };
  memory.expire_fetches(Instant{0}, 3 * kSize);
  const ValuePlace older = release(1, true);
  const ValuePlace newer = release(2, true);
  BOOST_TEST(!has(release(3, false)));
  BOOST_TEST(has(older));
  memory.expire_fetches(Instant{60'000}, kSize);
  BOOST_TEST(!has(older));
  BOOST_TEST(has(newer));
  memory.expire_fetches(Instant{120'000}, kSize);
  BOOST_TEST(!has(newer));
}

BOOST_AUTO_TEST_CASE(a_low_disk_frees_the_oldest_replaced_values_and_keeps_the_log) {
  const Stub fetched = upload_and_put("k", first);
  upload_and_put("k", second);
  const std::string small = testing::noise(100'000, 3);
  Stub previous;
  for (std::uint64_t seed = 3; seed < 60; ++seed) {
    if (seed > 3) previous = current("d/k");
    BOOST_REQUIRE(write("d/k", PutOp{ContentType::kBytes, testing::noise(100'000, seed)}).changed);
  }
  restart();
  BOOST_TEST(store->reclaimable_bytes() > 2'000'000U);
  BOOST_REQUIRE(fetch("k", fetched));
  const std::uint64_t log_bytes = counter("store_log_bytes");

  store->set_disk_reserve(UINT64_MAX);
  maintain_until([&] { return store->reclaimable_bytes() == 0 && blob_file_with(small).empty(); });
  BOOST_TEST(fetch("k", fetched).error().code == Code::kStale);
  BOOST_TEST(fetch("d/k", previous).has_value());
  BOOST_TEST(holds("k", second));
  BOOST_TEST(counter("store_log_bytes") == log_bytes);
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(a_start_frees_the_values_that_were_deleted_before_it) {
  upload_and_put("k", first);
  upload_and_put("k", second);
  restart();
  expire_history();
  restart();
  maintain_until([&] { return blob_file_with(first.bytes).empty(); });
  BOOST_TEST(holds("k", second));
}

BOOST_AUTO_TEST_CASE(purged_values_do_not_count_as_reclaimable) {
  for (std::uint64_t seed = 0; seed < 6; ++seed) upload_and_put("k", LargeValue(seed));
  BOOST_TEST(store->reclaimable_bytes() > 0U);
  BOOST_REQUIRE(write("k", DeleteOp{.purge = true}).changed);
  maintain();
  BOOST_TEST(store->reclaimable_bytes() == 0U);
}

BOOST_AUTO_TEST_CASE(a_clear_releases_values_and_uploads) {
  const Stub value = upload_and_put("k", first);
  const Stub unfinished = upload("other", second);
  BOOST_TEST(write("", ClearOp{}).changed);
  BOOST_TEST(state().detached_bytes() == 0U);
  maintain();
  BOOST_TEST((fetch("k", value) == first.bytes));
  restart();
  BOOST_TEST((put("other", second).reason == Reason::kBaseLost));
  expire_history();
  BOOST_TEST(stored_chunks("k", value) + stored_chunks("other", unfinished) == 0U);
}

BOOST_AUTO_TEST_CASE(discarding_the_history_deletes_replaced_values) {
  const Stub value = upload_and_put("k", first);
  upload_and_put("k", second);
  BOOST_REQUIRE(
      ask<CompactResult>(kAdmin, CompactRequest{session(kAdmin).session, RequestId(3), {}, true}));
  put_text("d/k", "the log goes on");
  maintain();
  BOOST_TEST(stored_chunks("k", value) == 0U);
  BOOST_TEST(holds("k", second));
}

BOOST_AUTO_TEST_CASE(deleting_a_swarm_deletes_its_values_and_spares_those_of_its_successor) {
  const Stub small = put_text("d/k", "old");
  const Stub value = upload_and_put("k", first);
  const Stub unfinished = upload("other", second);
  BOOST_TEST(ask<DeleteSwarmResult>(kAdmin,
                                    DeleteSwarmRequest{session(kAdmin).session, RequestId(3), true})
                 .value()
                 .code == Code::kCommitted);
  restart();
  const Stub successor = put_text("d/k", "new");
  maintain();
  BOOST_TEST(stored_chunks("d/k", small) + stored_chunks("k", value) +
                 stored_chunks("other", unfinished) ==
             0U);
  BOOST_TEST(fetch("d/k", successor).value() == "new");
  BOOST_TEST(findings().empty());
}

BOOST_FIXTURE_TEST_CASE(a_parked_side_keeps_its_bytes_and_can_be_chosen, ParkedLargeValue) {
  restart();
  wait(2 * kHourMillis);
  expire_history();
  BOOST_TEST((settle(Settle::kSide) == std::vector<std::uint32_t>{0, 5}));
  BOOST_TEST(holds("m/k", second));
  BOOST_TEST(findings().empty());
}

BOOST_FIXTURE_TEST_CASE(a_dismissed_side_is_deleted, ParkedLargeValue) {
  BOOST_TEST((settle(Settle::kDismiss) == std::vector<std::uint32_t>{5, 0}));
}

BOOST_FIXTURE_TEST_CASE(settling_with_another_value_deletes_both_sides, ParkedLargeValue) {
  BOOST_TEST((settle(Settle::kValue) == std::vector<std::uint32_t>{0, 0}));
}

BOOST_FIXTURE_TEST_CASE(a_conflict_keeps_a_side_that_its_key_no_longer_holds, ParkedLargeValue) {
  BOOST_TEST(write("m/k", PutOp{ContentType::kText, "third"}).changed);
  expire_history();
  BOOST_TEST(stored_chunks("m/k", side) == 5U);
  BOOST_TEST(findings().empty());
}

BOOST_FIXTURE_TEST_CASE(a_clear_deletes_parked_sides, ParkedLargeValue) {
  BOOST_TEST(write("", ClearOp{}).changed);
  expire_history();
  BOOST_TEST(stored_chunks("m/k", standing) + stored_chunks("m/k", side) == 0U);
}

BOOST_FIXTURE_TEST_CASE(a_purge_waits_for_the_conflict_and_then_erases_both_sides,
                        ParkedLargeValue) {
  BOOST_TEST(!write("m/k", DeleteOp{.purge = true}).changed);
  BOOST_TEST(stored_chunks("m/k", side) == 5U);
  BOOST_TEST(write("m/k", SettleOp{parked.parked, Settle::kDismiss, 0, {}}).code ==
             Code::kCommitted);
  BOOST_TEST(write("m/k", DeleteOp{.purge = true}).changed);
  BOOST_TEST(stored_chunks("m/k", standing) + stored_chunks("m/k", side) == 0U);
  BOOST_TEST(findings().empty());
}

BOOST_AUTO_TEST_CASE(a_snapshot_has_the_current_values_and_no_replaced_ones) {
  const Stub replaced = upload_and_put("k", first);
  upload_and_put("k", second);
  const Stub small = put_text("d/k", "small");
  std::string saved;
  const auto summary = store->snapshot({}, [&](std::string_view bytes) {
    saved += bytes;
    return Status();
  });
  BOOST_TEST(summary.value().head.store_format == kStoreFormat);
  write_file(scratch.root() + "/saved", saved);
  BOOST_REQUIRE(
      restore_snapshot({scratch.root() + "/saved", scratch.root() + "/restored", Epoch(9)}));
  restart(scratch.root() + "/restored");
  expire_history();
  BOOST_TEST(holds("k", second));
  BOOST_TEST(fetch("d/k", small).value() == "small");
  BOOST_TEST(stored_chunks("k", replaced) == 0U);
}

BOOST_AUTO_TEST_CASE(the_doctor_finds_a_chunk_that_is_damaged_or_missing) {
  const std::string chunk =
      store_keys::chunk({SwarmId("s"), Key("k"), upload_and_put("k", first).id, 2});
  for (const bool missing : {false, true}) {
    store.reset();
    auto database = RocksdbDatabase::open(scratch.database(), coordinator_database(),
                                          {1 << 20, 256, {}}, RocksdbDatabase::Recovery::kStrict)
                        .value();
    rocksdb::ColumnFamilyHandle* const family = database->family(kDetachedFamily);
    BOOST_REQUIRE((missing ? database->db().Delete({}, family, chunk)
                           : database->db().Put({}, family, chunk, second.chunk(2)))
                      .ok());
    database.reset();
    const std::vector<Finding> found = findings();
    BOOST_REQUIRE_EQUAL(found.size(), 1U);
    BOOST_TEST(found[0].text.contains("key 'k' in swarm 's' is missing or damaged"));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test::detached_values
