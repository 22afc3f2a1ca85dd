// Frames, interpolation, rewind bounds and step functions, without a network.

#include "features/realtime/store.h"

#include <algorithm>

#include <boost/test/unit_test.hpp>

#include "base/prng.h"
#include "features/realtime/checks.h"
#include "features/realtime/delta.h"
#include "features/realtime/latency.h"
#include "features/realtime/limits.h"

namespace waggle::realtime {
namespace {

BOOST_AUTO_TEST_SUITE(store_test)

void random_update(Store& store, Prng& random, std::uint64_t tick) {
  Update update{random.chance(1, 8) ? UpdateKind::kRemove : UpdateKind::kSet,
                std::to_string(random.below(20))};
  if (store.table().find(update.key) == nullptr) update.kind = UpdateKind::kSet;
  update.tick = random.below(tick);
  update.data = store.table().state_of(update.key).value_or("");
  update.data.replace(random.below(update.data.size() + 1), random.below(9), random.below(40),
                      static_cast<char>(random.below(3)));
  BOOST_REQUIRE(store.apply(update, std::to_string(random.below(3)), tick).ok());
}

void set_and_seal(Store& store, std::uint64_t tick, const std::string& state) {
  BOOST_REQUIRE(store.apply({.key = "k", .data = state}, "ada", tick).ok());
  store.seal(tick);
}

BOOST_AUTO_TEST_CASE(a_delta_from_any_earlier_frame_rebuilds_the_table) {
  Prng random(1);
  Store store;
  for (std::uint64_t tick = 1; tick < 1'000; ++tick) {
    for (auto left = random.below(6); left > 0; --left) random_update(store, random, tick);
    store.seal(tick);
    const Table* earlier = store.history().find(tick - random.below(150));
    const Table base = earlier != nullptr ? *earlier : Table();
    const Result<Table> rebuilt = apply_delta(base, encode_delta(base, store.table()));
    BOOST_REQUIRE(rebuilt);
    BOOST_REQUIRE(std::ranges::equal(rebuilt->entities(), store.table().entities(),
                                     [](const auto& a, const auto& b) { return *a == *b; }));
  }
}

BOOST_AUTO_TEST_CASE(a_delta_holds_only_the_changed_bytes) {
  Store store;
  set_and_seal(store, 1, "9" + std::string(400, 'x'));
  set_and_seal(store, 2, "10" + std::string(400, 'x'));
  BOOST_TEST(encode_delta(*store.history().find(1), store.table()).size() < 20U);
  BOOST_TEST(encode_delta(store.table(), store.table()).size() == 1U);
}

BOOST_AUTO_TEST_CASE(interpolation_blends_numbers_and_holds_a_resting_entity) {
  Store store;
  set_and_seal(store, 10, R"({"at":[0],"pose":"a"})");
  set_and_seal(store, 12, R"({"at":[8],"pose":"b"})");
  set_and_seal(store, 100, R"({"at":[10],"pose":"b"})");
  const auto at = [&](double tick, const Simulation& simulation = {}) {
    return *store.history().sample("k", {tick, Duration(100)}, simulation);
  };
  BOOST_TEST(at(1) == R"({"at":[0],"pose":"a"})");
  BOOST_TEST(at(10.5) == R"({"at":[2],"pose":"a"})");
  BOOST_TEST(at(96) == R"({"at":[8],"pose":"b"})");
  BOOST_TEST(at(98.5) == R"({"at":[9],"pose":"b"})");
  BOOST_TEST(at(500) == R"({"at":[10],"pose":"b"})");
  const Simulation custom{.interpolate = [](auto, auto, double f) { return std::to_string(f); }};
  BOOST_TEST(at(11, custom) == "0.500000");
}

BOOST_AUTO_TEST_CASE(a_few_slow_probes_do_not_extend_the_rewind) {
  Latency latency;
  for (const int millis : {40, 900, 40, 900, 40}) latency.add_sample({millis});
  const auto granted = [&](double tick, const Timing& timing = {}) {
    return latency.rewind(tick, Millis{10'000}, timing).compensation;
  };
  BOOST_TEST(granted(595).rewind.count() == 100);
  BOOST_TEST(!granted(595).clamped);
  BOOST_TEST(granted(1).rewind.count() == 40 + 100 + 50);
  BOOST_TEST(granted(1).clamped);
  BOOST_TEST(granted(1, {.max_rewind = Duration(70)}).rewind.count() == 70);
}

BOOST_AUTO_TEST_CASE(ticks_are_accepted_only_within_the_window) {
  BOOST_CHECK(check_ticks({.tick = 502}, 500, {}) && check_ticks({.tick = 380}, 500, {}));
  BOOST_CHECK(check_ticks({.tick = 503}, 500, {}).error().code == Code::kRejected);
  BOOST_CHECK(!check_ticks({.tick = 500, .view_tick = 1e300}, 500, {}));
  BOOST_CHECK(check_ticks({.tick = 379}, 500, {}).error().code == Code::kStale);
}

BOOST_AUTO_TEST_CASE(last_write_wins_compares_client_ticks) {
  Store store;
  const auto create = [&](const char* state, std::uint64_t tick) {
    return store.apply({.key = "k",
                        .data = state,
                        .expected_version = 0,
                        .strategy = Strategy::kLastWriteWins,
                        .tick = tick},
                       state, 9);
  };
  BOOST_CHECK(!create("a", 5).conflict);
  BOOST_CHECK(create("b", 4).code == StatusCode::kConflict);
  BOOST_CHECK(create("c", 5).conflict->old_state == "a");
  BOOST_CHECK(store.table().state_of("k") == "c");
}

BOOST_AUTO_TEST_CASE(by_default_a_conflict_keeps_the_state_and_a_resolution_applies_the_update) {
  Store store;
  BOOST_CHECK(store.apply({.key = "k", .data = "a"}, "ada", 1).ok());
  Update late{.key = "k", .data = "b", .expected_version = 0};
  BOOST_CHECK(store.apply(late, "bob", 2).code == StatusCode::kConflict);
  late.strategy = Strategy::kManual;
  const std::uint64_t id = store.apply(late, "bob", 3).conflict->id;
  BOOST_CHECK(
      store.apply({.kind = UpdateKind::kResolve, .key = "k", .conflict = id}, "bob", 4).ok());
  BOOST_CHECK(store.table().state_of("k") == "b");
}

BOOST_AUTO_TEST_CASE(a_step_that_does_not_fit_changes_nothing) {
  const Simulation pairs{[](const Input& input, Scene& scene) -> Expected<void> {
    scene.put("last", input.key);
    scene.put(input.key, input.data);
    return {};
  }};
  Store store;
  const auto run = [&](int key, std::size_t bytes) {
    const Input input{"ada", std::to_string(key), std::string(bytes, 'x')};
    return store.commit(run_step(pairs, input, store.table(), store.history(), {}), input, 1).code;
  };
  BOOST_CHECK(run(0, kStateBytes + 1) == StatusCode::kRejected);
  BOOST_CHECK(store.unused());
  for (int key = 1; key <= 126; ++key)
    BOOST_REQUIRE(run(key, kStateBytes) == StatusCode::kCommitted);
  BOOST_CHECK(run(127, kStateBytes) == StatusCode::kOverloaded);
  BOOST_CHECK(store.table().state_of("last") == "126");
  BOOST_CHECK(apply_delta({}, encode_delta({}, store.table())));
}

BOOST_AUTO_TEST_CASE(a_clock_notices_that_another_agent_removed_the_key) {
  Store store;
  const Update set{.key = "k", .data = "new"};
  const Update remove{UpdateKind::kRemove, "k"};
  BOOST_REQUIRE(store.apply(set, "ada", 1).ok());
  const Update stale{
      .key = "k", .clock = store.table().find("k")->clock, .strategy = Strategy::kKeepOld};
  BOOST_REQUIRE(store.apply(remove, "bob", 1).ok());
  BOOST_CHECK(store.apply(stale, "ada", 1).conflict);
  BOOST_REQUIRE(store.apply(set, "ada", 1).ok());
  BOOST_CHECK(store.apply(stale, "bob", 1).conflict);
  BOOST_REQUIRE(store.apply(remove, "ada", 1).ok());
  BOOST_CHECK(!store.apply(stale, "ada", 1).conflict);
  BOOST_CHECK(!store.apply({.key = "other", .clock = stale.clock}, "ada", 1).conflict);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::realtime
