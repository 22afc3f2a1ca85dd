// The time and the peak memory of a restart, beside Redis with an append-only file.

#include <chrono>
#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>

#include <fmt/format.h>

#include "bench/other_servers.h"
#include "bench/peer.h"
#include "bench/process.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kRestartValueBytes = 256;
constexpr std::size_t kRedisPipeline = 1'000;

struct Restart {
  double micros = 0;
  double running_peak = 0;
  double restart_peak = 0;
};

Restart restart_waggle(std::size_t keys) {
  const ScratchDirectory scratch;
  std::optional<Coordinator> server(std::in_place, scratch.path("store"));
  (void)fill(ZmqContext(), server->endpoint(), "k", keys, kRestartValueBytes);
  Restart result{.running_peak = peak_resident_bytes(server->pid())};
  server.reset();
  const double begin = now_micros();
  server.emplace(scratch.path("store"));
  result.micros = now_micros() - begin;
  result.restart_peak = peak_resident_bytes(server->pid());
  return result;
}

Restart restart_redis(std::size_t keys) {
  OtherServer server(OtherServer::Kind::kRedis);
  std::optional<Connection> connection(std::in_place, server);
  const std::string value(kRestartValueBytes, 'v');
  for (std::size_t first = 0; first < keys; first += kRedisPipeline) {
    std::string commands;
    for (std::size_t key = first; key < first + kRedisPipeline; ++key)
      append_redis_command(commands, {"SET", fmt::format("k/{:06}", key), value});
    connection->send(commands);
    for (std::size_t i = 0; i < kRedisPipeline; ++i)
      if (connection->line() != "+OK") throw std::runtime_error("Redis refused a write");
  }
  Restart result{.running_peak = peak_resident_bytes(server.pid())};
  server.stop();
  const double begin = now_micros();
  server.start();
  connection.emplace(server);
  std::string size = "-LOADING";
  while (size.starts_with("-LOADING")) {
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
    connection->send("DBSIZE\r\n");
    size = connection->line();
  }
  if (size != fmt::format(":{}", keys)) throw std::runtime_error("Redis has these keys" + size);
  result.micros = now_micros() - begin;
  result.restart_peak = peak_resident_bytes(server.pid());
  return result;
}

Row restart_row(const std::string& name, std::size_t keys) {
  const Restart own = restart_waggle(keys);
  Row row{.name = name, .value = summarise({own.micros}), .unit = "us"};
  row.goal = "peak <= 1.2 x running";
  row.reached = own.restart_peak <= 1.2 * own.running_peak;
  const auto add_peaks = [&](const std::string& whose, const Restart& restart) {
    row.parts.emplace_back(whose + "peak", with_unit(restart.restart_peak, "B"));
    row.parts.emplace_back(whose + "peak while running", with_unit(restart.running_peak, "B"));
  };
  add_peaks("", own);
  if (!OtherServer::installed(OtherServer::Kind::kRedis)) return row;
  const Restart redis = restart_redis(keys);
  row.parts.emplace_back("Redis", with_unit(redis.micros, "us"));
  add_peaks("Redis's ", redis);
  return row;
}

}  // namespace

void measure_restart(Run& run) {
  if (!run.wanted("restart")) return;
  run.report.section("restart", "restart.N: from exec until N keys of 256 B are served again.");
  for (const std::size_t keys : {100'000U, 1'000'000U}) {
    const std::string name = fmt::format("restart.{}", keys);
    try {
      if (run.wanted(name)) run.report.add(restart_row(name, keys));
    } catch (const std::exception& error) {
      run.report.failure(name, error.what());
    }
  }
}

}  // namespace waggle::bench
