// Any bytes as a delta and as each real-time packet. Packets that decode are given to a coordinator
// or to an agent's client, whose output must decode in turn.

#include "agent/realtime/realtime_client.h"
#include "base/check.h"
#include "features/realtime/delta.h"
#include "features/realtime/predicted_table.h"
#include "protocol/messages/realtime.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/features/realtime/counting_game.h"
#include "tests/fuzz/target.h"

namespace waggle::realtime::fuzz_realtime {
namespace {

using namespace testing;

SimulationPtr shared_game() {
  return std::make_shared<const Simulation>(counting_game());
}

Table table_of(const Writes& writes, std::uint64_t tick) {
  Table table;
  WAGGLE_CHECK(
      table.write(writes, {.tick = tick, .writer = "a", .clock = {{"a", tick}}}).has_value());
  return table;
}

Table base_table() {
  return table_of({{"gone", "x"}, {"n", "1"}, {"o", R"({"x":[1,2]})"}}, 1);
}

// Real states have no mark, and predicted ones always do.
void check_full_frame(const Frame& frame) {
  const Result<Table> real = apply_delta({}, frame.delta);
  WAGGLE_CHECK(real.has_value());
  for (const EntityPtr& entity : real->entities()) WAGGLE_CHECK(!entity->predicted);
  if (!frame.predictions.empty())
    WAGGLE_CHECK(PredictedTable::decode({}, frame.predictions).has_value());
}

// The second delivery is a duplicate, and its results meet the jobs that the first one queued.
void run_coordinator(const UpPacket& packet) {
  CoordinatorOptions options = CoreBench::defaults();
  options.simulations["embedded"] = shared_game();
  CoreBench bench(options);
  const Welcome welcome = bench.join("a");
  bench.receive("a", CoreBench::takes(welcome, claim_pattern("hosted")));
  for (int delivery = 0; delivery < 2; ++delivery) {
    bench.receive("a", RealtimePacket{welcome.session, {}, packet.writes(), encode(packet)});
    bench.wait(100);
    ExpressActions actions;
    bench.core.express(bench.now, actions);
    WAGGLE_CHECK(actions.wake_at > bench.now.monotonic);
    for (const Send& send : actions.send) {
      const auto down = decode_down(get_as<RealtimePacket>(*get_as<SendTo>(send).message).payload);
      WAGGLE_CHECK(down.has_value());
      if (down->frame && down->frame->base == 0) check_full_frame(*down->frame);
    }
  }
}

void run_client(const DownPacket& packet) {
  Client client("a");
  client.advance(SessionId(1), Instant{1'000});
  client.submit(command({"hosted", JoinCall{shared_game()}}));
  const DownPacket first{.category = "hosted",
                         .frame = Frame{.tick = 1, .delta = encode_delta({}, base_table())}};
  for (const DownPacket* down : {&first, &packet}) {
    client.on_message(RealtimePacket{SessionId(1), {}, 0, encode(*down)});
    client.submit(command({"hosted", Update{UpdateKind::kInput, "n", "+1"}}));
    client.submit(command({"hosted", Update{UpdateKind::kSnapshot}}));
    client.submit(command({"hosted", Update{.key = "o", .predicted = Predicted{}}}));
    client.submit(command({"hosted", ViewCall{}}));
    ExpressActions actions;
    client.flush(actions);
    for (const Send& send : actions.send)
      WAGGLE_CHECK(
          decode_up(get_as<RealtimePacket>(*get_as<SendUp>(send).message).payload).has_value());
  }
  // Whatever expires must also stop asking for a wake-up.
  const Instant later{2'000};
  client.advance(SessionId(1), later);
  ExpressActions actions;
  client.flush(actions);
  WAGGLE_CHECK(actions.wake_at > later);
}

std::string predicted_up_seed() {
  const Predicted brief{0.5, Duration(50)};
  return encode(UpPacket{.category = "plain",
                         .rate = 60,
                         .updates = {{1, {.key = "a", .data = "1"}},
                                     {2, {.key = "a", .data = "2", .predicted = brief}},
                                     {3, {.key = "b", .data = "2", .predicted = Predicted{}}},
                                     {4, {.key = "c", .data = "2", .predicted = Predicted{}}},
                                     {5, {UpdateKind::kSnapshot}},
                                     {6, {UpdateKind::kRemove, "c"}}}});
}

std::string predicted_down_seed() {
  Table guesses;
  WAGGLE_CHECK(
      guesses.write({{"n", "7"}, {"only", "8"}}, {.predicted = Predicted{0.5, Duration(400)}})
          .has_value());
  const std::string delta = encode_delta({}, guesses);
  return encode(DownPacket{
      .category = "hosted",
      .uptime = Duration(120),
      .frame = Frame{.tick = 3, .base = 1, .delta = encode_delta({}, {}), .predictions = delta},
      .replies = {{2, {{}, Snapshot{1, "", {Entity{"n"}}}, delta}}, {3, {}}}});
}

std::string up_seed(const std::string& category) {
  using enum UpdateKind;
  return encode(
      UpPacket{.category = category,
               .rate = 60,
               .timing = Timing{},
               .updates = {{1, {kInput, "n", "+1"}},
                           {2, {.kind = kInput, .key = "n", .data = "?n", .view_tick = 0.5}},
                           {3, {kSet, "o", R"({"x":1})", 5, {}, Strategy::kManual}},
                           {4, {kResolve, "o", "", {}, {}, Strategy::kMerge, 1}},
                           {5, {kSnapshot}},
                           {6, {kRemove, "o", "", {}, VectorClock{{"b", 1}}}}},
               .results = {{1, {{}, {{"n", "1"}}, "done"}}, {2, {Error{Code::kDenied, "no"}}}}});
}

Seeds seeds() {
  using namespace realtime;
  const std::string delta =
      encode_delta(base_table(), table_of({{"n", "2"}, {"new", ""}, {"o", R"({"x":[3,2]})"}}, 3));
  const DownPacket down{
      .category = "hosted",
      .uptime = Duration(120),
      .probe = 7,
      .frame = Frame{3, 1, 1, Duration(100), delta, {{1, {{"b", "n", "?o"}, 1.5}}}},
      .replies = {{1,
                   {{.state = "2", .conflict = realtime::Conflict{}},
                    realtime::Snapshot{1, "a", {Entity{"n"}}}}}}};
  return {{"seed_plain", up_seed("plain")},
          {"seed_embedded", up_seed("embedded")},
          {"seed_hosted", up_seed("hosted")},
          {"seed_down", realtime::encode(down)},
          {"seed_predicted_up", predicted_up_seed()},
          {"seed_predicted_down", predicted_down_seed()},
          {"seed_delta", delta},
          {"seed_packed", encode_delta({}, table_of({{"big", std::string(900, 'x')}}, 1))}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto up = decode_up(input)) run_coordinator(*up);
  if (const auto down = decode_down(input)) run_client(*down);
  const Table base = base_table();
  if (const auto table = apply_delta(base, input)) {
    const auto again = apply_delta(base, encode_delta(base, *table));
    WAGGLE_CHECK(again && encode_delta({}, *again) == encode_delta({}, *table));
  }
}

const bool kAdded = add_fuzz_target({"fuzz_realtime", try_input, seeds});

}  // namespace
}  // namespace waggle::realtime::fuzz_realtime
