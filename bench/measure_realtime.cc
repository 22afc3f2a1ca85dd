// realtime.*: players use the public API against a coordinator with a store on disk.

#include <atomic>
#include <cmath>
#include <deque>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>
#include <waggle/agent.h>
#include <waggle/realtime.h>

#include "bench/peer.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "features/realtime/delta.h"
#include "features/realtime/packets.h"
#include "features/realtime/store.h"
#include "protocol/messages/realtime.h"

namespace waggle::bench {
namespace {

constexpr int kPlayers = 64;
constexpr int kPlayerProcesses = 4;
constexpr double kFrameMicros = 1e6 / realtime::kTicksPerSecond;
constexpr auto kPatience = std::chrono::seconds(30);

template <typename T>
T required(Expected<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

// Position and heading change in every frame, and ammunition twice a second.
realtime::Update player_update(int player, int frame) {
  const double angle = player + frame / 200.0;
  return {.key = std::to_string(player),
          .data = fmt::format(
              R"({{"x":{:.2f},"y":{:.2f},"z":1.80,"yaw":{:.1f},"health":{},"ammo":{},)"
              R"("weapon":"rifle","stance":"running","team":{}}})",
              50 + 16 * std::cos(angle), 50 + 16 * std::sin(angle), std::fmod(angle * 57.3, 360),
              100 - player, 30 - frame / 30 % 30, player % 2)};
}

struct Player {
  Player(const std::string& endpoint, const std::string& id, const std::string& category,
         std::shared_ptr<SwarmHost> host = {}, AgentEvents events = {})
      : agent(required(SwarmAgent::open({.coordinator = endpoint,
                                         .swarm = kSwarmName,
                                         .agent = id,
                                         .host = std::move(host),
                                         .partial = true},
                                        std::move(events)))),
        world(*agent, category) {
    required(world.join());
  }
  std::unique_ptr<SwarmAgent> agent;
  Realtime world;
};

// Causes the coordinator the work of a player, but does not apply the frames that it receives.
class BarePlayer {
 public:
  BarePlayer(const ZmqContext& context, const std::string& endpoint, const std::string& id,
             const std::string& category)
      : peer_(context, endpoint, id),
        packet_{.category = category, .rate = realtime::kTicksPerSecond} {}

  void send(realtime::Update update) {
    while (const MessagePtr message = peer_.receive(0))
      if (const auto* down = get_if<RealtimePacket>(message.get()))
        acknowledge(realtime::decode_down(down->payload).value());
    packet_.updates = {{++packet_.number, std::move(update)}};
    peer_.send(
        RealtimePacket{peer_.welcome().session, RequestId(packet_.number), 1, encode(packet_)});
  }

 private:
  void acknowledge(const realtime::DownPacket& down) {
    if (down.frame) packet_.frame = down.frame->tick;
    if (down.probe != 0) packet_.probe = down.probe;
    if (!down.replies.empty()) packet_.settled = down.replies.rbegin()->first;
  }

  Peer peer_;
  realtime::UpPacket packet_;
};

Row p99_row(const std::string& name, const Samples& micros, int goal_millis) {
  const double p99 = p99_of(micros);
  return {.name = name,
          .value = summarise(micros),
          .unit = "us",
          .goal = fmt::format("p99 < {} ms", goal_millis),
          .reached = p99 < 1'000.0 * goal_millis,
          .parts = {{"p99", with_unit(p99, "us")}}};
}

// One synced write every 2 ms, or as fast as the disk allows. Returns their number.
int write_durably(SwarmAgent& writer, double start, double end) {
  int writes = 0;
  for (; now_micros() < end; ++writes) {
    std::this_thread::sleep_for(
        std::chrono::duration<double, std::micro>(start + writes * 2'000.0 - now_micros()));
    required(writer.wait(required(writer.put("score", std::to_string(writes))), kPatience));
  }
  return writes;
}

// Times count from the schedule, so a late sender cannot hide a delay.
struct MatchTimes {
  // The players' frames are spread evenly over a tick.
  [[nodiscard]] double scheduled(int player, int frame) const {
    return start + (frame + 1.0 * player / kPlayers) * kFrameMicros;
  }

  // An update that a newer one replaced counts as visible with the newer one.
  AgentEvents watcher() {
    return {.on_realtime =
                [this, seen = std::vector<int>(kPlayers)](const realtime::Change& change) mutable {
                  const double now = now_micros();
                  for (const realtime::EntityPtr& entity : change.entities) {
                    const int player = std::stoi(entity->key);
                    const auto updates = static_cast<int>(entity->clock.at(entity->writer));
                    for (int& frame = seen[player]; frame < updates; ++frame)
                      visible.push_back(now - scheduled(player, frame));
                  }
                  visible_count = visible.size();
                }};
  }

  double start = 0;
  Samples answered;
  Samples visible;
  std::atomic<std::size_t> visible_count = 0;
};

void save_samples(const Samples& samples, const std::string& path) {
  std::ofstream file(path);
  for (const double sample : samples) file << static_cast<std::int64_t>(sample) << '\n';
}

void load_samples(const std::string& path, Samples& samples) {
  std::ifstream file(path);
  for (std::int64_t sample = 0; file >> sample;) samples.push_back(static_cast<double>(sample));
}

// `Agents` of the players are agents, whose delays are measured. The others are bare.
template <int Agents>
void measure_match(Run& run, const std::string& name, const std::string& endpoint) {
  constexpr double kJoinMicros = 2e6;
  const int frames = run.quick ? 30 : 600;
  const ScratchDirectory results;
  MatchTimes times;
  times.start = now_micros() + kJoinMicros;
  std::deque<Child> processes;
  for (int i = 0; i < kPlayerProcesses; ++i)
    processes.emplace_back(std::vector<std::string>{
        own_program(), "--players", endpoint, results.path(std::to_string(i)),
        fmt::format("{} {} {} {:.0f}", i, Agents, frames, times.start)});
  const auto writer = required(SwarmAgent::open({endpoint, kSwarmName, "writer"}));
  required(writer->wait_attached(kPatience));
  const int writes = write_durably(*writer, times.start, times.scheduled(0, frames));
  for (int i = 0; i < kPlayerProcesses; ++i) {
    (void)processes[i].read_line(2.0 * kPatience.count());
    load_samples(results.path(fmt::format("{}.answered", i)), times.answered);
    load_samples(results.path(fmt::format("{}.visible", i)), times.visible);
  }
  Row answered = p99_row(name + ".answer", times.answered, 20);
  answered.parts.emplace_back("durable writes", std::to_string(writes));
  run.report.add(std::move(answered));
  run.report.add(p99_row(name + ".visible", times.visible, 20));
}

// Sends one update at a time.
Samples round_trips(Player& player, int count, bool conflicting) {
  Samples micros;
  for (int i = 0; i < count; ++i) {
    realtime::Update update = player_update(0, i);
    update.strategy = realtime::Strategy::kMerge;
    if (conflicting) update.expected_version = UINT32_MAX;
    const double start = now_micros();
    const realtime::Answer answer = required(player.world.apply(std::move(update)));
    micros.push_back(now_micros() - start);
    if (answer.conflict.has_value() != conflicting)
      throw std::runtime_error("unexpected answer: " + answer.text);
  }
  return micros;
}

void measure_one_player(Run& run, const std::string& name, const std::string& endpoint) {
  const int count = run.quick ? 100 : 4'000;
  Player player(endpoint, "solo", name);
  Samples rates;
  for (int block = 0; block < 5; ++block) {
    const double start = now_micros();
    round_trips(player, count, false);
    rates.push_back(1e6 * count / (now_micros() - start));
  }
  run.report.add({.name = name,
                  .value = summarise(rates),
                  .unit = "/s",
                  .goal = "> 1,000 /s",
                  .reached = median(rates) > 1'000});
}

void measure_merges(Run& run, const std::string& name, const std::string& endpoint) {
  Player player(endpoint, "rival", name);
  run.report.add(p99_row(name, round_trips(player, run.quick ? 200 : 5'000, true), 5));
}

void measure_frame_sizes(Run& run, const std::string& name, const std::string& /*endpoint*/) {
  constexpr int kBaseAge = 6;  // frames: a round trip of 100 ms
  realtime::Store store;
  Samples deltas;
  Samples states;
  Samples compressed;
  for (int tick = 1; tick <= 300; ++tick) {
    std::size_t bytes = 0;
    for (int i = 0; i < kPlayers; ++i) {
      realtime::Update update = player_update(i, tick);
      update.tick = tick;
      bytes += update.key.size() + update.data.size();
      if (!store.apply(update, fmt::format("player-{}", i), tick).ok())
        throw std::runtime_error("an update was refused");
    }
    store.seal(tick);
    if (tick <= kBaseAge) continue;
    const realtime::Table& base = *store.history().find(tick - kBaseAge);
    deltas.push_back(static_cast<double>(encode_delta(base, store.table()).size()));
    compressed.push_back(static_cast<double>(encode_delta({}, store.table()).size()));
    states.push_back(static_cast<double>(bytes));
  }
  const double saved = 100 * (1 - median(deltas) / median(states));
  run.report.add({.name = name,
                  .value = summarise(deltas),
                  .unit = "B",
                  .goal = ">= 70% smaller",
                  .reached = saved >= 70,
                  .parts = {{"full states", with_unit(median(states), "B")},
                            {"saved", fmt::format("{:.0f}%", saved)},
                            {"compressed full frame", with_unit(median(compressed), "B")}}});
}

}  // namespace

int run_players(const std::string& endpoint, const std::string& results, const std::string& plan) {
  int first = 0;
  int agents = 0;
  int frames = 0;
  MatchTimes times;
  std::istringstream(plan) >> first >> agents >> frames >> times.start;
  const auto host = std::make_shared<SwarmHost>();
  const ZmqContext context;
  std::map<int, Player> players;
  std::map<int, BarePlayer> others;
  const auto expected = static_cast<std::size_t>(frames) * kPlayers * agents / kPlayerProcesses;
  times.visible.reserve(expected);
  for (int i = first; i < kPlayers; i += kPlayerProcesses) {
    const std::string id = fmt::format("player-{}", i);
    if (i < agents)
      players.try_emplace(i, endpoint, id, "match", host, times.watcher());
    else
      others.try_emplace(i, context, endpoint, id, "match");
  }
  for (int frame = 0; frame < frames; ++frame) {
    for (int i = first; i < kPlayers; i += kPlayerProcesses) {
      const double due = times.scheduled(i, frame);
      std::this_thread::sleep_for(std::chrono::duration<double, std::micro>(due - now_micros()));
      if (i >= agents) {
        others.at(i).send(player_update(i, frame));
        continue;
      }
      required(players.at(i).world.send(player_update(i, frame), [&times, due](const auto& answer) {
        if (answer && answer->ok()) times.answered.push_back(now_micros() - due);
      }));
    }
  }
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  do {
    if (std::chrono::steady_clock::now() > deadline)
      throw std::runtime_error("not every update reached every player");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  } while (times.visible_count < expected);
  for (auto& [number, player] : players) required(player.agent->leave());
  players.clear();
  save_samples(times.answered, results + ".answered");
  save_samples(times.visible, results + ".visible");
  fmt::print("done\n");
  return 0;
}

void measure_realtime(Run& run) {
  bool announced = false;
  for (const auto& [name, measure] : {std::pair("realtime.players", &measure_match<kPlayers>),
                                      std::pair("realtime.sampled", &measure_match<4>),
                                      std::pair("realtime.updates", &measure_one_player),
                                      std::pair("realtime.conflict", &measure_merges),
                                      std::pair("realtime.delta", &measure_frame_sizes)}) {
    if (!run.wanted(name)) continue;
    if (!std::exchange(announced, true))
      run.report.section(
          "Real time",
          "64 players at 60 Hz beside 500 synced writes a second: until the answer, and until\n  "
          "each player sees it. Then one player's updates and merges, and frame sizes.");
    try {
      const ScratchDirectory directory;
      const Coordinator coordinator(directory.path("store"));
      measure(run, name, coordinator.endpoint());
    } catch (const std::exception& error) {
      run.report.failure(name, error.what());
    }
  }
}

}  // namespace waggle::bench
